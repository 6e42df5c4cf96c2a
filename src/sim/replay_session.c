/* SPDX-License-Identifier: Apache-2.0 */
/* The sessions of a resumed run: each has its own job and begins with the state
 * of a checkpoint.  The replay keeps that state when it passes the checkpoint,
 * as the run directory may no longer contain it. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "checkpoint/checkpoint.h"
#include "job/tuning.h"
#include "rundir/rundir.h"
#include "sim/replay_impl.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static int
add_session(struct replay *p, uint32_t n, struct err *err)
{
    struct session *more = mem_resize(p->session, n, n + 1, sizeof *more);

    if (!more)
        return err_nomem(err);
    p->session = more;
    return 0;
}

static void
take_start(struct session *s, const struct event_start *v)
{
    s->is_trained = true;
    s->version = v->version;
    s->epochs = v->epochs;
    s->servers = v->servers;
    str_printf(s->policy, sizeof s->policy, "%s", v->policy);
}

int
replay_find_sessions(struct replay *p, const char *path, struct err *err)
{
    struct events_reader r;
    struct event e;
    uint32_t last = 0; /* the last that trained */
    int x;

    if (events_reader_open(&r, path, err) != 0)
        return -1;
    r.wanted = EVENT_SET(EVENT_RUN) | EVENT_SET(EVENT_START);
    x = add_session(p, 0, err);
    while (x == 0 && (x = events_reader_next(&r, &e, err)) == 1) {
        x = 0;
        if (e.kind == EVENT_RUN) {
            x = add_session(p, ++p->n_runs, err);
        } else if (!p->session[p->n_runs].is_trained) {
            take_start(&p->session[p->n_runs], &e.start);
            p->session[last].next = e.start.version;
            last = p->n_runs;
        }
    }
    events_reader_close(&r);
    return x;
}

/* Older versions do not number jobs, nor keep old ones: then the events give
 * the only known values. */
static size_t
override_job(const struct session *s, char *epochs, size_t cap, char **policy,
             struct job_override o[2])
{
    static char origin[] = "events.jsonl", is_epochs[] = "epochs",
                is_policy[] = "policy";
    size_t n = 0;

    if (s->epochs > 0) {
        str_printf(epochs, cap, "%" PRIu32, s->epochs);
        o[n++] = (struct job_override){is_epochs, epochs, origin};
    }
    *policy = *s->policy ? mem_printf("\"%s\"", s->policy) : NULL;
    if (*policy)
        o[n++] = (struct job_override){is_policy, *policy, origin};
    return n;
}

/* The job of a session that had other settings than the newest one; NULL: it
 * had the same.  `number` counts the jobs of the run; 0: unknown. */
static int
find_job(const struct replay *p, uint32_t number, const struct session *s,
         struct job **job, struct err *err)
{
    char *old = rundir_old_job(p->c->run, number ? number : 1);
    char *now = fs_join(p->c->run, "job.json"), epochs[24], *policy = NULL;
    bool there = old && fs_exists(old);
    struct job_override o[2];
    size_t n = 0;
    int r = old && now ? 0 : err_nomem(err);

    if (r == 0 && number == 0 && p->n_runs > 1)
        n = override_job(s, epochs, sizeof epochs, &policy, o);
    if (r == 0 && (there || n > 0)) {
        *job = mem_alloc(1, sizeof **job);
        r = *job ? (job_is_program(p->c->job) ? job_load_any : job_load)(
                       *job, there ? old : now, o, n, err)
                 : err_nomem(err);
        if (r == 0 && p->c->job->data_dir && fs_is_dir(p->c->job->data_dir))
            r = job_set_data_dir(*job, p->c->job->data_dir, err);
    }
    mem_free(policy);
    mem_free(old);
    mem_free(now);
    return r;
}

/* ---- the snapshot for the next session ----------------------------------- */

/* Keeps the parameters if the next session continues from them. */
static int
keep_snapshot(struct replay *p, struct err *err)
{
    struct ledger *ledger = learner_get_ledger(p->l);
    struct checkpoint_state sums = {0};
    struct snapshot *s;

    if (store_get_version(ledger->store) != (uint64_t)p->now->next)
        return 0;
    s = snapshot_new(p->job, ledger->store, ledger->assign, &sums, err);
    if (!s)
        return -1;
    snapshot_free(p->kept);
    p->kept = s;
    return 0;
}

int
replay_on_snapshot(struct replay *p, struct err *err)
{
    return p->l && p->e.snapshot.is_checkpoint ? keep_snapshot(p, err) : 0;
}

/* Restores a new session from a snapshot of the previous one. */
static int
continue_from(struct replay *p, struct learner *l, int64_t version,
              struct err *err)
{
    struct ledger *ledger = learner_get_ledger(l);

    if (p->kept && snapshot_get_version(p->kept) == (uint64_t)version)
        return snapshot_restore(p->kept, p->job, ledger->store, ledger->assign,
                                err);
    return err_set(err, ERR_CONFIG,
                   "%s:%d: the run continues here from version %" PRId64
                   ", which is not recorded: only whole runs can be replayed",
                   p->trace.path, p->trace.number, version);
}

/* ---- sessions ---- */

static void
free_job(struct job *job)
{
    if (job)
        job_release(job);
    mem_free(job);
}

/* Older streams do not record the build. */
static void
compare_build(struct replay *p)
{
    const char *then = p->e.run.build;
    struct buf now = BUF_INIT(512);

    tuning_describe_build(&now);
    if (*then && !now.bad && strcmp(then, now.data) != 0)
        str_printf(p->result->other_build, sizeof p->result->other_build, "%s",
                   then);
    buf_release(&now);
}

static int
make_learner(struct replay *p, struct job *job, const struct session *s,
             struct learner **l, struct err *err)
{
    if (job_is_program(p->c->job))
        return 0;
    job->n_servers = s->servers; /* their ranges can decide the bits */
    *l = learner_new(job, err);
    if (!*l)
        return -1;
    return s->version > 0 ? continue_from(p, *l, s->version, err) : 0;
}

int
replay_begin_session(struct replay *p, struct err *err)
{
    struct job *own = NULL;
    struct learner *l = NULL;
    struct session *s;
    uint32_t number = 0;

    if (p->e.kind == EVENT_RUN) {
        p->i_run++;
        number = p->e.run.job;
        compare_build(p);
    }
    s = &p->session[p->i_run];
    if (p->now && !s->is_trained) { /* it ended before it began to train */
        p->result->sessions++;
        p->over = true;
        return 0;
    }
    if (find_job(p, number, s, &own, err) != 0 ||
        make_learner(p, own ? own : p->c->job, s, &l, err) != 0) {
        learner_free(l);
        free_job(own);
        return -1;
    }
    replay_end_session(p);
    p->l = l;
    p->now = s;
    p->own_job = own;
    p->job = own ? own : p->c->job;
    p->result->sessions++;
    p->result->has_recorded = false;
    /* The session may end before it saves a checkpoint. */
    return l && s->version > 0 ? keep_snapshot(p, err) : 0;
}

void
replay_end_session(struct replay *p)
{
    snapshot_free(p->kept); /* it refers to the session's store */
    p->kept = NULL;
    policy_host_free(p->host);
    policy_lib_close(&p->lib);
    learner_free(p->l);
    replay_program_close(p);
    free_job(p->own_job);
    p->host = NULL;
    p->l = NULL;
    p->own_job = NULL;
    p->has_policy = p->has_peers = p->is_started = p->over = false;
    p->zero_ns = 0;
    p->left = UINT32_MAX;
}
