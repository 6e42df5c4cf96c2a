/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/states.h"

#include "base/clock.h"
#include "hosts/launch/proc.h"
#include "live/worker/agent/agent.h"
#include "live/worker/worker_impl.h"

#include <ebsp/client.h>

#include <string.h>

#define PIECE                                                                  \
    ((size_t)16 << 20) /* bytes or numbers that are copied at a time */

static_assert((int)EBSP_PRECISION_BFLOAT16 == TENSORS_BF16 &&
                  (int)EBSP_PRECISION_FLOAT16 == TENSORS_F16 &&
                  EBSP_STATE_ABSENT == PROGRAM_STATE_ABSENT,
              "a program reads the types in a blob");

/* A copy may keep the loop from running for many seconds. */
static void
beat_if_due(const struct agent *a)
{
    static int64_t last_ns;
    int64_t now_ns = clock_now_ns();

    if (!a->w->up.conn || now_ns - last_ns < NS_PER_S ||
        now_ns - a->w->up.beat_ns < NS_PER_S)
        return;
    last_ns = now_ns;
    conn_beat(a->w->up.conn);
}

static void
copy_bytes(const struct agent *a, char *to, const void *from, size_t n)
{
    for (size_t at = 0; at < n; at += PIECE) {
        memcpy(to + at, (const char *)from + at,
               n - at < PIECE ? n - at : PIECE);
        beat_if_due(a);
    }
}

/* ---- from the program ---------------------------------------------------- */

/* A peak that only the copy of a state has caused says nothing about a step. */
static void
measure_swing(struct agent *a)
{
    struct proc_peak p = proc_get_peak(a->peer);

    if (p.most > a->memory.copy_peak)
        a->memory.swing = p.swing;
}

/* The blob is filled.  A next training will also build a state of its own. */
static void
judge_room(struct agent *a, struct msg_collect *m)
{
    double next = m->flags & EBSP_COLLECT_AGAIN ? (double)m->state.n_bytes : 0;

    if (m->state.n_bytes <= BLOB_SMALL_BYTES ||
        (m->flags & EBSP_COLLECT_TO_ALL))
        return;
    a->memory.copy_peak = proc_get_peak(a->peer).most;
    if (proc_get_spare_memory(a->peer) < (double)a->memory.swing + next)
        m->flags |= MSG_COLLECT_TIGHT;
}

static int
make_blob(struct agent *a, struct program_state *s, const void *types,
          uint64_t n_note, enum blob_need need, struct err *err)
{
    uint64_t id;

    blob_drop(&a->blobs.given);
    measure_swing(a);
    if (blob_draw_id(&id, err) != 0)
        return -1;
    a->blobs.given =
        program_state_new(s, id, a->order.tensors, types, n_note, err);
    return a->blobs.given
               ? blob_check_room(a->blobs.given->shm.n_bytes, need, err)
               : -1;
}

int
states_on_packet(struct agent *a, size_t n, struct err *err)
{
    struct packet_head answer = {PACKET_STATE, sizeof answer};
    struct packet_state p;
    struct packet_arrays types = packet_read(&p, sizeof p, a->packet, n);
    struct err why = ERR_INIT;
    struct program_state s;

    if (types.n < a->order.tensors->n)
        return agent_fail_unexpected(PACKET_STATE, err);
    if (make_blob(a, &s, types.bytes, p.n_note,
                  p.flags & EBSP_STATE_IF_ROOM ? BLOB_OPTIONAL : BLOB_REQUIRED,
                  &why) == 0) {
        (void)packet_send(a->fd, &answer, NULL, 0, &a->blobs.given->shm.fd, 1);
        return 0;
    }
    blob_drop(&a->blobs.given);
    answer.type = PACKET_REFUSE;
    (void)packet_send(a->fd, &answer, why.text, strlen(why.text), NULL, 0);
    return 0;
}

static int
copy_push(struct agent *a, struct msg_collect *m, const char *note,
          struct err *err)
{
    const struct segtab *t = a->order.tensors;
    int64_t began_ns = clock_now_ns();
    struct program_state s;
    char *base;

    buf_clear(&a->arrays);
    for (size_t i = 0; i < t->n; i++)
        buf_u8(&a->arrays, m->present[i] || !(m->flags & EBSP_COLLECT_TO_ALL)
                               ? TENSORS_F32
                               : PROGRAM_STATE_ABSENT);
    if (buf_ok(&a->arrays, err) != 0 ||
        make_blob(a, &s, a->arrays.data, m->n_note, BLOB_REQUIRED, err) != 0)
        return -1;
    base = a->blobs.given->shm.base;
    for (size_t i = 0; i < t->n; i++)
        if (m->present[i])
            copy_bytes(a, base + s.values.at[i],
                       a->w->model->state.push + t->seg[i].offset,
                       t->seg[i].count * sizeof(float));
    copy_bytes(a, base + s.note_at, note, s.n_note);
    m->exchange_ns =
        clamp_ns(m->exchange_ns, INT64_MAX / 2) + clock_now_ns() - began_ns;
    return 0;
}

int
states_give(struct agent *a, struct msg_collect *m, bool leads,
            const char *note, struct err *err)
{
    bool is_state = m->kind >= EBSP_COLLECT_STATE;

    if (!is_state || !leads || !msg_has_tensors(m))
        blob_drop(&a->blobs.given);
    else if (!a->blobs.given && m->weight > 0 &&
             copy_push(a, m, note, err) != 0)
        return -1;
    if (is_state)
        m->n_note = 0;
    if (a->blobs.given) {
        blob_seal(a->blobs.given);
        m->state = blob_get_place(a->blobs.given);
        judge_room(a, m);
    }
    return 0;
}

/* ---- to the program ------------------------------------------------------ */

int
states_take(const struct agent *a, struct program_state *s, struct err *err)
{
    const struct blob *b = agent_blobs_get_taken(&a->blobs);

    if (!b)
        return err_set(err, ERR_PROTO, "RESULT: its state has not come");
    return program_state_read(s, b, a->order.tensors, err) == 0 ? b->shm.fd
                                                                : -1;
}

void
states_copy_values(const struct agent *a, const struct program_state *s)
{
    const struct segtab *t = a->order.tensors;

    for (size_t i = 0; i < t->n; i++) {
        uint8_t type = s->values.type[i];
        size_t n = type == PROGRAM_STATE_ABSENT ? 0 : t->seg[i].count;
        const char *from = s->values.base + s->values.at[i];
        float *to = a->w->model->pulled + t->seg[i].offset;

        for (size_t at = 0; at < n; at += PIECE) {
            program_state_widen(type, from + at * tensors_get_width(type),
                                n - at < PIECE ? n - at : PIECE, to + at);
            beat_if_due(a);
        }
    }
}

void
states_copy_note(const struct agent *a, const struct program_state *s, char *to)
{
    copy_bytes(a, to, s->values.base + s->note_at, s->n_note);
}
