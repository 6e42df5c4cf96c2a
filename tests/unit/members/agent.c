/* SPDX-License-Identifier: Apache-2.0 */
/* Turns a script's calls into frames, and repeats a call over a new connection.
 */
#include "live/worker/routes/hosts.h"
#include "live/worker/routes/mesh.h"
#include "net/io/gauge.h"
#include "rig.h"

#include <math.h>
#include <string.h>

#define VECTOR_BYTES (N_FLOATS * sizeof(float))

static struct buf out = BUF_INIT(FRAME_MAX_BODY); /* the next frame's body */

/* ---- to the coordinator -------------------------------------------------- */

static void
send_out(const struct process *p, uint16_t type, const void *bulk, size_t n)
{
    if (p->agent.conn)
        (void)conn_send(p->agent.conn, type, out.data, out.len, bulk, n, NULL,
                        NULL, NULL);
    buf_clear(&out);
}

static void
send_model(const struct process *p)
{
    buf_addf(&out,
             "{\"ahead\": 2, \"loop\": {\"batches\": %d, \"samples\": %d, "
             "\"batch\": %d, \"epochs\": 0, \"groups\": 0}, \"tensors\": [",
             EPOCH, EPOCH * BATCH, BATCH);
    for (int i = 0; i < N_TENSORS; i++)
        buf_addf(&out, "{\"name\": \"t%d.%d\", \"shape\": [%d]}%s", i,
                 (int)p->script.first_step, TENSOR,
                 i + 1 < N_TENSORS ? ", " : "]}");
    send_out(p, MSG_MODEL, NULL, 0);
}

static void
send_ready(const struct process *p)
{
    msg_put_ready(&out, &(struct msg_ready){.n_floats = N_FLOATS,
                                            .segments_hash = segtab_fingerprint(
                                                rig.co->model->t)});
    send_out(p, MSG_READY, NULL, 0);
}

static void
write_push(struct process *p, size_t n_floats)
{
    size_t n_bytes = n_floats * sizeof(float);

    memcpy(p->agent.push, p->script.push, n_bytes);
    if (p->agent.is_shared)
        memcpy(rig.co->slot[p->rank].push, p->script.push, n_bytes);
}

void
agent_send_bucket(struct process *p, const struct sum_weights *w)
{
    struct agent *a = &p->agent;
    size_t n = w ? p->script.n_final : p->script.n_final / TENSOR * TENSOR;

    if (a->is_in_run)
        write_push(p, n);
    for (size_t i = 0; a->is_in_run && i * TENSOR < n; i++)
        hosts_route_add(a->route, i, n - i * TENSOR, w);
    hosts_route_send(a->route, w);
}

static void
send_call(struct process *p)
{
    struct agent *a = &p->agent;

    if (!a->conn || !a->has_call)
        return;
    a->is_in_run = true;
    if (msg_has_tensors(&a->call))
        write_push(p, N_FLOATS);
    hosts_route_push(a->route, &a->call);
    rig.outcome.saw[SAW_LATE_CALL] |= !a->is_sent;
}

static void
on_pushed(void *process)
{
    struct process *p = process;
    struct agent *a = &p->agent;

    if (!a->conn || a->has_ended)
        return;
    a->is_sent = true;
    msg_put_collect(&out, &a->call);
    send_out(p, MSG_COLLECT, a->note, a->call.n_note);
}

/* In this rig a call has all tensors if it has a note, and otherwise none. */
void
agent_call(struct process *p, const struct msg_collect *m, const void *note)
{
    static const uint8_t all[N_TENSORS] = {1, 1, 1, 1, 1, 1}, none[N_TENSORS];
    struct agent *a = &p->agent;

    a->has_call = true;
    a->is_odd = !a->is_odd;
    a->note = note;
    a->call = *m;
    a->call.flags |= a->is_odd ? MSG_COLLECT_ODD : 0;
    a->call.n_tensors = N_TENSORS;
    a->call.present = m->n_note > 0 ? all : none;
    if (m->kind >= EBSP_COLLECT_STATE && m->n_note > 0) {
        a->blobs.given = disk_pack(++rig.n_blobs, note, p->script.values);
        a->call.state = blob_get_place(a->blobs.given);
        a->call.n_note = 0;
    }
    send_call(p);
}

