/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.6.h"
#include "policy-1.6.h"

#include "layout.h"

#define ADDED_1_6 added_1_6
#include "added_1_6.inc"

#define CLIENT_ADDED_1_6 client_added_1_6
#include "client_added_1_6.inc"
