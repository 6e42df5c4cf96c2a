/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the samples of a program's run from its events alone, because such a
 * replay has no ledger.  A policy sees them as the run's progress, together
 * with those that the workers carry. */
#include "base/err.h"
#include "base/mem.h"
#include "study/sim/replay_impl.h"

struct replay_worker {
    uint64_t pushed, carried; /* samples */
    bool is_local;            /* its order */
};

int
replay_program_open(struct replay *p, uint32_t n_workers, struct err *err)
{
    p->program.worker = mem_alloc(n_workers, sizeof *p->program.worker);
    if (!p->program.worker)
        return err_nomem(err);
    p->program.n_workers = n_workers;
    return 0;
}

void
replay_program_close(struct replay *p)
{
    mem_free(p->program.worker);
    p->program = (struct replay_program){0};
}

uint64_t
replay_program_count_pushed(const struct replay *p, uint32_t rank)
{
    const struct replay_worker *w = &p->program.worker[rank];

    return w->pushed + (w->is_local ? 0 : w->carried);
}

/* What the worker has carried has flowed on, or is lost. */
static void
unload(struct replay_program *all, uint64_t rank)
{
    if (rank >= all->n_workers)
        return;
    all->carried -= all->worker[rank].carried;
    all->worker[rank].carried = 0;
}

static void
unload_listed(struct replay *p, const char *key)
{
    const json_t *ranks = json_object_get(p->e.at.v, key);

    for (size_t i = 0; i < json_array_size(ranks); i++)
        unload(&p->program,
               (uint64_t)json_integer_value(json_array_get(ranks, i)));
}

/* A model that flows into the server has an "add" of its own. */
static void
follow_mix(struct replay *p)
{
    struct ebsp_edge x;

    unload_listed(p, "flowed");
    unload_listed(p, "replaced");
    for (size_t i = 0; !p->has_peers && i < p->e.mix.n_edges; i++)
        if (event_get_edge(&p->e, i, &x, NULL) == 0 && x.to == x.from &&
            x.weight == 0 && !event_lists(&p->e, "without", x.to))
            unload(&p->program, x.to);
}

static void
follow_worker(struct replay *p, struct replay_worker *w)
{
    const struct event *e = &p->e;
    bool keeps = true;

    switch (e->kind) {
    case EVENT_RELEASE:
        w->is_local = e->release.how.contribution == EBSP_PUSH_LOCAL;
        keeps = e->release.how.keep;
        break;
    case EVENT_PUSH:
        w->pushed = (uint64_t)e->push.samples;
        break;
    case EVENT_ADD:
        w->carried += w->pushed;
        p->program.carried += w->pushed;
        keeps = e->add.is_local;
        break;
    case EVENT_DROP:
        keeps = w->is_local;
        break;
    case EVENT_IDLE:
        keeps = p->has_peers;
        break;
    default:
        keeps = e->kind != EVENT_LEAVE;
    }
    if (!keeps)
        unload(&p->program, e->rank);
}

void
replay_program_follow(struct replay *p)
{
    if (p->e.kind == EVENT_COMMIT) {
        p->result->updates++;
        p->result->samples += (uint64_t)p->e.commit.samples;
    } else if (p->e.kind == EVENT_MIX) {
        follow_mix(p);
    } else if (p->e.rank < p->program.n_workers) {
        follow_worker(p, &p->program.worker[p->e.rank]);
    }
    if (p->e.kind == EVENT_LEAVE || p->e.kind == EVENT_END)
        p->result->samples = event_undo(&p->e, p->result->samples);
}
