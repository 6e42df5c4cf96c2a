/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/network/dataset_sender.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/job/losses/distill.h"
#include "core/job/losses/teacher.h"
#include "data/sets/serialized.h"
#include "net/io/conn.h"

/* Bytes that can be asked for: a head, which may be empty, and a body. */
struct source {
    const uint8_t *head, *body; /* body NULL: it was not asked for yet */
    uint64_t n_head, total;
};

struct feed {
    struct dataset_sender *dataset_sender;
    const struct source *source;
    struct feed *next;
    struct conn *conn;
    uint64_t offset; /* of the next chunk */
    dataset_sender_fn *moved;
    void *ctx;
};

struct dataset_sender {
    const struct dataset *data;
    const struct distill *distill;
    uint8_t head[SERIALIZED_HEAD_BYTES];
    struct shm teacher_bytes;
    struct source samples, teacher;
    struct feed *first;
};

struct dataset_sender *
dataset_sender_new(const struct dataset *d, const struct distill *distill,
                   struct err *err)
{
    struct dataset_sender *f = mem_alloc(1, sizeof *f);

    if (!f) {
        err_nomem(err);
        return NULL;
    }
    f->data = d;
    f->distill = distill;
    return f;
}

void
dataset_sender_free(struct dataset_sender *f)
{
    if (f)
        shm_release(&f->teacher_bytes);
    mem_free(f);
}

static void
end(struct feed *e)
{
    struct feed **at = &e->dataset_sender->first;

    while (*at != e)
        at = &(*at)->next;
    *at = e->next;
    mem_free(e);
}

/* The bytes from an offset on, at most one chunk; the head is a chunk of its
 * own. */
static const uint8_t *
chunk_at(const struct source *s, uint64_t offset, size_t *n)
{
    uint64_t left = s->total - offset;

    if (offset < s->n_head) {
        *n = (size_t)(s->n_head - offset);
        return s->head + offset;
    }
    *n = (size_t)(left < WIRE_MAX_DATA ? left : WIRE_MAX_DATA);
    return s->body + (offset - s->n_head);
}

static void on_sent(void *ctx, int status);

static int
send_chunk(struct feed *e, struct err *err)
{
    struct msg_data m = {.offset = e->offset, .total = e->source->total};
    struct buf body = BUF_INIT(64);
    const uint8_t *bytes;
    size_t n;
    int r;

    bytes = chunk_at(e->source, e->offset, &n);
    msg_put_data(&body, &m);
    r = buf_ok(&body, err);
    if (r == 0)
        r = conn_send(e->conn, MSG_DATA, body.data, body.len, bytes, n, on_sent,
                      e, err);
    buf_release(&body);
    if (r == 0)
        e->offset += n;
    return r;
}

static void
on_sent(void *ctx, int status)
{
    struct feed *e = ctx;

    if (status != 0) { /* on_closed handles the lost connection */
        end(e);
        return;
    }
    e->moved(e->ctx,
             e->source == &e->dataset_sender->teacher ? "the teacher"
                                                      : "the data set",
             e->offset, e->source->total);
    if (e->offset == e->source->total || conn_is_closing(e->conn)) {
        end(e);
        return;
    }
    if (send_chunk(e, NULL) != 0) {
        conn_close(e->conn, false);
        end(e);
    }
}

static const struct source *
get_samples(struct dataset_sender *f)
{
    if (!f->samples.body) {
        serialized_make_head(f->data, f->head);
        f->samples =
            (struct source){f->head, f->data->memory, SERIALIZED_HEAD_BYTES,
                            SERIALIZED_HEAD_BYTES + (uint64_t)f->data->n_bytes};
    }
    return &f->samples;
}

/* NULL with an error: there is nothing with this hash, or it cannot be read. */
static const struct source *
find_source(struct dataset_sender *f, uint64_t hash, struct err *err)
{
    const char *file = f->distill->teacher;
    struct shm *bytes = &f->teacher_bytes;
    uint64_t checksum;

    if (hash == f->data->hash)
        return get_samples(f);
    if (!file || !distill_read_checksum(file, &checksum) || hash != checksum) {
        err_set(err, ERR_PROTO, "FETCH: no such data here");
        return NULL;
    }
    if (!bytes->base && teacher_map(bytes, file, &checksum, err) != 0)
        return NULL;
    f->teacher = (struct source){.body = (const uint8_t *)bytes->base,
                                 .total = bytes->n_bytes};
    return &f->teacher;
}

int
dataset_sender_start(struct dataset_sender *f, struct conn *c, const void *body,
                     size_t n, dataset_sender_fn *moved, void *ctx,
                     struct err *err)
{
    const struct source *source;
    struct msg_fetch m;
    struct feed *e;

    if (msg_get_fetch(&m, body, n, err) != 0)
        return -1;
    source = find_source(f, m.data_hash, err);
    if (!source)
        return -1;
    if (m.offset >= source->total)
        return err_set(err, ERR_PROTO, "FETCH: no such data here");
    for (e = f->first; e; e = e->next)
        if (e->conn == c && e->source == source)
            return err_set(err, ERR_PROTO, "FETCH while DATA is sent");
    e = mem_alloc(1, sizeof *e);
    if (!e)
        return err_nomem(err);
    *e = (struct feed){.dataset_sender = f,
                       .source = source,
                       .next = f->first,
                       .conn = c,
                       .offset = m.offset,
                       .moved = moved,
                       .ctx = ctx};
    f->first = e;
    if (send_chunk(e, err) == 0)
        return 0;
    end(e);
    return -1;
}
