/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the input of "ebsp zipline": lines of worker,previous_push,last_push.
 * Times are read exactly, without floating point. */
#ifndef EBSP_CORE_SPEED_PUSHES_H
#define EBSP_CORE_SPEED_PUSHES_H

#include "zipline/zipline.h"

struct err;

__extension__ typedef __int128 wide_time;

/* The content of a file, with times as integers: a time t of `workers`
 * stands for (t + origin) / 10^digits in the file.  So decimals are exact,
 * and numbers near the limits of 64 bits leave room for predictions. */
struct pushes {
    char *name; /* of the file, for messages */
    size_t n;
    struct zipline_worker *workers; /* indices: see pushes_look_ahead */
    int64_t *ids;
    uint32_t *lines; /* line of each worker */
    int digits;      /* after the point, 0 to 9 */
    wide_time origin;
};

#define PUSHES_MAX_BYTES  ((size_t)256 << 20)
#define PUSHES_TIME_CHARS 48

/* Reads a file, or standard input if `path` is "-".  Malformed lines are
 * ERR_CONFIG. */
int pushes_load(struct pushes *p, const char *path, struct err *err);
int pushes_parse(struct pushes *p, const char *name, const char *text,
                 size_t len, struct err *err);
void pushes_release(struct pushes *p);
/* Gives every worker `count` points, from index `first`.  A point that does
 * not fit into 64 bits in the file's unit is an error. */
int pushes_look_ahead(struct pushes *p, uint32_t first, uint32_t count,
                      struct err *err);
/* Formats a time, or with `relative` a difference of times, in the file's
 * unit. */
const char *pushes_time(const struct pushes *p, int64_t t, bool relative,
                        char to[PUSHES_TIME_CHARS]);

#endif
