/* SPDX-License-Identifier: Apache-2.0 */
/* Has agents connect to each other: each to the head of its host, and the heads
 * among themselves.  A try takes one direction, and then the other. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/routes/survey_impl.h"
#include "net/io/auth.h"

#include <string.h>

#define TRY_NS         (5 * NS_PER_S) /* for agents that do not report */
#define FIRST_PAUSE_NS clock_limit(2 * NS_PER_S)
#define MAX_PAUSE_NS   clock_limit(600 * NS_PER_S)

static struct survey_link *
find_link(const struct survey *s, uint32_t a, uint32_t b)
{
    struct survey_link **row = s->worker[a > b ? a : b].link;

    return row && a != b ? row[a > b ? b : a] : NULL;
}

/* Returns where find_link looks; NULL: no memory. */
static struct survey_link **
place_link(struct survey *s, uint32_t a, uint32_t b)
{
    uint32_t high = a > b ? a : b;
    struct survey_worker *x = &s->worker[high];

    if (!x->link)
        x->link = mem_alloc(high, sizeof(struct survey_link *));
    return x->link ? &x->link[a > b ? b : a] : NULL;
}

struct survey_link *
survey_find_open(const struct survey *s, uint32_t a, uint32_t b)
{
    struct survey_link *l = find_link(s, a, b);

    return l && l->state == SURVEY_OPEN ? l : NULL;
}

static bool
is_within_host(const struct survey *s, const struct survey_link *l)
{
    return survey_get_host(s, l->acceptor) == survey_get_host(s, l->dialler);
}

static bool
joins_members(const struct survey_link *l)
{
    return lockstep_is_member(l->acceptor) && lockstep_is_member(l->dialler);
}

static bool
is_needed(const struct survey *s, const struct survey_link *l)
{
    int n_heads = (survey_get_host(s, l->acceptor)->head == l->acceptor) +
                  (survey_get_host(s, l->dialler)->head == l->dialler);

    return survey_get_role(l->acceptor) != SURVEY_APART &&
           survey_get_role(l->dialler) != SURVEY_APART &&
           n_heads == (is_within_host(s, l) ? 1 : 2);
}

/* The key of a joiner's worker is good only in TLS. */
static bool
may_dial(const struct survey *s, const struct survey_host *from,
         const struct survey_host *to)
{
    return from != to && to->bit &&
           !(from->is_joiner && s->co->c.remote_insecure);
}

/* A host with a tunnel often has a firewall, so nothing waits for its port. */
static bool
is_promising(const struct survey *s, const struct survey_host *from,
             const struct survey_host *to)
{
    return from == to || (may_dial(s, from, to) && !*to->bypass &&
                          !(from->blocked & to->bit));
}

/* ---- orders -------------------------------------------------------------- */

static void
send_order(const struct survey_link *l, const struct worker_slot *to,
           struct msg_link *m)
{
    const struct worker_slot *other =
        to == l->dialler ? l->acceptor : l->dialler;
    struct buf body = BUF_INIT(256);

    m->id = l->id;
    m->rank = other->rank;
    m->life = other->life;
    msg_put_link(&body, m);
    if (to->conn)
        conn_send_or_close(to->conn, MSG_LINK, &body);
    buf_release(&body);
}

static struct msg_address
get_address(const struct survey *s, const struct survey_link *l)
{
    const char *bypass = survey_get_host(s, l->acceptor)->bypass;
    struct msg_address a = {.tls = true};

    if (is_within_host(s, l))
        return (struct msg_address){.host = WIRE_LOOPBACK,
                                    .tls = l->acceptor->seat ||
                                           s->co->c.tls_always};
    if (!*bypass)
        return l->acceptor->address;
    str_printf(a.host, sizeof a.host, "%s", bypass);
    return a;
}

static void
count_awaited(struct survey *s, struct survey_link *l)
{
    s->n_awaited -= l->is_awaited;
    l->is_awaited =
        l->is_first && is_needed(s, l) &&
        (joins_members(l) || s->co->state.phase == COORDINATOR_STARTING);
    s->n_awaited += l->is_awaited;
}

static void
order_accept(struct survey *s, struct survey_link *l)
{
    struct msg_link m = {.verb = MSG_LINK_ACCEPT, .address = get_address(s, l)};

    l->state = SURVEY_LISTENING;
    l->id = ++s->last_id;
    l->has_accepted = l->has_dialled = false;
    send_order(l, l->acceptor, &m);
}

