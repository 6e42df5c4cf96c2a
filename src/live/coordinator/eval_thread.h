/* SPDX-License-Identifier: Apache-2.0 */
/* Evaluation during the training: a thread of low priority evaluates snapshots
 * of the parameters, on the validation samples if there are any, else on those
 * for testing, and keeps the best one; results are reported on the loop. */
#ifndef EBSP_LIVE_COORDINATOR_EVAL_THREAD_H
#define EBSP_LIVE_COORDINATOR_EVAL_THREAD_H

#include "base/err.h"
#include "core/checkpoint/best.h"
#include "core/job/evaluate.h"
#include "core/store/store.h"
#include "net/io/loop.h"

struct eval_thread;
struct job;

struct eval_thread_result {
    struct params *params; /* the reference that eval_thread_submit was given;
                              NULL: the kept model, see eval_thread_test_best */
    uint64_t samples;      /* consumed when the snapshot was taken */
    int64_t taken_ns;      /* when */
    bool is_own;           /* the model of worker `rank`, which is never kept */
    uint32_t rank;
    struct evaluation eval;
    int64_t cost_ns;
    struct err err; /* code ERR_OK: eval is valid */
    /* If the best model is kept: how good it is after this evaluation. */
    struct score best;
    struct patience patience;
    bool is_over;        /* the patience */
    bool is_late;        /* it was over before: there is no result */
    struct err not_kept; /* why a better model was not kept */
};

typedef void eval_thread_fn(void *ctx, const struct eval_thread_result *r);

/* Everything is borrowed.  best: keeps the best model; NULL: none is kept. */
struct eval_thread *
eval_thread_new(uv_loop_t *loop, const struct job *j, const struct dataset *d,
                const struct augment_config *a, struct best *best,
                eval_thread_fn *on_result, void *ctx, struct err *err);
/* Takes over the reference; the result returns it. */
int eval_thread_submit(struct eval_thread *w, struct params *p,
                       uint64_t samples, int64_t now_ns, struct err *err);
int eval_thread_submit_own(struct eval_thread *w, uint32_t rank,
                           struct params *p, uint64_t samples, int64_t now_ns,
                           struct err *err);
/* Measures the kept model on the test samples, after all that was submitted. */
int eval_thread_test_best(struct eval_thread *w, struct err *err);
/* Snapshots submitted whose result has not been delivered. */
size_t eval_thread_get_pending(const struct eval_thread *w);
/* Aborts the current evaluation, reports all unfinished ones as errors and
 * frees itself. */
void eval_thread_close(struct eval_thread *w);

#endif
