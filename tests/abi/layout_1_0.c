/* SPDX-License-Identifier: Apache-2.0 */
#include "client-1.0.h"
#include "packet-1.0.h"
#include "policy-1.0.h"

#include "layout.h"

#define LAYOUT layout_1_0
#include "layout.inc"

#define CLIENT_LAYOUT client_layout_1_0
#include "client_layout.inc"