void
agent_reopen(struct process *p)
{
    p->agent.is_accepted = p->agent.is_in_run = p->agent.is_odd = false;
    hosts_route_close(p->agent.route);
    send_model(p);
}

/* The process ends when the coordinator has closed the connection. */
void
agent_say_bye(struct process *p)
{
    p->agent.has_ended = true;
    msg_put_bye(&out, &(struct msg_bye){0});
    send_out(p, MSG_BYE, NULL, 0);
    mesh_close_all(p->agent.mesh, true);
}

static void
exit_failed(void *process)
{
    rig_end_process(process, ERR_FAIL);
}

void
agent_exit_too_far(struct process *p)
{
    msg_put_report(&out, &(struct msg_report){.kind = EBSP_REPORT_TOO_FAR});
    send_out(p, MSG_REPORT, NULL, 0);
    rig_after(100 * MS, exit_failed, p);
}

void
agent_lose_script(struct process *p)
{
    struct agent *a = &p->agent;

    a->blobs.is_orphaned = true;
    if (!a->blobs.kept)
        rig_end_process(p, ERR_WORKERS);
    else if (a->conn)
        agent_blobs_report(&a->blobs, a->conn);
}

/* ---- sums and results ---------------------------------------------------- */

static const float *
get_published(void)
{
    return (void *)rig.co->lockstep->shared.base;
}

static const float *
get_sum(const struct agent *a, bool is_shared, bool is_second)
{
    return (is_shared ? get_published() : a->pulled) +
           is_second * msg_get_second_vector(N_FLOATS);
}

/* A script reads each early sum only once, even if the connection is lost. */
static void
read_early(struct agent *a, const struct route_status *s)
{
    if (!s->early || (a->has_call && !(a->call.flags & EBSP_COLLECT_EARLY)))
        return;
    for (size_t i = 0; i < N_FLOATS; i++)
        if (i % TENSOR < s->early->count[i / TENSOR] && isnan(a->early[i])) {
            a->early[i] = get_sum(a, s->is_shared, false)[i];
            rig.outcome.saw[SAW_EARLY_SUM] |= !a->has_call;
        }
}

/* No later result may use these numbers.  But the other members of a host may
 * still have to read those of their head. */
static void
spoil_sums(const struct process *p)
{
    for (const struct process *x = rig.newest; x; x = x->older)
        if (x->rank != p->rank && x->host == p->host)
            return;
    for (size_t i = 0; i < N_FLOATS; i++)
        p->agent.pulled[i] =
            p->agent.pulled[msg_get_second_vector(N_FLOATS) + i] = NAN;
}

static void
end_call(struct agent *a)
{
    a->has_call = a->is_sent = a->is_repeated = a->holds_result = false;
    for (size_t i = 0; i < N_FLOATS; i++)
        a->early[i] = a->push[i] = NAN;
}

static void
on_failure(void *process, const struct err *why)
{
    must(false, "worker %u fails: %s", ((struct process *)process)->rank,
         why->text);
}

static void
take_result(struct process *p)
{
    struct agent *a = &p->agent;
    struct answer *x = &a->result;
    struct route_status s = hosts_route_get_status(a->route);
    struct err err = ERR_INIT;
    const float *sum;

    if (!(x->m.flags & MSG_RESULT_ROUTED)) {
        s = (struct route_status){0};
    } else if (!s.has_sum) {
        rig.outcome.saw[SAW_HELD_RESULT] = true;
        return;
    }
    if (hosts_route_end(a->route, &x->m, &err) != 0)
        on_failure(p, &err);
    x->is_second = s.is_second;
    sum = get_sum(a, s.is_shared, s.is_second);
    for (size_t i = 0; i < N_FLOATS; i++)
        if (x->m.present[i / TENSOR])
            x->sum[i] =
                s.is_second || isnan(a->early[i]) ? sum[i] : a->early[i];
    if (x->m.flags & (EBSP_RESULT_STATE | EBSP_RESULT_TAKES_LEAD))
        disk_unpack(agent_blobs_get_taken(&a->blobs), &x->notes.state, x->sum);
    agent_blobs_end_call(&a->blobs, x->m.flags);
    referee_check_answer(p, x);
    end_call(a);
    spoil_sums(p);
    if (!rig.outcome.broken.code && !a->blobs.is_orphaned)
        script_take(p, x);
}

