/* SPDX-License-Identifier: Apache-2.0 */
/* The agent of a program in lockstep: passes its collective calls to the
 * coordinator and the results back, and sends and receives the tensors unless
 * memory is shared.  With parameter servers, all tensors but a state take the
 * route of the placement.
 *
 * After a lost connection the program waits in its call, which the agent
 * repeats over the next connection.  So its state stays as the run knows it,
 * and the coordinator decides whether it is still a member.  The ranks of --ddp
 * need no coordinator to train, so their agents answer such calls themselves.
 */
#include "base/mem.h"
#include "core/sum/range_in.h"
#include "live/worker/agent/agent.h"
#include "live/worker/agent/call_times.h"
#include "live/worker/agent/early_sums.h"
#include "live/worker/worker_impl.h"
#include "net/io/ranges.h"

#include <ebsp/client.h>

#include <string.h>

/* The first version of the client ABI that reads `offset` in a RESULT. */
#define MINOR_WITH_OFFSET 4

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
    struct msg_collect call;
    uint8_t present[PACKET_MAX_TENSORS];
    struct prefixes sent; /* of the push, before the call */
    bool is_announced;    /* EARLY has told of the call */
    struct early_sums early;
    char out[PACKET_MAX_INLINE + 4]; /* the note of the call, if it is short */
    struct long_note *long_out;      /* NULL: it is short */
    struct note in;
    struct ranges *ranges; /* of this connection; NULL: none so far */
    struct range_codec pushed, pulled;
    uint64_t n_packed;
    struct range_in coming; /* from the coordinator */
    bool has_sum;           /* from the servers, for this call */
    struct buf held;        /* the body of a RESULT that waits for that sum */
    struct call_times times;
};

static const struct segtab *
get_tensors(const struct lockstep *l)
{
    return l->agent->order.tensors;
}

static const struct codec *
get_codec(const struct lockstep *l)
{
    return l->pushed.codec;
}

/* Parameter servers have the ranges of the first training only. */
static const struct sum_route *
get_route(const struct lockstep *l)
{
    return l->agent->has_reopened ? NULL : l->agent->w->placement->sums;
}

static bool
is_remote(const struct lockstep *l)
{
    const struct worker *w = l->agent->w;

    return !worker_shares_memory(w) ||
           (w->up.conn && conn_has_link(w->up.conn));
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
            const struct buf *arrays)
{
    struct agent *a = l->agent;

    p->head = (struct packet_head){PACKET_RESULT, sizeof *p};
    if (get_codec(l))
        p->flags |= EBSP_RESULT_FEW_PARTS;
    else if (is_remote(l))
        p->flags |= EBSP_RESULT_REMOTE;
    /* Fails only if it has ended. */
    (void)packet_send(a->fd, &p->head, arrays->data, arrays->len, &l->in.shm.fd,
                      p->n_notes > PACKET_MAX_INLINE);
}

static void
end_call(struct lockstep *l)
{
    l->has_call = l->is_queued = l->is_sent = false;
    l->has_sum = l->is_announced = false;
    buf_clear(&l->held);
    call_times_end(&l->times, l->call.kind == EBSP_COLLECT_ENTER);
    l->agent->w->push_sent_ns = l->times.answered_ns;
    prefixes_clear(&l->sent);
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
    send_result(l, &p, &none);
    buf_release(&none);
    end_call(l);
}

/* An older library would read the stale sum in the first vector.  The worker
 * ends then, because a new connection would not help. */
static int
locate_second(const struct lockstep *l, struct packet_result *p,
              struct err *err)
{
    uint32_t minor = l->agent->model.minor;

    p->offset = msg_get_second_vector(get_tensors(l)->n_floats) * sizeof(float);
    if (minor >= MINOR_WITH_OFFSET)
        return 0;
    err_set(err, ERR_CONFIG,
            "the program's libebsp has ABI %d.%u, and cannot read a sum that "
            "was made again: install it from the same release as ebsp",
            EBSP_CLIENT_ABI_MAJOR, minor);
    uplink_fail(&l->agent->w->up, err);
    return -1;
}

