/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.9.h"

#include "layout.h"

#define CLIENT_ADDED_1_9 client_added_1_9
#include "client_added_1_9.inc"
