/* SPDX-License-Identifier: Apache-2.0 */
/* Each new plan is an event at once.  The line for the user waits some steps,
 * because a link is named only if the members lose time in the exchange, and if
 * its measured rate or round trip accounts for most of that time. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>
#include <string.h>

/* A limit begins where the exchange takes this share of a step, and ends at
 * half of that. */
#define LONG_SHARE 0.1
/* So many steps in a row confirm a limit.  Each change doubles their number. */
#define PATIENCE     3u
#define MOST_CHANGES 10
#define EQUALLY_BUSY 0.95
#define OTHER_PART   0.1  /* a part that changes by more is told again */
#define OTHER_RATE   1.25 /* and so is a rate that changes by this factor */
#define MOST_NAMED   4
#define NAME_CAP     64

static const char *const limit_names[] = {
    [LIMIT_RATE] = "rate", [LIMIT_LATENCY] = "latency"};

/* ---- hosts --------------------------------------------------------------- */

/* A worker of the coordinator's machine counts as a host if it has a link. */
static const char *
name_host(const struct coordinator *co, uint32_t host, char to[NAME_CAP])
{
    const struct worker_slot *w;

    if (host == 0)
        return "local";
    w = &co->slot[co->lockstep->routes.map.head[host]];
    if (survey_may_report(w))
        return w->host;
    (void)str_printf(to, NAME_CAP, "worker %u", w->rank);
    return to;
}

static double
get_part(const struct sum_plan *p, uint32_t host)
{
    double part = 0;

    for (size_t k = 0; k < p->n_trees; k++)
        part += p->parent[k * p->n_hosts + host] == SUM_ROOT ? p->part[k] : 0;
    return part / SUM_PARTS;
}

static bool
is_busiest(const struct run_routes *r, uint32_t host)
{
    return r->plan.seconds > 0 && r->map.is_measured[host] &&
           sum_plan_get_load(&r->plan, host) * r->costs.sum_bytes >=
               EQUALLY_BUSY * r->plan.seconds * r->map.net.host[host].rate;
}

/* That of the cable or the narrow path which takes the longest time. */
static double
get_busiest_rate(const struct run_routes *r)
{
    return r->plan.far_end == r->plan.busiest
               ? r->map.net.host[r->plan.busiest].rate
               : sum_get_narrow(&r->map.net, r->plan.busiest, r->plan.far_end);
}

const char *
routes_show_rate(char to[32], double rate)
{
    double mbit = rate * 8 / 1e6;

    (void)str_printf(to, 32, "%.3g %cbit/s", mbit < 999 ? mbit : mbit / 1000,
                     mbit < 999 ? 'M' : 'G');
    return to;
}

/* ---- the line ------------------------------------------------------------ */

static void
add_roots(struct buf *b, const json_t *roots)
{
    size_t n = json_array_size(roots);

    if (n > MOST_NAMED) {
        buf_addf(b, "%zu hosts", n);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const json_t *root = json_array_get(roots, i);

        buf_adds(b, i == 0 ? "" : i + 1 < n ? ", " : " and ");
        buf_adds(b, json_get_text(root, "host"));
        if (n > 1)
            buf_addf(b, " (%.0f%%)", 100 * json_get_number(root, "part"));
    }
}

/* Two hosts alone cannot tell which of their cables is the slower one. */
static void
add_busiest(struct buf *b, const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;
    uint32_t n = 0;
    double least = INFINITY, most = 0;
    char name[NAME_CAP], rate[NAME_CAP];

    for (uint32_t k = 0; k < r->map.net.n; k++)
        if (is_busiest(r, k)) {
            least = fmin(least, r->map.net.host[k].rate);
            most = fmax(most, r->map.net.host[k].rate);
            n++;
        }
    if (n == 1)
        buf_addf(b, "the link of %s", name_host(co, r->plan.busiest, name));
    else if (r->map.net.n == 2)
        buf_addf(b, "the link between local and %s", name_host(co, 1, name));
    else
        buf_addf(b, "the links of %u hosts", n);
    buf_addf(b, " (%s", routes_show_rate(rate, least));
    if (most > least)
        buf_addf(b, " to %s", routes_show_rate(rate, most));
    buf_adds(b, ")");
}

static void
add_narrow_path(struct buf *b, const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;
    char one[NAME_CAP], other[NAME_CAP], rate[NAME_CAP];

    buf_addf(b, "the link between %s and %s (%s)",
             name_host(co, r->plan.busiest, one),
             name_host(co, r->plan.far_end, other),
             routes_show_rate(rate, get_busiest_rate(r)));
}

