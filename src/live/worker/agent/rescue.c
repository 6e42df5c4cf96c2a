/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/rescue.h"

#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/checkpoint/rescue.h"
#include "core/job/program_env.h"
#include "hosts/launch/proc.h"
#include "live/worker/agent/agent.h"
#include "live/worker/signals.h"
#include "live/worker/worker_impl.h"

#include <ebsp/client.h>

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define LOOK_MS 100
/* The program may first have to finish an evaluation. */
#define LIMIT_NS (JOIN_ABSENCE_S * NS_PER_S)
/* A coordinator that has missed its heartbeats for so long will take no
 * checkpoint, even if the connection has not been closed yet. */
#define SILENT_NS (3 * NS_PER_S)

/* ---- while there is a coordinator ---------------------------------------- */

int
agent_on_rescue(struct worker *w, const struct frame_head *h, const void *body,
                struct err *err)
{
    struct agent *a = w->model->engine_state;

    if (w->join.is_joiner || !a->lockstep)
        return worker_refuse(h, err);
    return rescue_take_record(&a->rescue.record, body, h->body_len, err);
}

void
agent_rescue_note_result(struct agent_rescue *r, const struct msg_result *m,
                         bool is_member)
{
    if (m->flags & EBSP_RESULT_OVER) {
        r->version = 0;
    } else if (is_member) {
        r->version = m->version;
        r->samples = m->samples;
    }
}

static bool
has_work(const struct agent *a)
{
    return a->rescue.record && a->rescue.version > 0 && a->model.rescues &&
           a->lockstep && a->guard.pid && !a->has_reopened;
}

void
agent_rescue_divert_signals(const struct agent *a, int64_t now_ns)
{
    const struct conn *up = a->w->up.conn;

    worker_divert_signals(
        has_work(a) && (!up || now_ns - conn_get_last_heard(up) > SILENT_NS));
}

void
agent_rescue_on_beat(struct agent *a, int64_t now_ns)
{
    struct err why = ERR_INIT;

    agent_rescue_divert_signals(a, now_ns);
    if (!worker_has_diverted_signal())
        return;
    err_set(&why, ERR_WORKERS,
            "a signal has ended the wait for the coordinator");
    uplink_give_up(&a->w->up, &why);
}

/* ---- after giving up ----------------------------------------------------- */

/* Ends the agent.  A script that could handle its end might save its model as
 * the final one, so it is killed. */
static void
finish(struct agent *a, const char *outcome, const char *detail)
{
    struct err why = ERR_INIT;

    if (a->peer && proc_descends(a->peer, getpid()))
        (void)kill(a->peer, SIGKILL);
    err_set(&why, a->rescue.why.code, "%s; %s%s", a->rescue.why.text, outcome,
            detail);
    uplink_end(&a->w->up, &why);
}

static void
succeed(struct agent *a)
{
    program_env_keep_copy(a->w->join.program_env, a->rescue.folder);
    finish(a, "a checkpoint is in ", a->rescue.folder);
}

static void
fail(struct agent *a, const char *reason)
{
    finish(a, "no checkpoint is left: ", reason);
}

/* Where there are no locks, all workers have their turn at once. */
static bool
try_for_turn(const struct agent_rescue *r)
{
    enum fs_lock lock = FS_HAS_NO_LOCKS;

    return r->home_fd < 0 || fs_lock(r->home_fd, r->home, &lock, NULL) != 0 ||
           lock != FS_LOCKED_BY_OTHER;
}

static void
on_look(uv_timer_t *t)
{
    struct agent *a = t->data;
    struct agent_rescue *r = &a->rescue;

    if (!a->guard.pid) {
        fail(a, "the program has ended");
    } else if (clock_now_ns() > r->end_ns) {
        fail(a, "the program has not given its state in time");
    } else if (!r->has_turn && try_for_turn(r)) {
        r->has_turn = true;
        if (rescue_has_version(r->folder, r->version))
            succeed(a);
        else
            agent_answer_alone(a);
    }
}