static void
on_progress(void *process)
{
    struct process *p = process;
    struct agent *a = &p->agent;
    struct route_status s = hosts_route_get_status(a->route);

    if (p->is_dead || p->is_hung || a->has_ended)
        return;
    read_early(a, &s);
    if (a->holds_result)
        take_result(p);
}

/* ---- from the coordinator ------------------------------------------------ */

static bool
awaits_answer(const struct agent *a)
{
    return a->is_sent && !a->holds_result;
}

static int
on_blob(struct process *p, const struct frame_head *h, const void *body,
        struct err *err)
{
    struct agent_blobs *b = &p->agent.blobs;
    int r = agent_blobs_on_frame(b, p->agent.conn, h, body, err);

    if (b->is_orphaned && !b->kept)
        rig_end_process(p, ERR_WORKERS);
    return r;
}

static int
on_result(struct process *p, const void *body, size_t n, const void *bulk)
{
    struct agent *a = &p->agent;
    struct answer *x = &a->result;

    *x = (struct answer){.occasion = net_get_occasion(a->conn)};
    if (!awaits_answer(a) || msg_get_result(&x->m, body, n, NULL) != 0 ||
        x->m.n_members > MAX_RANKS || x->m.n_notes > sizeof x->notes)
        return -1;
    for (uint32_t i = 0; i < x->m.n_members; i++)
        x->member[i] = msg_get_member(&x->m.members);
    if (x->m.n_notes > 0)
        memcpy(&x->notes, bulk, x->m.n_notes);
    a->holds_result = true;
    take_result(p);
    return 0;
}

/* The coordinator frees its table of tensors after each training. */
static const struct job *
get_job(void)
{
    static struct segment segments[N_TENSORS];
    static struct job job;
    struct segtab *t;

    job = *rig.co->c.job;
    t = &job.program.model.t;
    t->seg = memcpy(segments, t->seg, sizeof segments);
    return &job;
}

static int
on_accept(struct process *p, const uint8_t *body, struct err *err)
{
    static const struct mesh_handlers handlers = {
        hosts_route_on_body, hosts_route_on_frame, hosts_route_on_closed};
    struct agent *a = &p->agent;
    struct sum_vectors v = {.job = get_job()};

    a->is_accepted = true;
    a->is_shared = *body;
    v.push = a->push = rig_alloc(VECTOR_BYTES);
    v.sums = a->pulled = rig_alloc(
        msg_get_second_vector(N_FLOATS) * sizeof(float) + VECTOR_BYTES);
    if (!a->is_shared)
        v.memory = (struct msg_memory){p->pid, PUSH_FD, SUMS_FD, 0};
    mesh_set_handlers(a->mesh, &handlers, a->route);
    if (hosts_route_open(a->route, &v, a->is_shared ? get_published() : NULL,
                         err) != 0)
        return -1;
    end_call(a);
    send_ready(p);
    script_begin(p);
    return 0;
}

static int
on_body(void *process, struct conn *c, const struct frame_head *h,
        const void *body, void **bulk, struct err *err)
{
    struct process *p = process;

    (void)c;
    if (h->type == MSG_BLOB)
        return blob_place(h, body, &p->agent.blobs.landing, bulk, err);
    if (h->type == MSG_PIECES)
        return hosts_route_on_body(p->agent.route, WIRE_COORDINATOR, h, body,
                                   bulk, err);
    *bulk = rig_alloc(h->bulk_len);
    return 0;
}