/* Such hosts load the link of a third one.  Emulated links do not count. */
static void
add_unconnected(struct buf *b, const struct coordinator *co)
{
    const struct survey_map *m = &co->lockstep->routes.map;
    uint32_t n_pairs = 0;
    char one[NAME_CAP], other[NAME_CAP];

    for (uint32_t i = 1; i < m->net.n; i++)
        for (uint32_t k = i + 1; k < m->net.n; k++)
            if (!m->net.reaches[i * m->net.n + k] &&
                survey_may_report(&co->slot[m->head[i]]) &&
                survey_may_report(&co->slot[m->head[k]]) && n_pairs++ == 0)
                buf_addf(b, "; %s and %s have no direct connection",
                         name_host(co, i, one), name_host(co, k, other));
    if (n_pairs > 1)
        buf_addf(b, " (one of %u such pairs)", n_pairs);
}

static void
write_line(struct coordinator *co)
{
    struct run_routes *r = &co->lockstep->routes;
    struct routes_report *x = &r->costs.report;
    const struct worker_slot *far = routes_find_farthest(co);
    struct buf b = BUF_INIT(FRAME_MAX_BODY);
    char name[NAME_CAP];

    add_roots(&b, json_object_get(x->last, "roots"));
    if (x->limit != LIMIT_NONE)
        buf_adds(&b, "; the steps wait for ");
    if (x->limit == LIMIT_RATE && r->plan.far_end != r->plan.busiest)
        add_narrow_path(&b, co);
    else if (x->limit == LIMIT_RATE)
        add_busiest(&b, co);
    else if (x->limit == LIMIT_LATENCY)
        buf_addf(&b, "the round trip to %s (%.3g ms)",
                 name_host(co, r->map.host_of[far->rank], name),
                 (double)routes_get_round_trip(far) / 1e6);
    if (x->limit != LIMIT_NONE)
        add_unconnected(&b, co);
    (void)str_printf(x->line, sizeof x->line, "the sums are made on %.*s",
                     (int)b.len, b.len > 0 ? b.data : "");
    buf_release(&b);
}

static bool
agree_on(const json_t *a, const json_t *b, const char *key)
{
    return json_equal(json_object_get(a, key), json_object_get(b, key));
}

static bool
is_alike(const json_t *a, const json_t *b)
{
    const json_t *x = json_object_get(a, "roots");
    const json_t *y = json_object_get(b, "roots");

    if (!agree_on(a, b, "limit") || json_array_size(x) != json_array_size(y))
        return false;
    for (size_t i = 0; i < json_array_size(x); i++) {
        const json_t *p = json_array_get(x, i), *q = json_array_get(y, i);

        if (!agree_on(p, q, "host") ||
            fabs(json_get_number(p, "part") - json_get_number(q, "part")) >
                OTHER_PART)
            return false;
    }
    return json_is_null(json_object_get(a, "limit")) ||
           !(fabs(log(json_get_number(a, "rate") /
                      json_get_number(b, "rate"))) > log(OTHER_RATE));
}

static void
tell(struct coordinator *co)
{
    struct routes_report *x = &co->lockstep->routes.costs.report;

    if (!x->last || x->last == x->told || is_alike(x->last, x->told))
        return;
    json_decref(x->told);
    x->told = json_incref(x->last);
    log_line(co->c.log, co->survey ? LOG_NOTE : LOG_INFO, "run", "%s", x->line);
}

/* ---- the event ----------------------------------------------------------- */

static json_t *
make_record(const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;
    bool is_known = routes_get_cable_time(co) > 0;
    json_t *roots = json_array();
    int n_hosts = 0;
    char name[NAME_CAP];

    for (uint32_t k = 0; k < r->map.net.n; k++) {
        n_hosts += r->map.net.host[k].has_members;
        if (get_part(&r->plan, k) > 0)
            json_array_append_new(roots,
                                  json_pack("{s:o, s:f}", "host",
                                            json_text(name_host(co, k, name)),
                                            "part", get_part(&r->plan, k)));
    }
    return json_pack(
        "{s:i, s:o, s:o?, s:o?, s:o?, s:s?}", "hosts", n_hosts, "roots", roots,
        "busiest",
        is_known ? json_text(name_host(co, r->plan.busiest, name)) : NULL,
        "rate", is_known ? json_real(ceil(get_busiest_rate(r))) : NULL,
        "seconds", is_known ? json_real(r->plan.seconds) : NULL, "limit",
        limit_names[r->costs.report.limit]);
}

