/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.6.h"

#include "layout.h"

#define CLIENT_ADDED_1_6 client_added_1_6
#include "client_added_1_6.inc"
