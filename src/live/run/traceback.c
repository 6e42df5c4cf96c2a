/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/traceback.h"

#include <string.h>

#define MAX_BYTES ((size_t)1 << 16) /* a longer one is forgotten */

static bool
begins_with(const char *line, const char *start)
{
    return strncmp(line, start, strlen(start)) == 0;
}

bool
traceback_is_new(const struct traceback *t, const char *line)
{
    return !t->is_chained && begins_with(line, "Traceback");
}

void
traceback_add(struct traceback *t, const char *line)
{
    if (traceback_is_new(t, line))
        traceback_release(t);
    else if (t->text.len == 0)
        return;
    t->text.max = MAX_BYTES;
    buf_addf(&t->text, "%s\n", line);
    if (t->text.bad)
        traceback_release(t);
    else if (*line) /* Python's two sentences between chained exceptions */
        t->is_chained = begins_with(line, "During handling of the above") ||
                        begins_with(line, "The above exception was");
}

bool
traceback_repeats(const struct traceback *t, const struct traceback *other)
{
    return t->text.len > 0 && t->text.len <= other->text.len &&
           memcmp(t->text.data, other->text.data, t->text.len) == 0;
}

void
traceback_release(struct traceback *t)
{
    buf_release(&t->text);
    *t = (struct traceback){0};
}
