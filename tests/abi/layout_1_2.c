/* SPDX-License-Identifier: Apache-2.0 */
#include "policy-1.2.h"

#include "layout.h"

#define ADDED_1_2 added_1_2
#include "added_1_2.inc"
