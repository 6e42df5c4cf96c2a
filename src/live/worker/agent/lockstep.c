/* SPDX-License-Identifier: Apache-2.0 */
/* The agent of a program in lockstep: passes its collective calls to the
 * coordinator and the results back.  Pushes and their sums take a route
 * (routes/hosts.h), and a state is a blob (states.h).
 *
 * After a lost connection the program waits in its call, which the agent
 * repeats over the next connection.  So its state stays as the run knows it,
 * and the coordinator decides whether it is still a member.  The ranks of --ddp
 * need no coordinator to train, so their agents answer such calls themselves.
 */
#include "base/mem.h"
#include "live/worker/agent/agent.h"
#include "live/worker/agent/call_times.h"
#include "live/worker/agent/early_sums.h"
#include "live/worker/agent/grants.h"
#include "live/worker/agent/states.h"
#include "live/worker/routes/hosts.h"
#include "live/worker/routes/mesh.h"
#include "live/worker/worker_impl.h"
#include "net/wire/msg_servers.h"

#include <ebsp/client.h>

#include <string.h>
#include <unistd.h>

struct note {
    struct shm shm;                    /* has a long note */
    char bytes[PACKET_MAX_INLINE + 4]; /* and this a short one */
};

/* A long note of the program.  Its call may have to be repeated, so both the
 * call and each frame refer to it. */
struct long_note {
    struct shm shm;
    unsigned refs;
};

struct lockstep {
    struct agent *agent;
    bool is_in_run; /* it has sent a call over this connection */
    bool is_odd;    /* see MSG_COLLECT_ODD */
    bool is_queued; /* the call is on its way over this connection */
    bool has_call;  /* the program waits for a result */
    bool is_sent;   /* and the coordinator will get the call */
    bool leads;     /* by the last result that has listed this worker */
    struct msg_collect call;
    uint8_t present[PACKET_MAX_TENSORS];
    struct early_sums early;
    char out[PACKET_MAX_INLINE + 4]; /* the note of the call, if it is short */
    struct long_note *long_out;      /* NULL: it is short */
    struct note in;
    struct buf held; /* the body of a RESULT that waits for its sum */
    struct call_times times;
    struct grants grants;
};

static const struct segtab *
get_tensors(const struct lockstep *l)
{
    return l->agent->order.tensors;
}

static struct route_status
get_status(const struct lockstep *l)
{
    return hosts_route_get_status(l->agent->hosts);
}

static void
unref_note(struct long_note *note)
{
    if (!note || --note->refs > 0)
        return;
    shm_release(&note->shm);
    mem_free(note);
}

/* ---- to the program ------------------------------------------------------ */

static void
send_result(struct lockstep *l, struct packet_result *p,
            const struct buf *arrays, int state_fd)
{
    struct agent *a = l->agent;

    p->head = (struct packet_head){PACKET_RESULT, sizeof *p};
    p->flags |= get_status(l).advice;
    /* Fails only if it has ended. */
    (void)packet_send(a->fd, &p->head, arrays->data, arrays->len,
                      p->has_state ? &state_fd : &l->in.shm.fd,
                      p->has_state || p->n_notes > PACKET_MAX_INLINE);
}

static void
end_call(struct lockstep *l)
{
    l->has_call = l->is_queued = l->is_sent = false;
    buf_clear(&l->held);
    call_times_end(&l->times, l->call.kind == EBSP_COLLECT_ENTER);
    l->agent->w->push_sent_ns = l->times.answered_ns;
    early_sums_clear(&l->early);
    shm_release(&l->in.shm);
    unref_note(l->long_out);
    l->long_out = NULL;
}

static void
answer_out(struct lockstep *l)
{
    struct packet_result p = {.flags = EBSP_RESULT_OUT,
                              .region = PACKET_FD_PULLED};
    struct buf none = BUF_INIT(PACKET_MAX_BYTES);

    for (size_t i = 0; i < get_tensors(l)->n; i++)
        buf_u8(&none, 0);
    send_result(l, &p, &none, -1);
    buf_release(&none);
    end_call(l);
}

/* Returns the place for the notes of a result, or NULL. */
static char *
place_notes(struct lockstep *l, uint64_t n_bytes, struct err *err)
{
    shm_release(&l->in.shm);
    if (n_bytes <= PACKET_MAX_INLINE)
        return l->in.bytes;
    (void)shm_new(&l->in.shm, "ebsp-notes", msg_pad_note(n_bytes),
                  SHM_PEERS_READ, err);
    return l->in.shm.base;
}