static void
order_dial(struct survey *s, struct survey_link *l, uint16_t port)
{
    struct msg_link m = {.verb = MSG_LINK_DIAL, .address = get_address(s, l)};
    const struct seat *seat = l->acceptor->seat;

    l->state = SURVEY_DIALLING;
    m.address.port = port;
    m.has_ticket = seat && seat_make_ticket(seat, l->dialler, m.ticket) == 0;
    send_order(l, l->dialler, &m);
    auth_wipe(m.ticket, sizeof m.ticket);
}

void
survey_measure_link(struct survey_link *l)
{
    l->is_measuring = true;
    send_order(l, l->acceptor, &(struct msg_link){.verb = MSG_LINK_MEASURE});
}

/* ---- tries --------------------------------------------------------------- */

static void
begin_try(struct survey *s, struct survey_link *l)
{
    l->is_reversed = false;
    l->since_ns = clock_now_ns();
    order_accept(s, l);
}

/* state: SURVEY_OPEN or SURVEY_CLOSED. */
static void
conclude(struct survey *s, struct survey_link *l, enum survey_link_state state)
{
    if (joins_members(l)) {
        s->n_breaks += l->state == SURVEY_OPEN;
        s->version += l->state == SURVEY_OPEN || state == SURVEY_OPEN;
    }
    l->state = state;
    l->since_ns = clock_now_ns();
    l->is_first = false;
    count_awaited(s, l);
}

static void
end_measurement(struct survey *s, struct survey_link *l,
                const struct msg_path *path)
{
    if (l->is_measuring)
        survey_end_measurement(s, survey_get_host(s, l->acceptor),
                               survey_get_host(s, l->dialler), path);
    l->is_measuring = false;
}

static void
order_close(struct survey *s, struct survey_link *l)
{
    struct msg_link m = {.verb = MSG_LINK_CLOSE};

    send_order(l, l->acceptor, &m);
    send_order(l, l->dialler, &m);
    end_measurement(s, l, NULL);
}

static void
log_link(const struct survey *s, const struct survey_link *l, const char *what,
         const char *why)
{
    char shown[WIRE_TEXT_CAP];

    str_escape(shown, sizeof shown, why, strlen(why));
    log_info(s->co->c.log, "links", "worker %u (%s) %s worker %u (%s)%s%s",
             l->dialler->rank, l->dialler->host, what, l->acceptor->rank,
             l->acceptor->host, *why ? ": " : "", shown);
}

/* Only a connection that has lasted makes the pauses short again. */
static void
pause_link(struct survey *s, struct survey_link *l)
{
    if (l->pause_ns == 0 || clock_now_ns() - l->since_ns > MAX_PAUSE_NS)
        l->pause_ns = FIRST_PAUSE_NS;
    else
        l->pause_ns = clamp_ns(2 * l->pause_ns, MAX_PAUSE_NS);
    conclude(s, l, SURVEY_CLOSED);
}

static void
fail_try(struct survey *s, struct survey_link *l, const char *why)
{
    struct worker_slot *dialler = l->dialler;
    struct survey_host *own = survey_get_host(s, dialler);
    const struct survey_host *other = survey_get_host(s, l->acceptor);

    if (l->is_first || !(own->blocked & other->bit))
        log_link(s, l, "cannot reach", why);
    own->blocked |= other->bit;
    order_close(s, l);
    if (l->is_reversed || !may_dial(s, other, own)) {
        pause_link(s, l);
        return;
    }
    l->dialler = l->acceptor;
    l->acceptor = dialler;
    l->is_reversed = true;
    l->is_first &= !*own->bypass;
    count_awaited(s, l);
    order_accept(s, l);
}

/* b dials first, unless more is to be expected of the other direction. */
static void
add_link(struct survey *s, struct worker_slot *a, struct worker_slot *b)
{
    const struct survey_host *x = survey_get_host(s, a);
    const struct survey_host *y = survey_get_host(s, b);
    struct survey_link **at = place_link(s, a->rank, b->rank), *l;
    bool a_dials = !is_promising(s, y, x) && may_dial(s, x, y);

    if (!at || *at || !(l = mem_alloc(1, sizeof *l)))
        return;
    l->next = s->links;
    s->links = *at = l;
    l->acceptor = a_dials ? b : a;
    l->dialler = a_dials ? a : b;
    l->is_first = is_promising(s, x, y) || is_promising(s, y, x);
    begin_try(s, l);
}

