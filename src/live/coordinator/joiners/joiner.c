/* SPDX-License-Identifier: Apache-2.0 */
/* The connection of a joiner.  Its workers go on while it is cut off; the next
 * OFFER tells which of them are still there. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/joiners/joiners_impl.h"

#include <string.h>

struct joiner *
joiner_find(const struct joiners *all, uint32_t number)
{
    struct joiner *j = all->first;

    while (j && j->number != number)
        j = j->next;
    return j;
}

void
joiner_format_name(char to[WIRE_HOST_CAP], const struct roster_joiner *j)
{
    str_printf(to, WIRE_HOST_CAP, ROSTER_JOINER "%u@%s", j->number, j->host);
}

uint32_t
joiner_count_workers(const struct joiner *j)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < j->n_seats; i++)
        n += j->seat[i].slot != NULL;
    return n;
}

void
joiner_report(const struct joiner *j, const char *what)
{
    const struct coordinator *co = j->all->co;

    events_begin(co->c.events, clock_now_ns(), "joiner");
    events_str(co->c.events, "name", j->name);
    events_str(co->c.events, "address", j->address);
    events_uint(co->c.events, "seats", j->n_seats);
    events_str(co->c.events, "what", what);
    events_end(co->c.events);
    log_info(co->c.log, "joiners", "%s name=%s address=%s seats=%u", what,
             j->name, j->address, j->n_seats);
}

/* ---- leaving ------------------------------------------------------------- */

void
joiner_detach(struct joiner *j, bool flush)
{
    if (!j->conn)
        return;
    conn_set_handlers(j->conn, NULL, NULL);
    conn_close(j->conn, flush);
    j->conn = NULL;
}

void
joiner_dismiss(struct joiner *j, const struct err *why, const char *what)
{
    char text[WIRE_TEXT_CAP];

    if (j->conn && why)
        conn_send_error(j->conn, why);
    else if (j->conn)
        (void)conn_send_type(j->conn, MSG_STOP);
    joiner_detach(j, true);
    joiner_report(j, what);
    str_printf(text, sizeof text, "its joiner is %s", what);
    for (uint32_t i = 0; i < j->n_seats; i++)
        if (j->seat[i].slot)
            seat_end(&j->seat[i], ERR_WORKERS, text);
    err_clear(&j->verdict);
}

/* ---- frames -------------------------------------------------------------- */

/* NULL: the coordinator has given this process up already. */
static struct seat *
find_seat(struct joiner *j, const struct msg_process *p)
{
    struct seat *s = p->seat < j->n_seats ? &j->seat[p->seat] : NULL;

    return s && s->slot && s->process == p->number ? s : NULL;
}

static int
on_output(struct joiner *j, const void *body, size_t n, struct err *err)
{
    const struct coordinator_joiners *c = j->all->co->c.joiners;
    const struct seat *s;
    struct msg_output m;

    if (msg_get_output(&m, body, n, err) != 0)
        return -1;
    s = find_seat(j, &m.process);
    if (s && c->program_env)
        c->on_output(c->ctx, s->slot->rank, m.is_stderr, m.bytes, m.n_bytes);
    return 0;
}

static int
on_ended(struct joiner *j, const void *body, size_t n, struct err *err)
{
    struct msg_ended m;
    struct seat *s;

    if (msg_get_ended(&m, body, n, err) != 0)
        return -1;
    s = find_seat(j, &m.process);
    if (s)
        seat_end(s, (enum err_code)m.code, m.how);
    return 0;
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)ctx, (void)c, (void)h, (void)body, (void)bulk, (void)err;
    return 0; /* the limits of the connection allow no bulk */
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    (void)c, (void)bulk;
    switch (h->type) {
    case MSG_BEAT:
        return 0;
    case MSG_OUTPUT:
        return on_output(ctx, body, h->body_len, err);
    case MSG_ENDED:
        return on_ended(ctx, body, h->body_len, err);
    case MSG_STOP:
        joiner_dismiss(ctx, NULL, "gone");
        return 0;
    default:
        return slot_fail_unexpected(h, err);
    }
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct joiner *j = ctx;
    struct coordinator *co = j->all->co;

    (void)c;
    j->conn = NULL;
    if (co->state.phase == COORDINATOR_OVER)
        return;
    joiner_report(j, "cut");
    if (why->code != ERR_OK)
        log_info(co->c.log, "joiners", "%s: %s", j->name, why->text);
}

/* ---- coming -------------------------------------------------------------- */

static struct joiner *
add_joiner(struct joiners *all, const struct roster_joiner *known,
           uint32_t n_seats)
{
    struct joiner *j = mem_alloc(1, sizeof *j + n_seats * sizeof *j->seat);
    struct joiner **end = &all->first;

    if (!j)
        return NULL;
    j->all = all;
    j->number = known->number;
    joiner_format_name(j->name, known);
    j->n_seats = n_seats;
    for (uint32_t i = 0; i < n_seats; i++)
        j->seat[i].joiner = j;
    while (*end)
        end = &(*end)->next;
    *end = j;
    return j;
}

/* A START, KILL or ENDED may have been lost with the last connection.  The
 * processes of another session end when the joiner reads ADMIT. */
static void
compare_processes(struct joiner *j, const struct msg_offer *offer)
{
    for (uint32_t i = 0; i < j->n_seats; i++) {
        uint64_t there =
            offer->session == j->all->session ? offer->process[i] : 0;
        struct seat *s = &j->seat[i];

        if (there && (!s->slot || s->is_killed || s->process != there))
            seat_send_kill(s, there);
        if (s->slot && s->process != there)
            seat_end(s, ERR_WORKERS, "it ended while its joiner was cut off");
    }
}

int
joiner_attach(struct joiners *all, const struct roster_joiner *known,
              struct conn *c, const struct msg_offer *offer, struct err *err)
{
    static const struct conn_handlers handlers = {
        .on_body = on_body, .on_frame = on_frame, .on_closed = on_closed};
    const struct coordinator_joiners *config = all->co->c.joiners;
    struct joiner *j = joiner_find(all, known->number);
    bool is_back = offer->session == all->session;
    struct buf body = BUF_INIT(16);

    if (!j && !(j = add_joiner(all, known, offer->n_seats)))
        return err_nomem(err);
    if (j->n_seats != offer->n_seats)
        return err_set(err, ERR_PROTO, "OFFER: %u seats, but it had %u",
                       offer->n_seats, j->n_seats);
    joiner_detach(j, false); /* the joiner noticed the lost connection first */
    j->conn = c;
    conn_set_handlers(c, &handlers, j);
    str_printf(j->address, sizeof j->address, "%s", conn_get_peer(c));
    msg_put_admit(&body, &(struct msg_admit){j->number, all->session});
    conn_send_or_close(c, MSG_ADMIT, &body);
    buf_release(&body);
    joiner_report(j, is_back ? "back" : "admitted");
    if (!is_back)
        config->on_admitted(config->ctx, j->name, j->address, j->n_seats);
    compare_processes(j, offer);
    return 0;
}