/* Returns the descriptor of the result's state, or -1. */
static int
add_state(struct lockstep *l, struct msg_result *m, struct packet_result *p,
          struct err *err)
{
    struct program_state s;
    int fd = states_take(l->agent, &s, err);
    char *note;

    p->has_state = (l->call.flags & EBSP_COLLECT_MAPS) != 0;
    if (fd < 0 || p->has_state)
        return fd;
    note = place_notes(l, s.n_note, err);
    if (!note)
        return -1;
    p->n_notes = m->n_notes = s.n_note;
    states_copy_note(l->agent, &s, note);
    if (!(m->flags & EBSP_RESULT_STATE))
        return fd;
    states_copy_values(l->agent, &s);
    for (size_t i = 0; i < m->n_tensors; i++)
        l->present[i] = s.values.type[i] != PROGRAM_STATE_ABSENT;
    m->present = l->present;
    return fd;
}

static int
pass_result(struct lockstep *l, struct msg_result *m,
            const struct route_status *sum, struct err *err)
{
    int64_t transfer_ns = call_times_take_result(&l->times, m->held_ns,
                                                 &l->agent->w->total.times);
    struct packet_result p = {.flags = m->flags & MSG_RESULT_FOR_PROGRAM,
                              .n_members = m->n_members,
                              .region = early_sums_locate(&l->early, sum),
                              .from = m->from,
                              .n_notes = m->n_notes,
                              .transfer_ns = transfer_ns,
                              .steps = m->sync.steps,
                              .overlap = m->sync.overlap};
    struct buf *arrays = &l->agent->arrays;
    bool is_member = false;
    int state_fd = -1;

    if ((m->flags & (EBSP_RESULT_STATE | EBSP_RESULT_TAKES_LEAD)) &&
        (state_fd = add_state(l, m, &p, err)) < 0)
        return -1;
    if (sum->is_second) {
        p.flags |= EBSP_RESULT_FLEETING;
        p.offset =
            msg_get_second_vector(get_tensors(l)->n_floats) * sizeof(float);
    }
    buf_clear(arrays);
    for (uint32_t i = 0; i < m->n_members; i++) {
        struct msg_member x = msg_get_member(&m->members);
        struct packet_member member = {x.rank,  x.flags, x.share, x.most,
                                       x.ahead, 0,       x.n_note};

        if (x.rank == l->agent->w->join.rank) {
            is_member = true;
            l->leads = x.flags & EBSP_MEMBER_LEADS;
        }
        buf_add(arrays, &member, sizeof member);
    }
    agent_rescue_note_result(&l->agent->rescue, m, is_member);
    buf_add(arrays, m->present, m->n_tensors);
    if (m->n_notes <= PACKET_MAX_INLINE)
        buf_add(arrays, l->in.bytes, m->n_notes);
    if (buf_ok(arrays, err) != 0)
        return -1;
    send_result(l, &p, arrays, state_fd);
    return 0;
}

/* ---- from the coordinator ------------------------------------------------ */

/* Returns the state if the coordinator may answer now, else NULL. */
static struct lockstep *
begin_answer(struct worker *w)
{
    struct lockstep *l = ((struct agent *)w->model->engine_state)->lockstep;

    if (!l || !l->is_sent || l->held.len > 0)
        return NULL;
    if (l->times.first_ns == 0)
        l->times.first_ns = conn_get_frame_start(w->up.conn);
    return l;
}

int
agent_place_routed(struct worker *w, const struct frame_head *h,
                   const void *body, void **bulk, struct err *err)
{
    struct agent *a = w->model->engine_state;

    return a->hosts ? hosts_route_on_body(a->hosts, WIRE_COORDINATOR, h, body,
                                          bulk, err)
                    : worker_refuse(h, err);
}

int
agent_on_routed(struct worker *w, const struct frame_head *h, const void *body,
                struct err *err)
{
    struct agent *a = w->model->engine_state;

    return hosts_route_on_frame(a->hosts, WIRE_COORDINATOR, h, body, err);
}

