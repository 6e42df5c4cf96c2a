/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the user how a host differs from this machine, and what to type.  The
 * programs report that in these lines (worker/agent/findings.h):
 *
 *   versions NAME=VERSION...  the packages that it has imported at its join
 *   variable NAME PLACE       it has read one that is set only here
 *   module NAME [PYTHON]      an import has failed; a login shell has it there
 *   model NAME FOLDER         it cannot download this from the hub
 *   cached NAME FOLDER        likewise, but it has a copy
 *   file PATH                 it has failed, and has no file of this name
 *
 * The lines are hostile. */
#ifndef EBSP_HOSTS_CLUSTER_FINDINGS_H
#define EBSP_HOSTS_CLUSTER_FINDINGS_H

#include "base/json.h"

#include <stdint.h>

struct cluster_options;
struct program;

struct findings {
    const struct program *program;
    const struct cluster_options *options;
    int64_t begun_ns; /* of the run, by clock_real_ns */
    void (*on_text)(void *ctx, bool is_warning, const char *text);
    /* The model may be another one, for this reason. */
    void (*on_doubt)(void *ctx, const char *reason);
    void *ctx;

    json_t *versions; /* package -> its version, and the first host with it */
    json_t *said;     /* the set of what is not to be said again */
};

void findings_take(struct findings *f, const char *host, const char *line);
void findings_release(struct findings *f);

#endif
