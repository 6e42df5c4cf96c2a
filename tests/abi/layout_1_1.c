/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.1.h"
#include "packet-1.1.h"
#include "policy-1.1.h"

#include "layout.h"

#define ADDED_1_1 added_1_1
#include "added_1_1.inc"

#define CLIENT_ADDED_1_1 client_added_1_1
#include "client_added_1_1.inc"
