/* SPDX-License-Identifier: Apache-2.0 */
#include <ebsp/client.h>
#include <ebsp/policy.h>

#include "client/packet.h"
#include "layout.h"

#define LAYOUT layout_now
#include "layout.inc"

#define ADDED_1_1 added_1_1_now
#include "added_1_1.inc"

#define ADDED_1_2 added_1_2_now
#include "added_1_2.inc"

#define ADDED_1_3 added_1_3_now
#include "added_1_3.inc"

#define ADDED_1_4 added_1_4_now
#include "added_1_4.inc"

#define ADDED_1_5 added_1_5_now
#include "added_1_5.inc"

#define ADDED_1_6 added_1_6_now
#include "added_1_6.inc"

#define CLIENT_LAYOUT client_layout_now
#include "client_layout.inc"

#define CLIENT_ADDED_1_1 client_added_1_1_now
#include "client_added_1_1.inc"

#define CLIENT_ADDED_1_2 client_added_1_2_now
#include "client_added_1_2.inc"

#define CLIENT_ADDED_1_3 client_added_1_3_now
#include "client_added_1_3.inc"

#define CLIENT_ADDED_1_4 client_added_1_4_now
#include "client_added_1_4.inc"

#define CLIENT_ADDED_1_5 client_added_1_5_now
#include "client_added_1_5.inc"

#define CLIENT_ADDED_1_6 client_added_1_6_now
#include "client_added_1_6.inc"

#define CLIENT_ADDED_1_7 client_added_1_7_now
#include "client_added_1_7.inc"

#define CLIENT_ADDED_1_9 client_added_1_9_now
#include "client_added_1_9.inc"

#define CLIENT_ADDED_1_10 client_added_1_10_now
#include "client_added_1_10.inc"

#define CLIENT_ADDED_1_11 client_added_1_11_now
#include "client_added_1_11.inc"

#define CLIENT_ADDED_1_12 client_added_1_12_now
#include "client_added_1_12.inc"

#define CLIENT_ADDED_1_13 client_added_1_13_now
#include "client_added_1_13.inc"

#define CLIENT_ADDED_1_14 client_added_1_14_now
#include "client_added_1_14.inc"