int
agent_place_notes(struct worker *w, const struct frame_head *h,
                  const void *body, void **bulk, struct err *err)
{
    struct lockstep *l = begin_answer(w);
    struct msg_result m;

    if (!l)
        return worker_refuse(h, err);
    if (msg_get_result(&m, body, h->body_len, err) != 0)
        return -1;
    if (h->bulk_len != msg_pad_note(m.n_notes) ||
        m.n_tensors != get_tensors(l)->n)
        return worker_refuse(h, err);
    *bulk = place_notes(l, m.n_notes, err);
    return *bulk ? 0 : -1;
}

/* A result is held until the route has brought its sum. */
static int
take_result(struct lockstep *l, struct err *err)
{
    static const struct packet_head refuse = {PACKET_REFUSE, sizeof refuse};
    struct agent *a = l->agent;
    struct route_status sum = get_status(l);
    struct msg_result m;

    if (msg_get_result(&m, l->held.data, l->held.len, err) != 0)
        return -1;
    if (!(m.flags & MSG_RESULT_ROUTED))
        sum = (struct route_status){0};
    else if (!sum.has_sum)
        return 0;
    a->has_joined = true;
    a->may_reopen = m.flags & EBSP_RESULT_AGAIN;
    if (l->call.kind >= EBSP_COLLECT_STATE && a->signal.awaits_checkpoint)
        agent_pass_signal(a);
    if (hosts_route_end(l->agent->hosts, &m, err) != 0)
        return -1;
    if (!(m.flags & MSG_RESULT_REFUSED)) {
        if (pass_result(l, &m, &sum, err) != 0)
            return -1;
    } else {
        (void)packet_send(a->fd, &refuse, l->in.bytes,
                          m.n_notes <= PACKET_MAX_INLINE ? m.n_notes : 0, NULL,
                          0);
    }
    agent_blobs_end_call(&a->blobs, m.flags);
    end_call(l);
    return 0;
}

int
agent_on_result(struct worker *w, const struct frame_head *h, const void *body,
                struct err *err)
{
    struct lockstep *l = ((struct agent *)w->model->engine_state)->lockstep;

    buf_add(&l->held, body, h->body_len);
    return buf_ok(&l->held, err) != 0 ? -1 : take_result(l, err);
}

int
agent_on_grant(struct worker *w, const struct frame_head *h, const void *body,
               struct err *err)
{
    struct lockstep *l = ((struct agent *)w->model->engine_state)->lockstep;

    return l ? grants_on_grant(&l->grants, body, h->body_len, err)
             : worker_refuse(h, err);
}

/* ---- to the coordinator -------------------------------------------------- */

static void
on_note_sent(void *ctx, int status)
{
    (void)status; /* a failure closes the connection */
    unref_note(ctx);
}

static int
send_frame(struct lockstep *l, const struct buf *body)
{
    struct long_note *note = l->long_out;

    if (note)
        note->refs++;
    if (conn_send(l->agent->w->up.conn, MSG_COLLECT, body->data, body->len,
                  note ? note->shm.base : l->out, msg_pad_note(l->call.n_note),
                  on_note_sent, note, NULL) == 0)
        return 0;
    unref_note(note);
    return -1;
}

static void
send_collect(struct lockstep *l)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    if (!l->agent->blobs.given) /* it may have been dropped since the call */
        l->call.state = (struct msg_blob_place){0};
    msg_put_collect(&body, &l->call);
    l->is_sent = true;
    if (body.bad || send_frame(l, &body) != 0)
        conn_close(l->agent->w->up.conn, false);
    buf_release(&body);
}

/* Sends the call, unless it has to wait for a connection. */
static void
send_call(struct lockstep *l)
{
    if (!l->has_call || l->is_queued)
        return;
    if (l->agent->rescue.has_turn) {
        agent_rescue_answer(l->agent, &l->call,
                            l->long_out ? l->long_out->shm.base : l->out);
        l->leads = true;
        end_call(l);
    } else if (l->agent->job.program.is_ddp && !l->is_in_run &&
               l->call.kind != EBSP_COLLECT_ENTER) {
        answer_out(l);
    } else if (l->agent->w->ready) {
        l->is_in_run = l->is_queued = true;
        hosts_route_push(l->agent->hosts, &l->call);
    }
}

/* ---- for the route ------------------------------------------------------- */

