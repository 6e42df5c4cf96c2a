/* SPDX-License-Identifier: Apache-2.0 */
/* The last traceback on a program's standard error.  Workers that run the same
 * script fail in the same way, and a user needs to read that only once. */
#ifndef EBSP_LIVE_RUN_TRACEBACK_H
#define EBSP_LIVE_RUN_TRACEBACK_H

#include "base/buf.h"

/* It is born zeroed. */
struct traceback {
    struct buf text; /* from its first line on; empty: there is none */
    bool is_chained; /* the next heading continues it */
};

/* Does the line begin a traceback that is not a part of this one? */
bool traceback_is_new(const struct traceback *t, const char *line);
/* Takes the next line of standard error, without its newline. */
void traceback_add(struct traceback *t, const char *line);
/* True if `t` is not empty, and `other` begins with it. */
bool traceback_repeats(const struct traceback *t,
                       const struct traceback *other);
void traceback_release(struct traceback *t);

#endif
