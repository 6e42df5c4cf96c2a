/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/ledger_impl.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/policy_fit.h"
#include "core/ledger/init_from.h"
#include "core/ledger/stages.h"
#include "core/policy/host.h"
#include "net/wire/frame.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

static int
assign_batches(struct ledger *l, struct err *err)
{
    uint32_t start[] = {0, l->job->program.model.batches};

    l->assign = assign_new(&(struct shards){.n = 1, .start = start}, 1,
                           l->job->epochs, err);
    return l->assign ? 0 : -1;
}

int
ledger_init(struct ledger *l, const struct job *job, const struct dataset *data,
            const struct store_options *store, struct err *err)
{
    struct store_options options = *store;

    memset(l, 0, sizeof *l);
    l->job = job;
    l->data = data;
    options.n_ranges = job_count_ranges(job);
    l->store = store_new(job_get_segments(job), &job->optim, &options, err);
    if (!l->store || store_set_outer(l->store, &job->outer, err) != 0 ||
        store_set_aggregate(l->store, &job->aggregate, err) != 0)
        return -1;
    l->sender = copy_sender_new(0, job_get_segments(job)->n_floats, err);
    if (!l->sender || codecs_init(&l->codecs, job, err) != 0)
        return -1;
    if (job_is_program(l->job))
        return assign_batches(l, err);
    if (shards_init_for(&l->shards, &job->assign, job->workers, data, job->seed,
                        err) != 0)
        return -1;
    l->assign = assign_new(&l->shards, job->batch, job->epochs, err);
    if (!l->assign)
        return -1;
    if (job->assign.repeat)
        assign_repeat(l->assign);
    graph_init_params(job->graph, job->seed, store_edit(l->store));
    return 0;
}

int
ledger_init_from(struct ledger *l, struct err *err)
{
    return init_from_read(l->job, l->data ? l->data->encoding : NULL,
                          store_edit(l->store), NULL, err);
}

void
ledger_release(struct ledger *l)
{
    assign_free(l->assign);
    ledger_stages_free(l->stages);
    subnet_release(&l->subnet);
    suspicion_release(&l->suspicion);
    ranking_release(&l->ranking);
    shards_release(&l->shards);
    store_free(l->store);
    copy_sender_free(l->sender);
    codecs_release(&l->codecs);
    mem_free(l->added.v);
    mem_free(l->unsaved.v);
    ledger_shared_release(&l->shared);
}

/* ---- lists of mini-batches ---- */

