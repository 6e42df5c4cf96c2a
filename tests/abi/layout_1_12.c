/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.12.h"
#include "packet-1.12.h"

#include "layout.h"

#define CLIENT_ADDED_1_12 client_added_1_12
#include "client_added_1_12.inc"
