/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by the files of ebsp advise. */
#ifndef EBSP_CMD_ADVISE_ADVISE_H
#define EBSP_CMD_ADVISE_ADVISE_H

#include "cmd/check/options.h"
#include "study/experiment/advice.h"

struct err;

struct advise {
    struct job job;
    struct profile profile;
    struct advice advice;
    const char *source; /* run of the profile; NULL: measured */
    bool crowded;       /* hosts have more threads to run than processors */
    bool foreign;       /* iterations of the run and of the job differ */
    int signal;         /* the signal that interrupted it, or 0 */
};

/* print.c */
void advise_print(FILE *to, const struct advise *a);
int advise_print_json(const struct advise *a, struct err *err);

#endif
