/* SPDX-License-Identifier: Apache-2.0 */
/* The sessions of a resumed run: each has its own job and begins with the state
 * of a checkpoint.  The replay keeps that state when it passes the checkpoint,
 * as the run directory may no longer contain it. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/checkpoint/checkpoint.h"
#include "core/job/tuning.h"
#include "core/rundir/rundir.h"
#include "study/sim/replay_impl.h"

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
note_build(struct replay_result *r, const struct event_hello *worker)
{
    if (worker->has_other_build)
        str_printf(r->other_build, sizeof r->other_build, "that of %.100s",
                   worker->alias);
}

static void
take_start(struct session *s, const struct event_start *v, bool has_models)
{
    s->is_trained = true;
    if (!has_models)
        s->version[0] = v->version;
    s->epochs = v->epochs;
    s->servers = v->servers;
    s->has_devices = v->has_devices;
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
    r.wanted = EVENT_SET(EVENT_RUN) | EVENT_SET(EVENT_START) |
               EVENT_SET(EVENT_MODEL_START) | EVENT_SET(EVENT_READY);
    x = add_session(p, 0, err);
    while (x == 0 && (x = events_reader_next(&r, &e, err)) == 1) {
        x = 0;
        if (e.kind == EVENT_RUN) {
            x = add_session(p, ++p->n_runs, err);
        } else if (e.kind == EVENT_READY) {
            note_build(p->result, &e.hello);
        } else if (e.kind == EVENT_MODEL_START) {
            p->session[p->n_runs].version[e.task] = e.start.version;
        } else if (!p->session[p->n_runs].is_trained) {
            struct session *s = &p->session[p->n_runs];

            take_start(s, &e.start, p->c->job->models != NULL);
            memcpy(p->session[last].next, s->version, sizeof s->version);
            last = p->n_runs;
            p->result->has_devices |= s->has_devices;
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

/* An earlier session reads its data where the newest one does. */
static int
take_data_dirs(struct job *earlier, const struct job *newest, struct err *err)
{
    if (!earlier->models != !newest->models ||
        job_count_models(earlier) != job_count_models(newest))
        return err_set(err, ERR_CONFIG, "%s has other models than %s",
                       earlier->doc.name, newest->doc.name);
    for (uint32_t m = 0; m < job_count_models(newest); m++) {
        struct job *j = earlier->models ? &earlier->models->job[m] : earlier;
        const char *dir = job_get_model(newest, m)->data_dir;

        if (dir && fs_is_dir(dir) && job_set_data_dir(j, dir, err) != 0)
            return -1;
    }
    return 0;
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
        r = *job ? (p->c->job->graph ? job_load : job_load_any)(
                       *job, there ? old : now, o, n, err)
                 : err_nomem(err);
        if (r == 0)
            r = take_data_dirs(*job, p->c->job, err);
    }
    mem_free(policy);
    mem_free(old);
    mem_free(now);
    return r;
}

/* ---- the snapshot for the next session ----------------------------------- */

/* Keeps the parameters if the next session continues from them. */
static int
keep_snapshot(struct replay *p, uint32_t model, struct err *err)
{
    struct ledger *ledger = p->learners->ledger[model];
    struct checkpoint_state sums = {0};
    struct snapshot *s;

    if (store_get_version(ledger->store) != (uint64_t)p->now->next[model])
        return 0;
    s = snapshot_new(ledger->job, ledger->store, ledger->assign, &sums, err);
    if (!s)
        return -1;
    snapshot_free(p->kept[model]);
    p->kept[model] = s;
    return 0;
}

int
replay_on_snapshot(struct replay *p, struct err *err)
{
    return p->l && p->e.snapshot.is_checkpoint ? keep_snapshot(p, p->model, err)
                                               : 0;
}

/* Restores a new session from a snapshot of the previous one. */
static int
continue_from(const struct replay *p, const struct snapshot *kept,
              struct ledger *ledger, int64_t version, struct err *err)
{
    if (kept && snapshot_get_version(kept) == (uint64_t)version)
        return snapshot_restore(kept, ledger->job, ledger->store,
                                ledger->assign, err);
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

/* A stream that does not record its build comes from an earlier one. */
static void
compare_build(struct replay *p)
{
    const char *then = p->e.run.build;
    struct buf now = BUF_INIT(512);

    tuning_describe_build(&now);
    if (!now.bad && strcmp(then, now.data) != 0)
        str_printf(p->result->other_build, sizeof p->result->other_build, "%s",
                   *then ? then : "an earlier ebsp");
    buf_release(&now);
}

static int
make_learners(struct replay *p, struct job *job, const struct session *s,
              struct learners **l, struct err *err)
{
    if (job_is_program(p->c->job))
        return 0;
    job->n_servers = s->servers; /* their ranges can decide the bits */
    job->devices.are_used = s->has_devices;
    *l = learners_new(job, err);
    if (!*l)
        return -1;
    if (p->result->has_devices)
        learner_leave_out_gradients((*l)->of[0]);
    for (uint32_t m = 0; m < (*l)->n; m++)
        if (s->version[m] > 0 && continue_from(p, p->kept[m], (*l)->ledger[m],
                                               s->version[m], err) != 0)
            return -1;
    return 0;
}

int
replay_begin_session(struct replay *p, struct err *err)
{
    struct job *own = NULL;
    struct learners *l = NULL;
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
        make_learners(p, own ? own : p->c->job, s, &l, err) != 0) {
        learners_free(l);
        free_job(own);
        return -1;
    }
    replay_end_session(p);
    p->learners = l;
    p->l = l ? l->of[0] : NULL;
    p->now = s;
    p->own_job = own;
    p->job = own ? own : p->c->job;
    p->result->sessions++;
    p->result->has_recorded = false;
    /* The session may end before it saves a checkpoint. */
    for (uint32_t m = 0; l && m < l->n; m++)
        if (s->version[m] > 0 && keep_snapshot(p, m, err) != 0)
            return -1;
    return 0;
}

void
replay_end_session(struct replay *p)
{
    for (size_t m = 0; m < MODELS_MAX; m++) {
        snapshot_free(p->kept[m]); /* it refers to the session's store */
        p->kept[m] = NULL;
    }
    policy_host_free(p->host);
    policy_lib_close(&p->lib);
    learners_free(p->learners);
    replay_program_close(p);
    plan_state_release(&p->plan);
    free_job(p->own_job);
    p->host = NULL;
    p->learners = NULL;
    p->l = NULL;
    p->model = 0;
    p->own_job = NULL;
    p->has_policy = p->has_peers = p->is_started = p->over = false;
    p->zero_ns = 0;
    p->left = UINT32_MAX;
}
