/* SPDX-License-Identifier: Apache-2.0 */
/* What "ebsp train" and "ebsp run" share: the options and the steps of one
 * session of a run.  The functions stand in the order of their calls. */
#ifndef EBSP_CMD_SESSION_H
#define EBSP_CMD_SESSION_H

#include "cmd/options/emulate.h"
#include "cmd/options/overrides.h"
#include "live/run/supervise.h"
#include "live/run/train.h"

struct session_options {
    struct overrides overrides;
    struct emulate_options emulate;
    struct run_options run;
    struct run_handlers handlers;
    struct supervised supervised;
    char *unstarted; /* the memory of run.unstarted */
    bool json, dry_run, supervise;
    uint64_t max_coordinator_restarts;
};

extern const struct argp session_argp;

void session_init(struct session_options *o, struct train *t,
                  const char *command);
/* For a parser whose first children are the options of cluster, views, job, run
 * and emulation, and session_argp. */
#define SESSION_CHILDREN 6
void session_set_inputs(struct session_options *o, struct argp_state *state);
/* Completes the overrides.  After a restart by Slurm or --supervise it sets
 * run.resume.  Returns 1 if the run is complete already. */
int session_begin(struct session_options *o, struct err *err);
/* Returns the path of the job.json to resume; free it with mem_free. */
char *session_find_job(const struct session_options *o, struct err *err);
/* Applies the options about hosts to t->job, then runs the checks of
 * run/preflight.h.  Returns 1 if another task of srun makes the run. */
int session_check(const struct session_options *o, struct train *t,
                  struct err *err);
/* Prints what a user should know before the start. */
void session_announce(const struct session_options *o, const struct train *t);
/* Empties t, and makes the next train_run use the directory t->unstarted. */
void session_begin_again(struct session_options *o, struct train *t);
/* Releases o and t.  If a signal interrupted the run, it ends the process by
 * that signal. */
void session_end(struct session_options *o, struct train *t);

#endif
