/* SPDX-License-Identifier: Apache-2.0 */
/* MIX.  A live run has to fetch models before it can mix them, but to a policy
 * every action happens at once.  So the actions behind a MIX wait in a queue,
 * and no event comes between them: the policy cannot tell, and neither can a
 * replay. */
#include "core/policy/host_impl.h"

#include "base/mem.h"
#include "core/policy/abi.h"

const char *
policy_host_check_mix(const struct policy_host *h, const struct ebsp_action *a)
{
    uint64_t n = h->config.max_workers;

    if (h->config.lacks & EBSP_CAN_MIX)
        return "this way of running cannot do it";
    if (policy_host_overlaps(h))
        return "a policy with EBSP_BOUND_OVERLAP cannot mix";
    if (!h->is_started)
        return "START has not come yet";
    if (!h->has_peers && (a->flags & ~EBSP_MIX_OUTER))
        return "flags other than EBSP_MIX_OUTER";
    if (a->flags & ~(EBSP_MIX_OUTER | EBSP_MIX_REPORT | EBSP_MIX_PACKED))
        return "unknown flags";
    if (a->weight < 0 || a->weight > 1)
        return "a weight outside of 0 to 1";
    if (!a->edges || a->n_edges == 0 ||
        a->n_edges > (h->has_peers ? n * n : 3 * n + 1))
        return "no edges, or more than there can be";
    if (a->edge_stride < sizeof *a->edges || a->edge_stride > ABI_MAX_SIZE)
        return "edge_stride is not the size of an edge";
    return a->steps > 0 ? policy_host_check_shared(h, a) : NULL;
}

static int
read_mix(struct policy_host *h, const struct ebsp_action *a, struct mix *m)
{
    const char *wrong = policy_host_check_mix(h, a);
    struct err why = ERR_INIT;
    struct ebsp_edge *edge;
    int r;

    if (wrong)
        return policy_host_fail(h, "MIX: %s", wrong);
    edge = mix_copy_edges(a);
    if (!edge)
        return err_nomem(&h->err);
    r = mix_init(m, edge, a->n_edges, a->weight > 0 ? a->weight : 1, &why);
    m->is_outer = a->flags & EBSP_MIX_OUTER;
    m->steps = a->steps;
    mem_free(edge);
    if (why.code == ERR_NOMEM)
        return err_nomem(&h->err);
    if (r != 0)
        return policy_host_fail(h, "MIX: %s", why.text);
    if (m->steps > 0 && mix_count_givers(m) == 0)
        return policy_host_fail(h, "MIX: steps, but no model for the server");
    return 0;
}

static int
check_members(struct policy_host *h, const struct mix *m)
{
    if (h->model->n_added > 0 && mix_count_givers(m) > 0)
        return policy_host_fail(
            h, "MIX into the server before the COMMIT of what was added");
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        const struct policy_host_worker *w =
            policy_host_get_held(h, "MIX", x->worker, false);

        if (!w)
            return -1;
        if (!w->has_params && (x->to_server > 0 || x->own > 0))
            return policy_host_fail(h, "MIX of worker %u: it has no model",
                                    x->worker);
        if (m->is_outer && mix_takes(x))
            return policy_host_fail(h,
                                    "MIX of worker %u: EBSP_MIX_OUTER in a "
                                    "worker needs EBSP_CAN_PEERS",
                                    x->worker);
    }
    return 0;
}

/* A model that flows into the server counts like a push. */
static int
record(struct policy_host *h, const struct mix *m)
{
    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        struct policy_host_worker *w = &h->workers[x->worker];

        if (mix_gives(x)) {
            h->model->added[h->model->n_added++] =
                (struct policy_host_added){w->base_version, x->worker, false};
            w->carries = false;
        }
        if (mix_takes(x)) {
            w->base_version = h->model->version;
            w->has_params = true;
            w->carries &= x->own > 0;
        }
    }
    if (mix_count_givers(m) == 0)
        return 0;
    if (policy_host_count_staleness(h) != 0)
        return -1;
    policy_host_count_update(h);
    return 0;
}

static int
do_mix(struct policy_host *h, struct mix *m, bool *waits)
{
    const struct policy_host_driver *d = h->config.driver;

    if (check_members(h, m) != 0)
        return -1;
    if (d->mix && d->mix(h->config.ctx, m, waits, &h->err) != 0)
        return policy_host_driver_failed(h, "mix");
    return *waits ? 0 : record(h, m);
}

/* ---- the queue ---- */

static void
remove_first(struct policy_host *h)
{
    struct policy_host_deferred *d = h->first;

    h->first = d->next;
    h->n_deferred--;
    mix_release(&d->mix);
    mem_free(d);
}

int
policy_host_defer(struct policy_host *h, const struct ebsp_action *a)
{
    struct policy_host_deferred *d;

    if (h->n_deferred >= POLICY_HOST_MAX_PENDING(h->config.max_workers))
        return policy_host_fail(h, "%zu actions behind a MIX", h->n_deferred);
    d = mem_alloc(1, sizeof *d);
    if (!d)
        return err_nomem(&h->err);
    d->action = *a;
    *(h->first ? &h->last->next : &h->first) = d;
    h->last = d;
    h->n_deferred++;
    if (a->kind == EBSP_ACTION_MIX && read_mix(h, a, &d->mix) != 0)
        return -1;
    return d == h->first ? policy_host_run_deferred(h) : 0;
}

static int
carry_out(struct policy_host *h, struct policy_host_deferred *d, bool *waits)
{
    if (d->action.kind == EBSP_ACTION_MIX)
        return do_mix(h, &d->mix, waits);
    if (policy_host_is_shared_add(&d->action))
        return policy_host_add_shared(h, &d->action, waits);
    return policy_host_run(h, &d->action);
}

int
policy_host_run_deferred(struct policy_host *h)
{
    for (; h->first; remove_first(h)) {
        bool waits = false;
        int r = carry_out(h, h->first, &waits);

        if (r != 0 || waits)
            return r;
    }
    return 0;
}

void
policy_host_clear_deferred(struct policy_host *h)
{
    while (h->first)
        remove_first(h);
}

bool
policy_host_is_waiting(const struct policy_host *h)
{
    return h->first != NULL;
}
