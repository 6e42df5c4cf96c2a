/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/passes.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/policy/host.h"

#include <ebsp/policy.h>

#include <string.h>

enum pass_state {
    PASS_WAITING, /* for the pass before it */
    PASS_READY,
    PASS_RUNNING,
    PASS_SUMMED, /* a backward one, whose gradient only its worker has */
    PASS_DONE
};

struct pass {
    enum pass_state state;
    uint32_t worker;
    bool is_known; /* its answer */
};

struct pass_worker {
    uint32_t task, batch; /* of its last pass */
    bool is_running;
    uint32_t n_summed; /* passes, all of the stage of `task` */
};

struct passes {
    struct passes_config c;
    struct policy_host_tasks tasks;
    uint32_t *ready;            /* [tasks] */
    struct pass *pass;          /* [tasks][round] */
    struct pass_worker *worker; /* [max_workers] */
    uint32_t n_batches;
    uint32_t n_added; /* backward passes */
};

static struct pass *
get_pass(const struct passes *p, uint32_t task, uint32_t batch)
{
    return &p->pass[(size_t)task * p->c.round + batch];
}

static uint32_t
get_backward_task(uint32_t task)
{
    return task | 1;
}

static uint32_t
get_first_task(const struct passes *p, uint32_t stage)
{
    return 2 * stage + (stage + 1 == p->c.n_stages);
}

static void
make_ready(struct passes *p, uint32_t task, uint32_t batch)
{
    get_pass(p, task, batch)->state = PASS_READY;
    p->ready[task]++;
}

/* ---- what a policy may do ------------------------------------------------ */

const char *
passes_refuse(const struct passes *p, uint32_t worker, uint32_t task,
              uint32_t contribution)
{
    const struct pass_worker *w;

    if (worker >= p->c.max_workers || task >= p->tasks.n)
        return "there is no such worker or task";
    w = &p->worker[worker];
    if (contribution != EBSP_PUSH_PASS && contribution != EBSP_PUSH_GRADIENT)
        return "a stage is ordered a PASS, or the GRADIENT in its sum";
    if (p->n_batches == 0)
        return NULL;
    if (contribution == EBSP_PUSH_GRADIENT)
        return w->n_summed > 0 && task == get_backward_task(w->task)
                   ? NULL
                   : "it has no sum of this task";
    if (w->n_summed > 0 && task / 2 != w->task / 2)
        return "it has the sum of another stage";
    return p->ready[task] > 0 ? NULL : "its task is not ready";
}

static bool
has_settings(const struct ebsp_action *a)
{
    return a->flags != 0 || a->steps > 1 || a->lr_factor != 0 ||
           a->batch != 0 || a->limit_ns != 0 || a->begin != 0 || a->end != 0 ||
           a->draw != 0 || a->bits != 0 || a->overlap != 0;
}

static const char *
refuse_action(const void *ctx, const struct ebsp_action *a)
{
    const struct passes *p = ctx;

    if (a->kind == EBSP_ACTION_RELEASE)
        return has_settings(a)
                   ? "an order for a stage has only a task and a contribution"
                   : passes_refuse(p, a->worker, a->task, a->contribution);
    if (a->flags != EBSP_COMMIT_COVERED || a->task != 0)
        return "the update of all stages has EBSP_COMMIT_COVERED and no task";
    return passes_is_complete(p)
               ? NULL
               : "not every mini-batch is added for every stage";
}

/* ---- life ---------------------------------------------------------------- */

struct passes *
passes_new(const struct passes_config *c, struct err *err)
{
    const uint32_t n_tasks = 2 * c->n_stages;
    struct passes *p = mem_alloc(1, sizeof *p);

    if (p) {
        p->ready = mem_alloc(n_tasks, sizeof *p->ready);
        p->pass = mem_alloc((size_t)n_tasks * c->round, sizeof *p->pass);
        p->worker = mem_alloc(c->max_workers, sizeof *p->worker);
    }
    if (!p || !p->ready || !p->pass || !p->worker) {
        passes_free(p);
        err_nomem(err);
        return NULL;
    }
    p->c = *c;
    p->tasks = (struct policy_host_tasks){
        .kind = EBSP_CAN_STAGES,
        .n = n_tasks,
        .cost = c->cost,
        .ready = p->ready,
        .lacks = ~(EBSP_CAN_STAGES | EBSP_CAN_ELASTIC | EBSP_CAN_STAY),
        .refuse = refuse_action,
        .ctx = p};
    return p;
}

