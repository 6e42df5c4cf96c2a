/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/control/control.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/rundir/rundir.h"
#include "live/coordinator/coordinator.h"
#include "live/coordinator/joiners/joiners.h"
#include "net/io/local.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define POLL_MS    50 /* interval of the check for results */
#define MAX_ANSWER ((size_t)8 << 20)

/* A client that waits for the result of its request. */
struct wait {
    struct local_peer *peer; /* NULL: unused */
    enum control_verb verb;
    double wait_s;
    int64_t until_ns;
    uint64_t version;  /* least version that the checkpoint must have */
    uint64_t failures; /* failed checkpoints before the request */
};

struct control {
    struct local_server *local;
    struct coordinator *coordinator;
    struct log *log;
    char *run; /* absolute: the client may be in another folder */
    int64_t start_ns;
    uv_timer_t timer; /* runs while a client waits */
    struct wait wait[LOCAL_MAX_PEERS];
};

/* ---- answers ------------------------------------------------------------- */

/* Takes over v; NULL: out of memory. */
static void
answer_json(struct local_peer *p, json_t *v)
{
    struct buf b = BUF_INIT(MAX_ANSWER);
    struct err e = ERR_INIT;

    if (!v)
        err_nomem(&e);
    else
        (void)json_dump(v, 0, &b, &e);
    if (e.code)
        local_answer_err(p, &e);
    else
        local_answer(p, b.data, b.len);
    json_decref(v);
    buf_release(&b);
}

static void
answer_status(struct control *c, struct local_peer *p)
{
    double up = (double)(clock_now_ns() - c->start_ns) / (double)NS_PER_S;
    struct buf b = BUF_INIT(MAX_ANSWER);
    struct err e = ERR_INIT;

    if (control_status(c->coordinator, c->run, up, &b, &e) < 0)
        local_answer_err(p, &e);
    else
        local_answer(p, b.data, b.len);
    buf_release(&b);
}

/* ---- waiting clients ----------------------------------------------------- */

/* Answers a waiting client if its request is done, failed or timed out. */
static void
answer_if_done(struct control *c, struct wait *w, bool ended)
{
    struct local_peer *p = w->peer;
    struct err e = ERR_INIT, why;

    if (w->verb == CONTROL_CHECKPOINT &&
        coordinator_has_saved(c->coordinator, w->version)) {
        w->peer = NULL;
        answer_json(p, json_pack("{s:b, s:o}", "ok", 1, "checkpoint",
                                 control_checkpoint(c->coordinator, c->run)));
        return;
    }
    if (w->verb == CONTROL_CHECKPOINT &&
        coordinator_get_failed_checkpoints(c->coordinator, &why) > w->failures)
        err_set(&e, why.code, "%s; the run tries again later", why.text);
    else if (ended)
        err_set(&e, ERR_FAIL, "the run has ended before it was written");
    else if (clock_now_ns() < w->until_ns)
        return;
    else
        err_set(&e, ERR_SYS, "%s within %g s; see the log of the run",
                w->verb == CONTROL_STOP ? "the run has not ended"
                                        : "the checkpoint is not written",
                w->wait_s);
    w->peer = NULL;
    local_answer_err(p, &e);
}

static void
on_timer(uv_timer_t *timer)
{
    struct control *c = timer->data;
    bool waiting = false;

    for (size_t i = 0; i < ARRAY_LEN(c->wait); i++) {
        if (c->wait[i].peer)
            answer_if_done(c, &c->wait[i], false);
        waiting |= c->wait[i].peer != NULL;
    }
    if (!waiting)
        uv_timer_stop(&c->timer);
}

static void
wait_for(struct control *c, struct local_peer *p,
         const struct control_request *q, uint64_t version)
{
    struct wait *w = c->wait;
    struct err last;

    while (w->peer) /* there is one for each possible peer */
        w++;
    *w = (struct wait){
        .peer = p,
        .verb = q->verb,
        .wait_s = q->wait_s,
        .until_ns = clock_now_ns() + (int64_t)(q->wait_s * (double)NS_PER_S),
        .version = version,
        .failures = coordinator_get_failed_checkpoints(c->coordinator, &last)};
    uv_timer_start(&c->timer, on_timer, POLL_MS, POLL_MS);
}

