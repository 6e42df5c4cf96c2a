/* SPDX-License-Identifier: Apache-2.0 */
/* Members, passes and decisions are rows of integers, without the zeros at
 * their ends. */
#include "core/rundir/event_plan.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/rundir/event.h"
#include "core/rundir/events.h"
#include "net/wire/msg_windows.h"

#include <inttypes.h>
#include <string.h>

#define MAX_TEXT  ((size_t)16 << 20)
#define MAX_CLOCK (INT64_MAX / 4 / PLAN_TICK_NS)
#define MAX_TICKS (WIRE_MAX_PASS_NS / PLAN_TICK_NS)

static const char *const kinds[] = {
    [PLAN_NEW] = "new",     [PLAN_OPEN] = "open", [PLAN_TELL] = "tell",
    [PLAN_PAUSE] = "pause", [PLAN_LOSE] = "lose", [PLAN_FORGET] = "forget",
    [PLAN_WAKE] = "wake"};

struct row {
    int64_t v[4 + EBSP_PASS_SIZES];
};

void
plan_state_release(struct plan_state *s)
{
    if (s->planner)
        window_free(s->planner);
    *s = (struct plan_state){0};
}

int
plan_take(struct plan_state *s, const struct plan_input *in, struct err *err)
{
    switch (in->kind) {
    case PLAN_NEW:
        plan_state_release(s);
        s->planner = window_new(in->n);
        return s->planner ? 0 : err_nomem(err);
    case PLAN_OPEN:
        (void)window_open(s->planner, in->now_ns, in->batches, in->member,
                          in->n, in->exchange_ns);
        break;
    case PLAN_TELL:
        (void)window_tell(s->planner, in->now_ns, in->rank, in->pass, in->n,
                          in->flags, in->load_ns);
        break;
    case PLAN_PAUSE:
        window_pause(s->planner, in->rank);
        break;
    case PLAN_LOSE:
        window_lose(s->planner, in->rank);
        break;
    case PLAN_FORGET:
        window_forget(s->planner, in->rank);
        break;
    case PLAN_WAKE:
        break;
    }
    s->n_decisions = window_decide(s->planner, in->now_ns, &s->decision);
    return 0;
}

/* ---- writing ------------------------------------------------------------- */

static struct row
get_member_row(const void *array, uint32_t i)
{
    const struct window_member *m = (const struct window_member *)array + i;

    return (struct row){{m->rank, m->round_trip_ns / PLAN_TICK_NS}};
}

static struct row
get_pass_row(const void *array, uint32_t i)
{
    const struct ebsp_pass *p = (const struct ebsp_pass *)array + i;
    struct row r = {
        {p->batch, p->state, (int64_t)p->samples, p->ns / PLAN_TICK_NS}};

    memcpy(r.v + 4, p->elements, sizeof p->elements);
    return r;
}

static struct row
get_decision_row(const void *array, uint32_t i)
{
    const struct window_decision *d = (const struct window_decision *)array + i;
    int64_t batch = d->batch == WINDOW_NO_BATCH ? -1 : (int64_t)d->batch;

    if (!d->is_closed)
        return (struct row){{d->rank, batch, d->flags}};
    return (struct row){{d->rank, batch, d->flags, 1, d->kept,
                         (int64_t)d->kept_size, (int64_t)d->most_size}};
}

static void
put_list(struct events *e, const char *key, const void *array, uint32_t n,
         struct row (*get_row)(const void *array, uint32_t i))
{
    struct buf b = BUF_INIT(MAX_TEXT);

    for (uint32_t i = 0; i < n; i++) {
        struct row r = get_row(array, i);
        size_t len = ARRAY_LEN(r.v);

        while (len > 2 && r.v[len - 1] == 0)
            len--;
        buf_adds(&b, i == 0 ? "[" : ",");
        for (size_t k = 0; k < len; k++)
            buf_addf(&b, "%c%" PRId64, k == 0 ? '[' : ',', r.v[k]);
        buf_adds(&b, i + 1 < n ? "]" : "]]");
    }
    if (n > 0 && !b.bad)
        events_json(e, key, b.data);
    buf_release(&b);
}

void
event_plan_write(const struct plan_state *s, const struct plan_input *in,
                 struct events *e, int64_t now_ns)
{
    events_begin(e, now_ns, "plan");
    events_str(e, "on", kinds[in->kind]);
    events_int(e, "clock", in->now_ns / PLAN_TICK_NS);
    if (in->kind == PLAN_NEW) {
        events_uint(e, "version", WINDOW_VERSION);
        events_uint(e, "workers", in->n);
    } else if (in->kind == PLAN_OPEN) {
        events_uint(e, "length", in->batches);
        events_int(e, "exchange", in->exchange_ns / PLAN_TICK_NS);
        put_list(e, "members", in->member, in->n, get_member_row);
    } else if (in->kind != PLAN_WAKE) {
        events_uint(e, "rank", in->rank);
        put_list(e, "passes", in->pass, in->n, get_pass_row);
    }
    if (in->flags)
        events_uint(e, "flags", in->flags);
    if (in->load_ns)
        events_int(e, "load", in->load_ns / PLAN_TICK_NS);
    put_list(e, "grants", s->decision, s->n_decisions, get_decision_row);
    events_end(e);
}

/* ---- reading ------------------------------------------------------------- */

/* `most` limits the numbers of an input, and is NULL for a decision. */
static int
read_row(const struct jcur *list, uint32_t i, const struct row *most,
         struct row *r, struct err *err)
{
    struct jcur at = jcur_at(list, i);
    size_t n = json_array_size(at.v);

