/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.14.h"
#include "packet-1.14.h"

#include "layout.h"

#define CLIENT_ADDED_1_14 client_added_1_14
#include "client_added_1_14.inc"
