/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/session/stream.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"
#include "hosts/launch/piped.h"

#include <assert.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define BEAT_NS   (NS_PER_S / 2)
#define MISSED_NS (5 * BEAT_NS) /* a longer pause has missed a heartbeat */
#define TELL_AT   (STREAM_WINDOW / 8) /* bytes taken, but not reported */

enum { CLOSED = 1, ABORTED = 2 };

/* The bytes from `first` to `end` of one direction. */
struct ring {
    uint64_t first, end;
    uint8_t bytes[STREAM_WINDOW];
};

/* The packet that is being sent or received. */
struct packet {
    uint8_t head[STREAM_HEAD];
    size_t n_head;     /* bytes of the head that have passed */
    size_t left;       /* bytes behind it that have not */
    uint64_t position; /* of the next of these */
};

struct connection {
    int in, out; /* -1: there is none */
    struct packet coming, going;
    bool is_sending;    /* `going` has not passed yet */
    uint8_t told_flags; /* of the last packet that was sent */
    uint64_t told_taken;
    int64_t told_ns;
    int64_t up_ns; /* it has missed no heartbeat since then */
};

struct stream {
    struct connection c;
    int64_t heard_ns;
    bool has_heard;
    uint8_t own_flags, other_flags;
    uint32_t own_code, other_code;
    struct ring outbox, inbox;
};

static size_t
least(uint64_t a, uint64_t b)
{
    return (size_t)(a < b ? a : b);
}

/* Returns how many of n bytes from this position on lie side by side. */
static size_t
ring_fit(uint64_t position, uint64_t n)
{
    return least(n, STREAM_WINDOW - position % STREAM_WINDOW);
}

static void
ring_add(struct ring *r, const uint8_t *bytes, size_t n)
{
    size_t part = ring_fit(r->end, n);

    assert(r->end + n - r->first <= STREAM_WINDOW);
    memcpy(r->bytes + r->end % STREAM_WINDOW, bytes, part);
    memcpy(r->bytes, bytes + part, n - part);
    r->end += n;
}

struct stream *
stream_new(struct err *err)
{
    struct stream *s = mem_alloc(1, sizeof *s);

    if (s)
        s->c.in = s->c.out = -1;
    else
        err_nomem(err);
    return s;
}

void
stream_free(struct stream *s)
{
    if (s)
        stream_disconnect(s);
    mem_free(s);
}

/* ---- connections --------------------------------------------------------- */

void
stream_connect(struct stream *s, int in, int out, int64_t now)
{
    stream_disconnect(s);
    piped_stop_blocking(in);
    piped_stop_blocking(out);
    s->c = (struct connection){.in = in,
                               .out = out,
                               .going.position = s->outbox.first,
                               .told_ns = now - BEAT_NS,
                               .up_ns = now};
    s->heard_ns = now;
}

void
stream_disconnect(struct stream *s)
{
    piped_close(&s->c.in);
    piped_close(&s->c.out);
}

bool
stream_is_connected(const struct stream *s)
{
    return s->c.in >= 0;
}

bool
stream_has_heard(const struct stream *s)
{
    return s->has_heard;
}

int64_t
stream_get_silence(const struct stream *s, int64_t now)
{
    return now - s->heard_ns;
}

int64_t
stream_get_uptime(const struct stream *s, int64_t now)
{
    if (!stream_is_connected(s) || stream_get_silence(s, now) > MISSED_NS)
        return -1;
    return now - s->c.up_ns;
}

void
stream_watch(const struct stream *s, struct pollfd p[STREAM_FDS])
{
    p[0] = (struct pollfd){.fd = s->c.in, .events = POLLIN};
    p[1] = (struct pollfd){.fd = s->c.is_sending ? s->c.out : -1,
                           .events = POLLOUT};
}

/* ---- receiving ----------------------------------------------------------- */

static bool
accept_head(struct stream *s, struct packet *p)
{
    struct rd r;
    uint8_t flags;
    uint32_t code;
    uint64_t taken;

    rd_init(&r, p->head, sizeof p->head);
    flags = rd_u8(&r);
    code = rd_u32(&r);
    p->left = rd_u32(&r);
    p->position = rd_u64(&r);
    taken = rd_u64(&r);
    if (flags > (CLOSED | ABORTED) || (flags && p->left > 0) ||
        taken > s->outbox.end || p->position > s->inbox.end ||
        p->position + p->left > s->inbox.first + STREAM_WINDOW)
        return false;
    if (taken > s->outbox.first)
        s->outbox.first = taken;
    if (flags & CLOSED)
        s->other_code = code;
    s->other_flags |= flags;
    s->has_heard = true;
    return true;
}

/* A new connection repeats bytes that have arrived over the last one. */
static void
accept_bytes(struct stream *s, struct packet *p, const uint8_t *bytes, size_t n)
{
    size_t known = least(s->inbox.end - p->position, n);

    ring_add(&s->inbox, bytes + known, n - known);
    p->position += n;
    p->left -= n;
}