static struct conn *
get_conn(void *ctx, uint32_t rank)
{
    const struct agent *a = ctx;

    if (rank == WIRE_COORDINATOR)
        return a->w->up.conn;
    if (rank >= WIRE_SERVER_RANK && a->w->placement->get_server)
        return a->w->placement->get_server(a->w, rank - WIRE_SERVER_RANK);
    return mesh_get(a->mesh, rank);
}

static void
on_pushed(void *ctx)
{
    const struct agent *a = ctx;

    if (a->w->up.conn)
        send_collect(a->lockstep);
}

static void
on_failure(void *ctx, const struct err *why)
{
    uplink_fail(&((struct agent *)ctx)->w->up, why);
}

static void
on_progress(void *ctx)
{
    struct agent *a = ctx;
    struct lockstep *l = a->lockstep;
    struct route_status s = get_status(l);
    struct err err = ERR_INIT;

    early_sums_tell(&l->early, &s);
    if (l->held.len > 0 && a->w->up.conn && take_result(l, &err) != 0)
        on_failure(a, &err);
}

static const struct route_handlers route_handlers = {get_conn, on_pushed,
                                                     on_progress, on_failure};

/* ---- from the program ---------------------------------------------------- */

static void
end_emulation(struct lockstep *l, double factor)
{
    struct agent *a = l->agent;

    uv_timer_stop(&a->timer);
    a->stage = AGENT_WAITING;
    if (l->grants.emulation.is_holding) {
        grants_end_hold(&l->grants, factor);
    } else if (l->call.kind != EBSP_COLLECT_STEP) {
        call_times_send_in_pass(&l->times);
    } else {
        l->call.slowness = emulator_round(factor);
        call_times_send_step(&l->times, &a->timing, &l->call,
                             &a->w->total.times);
        a->w->total.iterations++;
    }
    if (!a->w->ready && a->w->up.conn) /* it has reconnected meanwhile */
        a->way->on_waiting(a);
    send_call(l);
}

/* A test holds only steps, and none of these has the number 0. */
static void
emulate(uv_timer_t *t)
{
    struct agent *a = t->data;
    struct lockstep *l = a->lockstep;
    bool is_step =
        l->call.kind == EBSP_COLLECT_STEP && !l->grants.emulation.is_holding;
    uint64_t step = is_step ? l->call.steps + 1 : 0;
    double factor = 1;

    a->stage = AGENT_EMULATING;
    if (a->rescue.has_turn || agent_has_emulated(a, step, &factor))
        end_emulation(l, factor);
}

void
agent_answer_alone(struct agent *a)
{
    if (a->stage == AGENT_EMULATING)
        emulate(&a->timer);
    else
        send_call(a->lockstep);
}

/* Holds the call back for as long as a slower machine would compute. */
static void
begin_step(struct lockstep *l)
{
    struct agent *a = l->agent;

    a->timing = call_times_begin_step(&l->times, &l->call, &a->job);
    a->timing.iteration = a->w->total.iterations + 1;
    emulate(&a->timer);
}

/* A slower machine also comes later to each call within a pass.  If it made up
 * for all that at the STEP, it and the others would only compute in turns. */
static void
begin_other_call(struct lockstep *l)
{
    struct agent *a = l->agent;
    struct msg_collect *m = &l->call;
    bool is_in_pass = m->flags & EBSP_COLLECT_IN_PASS;

    if (is_in_pass) {
        a->timing = call_times_begin_in_pass(&l->times, m, &a->job);
        a->timing.iteration = a->w->total.iterations + 1;
    }
    m->away_ns = 0;
    m->exchange_ns = clamp_ns(m->exchange_ns, INT64_MAX);
    m->times = l->times.calls;
    if (is_in_pass && a->emulator.is_slow)
        emulate(&a->timer);
    else
        send_call(l);
}

static int
take_note(struct lockstep *l, const uint8_t *bytes, struct err *err)
{
    uint64_t n = l->call.n_note;
    int fd = l->agent->packet_fd;

    if (n <= PACKET_MAX_INLINE) {
        memcpy(l->out, bytes, n);
        memset(l->out + n, 0, 4);
        return 0;
    }
    l->long_out = mem_alloc(1, sizeof *l->long_out);
    if (!l->long_out)
        return err_nomem(err);
    l->long_out->refs = 1;
    l->agent->packet_fd = -1;
    if (shm_attach(&l->long_out->shm, fd, SHM_PEERS_READ, err) != 0)
        return -1;
    return l->long_out->shm.n_bytes >= msg_pad_note(n)
               ? 0
               : err_set(err, ERR_PROTO, "the program's note is too short");
}

