/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.4.h"
#include "packet-1.4.h"
#include "policy-1.4.h"

#include "layout.h"

#define ADDED_1_4 added_1_4
#include "added_1_4.inc"

#define CLIENT_ADDED_1_4 client_added_1_4
#include "client_added_1_4.inc"