    *r = (struct row){{0}};
    if (n < 2 || n > ARRAY_LEN(r->v))
        return jcur_fail(&at, err, "expected 2 to %zu integers",
                         ARRAY_LEN(r->v));
    for (size_t k = 0; k < n; k++) {
        const json_t *v = json_array_get(at.v, k);

        r->v[k] = json_integer_value(v);
        if (!json_is_integer(v) ||
            (most && (r->v[k] < 0 || r->v[k] > most->v[k])))
            return jcur_fail(&at, err, "element %zu is out of its range", k);
    }
    return 0;
}

static int
read_member(const struct jcur *list, uint32_t i, void *array, struct err *err)
{
    static const struct row most = {{UINT32_MAX, MAX_TICKS}};
    struct row r;

    if (read_row(list, i, &most, &r, err) != 0)
        return -1;
    ((struct window_member *)array)[i] =
        (struct window_member){(uint32_t)r.v[0], r.v[1] * PLAN_TICK_NS};
    return 0;
}

static int
read_pass(const struct jcur *list, uint32_t i, void *array, struct err *err)
{
    static const struct row most = {{EBSP_MAX_PLANNED, EBSP_PASS_NO_MEMORY,
                                     INT32_MAX, MAX_TICKS, WIRE_MAX_ELEMENTS,
                                     WIRE_MAX_ELEMENTS, WIRE_MAX_ELEMENTS,
                                     WIRE_MAX_ELEMENTS}};
    struct ebsp_pass *p = (struct ebsp_pass *)array + i;
    struct row r;

    if (read_row(list, i, &most, &r, err) != 0)
        return -1;
    *p = (struct ebsp_pass){.batch = (uint32_t)r.v[0],
                            .state = (uint32_t)r.v[1],
                            .samples = (uint64_t)r.v[2],
                            .ns = r.v[3] * PLAN_TICK_NS};
    memcpy(p->elements, r.v + 4, sizeof p->elements);
    return 0;
}

/* Reads all but the lists. */
static int
read_input(const struct jcur *at, struct plan_input *in, struct err *err)
{
    int64_t clock = 0, rank = 0, length = 0, exchange = 0, flags = 0, load = 0;
    const char *on;
    size_t kind = 0;

    if (jcur_str(at, "on", &on, err) != 0 ||
        jcur_int(at, "clock", 0, MAX_CLOCK, &clock, err) != 0 ||
        jcur_int_or(at, "rank", 0, UINT32_MAX, &rank, err) != 0 ||
        jcur_int_or(at, "length", 1, EBSP_MAX_PLANNED, &length, err) != 0 ||
        jcur_int_or(at, "exchange", 0, MAX_TICKS, &exchange, err) != 0 ||
        jcur_int_or(at, "flags", 0, UINT32_MAX, &flags, err) != 0 ||
        jcur_int_or(at, "load", 0, MAX_TICKS, &load, err) != 0)
        return -1;
    while (strcmp(on, kinds[kind]) != 0)
        if (++kind == ARRAY_LEN(kinds))
            return jcur_fail(at, err, "the planner has no such input");
    *in = (struct plan_input){.kind = (enum plan_kind)kind,
                              .now_ns = clock * PLAN_TICK_NS,
                              .rank = (uint32_t)rank,
                              .batches = (uint32_t)length,
                              .exchange_ns = exchange * PLAN_TICK_NS,
                              .flags = (uint32_t)flags,
                              .load_ns = load * PLAN_TICK_NS};
    return 0;
}

static int
repeat_new(struct plan_state *s, const struct jcur *at, struct err *err)
{
    int64_t version = 0, n = 0;

    plan_state_release(s);
    if (jcur_int(at, "version", 1, INT64_MAX, &version, err) != 0 ||
        jcur_int(at, "workers", 1, JOB_MAX_WORKERS, &n, err) != 0)
        return -1;
    if (version != WINDOW_VERSION)
        return 0;
    return plan_take(
        s, &(struct plan_input){.kind = PLAN_NEW, .n = (uint32_t)n}, err);
}

static int
repeat_with_list(struct plan_state *s, const struct jcur *at,
                 struct plan_input in, struct err *err)
{
    bool opens = in.kind == PLAN_OPEN;
    struct jcur list = jcur_key(at, opens ? "members" : "passes");
    void *array;
    int r = 0;

    in.n = (uint32_t)json_array_size(list.v);
    array = mem_alloc(in.n, opens ? sizeof *in.member : sizeof *in.pass);
    if (!array)
        return err_nomem(err);
    in.member = array;
    in.pass = array;
    for (uint32_t i = 0; r == 0 && i < in.n; i++)
        r = (opens ? read_member : read_pass)(&list, i, array, err);
    if (r == 0)
        r = plan_take(s, &in, err);
    mem_free(array);
    return r;
}

int
event_plan_repeat(struct plan_state *s, const struct event *e, bool *differs,
                  struct err *err)
{
    struct jcur grants = jcur_key(&e->at, "grants");
    struct plan_input in = {0};

    *differs = false;
    if (read_input(&e->at, &in, err) != 0)
        return -1;
    if (in.kind == PLAN_NEW)
        return repeat_new(s, &e->at, err);
    if (!s->planner)
        return 0;
    if (repeat_with_list(s, &e->at, in, err) != 0)
        return -1;
    *differs = json_array_size(grants.v) != s->n_decisions;
    for (uint32_t i = 0; !*differs && i < s->n_decisions; i++) {
        struct row then, now = get_decision_row(s->decision, i);

        if (read_row(&grants, i, NULL, &then, err) != 0)
            return -1;
        *differs = memcmp(&then, &now, sizeof now) != 0;
    }
    return 0;
}
