/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the replay: replay.c reads the recording, replay_session.c begins
 * each session of the run, replay_tell.c delivers the recorded events to the
 * policy, replay_drive.c carries out the policy's actions; without a policy
 * replay_follow.c carries out the recorded ones.  For a program, whose
 * gradients are lost, replay_program.c only counts. */
#ifndef EBSP_STUDY_SIM_REPLAY_IMPL_H
#define EBSP_STUDY_SIM_REPLAY_IMPL_H

#include "core/policy/host.h"
#include "core/policy/lib.h"
#include "core/rundir/event_plan.h"
#include "core/rundir/events_read.h"
#include "study/sim/learner.h"
#include "study/sim/learners.h"
#include "study/sim/replay.h"

#define REPLAY_OTHER_JOB                                                       \
    "the recorded mini-batch is not the next one of this job: was job.json "   \
    "changed?"

struct snapshot;

/* What the recording says about a session that it has not reached yet. */
struct session {
    bool is_trained; /* it has a "start", from which the next members are */
    int64_t
        version[MODELS_MAX]; /* of each model's first parameters; 0: new ones */
    uint32_t epochs, servers;
    bool has_devices;
    char policy[512];
    int64_t next[MODELS_MAX]; /* `version` of the next session that trained */
};

struct replay_program {
    struct replay_worker *worker; /* [n_workers] */
    uint32_t n_workers;
    uint64_t carried; /* samples, by all workers */
};

struct replay {
    const struct replay_config *c;
    struct replay_result *result;
    const struct job *job; /* of this session */
    struct job *own_job; /* the same, if it differs from the newest session's */
    struct learners *learners; /* NULL for programs, whose gradients are lost */
    struct learner *l;         /* that of `model`; NULL for programs */
    struct replay_program program; /* takes the place of `l` then */
    uint32_t model;                /* that the current event is about */
    struct session *session;       /* [n_runs + 1]; 0: before the first "run" */
    uint32_t n_runs;               /* "run" events in the recording */
    uint32_t i_run;                /* those that were passed */
    struct session *now;           /* the one at hand; NULL: none has begun */
    /* What the next session resumes each model from, or NULL. */
    struct snapshot *kept[MODELS_MAX];
    struct policy_lib lib;
    struct policy_host *host; /* NULL: the recorded actions are followed */
    bool has_policy;          /* the "policy" event was read */
    bool has_peers;           /* and it is decentralized */
    bool is_started;          /* the "start" event was read */
    bool over;                /* this session has no further events */
    bool at_end;              /* the recording has no further events */
    bool peeked; /* replay_next returns the current event once more */
    struct plan_state plan;
    struct events_reader trace;
    struct event e;  /* the current event */
    int64_t zero_ns; /* the policy's clock at t = 0 */
    int64_t now_ns;  /* the policy's clock at the last event delivered */
    uint32_t left;   /* the last worker that left */
};

/* The current event's rank; ERR_CONFIG when it is out of range. */
int replay_get_rank(const struct replay *p, uint32_t *rank, struct err *err);
/* The shard that provides the mini-batches of a release. */
int replay_get_shard(const struct replay *p, uint32_t *shard, struct err *err);
/* Checks that the mini-batches of a release after the first are those of
 * `s`. */
int replay_check_rest(const struct replay *p, const struct order *s,
                      struct err *err);
/* No mini-batch was left for the worker. */
int replay_idle(struct replay *p, uint32_t rank, struct err *err);
/* "release of worker 3" for the current event; returns `to`. */
const char *replay_describe(const struct replay *p, char *to, size_t cap);
/* Reads the next event that matters; sets p->over at the end of the session.
 * Returns 0 or -1. */
int replay_next(struct replay *p, struct err *err);
/* Reads the next event, which replay_next returns once more. */
int replay_peek(struct replay *p, struct err *err);

/* Sets `session` and n_runs; the caller frees `session`. */
int replay_find_sessions(struct replay *p, const char *path, struct err *err);
/* Call it at the first event of a session: creates its workers and parameters,
 * the initial ones or those that it resumes from. */
int replay_begin_session(struct replay *p, struct err *err);
/* Handles the event of a snapshot, from which a session may continue. */
int replay_on_snapshot(struct replay *p, struct err *err);
void replay_end_session(struct replay *p);

/* Sets p->now_ns to the current event's time. */
int replay_take_time(struct replay *p, struct err *err);

/* Deliver recorded events to the policy.  Without a policy they only affect
 * what the workers compute. */
int replay_on_join(struct replay *p, struct err *err);
int replay_on_start(struct replay *p, struct err *err);
int replay_on_push(struct replay *p, struct err *err);
int replay_on_retry(struct replay *p, struct err *err);
int replay_on_ready(struct replay *p, struct err *err);
int replay_on_leave(struct replay *p, struct err *err);
int replay_on_recover(struct replay *p, struct err *err);
int replay_on_wake(struct replay *p, struct err *err);
int replay_on_finish(struct replay *p, struct err *err);
int replay_on_gather(struct replay *p, struct err *err);
int replay_on_exchange(struct replay *p, struct err *err);

/* replay_program.c */
int replay_program_open(struct replay *p, uint32_t n_workers, struct err *err);
void replay_program_close(struct replay *p);
/* Counts the event that has just been read. */
void replay_program_follow(struct replay *p);
/* Returns the samples that the worker's last push stands for. */
uint64_t replay_program_count_pushed(const struct replay *p, uint32_t rank);

/* replay_models.c: selects the model of the event that has just been read. */
int replay_turn_to_event(struct replay *p, struct err *err);
int replay_on_model_end(struct replay *p, struct err *err);
/* These are entries of replay_driver. */
void replay_select_model(void *ctx, uint32_t model);
struct policy_host_model replay_get_model(void *ctx, uint32_t model);

/* Carries out the current event, which is an action. */
int replay_follow(struct replay *p, struct err *err);

/* Checks that recorded steps on shared samples begin where the replay's do. */
int replay_check_shared(const struct replay *p, const struct event_shared *v,
                        struct err *err);

/* Carries out the current event, which is a "mix".  Unless of_policy is NULL,
 * it must equal that mix, and is told which members were lost. */
int replay_mix(struct replay *p, struct mix *of_policy, struct err *err);

/* The edges of a "mix", to be freed; or NULL. */
struct ebsp_edge *replay_read_edges(const struct replay *p, struct err *err);
int replay_fail_edges(const struct replay *p, struct err *err); /* always -1 */
/* Passes the "add" events and the "commit" that tell its update again. */
int replay_skip_update(struct replay *p, uint32_t n_givers, struct err *err);

/* Carries out the policy's actions, each of which must match the next event. */
extern const struct policy_host_driver replay_driver; /* ctx: struct replay */

#endif