static int
on_frame(void *process, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct process *p = process;
    struct agent *a = &p->agent;

    if (a->has_ended)
        return 0;
    switch (h->type) {
    case MSG_ACCEPT:
        return on_accept(p, body, err);
    case MSG_LINK:
        return mesh_on_order(a->mesh, c, h, body, err);
    case MSG_GAUGE:
        return gauge_answer(c, h, body, err);
    case MSG_PLAN:
    case MSG_REPEAT:
    case MSG_PIECES:
        return hosts_route_on_frame(a->route, WIRE_COORDINATOR, h, body, err);
    case MSG_BLOB:
        return on_blob(p, h, body, err);
    case MSG_RESULT:
        return on_result(p, body, h->body_len, bulk);
    case MSG_STOP:
        agent_say_bye(p);
        return 0;
    default:
        return -1;
    }
}

/* ---- connections --------------------------------------------------------- */

static void try_connect(void *process);

static void
on_closed(void *process, struct conn *c, const struct err *why)
{
    struct process *p = process;
    struct agent *a = &p->agent;

    (void)c, (void)why;
    a->conn = NULL;
    mesh_close_all(a->mesh, false);
    a->is_in_run = a->is_sent = a->holds_result = false;
    a->is_repeated = true;
    agent_blobs_cut_off(&a->blobs);
    if (a->is_accepted)
        (void)hosts_route_end(a->route, NULL, NULL);
    rig_after(a->away_ns > rig.now_ns ? a->away_ns - rig.now_ns
                                      : rig_draw(50 * MS),
              try_connect, p);
}

static void
try_connect(void *process)
{
    static const struct conn_handlers handlers = {on_body, on_frame, on_closed};
    struct process *p = process;
    struct agent *a = &p->agent;

    if (p->is_dead || p->is_hung)
        return;
    if (hosts_are_apart(p->host, 0)) {
        rig_after(rig_draw(2 * NS_PER_S), try_connect, p);
        return;
    }
    a->conn = net_connect(p);
    if (!a->conn) {
        rig_end_process(p, ERR_SYS);
        return;
    }
    conn_set_handlers(a->conn, &handlers, p);
    if (a->has_ended) {
        agent_say_bye(p);
    } else if (!a->is_accepted) {
        send_model(p);
    } else {
        send_ready(p);
        agent_blobs_report(&a->blobs, a->conn);
        send_call(p);
    }
}

static struct conn *
get_conn(void *process, uint32_t rank)
{
    const struct agent *a = &((struct process *)process)->agent;

    if (a->has_ended)
        return NULL;
    return rank == WIRE_COORDINATOR ? a->conn : mesh_get(a->mesh, rank);
}

void
agent_start(struct process *p)
{
    static const struct route_handlers handlers = {get_conn, on_pushed,
                                                   on_progress, on_failure};
    struct agent *a = &p->agent;

    a->join.rank = p->rank;
    a->join.life = p->life;
    a->mesh = mesh_new((void *)p, &a->join);
    a->route = hosts_route_new(p->rank, &handlers, p);
    a->silence_ns = 3 * NS_PER_S + rig_draw(2 * NS_PER_S) +
                    rig.plan->setup->min_silence * NS_PER_S;
    rig_after(rig_draw(50 * MS), try_connect, p);
}

void
agent_tick(struct process *p)
{
    struct agent *a = &p->agent;

    if (p->is_dead || p->is_hung || !a->conn)
        return;
    mesh_tick(a->mesh, rig.now_ns - a->silence_ns);
    if (conn_get_last_heard(a->conn) < rig.now_ns - a->silence_ns)
        conn_close(a->conn, false);
}

void
agent_hang_up(struct process *p, bool flush)
{
    if (p->agent.conn)
        conn_close(p->agent.conn, flush);
    mesh_close_all(p->agent.mesh, flush);
}

void
agent_release(struct process *p)
{
    agent_blobs_release(&p->agent.blobs);
    mesh_free(p->agent.mesh);
    hosts_route_free(p->agent.route);
}
