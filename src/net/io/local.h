/* SPDX-License-Identifier: Apache-2.0 */
/* A Unix socket through which the user of this machine sends requests to a
 * process.  Requests and answers are lines.
 *
 * The file has mode 0600, and a peer must have the user id of this process or
 * be root, as reported by the kernel.  A peer sends one request after the
 * other; the next one is read when the kernel has taken the last answer, so no
 * peer can make this process use much memory or keep its loop busy.  A peer has
 * LOCAL_IDLE_MS to send a request or to take an answer.  Requests refused here
 * are answered by local_answer_err. */
#ifndef EBSP_NET_IO_LOCAL_H
#define EBSP_NET_IO_LOCAL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <uv.h>

struct buf;
struct err;

#define LOCAL_MAX_LINE  ((size_t)64 << 10) /* a request, without newline */
#define LOCAL_MAX_PEERS 8
#define LOCAL_IDLE_MS   10000

struct local_server;
struct local_peer;

struct local_handlers {
    /* A request, without its newline; any bytes, valid during the call.  Answer
     * it exactly once, now or later (local_answer, local_answer_err). */
    void (*on_request)(void *ctx, struct local_peer *p, const char *line,
                       size_t n);
    /* A peer that has sent a request is gone: do not answer it. */
    void (*on_closed)(void *ctx, struct local_peer *p);
    /* A peer was refused: for the log. */
    void (*on_refused)(void *ctx, const struct err *why);
};

/* ---- on a libuv loop ----------------------------------------------------- */

/* Creates the socket.  Replaces a socket on which no process listens; anything
 * else at `path` is left alone and ERR_SYS.  The path may be longer than the
 * address of a socket allows.  Handlers are borrowed. */
struct local_server *local_server_new(uv_loop_t *loop, const char *path,
                                      const struct local_handlers *h, void *ctx,
                                      struct err *err);
/* Removes the socket; connected peers may still send requests. */
void local_server_hide(struct local_server *s);
/* Removes the socket, gives answers 1 s to be sent, closes and frees itself on
 * the loop.  Calls no handler afterwards. */
void local_server_close(struct local_server *s);

/* The text must hold no newline; it is copied and one is added. */
void local_answer(struct local_peer *p, const char *text, size_t n);
/* {"ok": false, "code": err->code, "error": err->text} */
void local_answer_err(struct local_peer *p, const struct err *why);
/* In place of an answer: takes the peer off the loop, so that it can be
 * answered after the loop's end.  Returns its socket, which does not block, or
 * -1. */
int local_detach(struct local_peer *p);
/* User and process id of the peer, as reported by the kernel. */
uid_t local_get_uid(const struct local_peer *p);
pid_t local_get_pid(const struct local_peer *p);

/* For tests. */
void local_server_set_idle(struct local_server *s, int64_t idle_ms);

/* ---- the client's side, for a command: blocks until a deadline ----------- */

/* Returns a descriptor, or -1 with errno: ENOENT: no such socket; ECONNREFUSED:
 * no process listens on it; EACCES: another user's. */
int local_connect(const char *path, int64_t deadline_ns, struct err *err);
/* Sends a request (without a newline) and appends the answer, without its
 * newline.  The deadline is a time of clock_now_ns. */
int local_ask(int fd, const char *request, size_t n, int64_t deadline_ns,
              struct buf *answer, struct err *err);
/* These are the steps of local_ask, for a caller that works in between. */
int local_send(int fd, const char *request, size_t n, int64_t deadline_ns,
               struct err *err);
bool local_has_answer(int fd, int64_t deadline_ns);
int local_read(int fd, int64_t deadline_ns, struct buf *answer,
               struct err *err);

#endif
