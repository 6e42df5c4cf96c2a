/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/mix_event.h"

#include "base/buf.h"
#include "base/json.h"
#include "core/policy/exchange.h"
#include "core/policy/mix.h"
#include "core/rundir/events.h"

/* ---- lists ---- */

static const char *
get_separator(const struct buf *list)
{
    return list->len > 0 ? "," : "[";
}

static long long
number(uint32_t worker)
{
    return worker == EBSP_SERVER  ? -1
           : worker == EBSP_GROUP ? -2
                                  : (long long)worker;
}

static void
add_edge(struct buf *list, uint32_t to, uint32_t from, double weight)
{
    buf_addf(list, "%s[%lld,%lld,%.17g]", get_separator(list), number(to),
             number(from), weight);
}

/* Writes the list, and makes it empty again. */
static void
put_list(struct events *e, const char *key, struct buf *list)
{
    buf_adds(list, list->len > 0 ? "]" : "[]");
    events_json(e, key, list->bad ? "null" : list->data);
    buf_release(list);
    *list = (struct buf)BUF_INIT(JSON_MAX_BYTES);
}

/* ---- through the server ---- */

void
mix_event(struct events *e, int64_t now_ns, const struct mix *m,
          uint64_t first_shared)
{
    struct buf edges = BUF_INIT(JSON_MAX_BYTES),
               lost = BUF_INIT(JSON_MAX_BYTES);
    bool to_server = false;

    for (const struct mix_member *x = m->member; x < m->member + m->n; x++) {
        bool to_worker = x->own + x->from_server > 0;

        if (x->to_server > 0 || !to_worker) {
            add_edge(&edges, EBSP_SERVER, x->worker, x->to_server);
            to_server = true;
        }
        if (to_worker) {
            add_edge(&edges, x->worker, EBSP_SERVER, x->from_server);
            add_edge(&edges, x->worker, x->worker, x->own);
        }
        if (x->is_lost)
            buf_addf(&lost, "%s%u", get_separator(&lost), x->worker);
    }
    if (to_server)
        add_edge(&edges, EBSP_SERVER, EBSP_SERVER, m->server);
    events_begin(e, now_ns, "mix");
    put_list(e, "edges", &edges);
    put_list(e, "without", &lost);
    events_int(e, "outer", m->is_outer);
    if (m->steps > 0) {
        events_uint(e, "steps", m->steps);
        events_uint(e, "shared", first_shared);
    }
    events_end(e);
}

/* ---- between workers ---- */

/* The one list that a member stands in, if any. */
enum fate { FATE_WITHOUT, FATE_BLANK, FATE_FLOWED, FATE_REPLACED, FATE_NONE };

static enum fate
get_fate(const struct exchange_member *m)
{
    if (m->is_lost || m->is_blank)
        return m->is_lost ? FATE_WITHOUT : FATE_BLANK;
    return m->gives ? FATE_FLOWED : m->keeps ? FATE_NONE : FATE_REPLACED;
}

static void
put_outcome(struct events *e, const struct exchange *x)
{
    static const char *const keys[] = {"without", "blank", "flowed",
                                       "replaced"};
    struct buf list = BUF_INIT(JSON_MAX_BYTES);

    for (enum fate fate = 0; fate < FATE_NONE; fate++) {
        for (size_t i = 0; i < x->n; i++)
            if (get_fate(&x->member[i]) == fate)
                buf_addf(&list, "%s%u", get_separator(&list),
                         x->member[i].worker);
        if (list.len > 0)
            put_list(e, keys[fate], &list);
    }
    for (size_t i = 0; i < x->n_cut; i++)
        buf_addf(&list, "%s[%u,%u]", get_separator(&list), x->cut[i].to,
                 x->cut[i].from);
    if (list.len > 0)
        put_list(e, "cut", &list);
}

void
mix_event_of_exchange(struct events *e, int64_t now_ns,
                      const struct exchange *x)
{
    struct buf list = BUF_INIT(JSON_MAX_BYTES);

    events_begin(e, now_ns, "mix");
    events_uint(e, "id", x->id);
    for (size_t i = 0; i < x->n_edges; i++)
        add_edge(&list, x->edge[i].to, x->edge[i].from, x->edge[i].weight);
    put_list(e, "edges", &list);
    if (x->flags & EBSP_MIX_OUTER)
        events_int(e, "outer", 1);
    if (x->flags & EBSP_MIX_PACKED)
        events_int(e, "packed", 1);
    if (x->rate != 1)
        events_num(e, "rate", x->rate);
    if (!exchange_is_whole(x)) {
        buf_addf(&list, "[%.17g,%.17g", x->begin, x->end);
        put_list(e, "range", &list);
    }
    if (x->keeps_mean)
        events_int(e, "mean", 1);
    if (x->generation > 0)
        events_uint(e, "generation", x->generation);
    put_outcome(e, x);
    events_seconds(e, "took", now_ns - x->began_ns);
    events_uint(e, "bytes", x->bytes);
    events_num(e, "distance", x->distance);
    events_end(e);
}