/* ---- requests ------------------------------------------------------------ */

static void
do_checkpoint(struct control *c, struct local_peer *p,
              const struct control_request *q)
{
    struct coordinator_status st;
    struct err e = ERR_INIT;

    coordinator_get_status(c->coordinator, &st);
    if (coordinator_ask_checkpoint(c->coordinator, &e) != 0)
        local_answer_err(p, &e);
    else if (q->wait_s > 0)
        wait_for(c, p, q, st.updates);
    else
        answer_json(p, json_pack("{s:b}", "ok", 1));
}

static void
do_stop(struct control *c, struct local_peer *p,
        const struct control_request *q)
{
    coordinator_stop(c->coordinator, "stopped by ebsp ctl");
    if (q->wait_s > 0)
        wait_for(c, p, q, 0);
    else
        answer_json(p, json_pack("{s:b}", "ok", 1));
}

/* If only some workers can be added, they stay, and the error says how many. */
static void
do_add(struct control *c, struct local_peer *p, const struct control_request *q)
{
    json_t *ranks = json_array();
    struct err e = ERR_INIT;
    uint32_t n = 0, rank;

    while (n < q->slots &&
           coordinator_add_worker(c->coordinator, q->host, &rank, &e) == 0) {
        json_array_append_new(ranks, json_integer(rank));
        n++;
    }
    if (n == q->slots) {
        answer_json(p, json_pack("{s:b, s:o}", "ok", 1, "ranks", ranks));
        return;
    }
    if (n > 0)
        err_wrap(&e, "only %u of %u workers were added", n, q->slots);
    local_answer_err(p, &e);
    json_decref(ranks);
}

static void
do_with_rank(struct control *c, struct local_peer *p,
             const struct control_request *q)
{
    struct err e = ERR_INIT;
    int r = q->verb == CONTROL_CUT
                ? coordinator_cut_worker(c->coordinator, q->rank, &e)
            : q->verb == CONTROL_SEVER
                ? coordinator_sever_link(c->coordinator, q->rank, &e)
                : coordinator_remove_worker(c->coordinator, q->rank, &e);

    if (r != 0)
        local_answer_err(p, &e);
    else
        answer_json(p, json_pack("{s:b}", "ok", 1));
}

/* Writes a note into `to` if no worker has the ranks in `text` yet, and else
 * "". */
static void
note_absent(const struct control *c, const char *text, char *to, size_t cap)
{
    char until[16] = "";
    uint32_t first, last;

    *to = '\0';
    if (!coordinator_find_absent(c->coordinator, text, &first, &last))
        return;
    if (last != first)
        str_printf(until, sizeof until, "-%u", last);
    str_printf(to, cap, "no worker %u%s now; it holds when one comes", first,
               until);
}

static void
do_emulate(struct control *c, struct local_peer *p,
           const struct control_request *q)
{
    enum emulation_key key = q->verb == CONTROL_SLOW   ? EMULATE_SLOW
                             : q->verb == CONTROL_PACE ? EMULATE_PACE
                                                       : EMULATE_NET;
    struct err e = ERR_INIT;
    char note[96] = "";

    if (coordinator_emulate(c->coordinator, key, q->text, &e) != 0) {
        local_answer_err(p, &e);
        return;
    }
    if (key != EMULATE_PACE)
        note_absent(c, q->text, note, sizeof note);
    answer_json(p, *note ? json_pack("{s:b, s:s}", "ok", 1, "note", note)
                         : json_pack("{s:b}", "ok", 1));
}

static void
do_with_joiners(struct control *c, struct local_peer *p,
                const struct control_request *q)
{
    struct joiners *all = control_get_joiners(c->coordinator);
    struct err e = ERR_INIT;
    json_t *v = q->verb == CONTROL_INVITE
                    ? joiners_invite(all, q->expires_s, q->uses, &e)
                    : joiners_revoke(all, q->text, &e);

    if (e.code)
        local_answer_err(p, &e);
    else
        answer_json(p, v);
}

