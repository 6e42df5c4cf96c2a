/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.10.h"
#include "packet-1.10.h"

#include "layout.h"

#define CLIENT_ADDED_1_10 client_added_1_10
#include "client_added_1_10.inc"
