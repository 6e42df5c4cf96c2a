/* SPDX-License-Identifier: Apache-2.0 */
/* The table of layers that "ebsp inspect" and "ebsp train --dry-run" print. */
#ifndef EBSP_CMD_PRINT_LAYERS_H
#define EBSP_CMD_PRINT_LAYERS_H

#include <stdio.h>

struct graph;
struct job;

void print_layers(FILE *to, const struct graph *g);

/* Prints the stages of a job's pipeline, if it has one. */
void print_stages(FILE *to, const struct job *j);

#endif
