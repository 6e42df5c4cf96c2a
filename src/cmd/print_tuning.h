/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the user that convolutions are being measured, if that takes long. */
#ifndef EBSP_CMD_PRINT_TUNING_H
#define EBSP_CMD_PRINT_TUNING_H

struct tuning;

struct tuning_notice {
    const char *command;
    const char *hint; /* ends the first line */
};

/* Makes t report on standard error; it borrows the notice. */
void print_tuning_as(struct tuning *t, struct tuning_notice *notice);

#endif
