/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.5.h"
#include "packet-1.5.h"
#include "policy-1.5.h"

#include "layout.h"

#define ADDED_1_5 added_1_5
#include "added_1_5.inc"

#define CLIENT_ADDED_1_5 client_added_1_5
#include "client_added_1_5.inc"
