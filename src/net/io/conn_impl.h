/* SPDX-License-Identifier: Apache-2.0 */
/* The inside of a conn, shared by conn.c and conn_*.c. */
#ifndef EBSP_NET_IO_CONN_IMPL_H
#define EBSP_NET_IO_CONN_IMPL_H

#include "base/err.h"
#include "net/io/addr.h"
#include "net/io/conn_priv.h"
#include "net/io/tls.h"

enum phase {
    PHASE_HEAD,
    PHASE_BODY,
    PHASE_BULK,
    PHASE_FLUSH, /* conn_close(flush): writes the rest, ignores input */
    PHASE_CLOSED /* handles are closing */
};

/* A frame that is being sent. */
struct send {
    uv_write_t req; /* of a plain conn */
    struct conn *c;
    conn_sent_fn *done;
    void *ctx;
    size_t copied, total;
    struct send *next; /* used with TLS, like all below */
    size_t encrypted;  /* of total */
    const uint8_t *bulk;
    uint8_t bytes[]; /* header, body */
};

struct send_list {
    struct send *first, **end;
};

/* State of a conn with TLS (conn_tls.c). */
struct sealed {
    struct tls *tls; /* NULL: the conn is plain */
    bool greeted;    /* the TLS handshake is over */
    uint8_t *in;     /* bytes of the peer for `tls` */
    size_t in_cap;
    /* Frames are in `waiting` until they are encrypted, then in `leaving` until
     * they are written.  At most one write is in flight, so a bulk of any size
     * needs no more memory than that write. */
    struct send_list waiting, leaving;
    size_t unencrypted; /* bytes of `waiting` */
    uv_write_t flight;
    size_t n_flight;
    bool in_flight;
    bool at_end; /* flushing, and the last write is in flight or over */
};

struct conn {
    uv_tcp_t tcp;
    uv_timer_t timer; /* deadline, or limit of a flush */
    bool due;         /* the timer has fired once */
    uv_shutdown_t shutdown;
    int n_handles; /* not yet closed */
    enum phase phase;
    bool trusted, eof, is_shut;
    bool is_ending; /* its end is read, its last writes are not reported yet */

    const struct conn_handlers *handlers; /* may be NULL */
    void *ctx;
    uint32_t max_body;
    uint64_t max_bulk;

    uint8_t raw[FRAME_HEAD_BYTES];
    struct frame_head head; /* decoded from `raw` */
    uint8_t *body;
    size_t body_cap;
    void *bulk;           /* set by on_body */
    struct wire_sum *sum; /* of the bulk so far */
    uint64_t got;         /* bytes of the part that is being read */

    int64_t start_ns, heard_ns;
    uint64_t received, sent;
    uint64_t given;       /* to writes, whether or not they have ended */
    size_t copied;        /* bytes of bodies in the queue */
    size_t flush_left;    /* bytes queued when the timer last fired */
    const char *deadline; /* what must happen before the timer fires */
    int64_t deadline_ms;
    int64_t stall_ms, linger_ms;
    int write_error; /* of the first write that failed, from libuv */
    struct err why;
    char peer[ADDR_CAP];
    struct sealed sealed;
    struct shaped *shaped; /* emulated link (conn_link.c), or NULL */
};

/* conn_read.c: callbacks of uv_read_start. */
void conn_on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf);
void conn_on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf);
/* Makes the body's buffer large enough for n bytes. */
int conn_reserve_body(struct conn *c, size_t n);
/* Where the rest of the part that is being read belongs. */
uint8_t *conn_get_place(struct conn *c, size_t *n);
/* n bytes have arrived there. */
void conn_take(struct conn *c, const void *p, size_t n);
void conn_take_all(struct conn *c, const void *p, size_t n); /* of any parts */
/* No more bytes will arrive; status: libuv's reason. */
void conn_on_end(struct conn *c, int status);
/* conn_close.c: the same for a plain end while frames are on their way.  After
 * a reset the kernel reports the error to one call only: if that is a write,
 * the read just ends, and libuv reports the write afterwards. */
void conn_end_after_writes(struct conn *c);
/* conn_write.c: a write has failed; a frame is sent (status 0) or not (-1). */
void conn_on_write_error(struct conn *c, int status);
void conn_end_send(struct send *s, int status);
/* conn_close.c: closes without a reason and without flushing, in any phase;
 * ends the sending half after the queued writes. */
void conn_close_now(struct conn *c);
void conn_shutdown(struct conn *c);

/* conn_link.c.  Counts the bytes as `given`.  Without a link this is uv_write;
 * with one, cb is called when all bytes are on the link. */
int conn_write(struct conn *c, uv_write_t *req, const uv_buf_t *part,
               unsigned n, uv_write_cb cb);
/* When `shaped` is set: returns space for bytes from the socket, takes such
 * bytes, handles the end of the socket. */
uint8_t *shaped_get_place(struct conn *c, size_t *n);
void shaped_take(struct conn *c, const void *p, size_t n);
void shaped_end(struct conn *c, int status);
/* With or without a link: are there bytes to be written? */
bool shaped_is_busy(const struct conn *c);
/* How many? */
size_t shaped_get_queued(const struct conn *c);
/* True: not now, conn_shutdown is called again when all is written. */
bool shaped_shutdown(struct conn *c);
/* Ignores input from now on. */
void shaped_flush(struct conn *c);
/* Closes the timer. */
void shaped_close(struct conn *c, uv_close_cb on_closed);
void shaped_release(struct conn *c);

/* conn_tls.c, when sealed.tls is set: returns space for bytes of the peer,
 * takes them, queues a frame. */
uint8_t *sealed_get_place(struct conn *c, size_t *n);
void sealed_take(struct conn *c, const void *p, size_t n);
void sealed_send(struct conn *c, struct send *f);
/* Encrypts and writes waiting frames, as much as may be in flight. */
void sealed_pump(struct conn *c);
/* Ends TLS properly if that is possible at once. */
void sealed_close(struct conn *c);
/* After the conn is closed: ends the frames that were not sent. */
void sealed_release(struct conn *c);

#endif