void
passes_free(struct passes *p)
{
    if (!p)
        return;
    mem_free(p->ready);
    mem_free(p->pass);
    mem_free(p->worker);
    mem_free(p);
}

const struct policy_host_tasks *
passes_get_tasks(const struct passes *p)
{
    return &p->tasks;
}

/* ---- the round ----------------------------------------------------------- */

void
passes_open(struct passes *p, uint32_t n_batches)
{
    memset(p->pass, 0, (size_t)p->tasks.n * p->c.round * sizeof *p->pass);
    p->n_batches = n_batches;
    p->n_added = 0;
    p->tasks.adds = p->c.n_stages;
    for (uint32_t b = 0; b < n_batches; b++)
        make_ready(p, get_first_task(p, 0), b);
}

void
passes_repeat(struct passes *p)
{
    uint32_t earlier = p->tasks.adds;

    passes_open(p, p->n_batches);
    p->tasks.adds += earlier;
}

uint32_t
passes_count_batches(const struct passes *p)
{
    return p->n_batches;
}

bool
passes_is_complete(const struct passes *p)
{
    return p->n_added == p->n_batches * p->c.n_stages;
}

uint32_t
passes_take(struct passes *p, uint32_t worker, uint32_t task)
{
    struct pass_worker *w = &p->worker[worker];
    struct pass *x = get_pass(p, task, 0);

    for (w->batch = 0; x->state != PASS_READY; w->batch++)
        x++;
    x->state = PASS_RUNNING;
    x->worker = worker;
    p->ready[task]--;
    w->task = task;
    w->is_running = true;
    return w->batch;
}

bool
passes_finish(struct passes *p, uint32_t worker)
{
    struct pass_worker *w = &p->worker[worker];
    struct pass *x = get_pass(p, w->task, w->batch);
    bool is_backward = w->task == get_backward_task(w->task);

    if (!w->is_running)
        return false;
    w->is_running = false;
    w->n_summed += is_backward;
    x->state = is_backward ? PASS_SUMMED : PASS_DONE;
    if (x->is_known)
        return false;
    x->is_known = true;
    if (!is_backward)
        make_ready(p, get_first_task(p, w->task / 2 + 1), w->batch);
    else if (w->task > 1)
        make_ready(p, w->task - 2, w->batch);
    return true;
}

uint32_t
passes_count_summed(const struct passes *p, uint32_t worker)
{
    return p->worker[worker].n_summed;
}

bool
passes_has_summed(const struct passes *p, uint32_t worker, uint32_t batch)
{
    const struct pass *x =
        get_pass(p, get_backward_task(p->worker[worker].task), batch);

    return x->state == PASS_SUMMED && x->worker == worker;
}

void
passes_add(struct passes *p, uint32_t worker)
{
    struct pass_worker *w = &p->worker[worker];

    for (uint32_t b = 0; b < p->n_batches; b++)
        if (passes_has_summed(p, worker, b))
            get_pass(p, get_backward_task(w->task), b)->state = PASS_DONE;
    p->n_added += w->n_summed;
    w->n_summed = 0;
}

void
passes_forget(struct passes *p, uint32_t worker)
{
    struct pass_worker *w = &p->worker[worker];

    if (w->is_running)
        make_ready(p, w->task, w->batch);
    for (uint32_t b = 0; b < p->n_batches; b++)
        if (passes_has_summed(p, worker, b))
            make_ready(p, get_backward_task(w->task), b);
    *w = (struct pass_worker){0};
}
