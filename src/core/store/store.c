/* SPDX-License-Identifier: Apache-2.0 */
#include "core/store/store.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/machine.h"
#include "base/os/thread_pool.h"
#include "base/shortage.h"
#include "base/str.h"
#include "core/store/store_impl.h"
#include "net/wire/frame.h"
#include "net/wire/msg_program.h"
#include "net/wire/pieces.h"

#include <assert.h>
#include <string.h>

#define MIN_THREADED ((size_t)1 << 18) /* floats */
#define MAX_THREADS  4 /* more threads do not add memory bandwidth */

unsigned
store_choose_threads(size_t n_floats)
{
    unsigned cpus = n_floats < MIN_THREADED ? 1 : machine_count_cpus();

    return cpus < MAX_THREADS ? cpus : MAX_THREADS;
}

static size_t
stride(const struct store *s)
{
    return shm_stride(s->t->n_floats * sizeof(float));
}

int
store_get_fd(const struct store *s)
{
    return s->shared.fd;
}

static void
params_free(struct params *p)
{
    if (!p)
        return;
    if (p->slot == STORE_PRIVATE)
        mem_free(p->v);
    mem_free(p->sum);
    mem_free(p);
}

static struct params *
params_new(struct store *s)
{
    struct params *p = mem_alloc(1, sizeof *p);

    if (!p)
        return NULL;
    p->store = s;
    p->slot = STORE_PRIVATE;
    p->sum = mem_alloc(s->t->n_floats / PIECE_MAX + 1, sizeof *p->sum);
    if (s->n_used < s->n_slots) {
        p->slot = s->n_used++;
        p->v = (float *)(void *)(s->shared.base + p->slot * stride(s));
    } else if (s->is_remote) { /* programs in lockstep leave it unused */
        p->v = mem_reserve(s->t->n_floats * sizeof(float));
    } else {
        p->v = mem_alloc_aligned(s->t->n_floats * sizeof(float));
    }
    if (p->sum && p->v)
        return p;
    params_free(p);
    return NULL;
}

struct store *
store_new(const struct segtab *t, const struct optim_config *o,
          const struct store_options *options, struct err *err)
{
    struct store *s = mem_alloc(1, sizeof *s);

    if (!s) {
        err_nomem(err);
        return NULL;
    }
    s->t = t;
    s->is_remote = options->is_remote;
    s->n_ranges = options->n_ranges ? options->n_ranges : 1;
    s->shared = SHM_NONE;
    s->optim = optim_new(o, t, err);
    if (!s->optim)
        goto fail;
    if (options->threads > 1) {
        s->pool = thread_pool_new(options->threads, err);
        if (!s->pool)
            goto fail;
    }
    if (options->n_slots > 0 &&
        shm_new_in(&s->shared,
                   options->reserved ? *options->reserved
                                     : shm_reserve("ebsp-parameters"),
                   options->n_slots * stride(s), SHM_PEERS_READ, NULL) == 0)
        s->n_slots = options->n_slots;
    s->now = params_new(s);
    if (!s->now) {
        shortage_fail(err, "the parameters of the model");
        goto fail;
    }
    s->now->refs = 1;
    return s;
fail:
    store_free(s);
    return NULL;
}

/* The callers must have released their references. */
void
store_free(struct store *s)
{
    if (!s)
        return;
    params_free(s->now);
    while (s->spare) {
        struct params *p = s->spare;

        s->spare = p->next;
        params_free(p);
    }
    thread_pool_free(s->pool);
    optim_free(s->optim);
    optim_free(s->outer);
    shm_release(&s->shared);
    mem_free(s->sum);
    mem_free(s->cover);
    aggregator_free(s->aggregator);
    mem_free(s->n_covered);
    mem_free(s->added);
    mem_free(s);
}

int
store_set_outer(struct store *s, const struct optim_config *c, struct err *err)
{
    if (c->lr == 0)
        return 0;
    s->outer_config = c;
    s->outer = optim_new(c, s->t, err);
    return s->outer ? 0 : -1;
}

struct optim *
store_get_outer(struct store *s)
{
    return s->outer;
}

static int
count_optim_planes(const struct store *s)
{
    return optim_planes(s->optim) + (s->outer ? optim_planes(s->outer) : 0);
}

int
store_count_planes(const struct store *s)
{
    return count_optim_planes(s) +
           (aggregator_get_centre(s->aggregator) != NULL);
}

struct store_plane
store_get_plane(struct store *s, int i)
{
    int n = optim_planes(s->optim), k = i < n ? i : i - n;
    struct optim *o = i < n ? s->optim : s->outer;
    struct store_plane p = {"centre", aggregator_get_centre(s->aggregator),
                            true};

    if (i == count_optim_planes(s))
        return p;
    p = (struct store_plane){.v = optim_plane(o, k)};
    str_printf(p.name, sizeof p.name, "%s%s", i < n ? "" : "outer_",
               optim_plane_name(o, k));
    return p;
}

float *
store_edit(struct store *s)
{
    assert(s->now->refs == 1);
    return s->now->v;
}

struct optim *
store_get_optim(struct store *s)
{
    return s->optim;
}