static void
describe_record(const json_t *record, struct events *e)
{
    static const char *const keys[] = {"hosts", "roots",   "busiest",
                                       "rate",  "seconds", "limit"};

    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        struct buf b = BUF_INIT(FRAME_MAX_BODY);

        if (json_dump(json_object_get(record, keys[i]), 0, &b, NULL) == 0)
            events_json(e, keys[i], b.data);
        buf_release(&b);
    }
}

static void
set_limit(struct coordinator *co, enum routes_limit limit)
{
    struct routes_report *x = &co->lockstep->routes.costs.report;
    json_t *record;

    x->limit = limit;
    record = make_record(co);
    if (!record)
        return;
    if (!json_equal(record, x->last)) {
        events_begin(co->c.events, clock_now_ns(), "routes");
        describe_record(record, co->c.events);
        events_end(co->c.events);
    }
    json_decref(x->last);
    x->last = record;
    write_line(co);
}

/* ---- the limit ----------------------------------------------------------- */

/* What the steps have shown holds as long as the plan looks the same.  A member
 * that is left alone makes no sums for which the line could wait. */
void
routes_report_plan(struct coordinator *co)
{
    struct routes_report *x = &co->lockstep->routes.costs.report;
    json_t *record = make_record(co);

    if (!json_equal(record, x->last)) {
        x->n_steps = x->n_seen = x->n_changes = 0;
        x->is_settled = false;
        set_limit(co, LIMIT_NONE);
    }
    if (x->told && co->lockstep->routes.planned.n_members == 1)
        tell(co);
    json_decref(record);
}

static enum routes_limit
find_limit(const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;
    double share = LONG_SHARE / (r->costs.report.limit == LIMIT_NONE ? 1 : 2);
    double delay_ns = (double)routes_get_delay(co);
    struct drift_step s = routes_time_step(co);

    if (s.lost_ns <= share * (s.busy_ns + s.lost_ns))
        return LIMIT_NONE;
    if (2 * delay_ns > s.lost_ns)
        return LIMIT_LATENCY;
    return 2 * (double)routes_get_cable_time(co) > s.lost_ns ? LIMIT_RATE
                                                             : LIMIT_NONE;
}

/* The first STEP under a plan has the times of an exchange before it. */
void
routes_report_step(struct coordinator *co)
{
    struct routes_report *x = &co->lockstep->routes.costs.report;
    enum routes_limit seen = find_limit(co);

    if (x->n_steps++ == 0)
        return;
    x->n_seen = seen == x->seen ? x->n_seen + 1 : 1;
    x->seen = seen;
    if (x->n_seen < PATIENCE << x->n_changes ||
        (x->is_settled && seen == x->limit))
        return;
    x->is_settled = true;
    x->n_changes += x->n_changes < MOST_CHANGES;
    set_limit(co, seen);
    tell(co);
}

void
routes_conclude(struct coordinator *co)
{
    if (!co->lockstep->routes.costs.report.told &&
        co->lockstep->routes.n_sums > 0)
        tell(co);
}

void
routes_release_report(struct coordinator *co)
{
    json_decref(co->lockstep->routes.costs.report.last);
    json_decref(co->lockstep->routes.costs.report.told);
}

json_t *
routes_get_summary(const struct coordinator *co)
{
    return co->lockstep->routes.costs.report.last;
}

/* A link costs the same as long as any worker of its host stays. */
bool
routes_blame_link(const struct worker_slot *w, char *to, size_t cap)
{
    const struct coordinator *co = w->coordinator;
    const struct run_routes *r = &co->lockstep->routes;
    enum routes_limit limit = r->costs.report.limit;
    char rate[NAME_CAP];
    uint32_t host;

    if (routes_get_forecast(w).machine == 0)
        return false;
    host = r->map.host_of[w->rank];
    EACH_MEMBER (other, co)
        if (r->map.host_of[other->rank] == host && !other->lockstep->rests)
            return false;
    if (limit == LIMIT_RATE && is_busiest(r, host))
        return str_printf(to, cap, "%s",
                          routes_show_rate(rate, r->map.net.host[host].rate));
    if (limit == LIMIT_RATE && r->plan.far_end != r->plan.busiest &&
        sum_get_narrow(&r->map.net, host, r->map.host_of[co->lead]) > 0)
        return str_printf(to, cap, "%s",
                          routes_show_rate(rate, get_busiest_rate(r)));
    return limit == LIMIT_LATENCY &&
           2 * routes_get_round_trip(w) >
               routes_get_round_trip(routes_find_farthest(co)) &&
           str_printf(to, cap, "a round trip of %.3g ms",
                      (double)routes_get_round_trip(w) / 1e6);
}
