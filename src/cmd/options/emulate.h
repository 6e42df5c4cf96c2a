/* SPDX-License-Identifier: Apache-2.0 */
/* --slow, --pace and --net: what a run emulates, in place of the job's
 * settings.  See job/emulation.h. */
#ifndef EBSP_CMD_OPTIONS_EMULATE_H
#define EBSP_CMD_OPTIONS_EMULATE_H

#include "cmd/options/overrides.h"
#include "core/job/emulation.h"

#include <argp.h>
#include <stdint.h>

struct emulate_options {
    struct emulation e; /* all options so far */
    char *said[3];      /* "--slow=0:3 --slow=1:2", by emulation_key */
};

/* For the `children` of a subcommand's argp; its parser puts a struct
 * emulate_options into state->child_inputs. */
extern const struct argp emulate_argp;

/* For a parser of argp: returns 0 or an errno value.  Loads traces at once. */
int emulate_add(struct emulate_options *o, enum emulation_key key,
                const char *arg, struct argp_state *state);
/* Call it after argp: adds the options as overrides of the job. */
int emulate_override(const struct emulate_options *o, struct overrides *to,
                     struct err *err);
/* ERR_USAGE when an option names a worker that does not exist. */
int emulate_check(const struct emulate_options *o, uint32_t n_workers,
                  struct err *err);
void emulate_release(struct emulate_options *o);

#endif
