/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/agent/rescue.h"

#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/checkpoint/rescue.h"
#include "hosts/launch/proc.h"
#include "live/worker/agent/agent.h"
#include "live/worker/signals.h"
#include "live/worker/worker_impl.h"

#include <ebsp/client.h>

#include <fcntl.h>
#include <signal.h>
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
        .version = r->version,
        .samples = r->samples - (m->samples < r->samples ? m->samples : 0),
        .steps = m->steps};
    struct err err = ERR_INIT;

    if (rescue_write(r->record, r->home, &c, &err) == 0)
        succeed(a);
    else
        fail(a, err.text);
}

/* The first call was meant for the coordinator, so it only gets an answer. */
bool
agent_rescue_take_call(struct agent *a, const struct msg_collect *m)
{
    bool gives_state =
        m->kind >= EBSP_COLLECT_STATE &&
        !(m->flags & (EBSP_COLLECT_TO_ALL | EBSP_COLLECT_ASKS_ROOM));

    if (!a->rescue.has_answered ||
        !(gives_state || m->kind == EBSP_COLLECT_ENTER)) {
        a->rescue.has_answered = true;
        blob_drop(&a->blobs.given);
        return true;
    }
    if (a->blobs.given)
        write_state(a, m);
    else
        fail(a, "the program has no state to give");
    return false;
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
