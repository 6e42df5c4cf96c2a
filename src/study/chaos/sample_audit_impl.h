/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by sample_audit.c and its files for decentralized runs, for runs with
 * stages and for runs in lockstep. */
#ifndef EBSP_STUDY_CHAOS_SAMPLE_AUDIT_IMPL_H
#define EBSP_STUDY_CHAOS_SAMPLE_AUDIT_IMPL_H

#include "core/job/models/models.h"
#include "core/rundir/mix_effect.h"
#include "core/rundir/rundir.h"
#include "study/chaos/sample_audit.h"

/* A mini-batch. */
struct batch {
    uint32_t epoch, shard, count;
    uint64_t first;
    uint64_t version; /* update that contains it */
    bool is_skipped;  /* a program has not trained on it */
};

struct batches {
    struct batch *v;
    size_t n, cap;
};

struct rank {
    struct batches order;      /* what it computes or has pushed */
    struct batches carried;    /* in its model only */
    bool is_local, is_limited; /* its order */
    bool is_mixed;             /* its model flows into the next update */
    bool is_overwritten;       /* by a mix, since its last order */
    bool is_caught; /* with a false push, and no other process has the rank yet
                     */
    bool has_model; /* of its own, in a decentralized run */
    int64_t retained; /* iteration of the push that may be reused; 0: none */
    bool is_idle;     /* no mini-batch was left for it */
};

struct sample_audit {
    struct rank *rank;
    uint32_t n_ranks;
    struct batches added;   /* since the last commit */
    struct batches applied; /* by version */
    uint64_t version;
    /* Programs: pushes name the mini-batches, which count as one sample each.
     */
    bool is_program;
    bool is_lockstep;          /* and then no event names a mini-batch */
    struct sample_count count; /* in lockstep */
    uint32_t n_stages;         /* 0: the job has no pipeline */
    bool is_distrusted;        /* a worker was caught in this round of stages */
    uint64_t saved;            /* version + 1 of the newest checkpoint */
    /* Decentralized runs. */
    bool has_peers;
    uint64_t merged; /* version of the last snapshot: later work is only in the
                        models of workers */
    uint64_t unmerged; /* samples of the updates after that */
    struct mix_effect mix;
    /* With several models each has an audit of its own, and a name. */
    struct sample_audit *model[MODELS_MAX];
    uint32_t n_models;
    char name[RUNDIR_SAFE_CAP];
};

int sample_audit_move(struct batches *to, struct batches *from,
                      struct err *err);
struct rank *sample_audit_get_rank(struct sample_audit *o, uint32_t rank,
                                   struct err *err);
/* Takes back the updates after `version`.  keeps_skips: the mini-batches that
 * were skipped meanwhile stay done. */
void sample_audit_undo(struct sample_audit *o, uint64_t version,
                       bool keeps_skips);

/* Each event of a run with one model, and of one with several. */
int sample_audit_take_one(struct sample_audit *o, const struct event *e,
                          struct err *err);
int models_audit_take(struct sample_audit *o, const struct event *e,
                      struct err *err);
/* Each event of a decentralized run, after what all runs do with it. */
int sample_audit_take_peers(struct sample_audit *o, const struct event *e,
                            struct err *err);
/* Each event of any run: checks the pushes that are added again. */
int sample_audit_take_retained(struct sample_audit *o, const struct event *e,
                               struct err *err);
/* Each event of a run with stages, before what all runs do with it. */
int sample_audit_take_stages(struct sample_audit *o, const struct event *e,
                             struct err *err);
/* Each event of a run in lockstep. */
void sample_audit_take_lockstep(struct sample_count *c, const struct event *e);

#endif