static int
on_collect(struct lockstep *l, size_t n, struct err *err)
{
    struct msg_collect *m = &l->call;
    int64_t ahead_ns;

    if (packet_in_collect(m, &ahead_ns, (uint32_t)get_tensors(l)->n,
                          l->agent->packet, n, err) != 0)
        return -1;
    if (m->kind == EBSP_COLLECT_ENTER) /* it may have to be sent again */
        m->n_note = 0;
    if (take_note(l, m->present + m->n_tensors, err) != 0 ||
        states_give(l->agent, m, l->leads,
                    l->long_out ? l->long_out->shm.base : l->out, err) != 0)
        return -1;
    m->present = memcpy(l->present, m->present, m->n_tensors);
    if (m->kind == EBSP_COLLECT_ENTER) /* see PACKET_SUMS */
        l->early.mapped = 0;
    l->has_call = true;
    l->agent->may_reopen = false;
    l->is_odd = !l->is_odd;
    m->flags =
        (m->flags & ~MSG_COLLECT_ODD) | (l->is_odd ? MSG_COLLECT_ODD : 0);
    grants_end_wait(&l->grants);
    call_times_begin(&l->times, ahead_ns, &l->agent->w->total.times);
    if (m->kind == EBSP_COLLECT_STEP)
        begin_step(l);
    else
        begin_other_call(l);
    return 0;
}

/* ---- ahead of a call ----------------------------------------------------- */

static void
on_early(struct lockstep *l, size_t n)
{
    struct packet_head head;
    struct packet_arrays in =
        packet_read(&head, sizeof head, l->agent->packet, n);
    uint32_t i;

    for (size_t at = 0; l->is_in_run && at + sizeof i <= in.n; at += sizeof i) {
        memcpy(&i, in.bytes + at, sizeof i);
        if (i < get_tensors(l)->n)
            hosts_route_add(l->agent->hosts, i, UINT64_MAX, NULL);
    }
    hosts_route_send(l->agent->hosts, NULL);
}

static void
on_parts(struct lockstep *l, size_t n)
{
    struct packet_parts p;
    struct packet_arrays in = packet_read(&p, sizeof p, l->agent->packet, n);
    struct sum_weights weights = {.factor = p.factor,
                                  .weight = p.weight,
                                  .is_narrow = p.flags & EBSP_COLLECT_NARROW};
    struct packet_part x;

    for (size_t at = 0; l->is_in_run && at + sizeof x <= in.n; at += sizeof x) {
        memcpy(&x, in.bytes + at, sizeof x);
        if (x.tensor < get_tensors(l)->n)
            hosts_route_add(l->agent->hosts, x.tensor, x.count, &weights);
    }
    hosts_route_send(l->agent->hosts, &weights);
}

static void
on_ask(struct lockstep *l)
{
    l->early.is_asked = true;
    on_progress(l->agent);
}

static int
on_passes(struct lockstep *l, size_t n, struct err *err)
{
    if (grants_on_passes(&l->grants, n,
                         l->is_in_run && !l->has_call &&
                             !l->agent->job.program.is_ddp,
                         err) != 0)
        return -1;
    if (l->grants.emulation.is_holding)
        emulate(&l->agent->timer);
    return 0;
}

/* ---- the table ----------------------------------------------------------- */

static int
on_packet(struct agent *a, uint32_t type, size_t n, struct err *err)
{
    /* Only the last packets of a program that has ended come during a hold. */
    if (a->lockstep->grants.emulation.is_holding)
        end_emulation(a->lockstep, 1);
    if (type == PACKET_PASSES)
        return on_passes(a->lockstep, n, err);
    if (type == PACKET_COLLECT && !a->lockstep->has_call)
        return on_collect(a->lockstep, n, err);
    if (type == PACKET_STATE && !a->lockstep->has_call)
        return states_on_packet(a, n, err);
    if (type == PACKET_EARLY && !a->lockstep->has_call)
        on_early(a->lockstep, n);
    else if (type == PACKET_PARTS && !a->lockstep->has_call)
        on_parts(a->lockstep, n);
    else if (type == PACKET_ASK_PARTS)
        on_ask(a->lockstep);
    else if (type == PACKET_IDLE)
        grants_on_idle(&a->lockstep->grants, n);
    else
        return agent_fail_unexpected(type, err);
    return 0;
}