void
survey_connect(struct survey *s)
{
    EACH_SLOT (w, s->co) {
        const struct survey_host *own = survey_get_host(s, w);

        if (s->worker[w->rank].role == SURVEY_APART)
            continue;
        if (own->head != w) {
            add_link(s, own->head, w);
            continue;
        }
        EACH_HOST (h, s)
            if (h->head && may_dial(s, h, own))
                add_link(s, w, h->head);
    }
    for (struct survey_link *l = s->links; l; l = l->next)
        count_awaited(s, l);
}

void
survey_check_links(struct survey *s, int64_t now_ns)
{
    for (struct survey_link *l = s->links; l; l = l->next) {
        int64_t ns = deadline_get_elapsed(s->co, l->since_ns, now_ns);

        if (l->state == SURVEY_CLOSED) {
            if (ns >= l->pause_ns && is_needed(s, l))
                begin_try(s, l);
        } else if (l->state != SURVEY_OPEN && ns > TRY_NS) {
            fail_try(s, l, "one of them does not answer");
        }
    }
}

void
survey_drop_links(struct survey *s, const struct worker_slot *w)
{
    for (struct survey_link **at = &s->links, *l; (l = *at);) {
        uint32_t a = l->acceptor->rank, b = l->dialler->rank;

        if (a != w->rank && b != w->rank) {
            at = &l->next;
            continue;
        }
        if (l->state != SURVEY_CLOSED)
            order_close(s, l);
        conclude(s, l, SURVEY_CLOSED);
        s->worker[a > b ? a : b].link[a > b ? b : a] = NULL;
        *at = l->next;
        mem_free(l);
    }
}

/* ---- reports ------------------------------------------------------------- */

static void
take_open(struct survey *s, struct survey_link *l, const struct worker_slot *w)
{
    l->has_accepted |= w == l->acceptor;
    l->has_dialled |= w == l->dialler;
    if (!l->has_accepted || !l->has_dialled)
        return;
    survey_get_host(s, l->dialler)->blocked &=
        ~survey_get_host(s, l->acceptor)->bit;
    s->may_measure = true;
    conclude(s, l, SURVEY_OPEN);
    log_link(s, l, "is connected to", "");
}

static void
take_closed(struct survey *s, struct survey_link *l, const char *why)
{
    if (l->state != SURVEY_OPEN) {
        fail_try(s, l, why);
        return;
    }
    log_link(s, l, "has lost", why);
    if (joins_members(l))
        routes_note_break(l->dialler, l->acceptor);
    order_close(s, l);
    pause_link(s, l);
}

/* False: this worker cannot have that to report. */
static bool
take_report(struct survey *s, struct survey_link *l,
            const struct worker_slot *w, const struct msg_linked *m)
{
    bool accepts = w == l->acceptor;

    if (m->state == MSG_LINKED_CLOSED)
        take_closed(s, l, m->why);
    else if (m->state == MSG_LINKED_OPEN && l->state == SURVEY_DIALLING)
        take_open(s, l, w);
    else if (m->state == MSG_LINKED_WAITING && accepts &&
             l->state == SURVEY_LISTENING)
        order_dial(s, l, m->port);
    else if (m->state == MSG_LINKED_MEASURED && accepts && l->is_measuring)
        end_measurement(s, l, &m->path);
    else
        return false;
    return true;
}

int
survey_on_linked(struct worker_slot *w, const struct frame_head *h,
                 const void *body, struct err *err)
{
    struct survey *s = w->coordinator->survey;
    struct survey_link *l;
    struct msg_linked m;

    if (msg_get_linked(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.rank >= s->co->n_slots)
        return err_set(err, ERR_PROTO, "LINKED: there is no worker %u", m.rank);
    if (s->co->state.phase >= COORDINATOR_ENDING)
        return 0;
    survey_refresh(s);
    l = find_link(s, w->rank, m.rank);
    if (!l || l->id != m.id || l->state == SURVEY_CLOSED)
        return 0; /* it has crossed the order to close */
    if (!take_report(s, l, w, &m))
        return slot_fail_unexpected(h, err);
    if (s->n_awaited == 0 || m.state == MSG_LINKED_MEASURED ||
        m.state == MSG_LINKED_CLOSED)
        survey_proceed(s);
    return 0;
}