bool
agent_rescue_begin(struct worker *w, const struct err *why)
{
    struct agent *a = w->model->engine_state;
    struct agent_rescue *r = &a->rescue;
    struct err err = ERR_INIT;

    if (!has_work(a))
        return false;
    worker_stay();
    r->why = *why;
    r->end_ns = clock_now_ns() + clock_limit(LIMIT_NS);
    r->home = rescue_make_home(&err);
    r->folder = r->home ? rescue_get_folder(r->record, r->home) : NULL;
    if (!r->folder) {
        err_nomem(&err);
        fail(a, err.text);
        return true;
    }
    r->home_fd = open(r->home, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    r->timer.data = a;
    uv_timer_init(&w->up.loop, &r->timer);
    uv_timer_start(&r->timer, on_look, 0, LOOK_MS);
    return true;
}

static void
write_state(struct agent *a, const struct msg_collect *m)
{
    const struct agent_rescue *r = &a->rescue;
    const struct rescue_checkpoint c = {
        .job = &a->job,
        .state = a->blobs.given,
        .version = r->version + (m->total > 0),
        .samples =
            r->samples + m->total - (m->samples < r->samples ? m->samples : 0),
        .steps = m->steps};
    struct err err = ERR_INIT;

    if (rescue_write(r->record, r->home, &c, &err) == 0)
        succeed(a);
    else
        fail(a, err.text);
}

/* The program is the only member.  It gets its own note back, and no sum. */
static int
send_result(struct agent *a, const struct msg_collect *m, const char *note,
            struct err *err)
{
    bool is_long = m->n_note > PACKET_MAX_INLINE;
    struct packet_result p = {.head = {PACKET_RESULT, sizeof p},
                              .flags = EBSP_RESULT_ABANDONED,
                              .n_members = 1,
                              .region = PACKET_FD_PULLED,
                              .from = m->uncut,
                              .n_notes = m->n_note};
    struct packet_member self = {.rank = a->w->join.rank,
                                 .flags =
                                     EBSP_MEMBER_LEADS | EBSP_MEMBER_CALLED,
                                 .share = 1,
                                 .n_note = m->n_note};
    struct shm shm = {0};

    if (m->kind >= EBSP_COLLECT_STATE && !(m->flags & EBSP_COLLECT_TO_ALL))
        p.flags |= EBSP_RESULT_WANTS_STATE;
    if (m->flags & EBSP_COLLECT_MAPS)
        self.flags |= EBSP_MEMBER_MAPS;
    buf_clear(&a->arrays);
    buf_add(&a->arrays, &self, sizeof self);
    for (size_t i = 0; i < m->n_tensors; i++)
        buf_u8(&a->arrays, 0);
    if (!is_long)
        buf_add(&a->arrays, note, m->n_note);
    else if (shm_new(&shm, "ebsp-notes", m->n_note, SHM_PEERS_READ, err) == 0)
        memcpy(shm.base, note, m->n_note);
    else
        return -1;
    /* Fails only if it has ended. */
    (void)packet_send(a->fd, &p.head, a->arrays.data, a->arrays.len, &shm.fd,
                      is_long);
    shm_release(&shm);
    return 0;
}

/* The first call was meant for the coordinator, so it only gets an answer. */
void
agent_rescue_answer(struct agent *a, const struct msg_collect *m,
                    const char *note)
{
    bool is_last =
        m->kind == EBSP_COLLECT_ENTER ||
        (m->kind >= EBSP_COLLECT_STATE &&
         !(m->flags & (EBSP_COLLECT_TO_ALL | EBSP_COLLECT_ASKS_ROOM)));
    struct err err = ERR_INIT;

    if (a->w->up.ending)
        return;
    if (!is_last || !a->rescue.has_answered) {
        a->rescue.has_answered = true;
        blob_drop(&a->blobs.given);
        if (send_result(a, m, note, &err) != 0)
            fail(a, err.text);
    } else if (a->blobs.given) {
        write_state(a, m);
    } else {
        fail(a, "the program has no state to give");
    }
}

void
agent_rescue_release(struct agent_rescue *r)
{
    if (r->home_fd >= 0)
        close(r->home_fd);
    json_decref(r->record);
    mem_free(r->home);
    mem_free(r->folder);
}
