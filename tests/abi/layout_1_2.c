/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.2.h"
#include "packet-1.2.h"
#include "policy-1.2.h"

#include "layout.h"

#define ADDED_1_2 added_1_2
#include "added_1_2.inc"

#define CLIENT_ADDED_1_2 client_added_1_2
#include "client_added_1_2.inc"
