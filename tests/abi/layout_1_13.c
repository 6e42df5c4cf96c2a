/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.13.h"
#include "packet-1.13.h"

#include "layout.h"

#define CLIENT_ADDED_1_13 client_added_1_13
#include "client_added_1_13.inc"
