/* SPDX-License-Identifier: Apache-2.0 */
/* Completes arguments by the usage lines of a subcommand: "RUN status",
 * "[JOB]". */
#include "base/str.h"
#include "cmd/complete/complete.h"

#include <ctype.h>
#include <string.h>

#define MAX_NAME 64 /* of an argument in a usage line */

/* Reads the next argument of a usage line, "[JOB]" or "RUN...", as its bare
 * name.  False at the end, or where options begin. */
static bool
next_name(const char **line, char to[MAX_NAME], bool *repeats)
{
    const char *at = *line + strspn(*line, " ");
    size_t n = strcspn(at, " \n");

    *line = at + n;
    if (n > 2 && at[0] == '[' && at[n - 1] == ']') {
        at++;
        n -= 2;
    }
    *repeats = n > 4 && !strncmp(at + n - 3, "...", 3) && at[n - 4] != ',';
    n -= *repeats ? 3 : 0;
    return n > 0 && *at != '-' && *at != '[' &&
           str_printf(to, MAX_NAME, "%.*s", (int)n, at);
}

/* Finds the name of the argument behind n others.  "status" matches only
 * itself, "RUN" anything. */
static bool
find_name(const char *line, const char *const *before, size_t n,
          char name[MAX_NAME])
{
    bool repeats = false;

    for (size_t i = 0; i <= n; i++) {
        if (!repeats && !next_name(&line, name, &repeats))
            return false;
        if (i < n && !isupper((unsigned char)*name) &&
            strcmp(name, before[i]) != 0)
            return false;
    }
    return true;
}

void
complete_argument(struct completion *c, const char *usage,
                  const char *const *before, size_t n)
{
    char name[MAX_NAME], last[MAX_NAME] = "";

    for (const char *line = usage; line; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (!find_name(line, before, n, name) || !strcmp(name, last))
            continue;
        complete_kind(c, name);
        memcpy(last, name, sizeof last);
    }
}