static void
on_request(void *ctx, struct local_peer *p, const char *line, size_t n)
{
    struct control *c = ctx;
    struct control_request q;
    struct err e = ERR_INIT;
    char said[161];

    if (control_read(&q, line, n, &e) != 0) {
        local_answer_err(p, &e);
        return;
    }
    str_escape(said, sizeof said, line, n);
    log_line(c->log, q.verb == CONTROL_STATUS ? LOG_DEBUG : LOG_INFO, "control",
             "uid=%ld pid=%ld %s", (long)local_get_uid(p),
             (long)local_get_pid(p), said);
    switch (q.verb) {
    case CONTROL_STATUS:
        answer_status(c, p);
        break;
    case CONTROL_CHECKPOINT:
        do_checkpoint(c, p, &q);
        break;
    case CONTROL_STOP:
        do_stop(c, p, &q);
        break;
    case CONTROL_ADD_WORKER:
        do_add(c, p, &q);
        break;
    case CONTROL_REMOVE_WORKER:
    case CONTROL_CUT:
    case CONTROL_SEVER:
        do_with_rank(c, p, &q);
        break;
    case CONTROL_INVITE:
    case CONTROL_REVOKE:
        do_with_joiners(c, p, &q);
        break;
    case CONTROL_SLOW:
    case CONTROL_PACE:
    case CONTROL_NET:
        do_emulate(c, p, &q);
        break;
    }
    control_request_release(&q);
}

static void
on_closed(void *ctx, struct local_peer *p)
{
    struct control *c = ctx;

    for (size_t i = 0; i < ARRAY_LEN(c->wait); i++)
        if (c->wait[i].peer == p)
            c->wait[i].peer = NULL;
}

static void
on_refused(void *ctx, const struct err *why)
{
    struct control *c = ctx;

    log_info(c->log, "control", "refused: %s", why->text);
}

/* ---- life ---------------------------------------------------------------- */

static void
on_timer_closed(uv_handle_t *handle)
{
    struct control *c = handle->data;

    mem_free(c->run);
    mem_free(c);
}

struct control_waiters
control_close(struct control *c)
{
    struct control_waiters waiters = {0};

    if (!c)
        return waiters;
    /* Remove the socket before reporting the end of the run. */
    local_server_hide(c->local);
    for (size_t i = 0; i < ARRAY_LEN(c->wait); i++) {
        struct wait *w = &c->wait[i];

        if (w->peer && w->verb == CONTROL_STOP)
            waiters.fd[waiters.n++] = local_detach(w->peer);
        else if (w->peer)
            answer_if_done(c, w, true);
        w->peer = NULL;
    }
    local_server_close(c->local);
    uv_close((uv_handle_t *)&c->timer, on_timer_closed);
    return waiters;
}

void
control_report_end(const struct control_waiters *waiters, int exit_status)
{
    char line[64];

    (void)str_printf(line, sizeof line, "{\"ok\":true,\"exit_status\":%d}\n",
                     exit_status);
    for (size_t i = 0; i < waiters->n; i++) {
        if (waiters->fd[i] < 0)
            continue;
        (void)send(waiters->fd[i], line, strlen(line), MSG_NOSIGNAL);
        close(waiters->fd[i]);
    }
}

static char *
full_path(const char *path, struct err *err)
{
    char *full = realpath(path, NULL), *copy = full ? mem_strdup(full) : NULL;

    if (!full)
        err_errno(err, "%s", path);
    free(full);
    return copy;
}

struct control *
control_new(uv_loop_t *loop, struct coordinator *co, const char *run,
            struct log *log, struct err *err)
{
    static const struct local_handlers handlers = {on_request, on_closed,
                                                   on_refused};
    struct control *c = mem_alloc(1, sizeof *c);
    char *path;

    if (!c) {
        err_nomem(err);
        return NULL;
    }
    c->coordinator = co;
    c->log = log;
    c->start_ns = clock_now_ns();
    uv_timer_init(loop, &c->timer);
    c->timer.data = c;
    c->run = full_path(run, err);
    path = c->run ? fs_join(c->run, CONTROL_SOCKET) : NULL;
    if (path)
        c->local = local_server_new(loop, path, &handlers, c, err);
    else
        err_nomem(err); /* keeps an earlier error */
    mem_free(path);
    if (c->local)
        return c;
    (void)control_close(c);
    return NULL;
}
