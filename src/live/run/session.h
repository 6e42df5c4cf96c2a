/* SPDX-License-Identifier: Apache-2.0 */
/* A session is the part of a run that has one coordinator.  train.c drives its
 * loop, and starts the next one after a loss (recovery.h). */
#ifndef EBSP_LIVE_RUN_SESSION_H
#define EBSP_LIVE_RUN_SESSION_H

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/checkpoint/rescue.h"
#include "hosts/cluster/findings.h"
#include "live/coordinator/control/control.h"
#include "live/coordinator/coordinator.h"
#include "live/run/flusher.h"
#include "live/run/progress.h"
#include "live/run/script_seeds.h"
#include "live/run/train.h"
#include "net/wire/join.h"

#define SESSION_LOOPBACK  "127.0.0.1"
#define SESSION_MAX_NOTES 4

struct running {
    struct train *t;
    struct recovery *recovery;
    char *run;        /* run directory */
    char *checkpoint; /* checkpoint to resume from, or NULL */
    char rescue[RESCUE_CAP_NAME];
    bool reported; /* the training has begun */
    bool is_model_saved;
    enum program_mini_batches saved_way; /* with it */
    struct buf earlier_job;              /* see stored_job_replace */
    uv_loop_t loop;
    uv_timer_t tick;
    struct flusher flusher;
    uv_signal_t signal[ARRAY_LEN(((int[]){JOIN_STOPPING}))];
    int64_t signalled_ns; /* when the first of them came */
    bool scheduled;       /* under Slurm, or a scheduler has sent a signal */
    struct coordinator *coordinator;
    struct workers *workers;
    struct launcher *launcher; /* starts and ends the processes */
    struct coordinator_joiners joiners;
    struct control *control; /* NULL: no control socket */
    struct control_waiters waiters;
    struct events *events;
    struct log log;
    FILE *log_file;
    struct progress progress;
    struct output *output;   /* of programs, else NULL */
    struct run_files *files; /* likewise */
    struct findings findings;
    uint8_t key[IO_KEY_BYTES];
    struct script_seeds script_seeds;
    int64_t stdin_closed_ns; /* when processes were asked to end; 0: not yet */
    char note[SESSION_MAX_NOTES][WIRE_TEXT_CAP]; /* notes already shown */
    unsigned n_notes;
    char told[128]; /* begin of the reason that t->last_lines belong to */
    enum err_code told_code; /* of that reason */
};

/* train.c */
void running_interrupt(struct running *r, int signum, const char *by);

/* session_workers.c */
int running_make_workers(struct running *r, struct err *err);
/* NULL: the run takes none. */
const struct coordinator_joiners *running_describe_joiners(struct running *r);

/* session_records.c */
/* Opens log and events.jsonl, which is also the lock of the directory. */
int running_open(struct running *r, bool resumed, struct err *err);
/* Finds the checkpoint to resume from.  A run without one starts again: the
 * same seed gives the same result. */
int running_find_checkpoint(struct running *r, struct err *err);
/* Writes job.json and the first event.  A resumed run stays unchanged until its
 * checkpoint is known to fit. */
int running_begin(struct running *r, bool resumed, struct err *err);
/* Writes summary.json and reports the result to the caller. */
int running_finish(struct running *r, struct err *err);

#endif