bool
stream_accept(struct stream *s, const uint8_t *bytes, size_t n)
{
    struct packet *p = &s->c.coming;

    for (size_t part; n > 0; bytes += part, n -= part) {
        if (p->n_head < STREAM_HEAD) {
            part = least(STREAM_HEAD - p->n_head, n);
            memcpy(p->head + p->n_head, bytes, part);
            p->n_head += part;
            if (p->n_head == STREAM_HEAD && !accept_head(s, p))
                return false;
        } else {
            part = least(p->left, n);
            accept_bytes(s, p, bytes, part);
        }
        if (p->n_head == STREAM_HEAD && p->left == 0)
            p->n_head = 0;
    }
    return true;
}

void
stream_receive(struct stream *s, int64_t now)
{
    uint8_t bytes[1 << 16];
    ssize_t n;

    if (!stream_is_connected(s))
        return;
    n = read(s->c.in, bytes, sizeof bytes);
    if (piped_would_block(n))
        return;
    if (n <= 0 || !stream_accept(s, bytes, (size_t)n)) {
        stream_disconnect(s);
        return;
    }
    if (stream_get_uptime(s, now) < 0)
        s->c.up_ns = now;
    s->heard_ns = now;
}

/* ---- sending ------------------------------------------------------------- */

static uint8_t *
put(uint8_t *to, uint64_t value, size_t n_bytes)
{
    for (size_t i = 0; i < n_bytes; i++)
        *to++ = (uint8_t)(value >> 8 * i);
    return to;
}

/* Returns whether there is anything to say.  A packet with flags has no bytes,
 * so a stream is closed behind its last ones. */
static bool
begin_packet(struct stream *s, int64_t now)
{
    struct connection *c = &s->c;
    struct packet *p = &c->going;
    uint8_t flags, *to;

    if (p->position < s->outbox.first)
        p->position = s->outbox.first;
    p->left = least(ring_fit(p->position, s->outbox.end - p->position),
                    s->own_flags & ABORTED ? 0 : STREAM_PAYLOAD);
    flags =
        p->position == s->outbox.end ? s->own_flags : s->own_flags & ABORTED;
    if (p->left == 0 && flags == c->told_flags &&
        s->inbox.first - c->told_taken < TELL_AT && now - c->told_ns < BEAT_NS)
        return false;
    c->told_flags = flags;
    c->told_taken = s->inbox.first;
    c->told_ns = now;
    to = put(put(put(p->head, flags, 1), s->own_code, 4), p->left, 4);
    put(put(to, p->position, 8), c->told_taken, 8);
    p->n_head = 0;
    return true;
}

/* Returns whether the whole packet has passed.  A failed write leaves the
 * connection open, because the other side's last packets may still be read. */
static bool
write_packet(struct stream *s)
{
    struct packet *p = &s->c.going;
    const struct iovec parts[] = {
        {p->head + p->n_head, STREAM_HEAD - p->n_head},
        {s->outbox.bytes + p->position % STREAM_WINDOW, p->left}};
    ssize_t n = writev(s->c.out, parts, ARRAY_LEN(parts));
    size_t of_head;

    if (n < 0) {
        if (!piped_would_block(n))
            piped_close(&s->c.out);
        return false;
    }
    of_head = least((size_t)n, parts[0].iov_len);
    p->n_head += of_head;
    p->position += (size_t)n - of_head;
    p->left -= (size_t)n - of_head;
    return p->n_head == STREAM_HEAD && p->left == 0;
}

void
stream_send(struct stream *s, int64_t now)
{
    struct connection *c = &s->c;

    while (c->out >= 0 && (c->is_sending || begin_packet(s, now))) {
        c->is_sending = !write_packet(s);
        if (c->is_sending)
            return;
    }
}

/* ---- bytes --------------------------------------------------------------- */

size_t
stream_get_room(const struct stream *s)
{
    if (s->own_flags & CLOSED)
        return 0;
    return STREAM_WINDOW - (size_t)(s->outbox.end - s->outbox.first);
}

bool
stream_has_unsent(const struct stream *s)
{
    return s->c.going.position < s->outbox.end;
}

void
stream_write(struct stream *s, const void *bytes, size_t n)
{
    ring_add(&s->outbox, bytes, n);
}

size_t
stream_peek(const struct stream *s, const uint8_t **bytes)
{
    const struct ring *r = &s->inbox;

    *bytes = r->bytes + r->first % STREAM_WINDOW;
    return least(ring_fit(r->first, r->end - r->first), TELL_AT);
}

void
stream_take(struct stream *s, size_t n)
{
    assert(n <= s->inbox.end - s->inbox.first);
    s->inbox.first += n;
}

void
stream_close(struct stream *s, uint32_t code)
{
    s->own_flags |= CLOSED;
    s->own_code = code;
}

bool
stream_was_closed(const struct stream *s, uint32_t *code)
{
    *code = s->other_code;
    return (s->other_flags & CLOSED) && s->inbox.first == s->inbox.end;
}

void
stream_abort(struct stream *s)
{
    s->own_flags |= ABORTED;
}

bool
stream_was_aborted(const struct stream *s)
{
    return s->other_flags & ABORTED;
}