static int
pass_result(struct lockstep *l, struct msg_result *m, struct err *err)
{
    int64_t transfer_ns = call_times_take_result(&l->times, m->held_ns,
                                                 &l->agent->w->total.times);
    struct packet_result p = {.flags = m->flags & MSG_RESULT_FOR_PROGRAM,
                              .n_members = m->n_members,
                              .region = m->flags & MSG_RESULT_SHARED
                                            ? PACKET_FD_PUBLISHED
                                            : PACKET_FD_PULLED,
                              .from = m->from,
                              .n_notes = m->n_notes,
                              .transfer_ns = transfer_ns,
                              .steps = m->way.steps,
                              .overlap = m->way.overlap};
    struct buf *arrays = &l->agent->arrays;

    if ((m->flags & MSG_RESULT_SECOND) && locate_second(l, &p, err) != 0)
        return -1;
    buf_clear(arrays);
    for (uint32_t i = 0; i < m->n_members; i++) {
        struct msg_member x = msg_get_member(&m->members);
        struct packet_member member = {x.rank,  x.flags, x.share, x.most,
                                       x.ahead, 0,       x.n_note};

        buf_add(arrays, &member, sizeof member);
    }
    buf_add(arrays, m->present, m->n_tensors);
    if (m->n_notes <= PACKET_MAX_INLINE)
        buf_add(arrays, l->in.bytes, m->n_notes);
    if (buf_ok(arrays, err) != 0)
        return -1;
    send_result(l, &p, arrays);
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

/* Returns the state if parts of a sum may come now, else NULL. */
static struct lockstep *
begin_sum(struct worker *w)
{
    struct lockstep *l = ((struct agent *)w->model->engine_state)->lockstep;

    return l && l->is_announced && !l->is_sent ? l : begin_answer(w);
}

int
agent_place_range(struct worker *w, const struct frame_head *h,
                  const void *body, void **bulk, struct err *err)
{
    struct lockstep *l = begin_sum(w);
    size_t n = worker_vector_floats(w);
    struct msg_range m;

    if (!l)
        return worker_refuse(h, err);
    if (msg_get_range(&m, UINT64_MAX, body, h->body_len, err) != 0)
        return -1;
    /* A codec knows only the first vector. */
    l->coming.range.count = m.is_packed ? n : msg_get_second_vector(n) + n;
    return range_in_place(&l->coming, h, body, bulk, err);
}

int
agent_on_range(struct worker *w, const struct frame_head *h, const void *body,
               struct err *err)
{
    struct lockstep *l = ((struct agent *)w->model->engine_state)->lockstep;

    if (range_in_add(&l->coming, h, body, err) != 0)
        return -1;
    early_sums_add_pulled(&l->early, l->coming.last.first,
                          l->coming.last.count);
    return 0;
}

int
agent_on_early(struct worker *w, const struct frame_head *h, const void *body,
               struct err *err)
{
    struct lockstep *l = begin_sum(w);

    return l ? early_sums_add_shared(&l->early, body, h->body_len, err)
             : worker_refuse(h, err);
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
    *bulk = l->in.bytes;
    if (m.n_notes <= PACKET_MAX_INLINE)
        return 0;
    if (shm_new(&l->in.shm, "ebsp-notes", h->bulk_len, SHM_PEERS_READ, err) !=
        0)
        return -1;
    *bulk = l->in.shm.base;
    return 0;
}

static int
take_result(struct lockstep *l, const void *body, size_t n, struct err *err)
{
    static const struct packet_head refuse = {PACKET_REFUSE, sizeof refuse};
    struct agent *a = l->agent;
    struct msg_result m;

    if (msg_get_result(&m, body, n, err) != 0)
        return -1;
    if ((m.flags & MSG_RESULT_SERVED) && !l->has_sum) {
        buf_add(&l->held, body, n);
        return buf_ok(&l->held, err);
    }
    a->has_joined = true;
    a->may_reopen = m.flags & EBSP_RESULT_AGAIN;
    if (l->call.kind >= EBSP_COLLECT_STATE && a->signal.awaits_checkpoint)
        agent_pass_signal(a);
    if (m.flags & (MSG_RESULT_NOT_FINITE | EBSP_RESULT_OUT))
        range_codec_forget(&l->pushed);
    if (m.n_members > 0 && range_codec_choose(&l->pushed, m.way.bits, err) != 0)
        return -1;
    if (!(m.flags & MSG_RESULT_REFUSED)) {
        if (pass_result(l, &m, err) != 0)
            return -1;
    } else {
        (void)packet_send(a->fd, &refuse, l->in.bytes,
                          m.n_notes <= PACKET_MAX_INLINE ? m.n_notes : 0, NULL,
                          0);
    }
    end_call(l);
    return 0;
}

int
agent_on_result(struct worker *w, const struct frame_head *h, const void *body,
                struct err *err)
{
    struct agent *a = w->model->engine_state;

    return take_result(a->lockstep, body, h->body_len, err);
}

/* ---- from parameter servers ---------------------------------------------- */

static bool
is_waiting(void *ctx)
{
    const struct lockstep *l = ctx;

    return l->is_sent && !l->has_sum;
}

static int
on_summed(void *ctx, bool is_finite, struct err *err)
{
    struct lockstep *l = ctx;

    l->has_sum = true;
    if (!is_finite)
        range_codec_forget(&l->pushed);
    return l->held.len > 0 ? take_result(l, l->held.data, l->held.len, err) : 0;
}

/* ---- to the coordinator -------------------------------------------------- */

/* A state is never compressed. */
static bool
is_packed(const struct lockstep *l)
{
    return get_codec(l) && l->has_call && l->call.kind <= EBSP_COLLECT_PLAIN;
}

/* A tensor that leaves early is copied, because the program may add to it yet.
 */
static size_t
pack(void *ctx, struct msg_range *m, void *to)
{
    struct lockstep *l = ctx;
    const struct worker *w = l->agent->w;
    const float *v = w->model->state.push + m->first;

    m->is_packed = is_packed(l);
    if (m->is_packed) {
        m->key = job_codec_key(&l->agent->job, 0, w->join.rank, l->n_packed++);
        m->bits = l->pushed.bits;
        return codec_encode(get_codec(l), l->pushed.remainder, m->key, m->first,
                            m->count, v, to);
    }
    if (l->has_call)
        return 0;
    memcpy(to, v, m->count * sizeof *v);
    return m->count * sizeof *v;
}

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
send_collect(void *ctx)
{
    struct lockstep *l = ctx;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    msg_put_collect(&body, &l->call);
    l->is_sent = true;
    if (body.bad || send_frame(l, &body) != 0)
        conn_close(l->agent->w->up.conn, false);
    buf_release(&body);
}

static bool
open_ranges(struct lockstep *l)
{
    static const struct ranges_handlers handlers = {pack, send_collect};
    struct worker *w = l->agent->w;

    if (!l->ranges)
        l->ranges = ranges_new(w->up.conn, w->model->state.push, &handlers, l);
    if (!l->ranges)
        conn_close(w->up.conn, false);
    return l->ranges != NULL;
}

/* Queues what is not sent yet of the first floats of a tensor.  Parameter
 * servers take only whole tensors. */
static void
add_part(struct lockstep *l, const struct sum_route *route, size_t tensor,
         uint64_t count)
{
    struct range x = prefixes_raise(&l->sent, tensor, count);

    if (x.count > 0 && !route)
        ranges_add(l->ranges, x.first, x.count);
    else if (x.count > 0 && prefixes_is_whole(&l->sent, tensor))
        route->add(l->agent->w, tensor);
}

static void
add_rest(struct lockstep *l, const struct sum_route *route)
{
    for (size_t i = 0; i < l->call.n_tensors; i++)
        if (l->present[i])
            add_part(l, route, i, UINT64_MAX);
}

/* Sends the call, unless it has to wait for a connection. */
static void
send_call(struct lockstep *l)
{
    struct worker *w = l->agent->w;
    const struct sum_route *route = get_route(l);

    if (!l->has_call || l->is_queued)
        return;
    if (l->call.flags & EBSP_COLLECT_RESEND)
        prefixes_clear(&l->sent);
    if (l->agent->job.program.is_ddp && !l->is_in_run &&
        l->call.kind != EBSP_COLLECT_ENTER) {
        answer_out(l);
        return;
    }
    if (!w->ready)
        return;
    l->is_in_run = l->is_queued = true;
    if (!is_remote(l) && !is_packed(l)) {
        send_collect(l);
    } else if (route && l->call.kind <= EBSP_COLLECT_PLAIN &&
               msg_has_tensors(&l->call)) {
        add_rest(l, route);
        route->flush(w, l->present); /* the call follows when they have all */
    } else if (open_ranges(l)) {
        if (route) /* what was sent has gone to the servers */
            prefixes_clear(&l->sent);
        add_rest(l, NULL);
        ranges_flush(l->ranges);
    }
}

/* ---- from the program ---------------------------------------------------- */

static void
emulate(uv_timer_t *t)
{
    struct agent *a = t->data;
    struct lockstep *l = a->lockstep;
    double factor;

    if (!agent_has_emulated(a, l->call.steps + 1, &factor))
        return;
    a->stage = AGENT_WAITING;
    l->call.slowness = emulator_round(factor);
    call_times_send_step(&l->times, &a->timing, &l->call, &a->w->total.times);
    a->w->total.iterations++;
    if (!a->w->ready && a->w->up.conn) /* it has reconnected meanwhile */
        a->way->on_waiting(a);
    send_call(l);
}

/* Holds the call back for as long as a slower machine would compute. */
static void
begin_step(struct lockstep *l)
{
    struct agent *a = l->agent;
    struct msg_collect *m = &l->call;
    uint64_t iteration = a->timing.iteration + 1;

    a->timing = call_times_begin_step(&l->times, m);
    a->timing.iteration = iteration;
    a->timing.size = call_times_get_size(m, &a->job);
    a->stage = AGENT_EMULATING;
    emulate(&a->timer);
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
    if (take_note(l, m->present + m->n_tensors, err) != 0)
        return -1;
    m->present = memcpy(l->present, m->present, m->n_tensors);
    if (msg_has_tensors(m) && m->kind <= EBSP_COLLECT_PLAIN &&
        range_codec_begin(&l->pushed, m->flags & EBSP_COLLECT_MOVES, err) != 0)
        return -1;
    l->has_call = true;
    l->agent->may_reopen = false;
    l->is_odd = !l->is_odd;
    m->flags =
        (m->flags & ~MSG_COLLECT_ODD) | (l->is_odd ? MSG_COLLECT_ODD : 0);
    call_times_begin(&l->times, ahead_ns, &l->agent->w->total.times);
    if (m->kind == EBSP_COLLECT_STEP) {
        begin_step(l);
    } else {
        m->away_ns = 0;
        m->exchange_ns = clamp_ns(m->exchange_ns, INT64_MAX);
        m->times = l->times.calls;
        send_call(l);
    }
    return 0;
}

/* ---- ahead of a call ----------------------------------------------------- */

/* A codec compresses the whole push at once. */
static bool
may_send_early(struct lockstep *l)
{
    return l->is_in_run && !get_codec(l) &&
           (!is_remote(l) || get_route(l) || open_ranges(l));
}

static void
send_queued(struct lockstep *l)
{
    if (get_route(l))
        get_route(l)->send(l->agent->w);
    else
        ranges_send(l->ranges);
}

static void
on_early(struct lockstep *l, size_t n)
{
    struct packet_head head;
    struct packet_arrays in =
        packet_read(&head, sizeof head, l->agent->packet, n);
    uint32_t i;

    if (!is_remote(l) || !may_send_early(l))
        return;
    for (size_t at = 0; at + sizeof i <= in.n; at += sizeof i) {
        memcpy(&i, in.bytes + at, sizeof i);
        if (i < get_tensors(l)->n)
            add_part(l, get_route(l), i, UINT64_MAX);
    }
    send_queued(l);
}

/* The coordinator is told of parts in shared memory.  Of the others it learns
 * when they arrive. */
static void
on_parts(struct lockstep *l, size_t n)
{
    const struct sum_route *route = get_route(l);
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct packet_parts p;
    struct packet_arrays in = packet_read(&p, sizeof p, l->agent->packet, n);
    uint32_t n_parts = (uint32_t)(in.n / sizeof(struct packet_part));
    struct packet_part x;

    if (!may_send_early(l))
        return;
    msg_put_early(&body,
                  &(struct msg_early){.factor = p.factor,
                                      .weight = p.weight,
                                      .n_parts = is_remote(l) ? 0 : n_parts});
    for (uint32_t i = 0; i < n_parts; i++) {
        memcpy(&x, in.bytes + i * sizeof x, sizeof x);
        if (!is_remote(l))
            msg_put_part(&body, &(struct msg_part){x.tensor, x.count});
        else if (x.tensor < get_tensors(l)->n)
            add_part(l, route, x.tensor, x.count);
    }
    if (!l->agent->w->placement->sums) { /* such a run has no early sums */
        l->is_announced = true;
        agent_send(l->agent, MSG_EARLY, &body);
    }
    buf_release(&body);
    if (is_remote(l))
        send_queued(l);
}

/* ---- the table ----------------------------------------------------------- */

static int
on_packet(struct agent *a, uint32_t type, size_t n, struct err *err)
{
    if (type == PACKET_COLLECT && !a->lockstep->has_call)
        return on_collect(a->lockstep, n, err);
    if (type == PACKET_EARLY && !a->lockstep->has_call)
        on_early(a->lockstep, n);
    else if (type == PACKET_PARTS && !a->lockstep->has_call)
        on_parts(a->lockstep, n);
    else if (type == PACKET_ASK_PARTS)
        early_sums_ask(&a->lockstep->early);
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
    static const struct sum_handlers handlers = {pack, send_collect, is_waiting,
                                                 on_summed};
    struct lockstep *l = a->lockstep;
    struct worker *w = a->w;

    conn_set_limits(w->up.conn, FRAME_MAX_BODY, FRAME_MAX_BULK);
    if (get_route(l))
        get_route(l)->open(w, &handlers, l);
    send_call(l);
}

static int
on_accepted(struct agent *a, struct err *err)
{
    a->lockstep = mem_alloc(1, sizeof *a->lockstep);
    if (!a->lockstep)
        return err_nomem(err);
    a->lockstep->agent = a;
    if (prefixes_init(&a->lockstep->sent, a->order.tensors, err) != 0 ||
        early_sums_init(&a->lockstep->early, a->order.tensors, a->fd, err) != 0)
        return -1;
    a->lockstep->pushed =
        (struct range_codec){.job = &a->job, .way = CODEC_PUSH};
    a->lockstep->pulled =
        (struct range_codec){.job = &a->job, .way = CODEC_PULL};
    a->lockstep->coming = (struct range_in){.codec = &a->lockstep->pulled,
                                            .v = a->w->model->pulled};
    a->lockstep->held.max = FRAME_MAX_BODY;
    a->stage = AGENT_WAITING;
    on_waiting(a);
    return 0;
}

static void
on_lost(struct agent *a)
{
    struct lockstep *l = a->lockstep;

    if (!l)
        return;
    ranges_close(l->ranges);
    l->ranges = NULL;
    l->is_in_run = l->is_queued = l->is_sent = false;
    l->has_sum = l->is_announced = false;
    prefixes_clear(&l->sent);
    buf_clear(&l->held);
    l->times.first_ns = 0;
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
    if (get_route(l))
        get_route(l)->close(a->w);
    ranges_close(l->ranges);
    range_codec_release(&l->pushed);
    range_codec_release(&l->pulled);
    range_in_release(&l->coming);
    prefixes_release(&l->sent);
    early_sums_release(&l->early);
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