struct msg_setting
store_get_setting(struct store *s, uint32_t group)
{
    const struct optim_config *c = optim_get_group(s->optim, group);

    return (struct msg_setting){.lr = c->lr,
                                .decay = c->weight_decay,
                                .momentum = c->momentum,
                                .nesterov = c->nesterov,
                                .beta1 = c->beta1,
                                .beta2 = c->beta2,
                                .epsilon = c->epsilon};
}

void
store_set_setting(struct store *s, uint32_t group, const struct msg_setting *m)
{
    struct optim_config *c = optim_get_group(s->optim, group);

    c->lr = m->lr;
    c->weight_decay = m->decay;
    c->momentum = m->momentum;
    c->nesterov = m->nesterov;
    c->beta1 = m->beta1;
    c->beta2 = m->beta2;
    c->epsilon = m->epsilon;
}

void
store_set_version(struct store *s, uint64_t version)
{
    s->now->version = version;
}

uint64_t
store_get_version(const struct store *s)
{
    return s->now->version;
}

const float *
store_peek(const struct store *s)
{
    return s->now->v;
}

struct params *
store_ref(struct store *s)
{
    s->now->refs++;
    return s->now;
}

struct params *
store_ref_again(struct params *p)
{
    p->refs++;
    return p;
}

void
store_unref(struct params *p)
{
    struct store *s = p->store;

    assert(p->refs > 0);
    if (--p->refs > 0)
        return;
    assert(p != s->now);
    p->next = s->spare;
    s->spare = p;
}

uint64_t
store_get_sum(struct params *p, const struct piece *x)
{
    size_t k = x->first / PIECE_MAX;

    if (k == p->n_sums)
        p->sum[p->n_sums++] =
            wire_hash(p->v + x->first, x->count * sizeof *p->v);
    return p->sum[k];
}

/* Takes a spare vector, preferably one in shared memory: private ones exist
 * when many vectors were in use at the same time. */
static struct params *
take_spare(struct store *s)
{
    struct params **at = &s->spare, *p;

    for (struct params **i = at; *i; i = &(*i)->next)
        if ((*i)->slot != STORE_PRIVATE) {
            at = i;
            break;
        }
    p = *at;
    if (p)
        *at = p->next;
    return p;
}

struct params *
store_get_writable(struct store *s)
{
    struct params *p = s->now;

    if (p->refs == 1)
        return p;
    p = take_spare(s);
    return p ? p : params_new(s);
}

void
store_publish(struct store *s, struct params *p)
{
    uint64_t version = s->now->version + 1;

    if (p != s->now) {
        s->now->refs--; /* it has other references */
        p->refs = 1;
        p->next = NULL;
        s->now = p;
    }
    p->version = version;
    p->n_sums = 0;
}

int
store_replace(struct store *s, const float *v, struct err *err)
{
    struct params *p = store_get_writable(s);
    uint64_t version = s->now->version;

    if (!p)
        return shortage_fail(err, "a copy of the parameters");
    memcpy(p->v, v, s->t->n_floats * sizeof *v);
    store_publish(s, p);
    p->version = version;
    return 0;
}

/* ---- the accumulator ----------------------------------------------------- */

int
store_flush_push(struct store *s, const float *push, struct err *err)
{
    for (size_t i = 0; i < s->n_added && !s->is_remote; i++)
        if (s->added[i].push == push)
            return s->aggregator ? aggregator_copy_push(s, i, err)
                                 : store_sum_added(s, err);
    return 0;
}

int
store_check_kind(const struct store *s, uint32_t kind, struct err *err)
{
    if ((s->n_added > 0 || s->is_summed) && s->kind != kind)
        return err_set(err, ERR_POLICY,
                       "a gradient, a delta and a model cannot be added up");
    return 0;
}

int
store_add(struct store *s, const float *push, uint32_t kind, double weight,
          struct err *err)
{
    return store_add_from(s, UINT32_MAX, push, kind, weight, err);
}

int
store_add_from(struct store *s, uint32_t rank, const float *push, uint32_t kind,
               double weight, struct err *err)
{
    if (store_check_kind(s, kind, err) != 0 ||
        store_flush_push(s, push, err) != 0)
        return -1;
    if (s->n_added == s->cap_added) {
        size_t cap = s->cap_added ? 2 * s->cap_added : 8;
        struct added *more =
            mem_resize(s->added, s->cap_added, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        s->added = more;
        s->cap_added = cap;
    }
    s->added[s->n_added++] = (struct added){push, (float)weight, rank};
    s->kind = kind;
    s->weight_sum += weight;
    s->whole_weight += weight;
    return 0;
}

double
store_get_weight(const struct store *s)
{
    return s->weight_sum;
}

void
store_discard(struct store *s)
{
    s->n_added = 0;
    s->is_summed = s->has_cover = s->is_averaged = false;
    s->weight_sum = s->whole_weight = 0.0;
    optim_clear_marks(s->optim);
}

/* ---- remote stores ------------------------------------------------------- */

bool
store_is_remote(const struct store *s)
{
    return s->is_remote;
}

struct params *
store_alloc_params(struct store *s)
{
    struct params *p = take_spare(s);

    if (!p && !(p = params_new(s)))
        return NULL;
    p->refs = 1;
    p->next = NULL;
    p->version = s->now->version;
    p->n_sums = 0;
    return p;
}

void
store_make_local(struct store *s)
{
    if (s->is_remote)
        store_discard(s);
    s->is_remote = false;
}
