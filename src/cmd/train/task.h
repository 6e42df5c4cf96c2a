/* SPDX-License-Identifier: Apache-2.0 */
/* Says what a run is about to learn, so that the user sees at once if the data
 * were understood in another way than they were meant. */
#ifndef EBSP_CMD_TRAIN_TASK_H
#define EBSP_CMD_TRAIN_TASK_H

#include <stdio.h>

struct dataset;

/* Prints one line, such as "learning 3 classes (elm, fir, oak) from 5 columns
 * of 120 rows; left out: id". */
void task_print(FILE *to, const struct dataset *d);

#endif
