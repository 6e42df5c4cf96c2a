/* SPDX-License-Identifier: Apache-2.0 */
/* One run from the first process to summary.json. */
#ifndef EBSP_LIVE_RUN_TRAIN_H
#define EBSP_LIVE_RUN_TRAIN_H

#include "base/buf.h"
#include "core/job/job.h"
#include "core/policy/lib.h"
#include "hosts/cluster/cluster.h"
#include "hosts/invite/roster.h"
#include "live/run/views.h"

#include <stdint.h>

struct coordinator;
struct coordinator_model;
struct err;
struct trained_model;

struct train;
struct train_session;

/* Each may be NULL. */
struct run_handlers {
    /* A check before the run (preflight.h) has a line for the user. */
    void (*on_note)(void *ctx, const char *line);
    /* The data is open, and the run is about to start (prepare.h). */
    void (*on_announce)(void *ctx, const struct train *t);
    /* The training begins. */
    void (*on_begin)(void *ctx, const struct train *t, const char *run);
    /* The run was successful.  summary: the text of summary.json. */
    void (*on_result)(void *ctx, const struct train *t, const char *run,
                      const struct buf *summary, const struct train_session *s);
};

/* How the caller wants the run. */
struct run_options {
    const char *command;   /* for messages: "ebsp train" or "ebsp run" */
    bool owns_stdout;      /* programs print on stderr instead */
    const char *run_dir;   /* of a new run; NULL: job and time name it */
    const char *resume;    /* run directory to resume, or NULL */
    bool is_restarted;     /* --supervise or recovery.h resumes it */
    bool is_policy_open;   /* the user has chosen none, so a script may */
    const char *unstarted; /* run directory in which a script has done so */
    const char *invite;    /* file for an invitation, or NULL */
    const char *advertise; /* the address in invitations, or NULL */
    struct cluster_options cluster;
    struct views_options views;
    const struct run_handlers *handlers;
    void *ctx;       /* first argument of the handlers */
    bool echo;       /* workers do not compute */
    bool no_sharing; /* no shared memory with workers on this machine */
    bool quiet;      /* no progress, no notes */
    int verbose;
};

/* A run whose settings are all checked. */
struct train {
    const struct run_options *options;
    struct job job;
    struct policy_lib policy;
    bool has_peers; /* the policy is decentralized */
    struct cluster cluster;
    struct roster roster; /* empty unless the run takes joiners */
    uint32_t servers;     /* parameter servers; 0: none */
    struct views views;
    struct dataset *data; /* NULL for a program */
    struct augment_config augment;
    /* For a job with "models", in the place of the two above; else NULL. */
    struct coordinator_model *models;
    bool is_model;          /* it stands for one of these: see run/models.h */
    struct buf program_env; /* of a program: job/program_env.h */
    struct buf
        last_lines; /* set by train_run: of the program that failed first */
    int signal;     /* set by train_run: the signal that interrupted it, or 0 */
    /* Set by train_run if the script needs another policy and nothing was
     * trained: the run directory, in which to begin again.  Free it with
     * mem_free. */
    char *unstarted;
};

int train_run(struct train *t, struct err *err);

/* Returns the run directory if an earlier start has made it, else NULL. */
static inline const char *
train_get_old_dir(const struct train *t)
{
    return t->options->resume ? t->options->resume : t->options->unstarted;
}

/* Keeps the parameters of the job's "init_from" in its folder, unless the run
 * is resumed, and points the job there. */
int train_keep_start(struct job *j, const char *dir,
                     const struct trained_model *m, bool resumed,
                     struct err *err);
/* ERR_TARGET if the job has a target accuracy that was not reached. */
int train_check_target(const struct job *j, const struct trained_model *m,
                       struct err *err);

/* Values that summary.json lacks: this session's part of a resumed run, and the
 * newest evaluation, possibly of an earlier model. */
struct train_session {
    uint64_t samples;
    double seconds, accuracy, loss, eval_epoch;
};
/* Appends the shell command that resumes a run.  After a regular end (summary)
 * the command extends the run. */
void train_add_command(const struct train *t, const char *run,
                       const json_t *summary, struct buf *to);
/* Appends the lines for a run for which coordinator_lacks_saver is true. */
void train_add_old_files(const struct train *t, const char *run,
                         const struct coordinator *co, struct buf *to);
/* Shows those lines if they apply. */
void train_warn_of_old_files(const struct train *t, const char *run,
                             const struct coordinator *co, struct log *log);

#endif
