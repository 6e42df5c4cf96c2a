/* SPDX-License-Identifier: Apache-2.0 */
/* The table of layers that "ebsp inspect" and "ebsp train --dry-run" print. */
#ifndef EBSP_CMD_PRINT_LAYERS_H
#define EBSP_CMD_PRINT_LAYERS_H

#include <stdio.h>

struct graph;

void print_layers(FILE *to, const struct graph *g);

#endif
