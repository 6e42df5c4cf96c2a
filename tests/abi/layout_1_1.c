/* SPDX-License-Identifier: Apache-2.0 */
#include "policy-1.1.h"

#include "layout.h"

#define ADDED_1_1 added_1_1
#include "added_1_1.inc"