int
batch_list_add(struct batch_list *p, const struct data_cursor *v, size_t n,
               double lr_sum, struct err *err)
{
    if (p->n + n > p->cap) {
        size_t cap = 2 * (p->n + n);
        struct data_cursor *more = mem_resize(p->v, p->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        p->v = more;
        p->cap = cap;
    }
    for (size_t i = 0; i < n; i++) {
        p->v[p->n++] = v[i];
        p->samples += v[i].count;
    }
    p->lr_sum += lr_sum;
    return 0;
}

int
batch_list_join(struct batch_list *p, const struct batch_list *more,
                struct err *err)
{
    p->reported.samples += more->reported.samples;
    p->reported.steps += more->reported.steps;
    return batch_list_add(p, more->v, more->n, more->lr_sum, err);
}

uint64_t
batch_list_get_samples(const struct batch_list *p)
{
    return p->reported.samples > 0 ? p->reported.samples : p->samples;
}

void
batch_list_clear(struct batch_list *p)
{
    *p = (struct batch_list){.v = p->v, .cap = p->cap};
}

/* Returns a view of the order's own mini-batches. */
static struct batch_list
list_order(const struct ledger *l, const struct order *s)
{
    struct batch_list p = {.v = s->cursor,
                           .n = s->n,
                           .samples = order_count_samples(s, s->n),
                           .lr_sum = s->lr * s->n};

    if (job_is_program(l->job))
        p.reported = (struct reported){s->samples, s->steps};
    return p;
}

static void
unload(struct ledger *l, struct order *s)
{
    l->carried -= s->carried.samples;
    l->carried_reported.samples -= s->carried.reported.samples;
    l->carried_reported.steps -= s->carried.reported.steps;
    batch_list_clear(&s->carried);
}

/* What the worker carries will be part of the next update. */
int
ledger_collect(struct ledger *l, struct order *s, struct err *err)
{
    if (batch_list_join(&l->added, &s->carried, err) != 0)
        return -1;
    unload(l, s);
    return 0;
}

double
ledger_get_local_rate(const struct ledger *l)
{
    return l->added.n ? l->added.lr_sum / (double)l->added.n : 1;
}

void
ledger_mark_done(struct ledger *l)
{
    for (size_t i = 0; i < l->added.n; i++)
        assign_done(l->assign, &l->added.v[i]);
    l->samples += l->added.reported.samples;
    l->steps += l->added.reported.steps;
    l->n_blank += l->n_blank_added;
    l->n_blank_added = 0;
    batch_list_clear(&l->added);
}

/* ---- orders ---- */

/* An order with a time limit asks for more steps than it will do, so it gets no
 * more than the worker's part of what is left. */
static uint32_t
count_steps(const struct ledger *l, const struct policy_host_release *how)
{
    uint64_t left = assign_get_total(l->assign) - assign_get_done(l->assign);
    uint64_t part = left / l->job->batch / l->job->workers + 1;

    return how->limit_ns > 0 && part < how->steps ? (uint32_t)part : how->steps;
}

/* A first order uses the configured number of peers, because the other workers
 * may have no replica yet. */
uint32_t
ledger_count_averaged(const struct ledger *l,
                      const struct policy_host_release *how)
{
    if (l->scales_by_replicas && how->keep)
        return l->n_replicas;
    if (l->has_peers)
        return l->n_peers;
    return how->scaled ? l->job->workers : 1;
}

/* Sets mini-batches aside for the overlap, which shrinks to what is left. */
static int
take_ahead(struct ledger *l, struct order *s, uint32_t worker, uint32_t batch,
           struct err *err)
{
    struct data_cursor at;

    while (s->ahead.n < s->overlap && s->n + s->ahead.n < WIRE_MAX_STEPS &&
           assign_take(l->assign, worker, batch, &at))
        if (batch_list_add(&s->ahead, &at, 1, 0, err) != 0)
            return -1;
    s->overlap = (uint32_t)s->ahead.n;
    return 0;
}

/* Native workers get one, too, so that new sizes of mini-batches hold for all
 * from the same round on.  The last mini-batches go to whoever is free. */
static void
take_next(struct ledger *l, struct order *s, uint32_t worker, uint32_t batch)
{
    if (!l->job->devices.are_used || s->n == 0 || s->n == WIRE_MAX_STEPS ||
        s->overlap > 0 ||
        assign_count_left(l->assign) <= 2 * (uint64_t)l->job->workers ||
        !assign_take(l->assign, worker, batch, &s->next))
        s->next.count = 0;
}

int
ledger_return_next(struct ledger *l, struct order *s, struct err *err)
{
    struct data_cursor next = s->next;

    s->next.count = 0;
    return next.count > 0 ? assign_give_back(l->assign, &next, err) : 0;
}

static int
take_batches(struct ledger *l, struct order *s, uint32_t worker,
             const struct policy_host_release *how, bool *none, struct err *err)
{
    uint32_t steps = count_steps(l, how);
    uint64_t sure; /* samples that it will compute */

    if (policy_fit_check_order(l->job, how, err) != 0 ||
        order_reserve(s, steps + (uint32_t)s->ahead.n, err) != 0 ||
        (!how->keep && ledger_forget(l, s, err) != 0) ||
        ((steps == 0 || assign_is_closed(l->assign)) &&
         ledger_return_next(l, s, err) != 0))
        return -1;
    for (s->n = 0; s->n < s->ahead.n; s->n++)
        s->cursor[s->n] = s->ahead.v[s->n];
    batch_list_clear(&s->ahead);
    if (s->next.count > 0)
        s->cursor[s->n++] = s->next;
    while (s->n < steps &&
           assign_take(l->assign, worker, how->batch, &s->cursor[s->n]))
        s->n++;
    s->samples = order_count_samples(s, s->n);
    *none = s->n == 0 && (s->carried.n == 0 || l->has_peers);
    if (*none)
        return 0;
    if (l->has_peers)
        ledger_count_replica(l, s);
    s->is_empty = s->n == 0;
    order_begin(s, how);
    if (take_ahead(l, s, worker, how->batch, err) != 0)
        return -1;
    take_next(l, s, worker, how->batch);
    s->iteration++;
    s->version = store_get_version(l->store);
    sure = how->limit_ns > 0 && s->n > 0 ? s->cursor[0].count : s->samples;
    s->lr = how->lr_factor *
            ledger_rate(l, assign_get_done(l->assign) + l->carried + sure,
                        ledger_count_averaged(l, how));
    return how->end > 0 ? order_narrow(s, l, how, err) : 0;
}

struct params *
ledger_pull(struct ledger *l, struct order *s, bool keep)
{
    struct params *mixed = s->mixed;

    s->mixed = NULL;
    s->flags &= ~(uint32_t)MSG_ORDER_PACKED;
    if (s->narrow.n > 0) /* the worker puts the subnet where its copy was */
        order_drop_copy(s);
    if (keep && mixed) {
        s->flags |= MSG_ORDER_TERMS;
        return mixed;
    }
    s->terms.own = s->terms.pulled = 0;
    if (mixed)
        store_unref(mixed);
    order_gather(s, store_peek(l->store));
    return keep || s->narrow.n > 0 ? NULL : store_ref(l->store);
}

/* A policy that chooses bits may choose fewer ones later, so its exact pulls
 * leave a copy, too. */
int
ledger_pack_pull(struct ledger *l, struct order *s, struct params **params,
                 struct err *err)
{
    const struct codec *codec = codecs_get(&l->codecs, CODEC_PULL, s->bits);
    struct params *p = *params;
    int r;

    if (!p || l->has_peers || store_is_remote(l->store) ||
        (!codec && !s->bits && !s->copy))
        return 0;
    r = copy_send(l->sender, &s->copy, codec, p->version, p->v, err);
    if (r == 0 && s->copy->n_bytes == 0)
        return 0;
    s->flags |= MSG_ORDER_PACKED;
    store_unref(p);
    *params = NULL;
    return r;
}

int
ledger_trim(struct ledger *l, struct order *s, uint32_t n, struct err *err)
{
    for (; s->n > n; s->n--) {
        if (assign_give_back(l->assign, &s->cursor[s->n - 1], err) != 0)
            return -1;
        s->samples -= s->cursor[s->n - 1].count;
    }
    return 0;
}

int
ledger_return(struct ledger *l, const struct batch_list *p, struct err *err)
{
    for (size_t i = 0; i < p->n; i++)
        if (assign_give_back(l->assign, &p->v[i], err) != 0)
            return -1;
    return 0;
}

static int
forget_carried(struct ledger *l, struct order *s, struct err *err)
{
    if (ledger_return(l, &s->carried, err) != 0)
        return -1;
    unload(l, s);
    return 0;
}

/* The carried mini-batches return to the queue. An empty order would then stand
 * for nothing, so it keeps one of them. */
int
ledger_repeat(struct ledger *l, struct order *s, struct err *err)
{
    if (s->is_empty) {
        s->is_empty = false;
        s->cursor[s->n++] = s->carried.v[--s->carried.n];
        s->samples = s->cursor[0].count;
    }
    s->version = store_get_version(l->store);
    order_drop_copy(s);
    return ledger_forget(l, s, err);
}

/* ---- contributions ---- */

static int
carry(struct ledger *l, struct order *s, double weight, struct err *err)
{
    struct batch_list own = list_order(l, s);

    if (batch_list_join(&s->carried, &own, err) != 0)
        return -1;
    l->carried += own.samples;
    l->carried_reported.samples += own.reported.samples;
    l->carried_reported.steps += own.reported.steps;
    s->terms.kept = weight;
    s->n = 0;
    return 0;
}

/* A program's update changes only the tensors that are marked.  This marks all
 * but the levels that v has unchanged, so that a constant keeps its bits. */
static void
mark_changed(struct ledger *l, const float *v)
{
    const struct segtab *t = job_get_segments(l->job);

    for (size_t i = 0; i < t->n; i++) {
        const struct segment *s = &t->seg[i];
        const void *own = v + s->offset;
        const void *stored = store_peek(l->store) + s->offset;

        if (!s->is_level || memcmp(own, stored, s->count * sizeof *v) != 0)
            optim_mark_tensor(store_get_optim(l->store), i);
    }
}

int
ledger_add_model(struct ledger *l, const float *model, double weight,
                 struct err *err)
{
    mark_changed(l, model);
    return store_add(l->store, model, EBSP_PUSH_MODEL, weight, err);
}

static int
accumulate(struct ledger *l, const struct order *s, const float *push,
           uint32_t kind, double weight, struct err *err)
{
    struct store_part part = {.first = s->missing,
                              .end = job_get_segments(l->job)->n_floats};

    if (s->narrow.n > 0)
        part =
            (struct store_part){.end = s->narrow.n, .place = s->narrow.place};
    else if (s->missing == 0)
        return store_add_from(l->store, s->rank, push, kind, weight, err);
    return store_add_part(l->store, push, &part, kind, weight, err);
}

struct ledger_term
ledger_get_term(const struct ledger *l, const struct order *s, double weight)
{
    uint32_t kind = order_get_kind(s);

    if (job_is_program(l->job)) {
        weight *= s->weight_per_sample;
        if (l->job->program.model.optimizer == PROGRAM_OWN)
            kind = EBSP_PUSH_DELTA; /* whatever was ordered */
    }
    return (struct ledger_term){kind, order_weight(s, weight)};
}

static int
add_push(struct ledger *l, struct order *s, const float *push, double weight,
         struct err *err)
{
    struct ledger_term term = ledger_get_term(l, s, weight);
    struct batch_list own = list_order(l, s);

    s->is_empty = false;
    if (order_get_kind(s) == EBSP_PUSH_LOCAL)
        return carry(l, s, weight, err);
    if (s->carried.reported.samples >
        0) /* `absent` is of the last order only */
        mark_changed(l, push);
    if (ledger_collect(l, s, err) != 0 ||
        batch_list_join(&l->added, &own, err) != 0)
        return -1;
    if (job_is_program(l->job)) {
        optim_mark_push(store_get_optim(l->store), s->absent);
        l->policy_weight += order_weight(s, weight);
        l->is_weighed |= s->weight_per_sample != 1;
        if (l->job->program.model.has_whole_steps && s->n == 0 &&
            order_get_kind(s) == EBSP_PUSH_GRADIENT)
            l->n_blank_added += s->samples;
        l->n_gradients += order_get_kind(s) == EBSP_PUSH_GRADIENT;
    }
    scaling_add(&l->scaling, weight,
                s->is_sized ? (double)s->samples / l->job->batch : 1);
    l->has_moves = term.kind != EBSP_PUSH_GRADIENT;
    if (s->is_sized) {
        l->n_sized++;
        l->sized_samples += s->samples;
    }
    s->n = 0;
    return accumulate(l, s, push, term.kind, term.weight, err);
}

/* The weights of programs shift the shares of the pushes in an update.  Its
 * size stays that which the policy has chosen. */
static double
normalize_weight(const struct ledger *l, double weight)
{
    double sum = store_get_weight(l->store);

    return l->is_weighed && sum != 0 ? weight * l->policy_weight / sum : weight;
}

/* A policy takes the mean of gradients, as for a larger mini-batch.  But whole
 * steps each have the program's own size, so their movements are summed. */
static double
sum_whole_steps(const struct ledger *l, double weight, uint32_t pushes)
{
    if (!l->job->program.model.has_whole_steps || l->n_gradients != pushes)
        return weight;
    return weight * pushes / fmax(fabs(weight * store_get_weight(l->store)), 1);
}

int
ledger_commit_added(struct ledger *l, double weight, uint32_t pushes,
                    bool is_covered, double *lr, struct err *err)
{
    double factor = is_covered ? weight : normalize_weight(l, weight);
    const struct scaling_update u = {
        .n = (double)(pushes - l->n_sized) +
             (double)l->sized_samples / l->job->batch,
        .commit = weight,
        .applied = factor * (is_covered ? 1 : store_get_weight(l->store)),
        .is_covered = is_covered};
    double k = scaling_commit(&l->scaling, &u);

    *lr = ledger_rate(l, assign_get_done(l->assign) + l->added.samples, k);
    l->update.weight = sum_whole_steps(l, factor, pushes);
    l->update.lr = l->has_moves ? ledger_get_local_rate(l) : *lr;
    if (store_aggregate(l->store, err) != 0 ||
        (is_covered && store_average(l->store, err) != 0) ||
        store_commit(l->store, l->update.weight, l->update.lr, err) != 0 ||
        suspicion_take(&l->suspicion, l->store, &l->job->aggregate, err) != 0)
        return -1;
    ledger_mark_done(l);
    l->n_sized = l->sized_samples = 0;
    l->policy_weight = 0;
    l->n_gradients = 0;
    l->is_weighed = false;
    return 0;
}

static int
give_back(struct ledger *l, struct order *s, struct err *err)
{
    s->is_empty = false;
    s->terms.kept = 0;
    if (ledger_trim(l, s, 0, err) != 0)
        return -1;
    return s->contribution == EBSP_PUSH_LOCAL ? 0 : ledger_forget(l, s, err);
}

/* ---- with or without stages ---- */

static const struct ledger_ops *
get_ops(const struct ledger *l)
{
    static const struct ledger_ops whole = {.take = take_batches,
                                            .add = add_push,
                                            .commit = ledger_commit_added,
                                            .give_back = give_back,
                                            .forget = forget_carried};

    return l->stages ? &ledger_stages_ops : &whole;
}

int
ledger_take(struct ledger *l, struct order *s, uint32_t worker,
            const struct policy_host_release *how, bool *none, struct err *err)
{
    return get_ops(l)->take(l, s, worker, how, none, err);
}

int
ledger_add(struct ledger *l, struct order *s, const float *push, double weight,
           struct err *err)
{
    return get_ops(l)->add(l, s, push, weight, err);
}

int
ledger_commit(struct ledger *l, double weight, uint32_t pushes, bool is_covered,
              double *lr, struct err *err)
{
    return get_ops(l)->commit(l, weight, pushes, is_covered, lr, err);
}

int
ledger_give_back(struct ledger *l, struct order *s, struct err *err)
{
    return get_ops(l)->give_back(l, s, err);
}

int
ledger_forget(struct ledger *l, struct order *s, struct err *err)
{
    return get_ops(l)->forget(l, s, err);
}

/* ---- mixes ---- */

/* An order also makes the worker carry out the mix before this one, and keep
 * pulled parameters as a model of its own. */
bool
ledger_fetch(struct ledger *l, struct order *s, const struct mix_member *x)
{
    bool is_behind = s->mixed || s->contribution == EBSP_PUSH_GRADIENT;

    if (x->to_server == 0 && !(x->own > 0 && is_behind))
        return false;
    order_begin(s,
                &(struct policy_host_release){.contribution = EBSP_PUSH_MODEL,
                                              .lr_factor = 1,
                                              .bits = s->bits});
    s->iteration++;
    s->version = store_get_version(l->store);
    s->samples = 0;
    return true;
}

int
ledger_mix_member(struct ledger *l, struct order *s, const struct mix *m,
                  const struct mix_member *x, const float *model,
                  struct err *err)
{
    if (policy_fit_check_mix(l->job, err) != 0)
        return -1;
    if (m->steps > 0)
        model = l->shared.work.vector[x - m->member];
    if (x == m->member && m->server > 0 && mix_count_givers(m) > 0 &&
        store_add(l->store, store_peek(l->store), EBSP_PUSH_MODEL, m->server,
                  err) != 0)
        return -1;
    if (mix_gives(x) && (ledger_collect(l, s, err) != 0 ||
                         ledger_add_model(l, model, x->to_server, err) != 0))
        return -1;
    if (!mix_takes(x))
        return 0;
    if (s->mixed)
        store_unref(s->mixed);
    s->mixed = store_ref(l->store);
    s->terms.own = x->own;
    s->terms.pulled = x->from_server;
    return x->own > 0 ? 0 : ledger_forget(l, s, err);
}

int
ledger_mix_commit(struct ledger *l, const struct mix *m, double *lr,
                  struct err *err)
{
    *lr = ledger_get_local_rate(l);
    assign_count_shared(l->assign, (uint64_t)m->steps * m->n);
    if ((m->is_outer ? store_commit : store_commit_plain)(
            l->store, 1 / mix_get_divisor(m), *lr, err) != 0)
        return -1;
    ledger_mark_done(l);
    return 0;
}

/* ---- progress ---- */

double
ledger_rate(const struct ledger *l, uint64_t samples, double k)
{
    uint64_t updates = store_get_version(l->store) + 1;

    /* With peers the version counts mixes, not steps, so schedules use
     * samples. */
    if (!l->has_peers)
        samples = job_progress(l->job, samples, updates);
    return job_learning_rate(l->job, samples, assign_get_total(l->assign), k);
}

uint64_t
ledger_get_samples(const struct ledger *l)
{
    return job_is_program(l->job) ? l->samples - l->n_blank
                                  : assign_get_done(l->assign);
}

uint64_t
ledger_get_total(const struct ledger *l)
{
    const struct program_model *m = &l->job->program.model;

    return job_is_program(l->job) ? m->samples * m->epochs
                                  : assign_get_total(l->assign);
}

uint64_t
ledger_get_per_epoch(const struct ledger *l)
{
    return job_is_program(l->job)
               ? l->job->program.model.samples
               : assign_get_total(l->assign) / l->job->epochs;
}

bool
ledger_is_done(const struct ledger *l)
{
    return assign_get_total(l->assign) > 0 &&
           assign_get_done(l->assign) == assign_get_total(l->assign);
}

double
ledger_epochs(const struct ledger *l)
{
    uint64_t per_epoch = ledger_get_per_epoch(l);

    /* The numbers of own data and of whole steps say nothing of epochs. */
    if (assign_get_total(l->assign) == 0 ||
        l->job->program.model.has_whole_steps)
        return per_epoch ? (double)l->samples / (double)per_epoch : 0;
    return (double)assign_get_done(l->assign) /
           (double)assign_get_total(l->assign) * l->job->epochs;
}

struct policy_host_progress
ledger_get_program_progress(const struct job *j, uint64_t samples)
{
    const struct program_model *m = &j->program.model;
    double epochs = m->samples ? (double)samples / (double)m->samples : 0;

    return (struct policy_host_progress){
        .share = m->epochs ? fmin(epochs / m->epochs, 1) : 0,
        .epochs = epochs,
        .lr = 1, /* the schedule is the program's */
        .batches = m->has_whole_steps
                       ? 0
                       : (m->batches + j->workers - 1) / j->workers};
}

/* Mini-batches in one pass over the worker's data. */
static uint64_t
count_batches(const struct ledger *l, uint32_t worker)
{
    const uint32_t *start = l->shards.start + worker % l->shards.n;
    uint64_t unit = (uint64_t)l->job->workers / l->shards.n * l->job->batch;

    return (start[1] - start[0] + unit - 1) / unit;
}

struct policy_host_progress
ledger_get_progress(const struct ledger *l, uint32_t worker)
{
    const struct job *j = l->job;
    uint64_t done = assign_get_done(l->assign) + l->carried;
    /* k is the number of pushes in an update whose rate is not scaled. */
    double k = j->global_batch ? (double)j->global_batch / j->batch : 1;

    if (job_is_program(l->job))
        return ledger_get_program_progress(j, l->samples +
                                                  l->carried_reported.samples);
    return (struct policy_host_progress){
        .share = (double)done / (double)ledger_get_total(l),
        .epochs = (double)done / (double)ledger_get_per_epoch(l),
        .lr = ledger_rate(l, done, k),
        .batches = count_batches(l, worker)};
}

uint64_t
ledger_params_hash(const struct ledger *l)
{
    size_t n = job_get_segments(l->job)->n_floats;

    if (l->job->program.is_lockstep)
        return l->lockstep_hash;
    return wire_hash(store_peek(l->store), n * sizeof(float));
}