static void
on_waiting(struct agent *a)
{
    worker_send_ready(a->w);
}

static void
on_ready(struct agent *a)
{
    struct worker *w = a->w;

    conn_set_limits(w->up.conn, FRAME_MAX_BODY, FRAME_MAX_BULK);
    if (w->placement->set_route)
        w->placement->set_route(w, a->hosts);
    agent_blobs_report(&a->blobs, w->up.conn);
    send_call(a->lockstep);
}

static void
report_push_size(const struct agent *a)
{
    const struct segtab *t = a->order.tensors;
    struct msg_report push = {.kind = MSG_REPORT_PUSH_SIZE};

    for (size_t i = 0; i < t->n; i++)
        push.samples +=
            t->seg[i].count *
            (a->model.precision[i] ? sizeof(uint16_t) : sizeof(float));
    agent_send_report(a, &push);
}

/* Parameter servers have the ranges of the first training only. */
static int
open_hosts_route(struct agent *a, struct err *err)
{
    static const struct mesh_handlers handlers = {
        hosts_route_on_body, hosts_route_on_frame, hosts_route_on_closed};
    const struct worker *w = a->w;
    struct sum_vectors v = {
        .job = &a->job,
        .is_served = w->placement->get_server && !a->has_reopened,
        .sums = a->model.follows_sums ? NULL : w->model->pulled,
        .push = w->model->state.push,
        .precision = a->model.precision};

    if (a->pushed.base)
        v.memory =
            (struct msg_memory){(uint32_t)getpid(), (uint32_t)a->pushed.fd,
                                (uint32_t)a->pulled.fd, a->token};
    if (!a->hosts &&
        !(a->hosts = hosts_route_new(w->join.rank, &route_handlers, a)))
        return err_nomem(err);
    mesh_set_handlers(a->mesh, &handlers, a->hosts);
    return hosts_route_open(a->hosts, &v, (const void *)w->published.base, err);
}

static int
on_accepted(struct agent *a, struct err *err)
{
    struct lockstep *l = mem_alloc(1, sizeof *l);

    if (!l)
        return err_nomem(err);
    if (early_sums_init(&l->early, a->order.tensors, a->fd, err) != 0 ||
        open_hosts_route(a, err) != 0) {
        early_sums_release(&l->early);
        mem_free(l);
        return -1;
    }
    l->agent = a;
    grants_init(&l->grants, a, &l->times);
    l->held.max = FRAME_MAX_BODY;
    a->lockstep = l;
    a->stage = AGENT_WAITING;
    report_push_size(a);
    on_waiting(a);
    return 0;
}

static void
on_lost(struct agent *a)
{
    struct lockstep *l = a->lockstep;

    if (!l)
        return;
    agent_blobs_cut_off(&a->blobs);
    l->is_in_run = l->is_queued = l->is_sent = false;
    (void)hosts_route_end(l->agent->hosts, NULL, NULL);
    buf_clear(&l->held);
    l->times.first_ns = 0;
    grants_cut_off(&l->grants);
    shm_release(&l->in.shm);
    if (a->stage == AGENT_WAITING)
        send_call(l);
}

static bool
gives_state(const struct agent *a)
{
    const struct lockstep *l = a->lockstep;

    return l && l->is_in_run && !a->job.program.is_ddp &&
           l->call.kind != EBSP_COLLECT_ENTER &&
           l->call.kind != EBSP_COLLECT_END;
}

static void
release(struct agent *a)
{
    struct lockstep *l = a->lockstep;

    if (!l)
        return;
    hosts_route_close(a->hosts);
    early_sums_release(&l->early);
    grants_release(&l->grants);
    buf_release(&l->held);
    shm_release(&l->in.shm);
    unref_note(l->long_out);
    mem_free(l);
}

const struct agent_way agent_lockstep_way = {
    .on_accepted = on_accepted,
    .on_packet = on_packet,
    .on_waiting = on_waiting,
    .on_ready = on_ready,
    .on_lost = on_lost,
    .gives_state = gives_state,
    .emulate = emulate,
    .release = release,
};
