/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.11.h"
#include "packet-1.11.h"

#include "layout.h"

#define CLIENT_ADDED_1_11 client_added_1_11
#include "client_added_1_11.inc"
