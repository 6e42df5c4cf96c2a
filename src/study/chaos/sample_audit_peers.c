/* SPDX-License-Identifier: Apache-2.0 */
/* Follows the work of a decentralized run from model to model.  It derives from
 * the edges what became of it, and compares that with what the events say. */
#include "study/chaos/sample_audit_impl.h"

#include <inttypes.h>

/* NULL, or what the event says wrongly about a member. */
static const char *
check_role(const struct rank *r, const struct mix_role *x, bool is_whole)
{
    bool is_replaced =
        is_whole && x->is_written && !x->is_blank && !x->gives && x->own == 0;

    if (!x->is_lost && x->is_blank == r->has_model)
        return x->is_blank ? "has a model, but is called blank"
                           : "has no model, but is not called blank";
    if (x->has_flowed != x->gives)
        return x->gives ? "gives its model, but its work does not count"
                        : "gives nothing, but its work counts";
    if (x->is_replaced != is_replaced)
        return is_replaced ? "loses its model, but its work does not go back"
                           : "keeps its work, which also goes back";
    return NULL;
}

static int
take_role(struct sample_audit *o, const struct event *e,
          const struct mix_role *x, struct err *err)
{
    struct rank *r = sample_audit_get_rank(o, x->rank, err);
    const char *wrong;

    if (!r)
        return -1;
    wrong = check_role(r, x, e->mix.begin == 0 && e->mix.end == 1);
    if (wrong)
        return jcur_fail(&e->at, err, "worker %u %s", x->rank, wrong);
    r->has_model |= x->is_written;
    if (x->is_replaced)
        r->carried.n = 0;
    return x->gives ? sample_audit_move(&o->added, &r->carried, err) : 0;
}

static int
on_mix(struct sample_audit *o, const struct event *e, struct err *err)
{
    if (mix_effect_read(&o->mix, e, err) != 0)
        return -1;
    for (size_t i = 0; i < o->mix.n; i++)
        if (take_role(o, e, &o->mix.member[i], err) != 0)
            return -1;
    if (o->mix.server.is_written)
        o->merged = o->version + 1; /* its commit follows */
    return 0;
}

static bool
has_models(const struct sample_audit *o)
{
    for (uint32_t i = 0; i < o->n_ranks; i++)
        if (o->rank[i].has_model)
            return true;
    return false;
}

/* With the last model goes all that no snapshot has. */
static int
check_undone(struct sample_audit *o, const struct event *e, bool is_last,
             struct err *err)
{
    uint64_t lost = is_last ? o->unmerged : 0;

    if (is_last)
        sample_audit_undo(o, o->merged, true);
    if (lost == (uint64_t)e->undone)
        return 0;
    return jcur_fail(
        &e->at, err,
        "%" PRIu64 " samples are in no model any more, but %" PRId64 " go back",
        lost, e->undone);
}

static int
on_snapshot(const struct sample_audit *o, const struct event *e,
            struct err *err)
{
    if (o->unmerged > 0)
        return jcur_fail(&e->at, err,
                         "a snapshot that lacks the work since update %" PRIu64,
                         o->merged);
    return 0;
}

int
sample_audit_take_peers(struct sample_audit *o, const struct event *e,
                        struct err *err)
{
    switch (e->kind) {
    case EVENT_RELEASE:
        if (e->release.how.keep && !o->rank[e->rank].has_model)
            return jcur_fail(&e->at, err,
                             "keeps a model that it does not have");
        o->rank[e->rank].has_model = true;
        return 0;
    case EVENT_MIX:
        return on_mix(o, e, err);
    case EVENT_COMMIT:
        o->unmerged = o->version > o->merged
                          ? o->unmerged + (uint64_t)e->commit.samples
                          : 0;
        return 0;
    case EVENT_SNAPSHOT:
        return on_snapshot(o, e, err);
    case EVENT_LEAVE:
        o->rank[e->rank].has_model = false;
        return check_undone(o, e, !has_models(o), err);
    case EVENT_END:
        return check_undone(o, e, true, err);
    default:
        return 0;
    }
}
