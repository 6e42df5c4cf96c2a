/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.7.h"
#include "packet-1.7.h"

#include "layout.h"

#define CLIENT_ADDED_1_7 client_added_1_7
#include "client_added_1_7.inc"
