/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a cell live: starts `ebsp train` or `ebsp run` as a child process and
 * follows its event stream. */
#include "study/experiment/bench.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/rundir/events.h"
#include "core/rundir/follow.h"
#include "core/rundir/verdict.h"
#include "hosts/launch/slurm.h"
#include "hosts/launch/train_process.h"
#include "study/experiment/live_curve.h"
#include "study/experiment/subject.h"
#include "study/experiment/training_loss.h"

#include <inttypes.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define LOOK_MS   200             /* between checks for the event stream */
#define ENDING_NS (15 * NS_PER_S) /* for a run left by an earlier bench */

struct live {
    struct bench *b;
    const struct scenario *scenario;
    const char *run;
    struct train_process child;
    struct follow follow;
    struct live_curve curve;
    struct training_loss training;
    uint64_t samples; /* so far */
    double updated_s; /* time of the last commit event */
    pid_t *pid;       /* [n], of the workers; 0: unknown */
    uint32_t n;
    bool has_events;    /* the run has come as far as to write some */
    bool has_unstarted; /* a worker was lost before it had ever connected */
    bool *killed;       /* [scenario->n_kills] */
};

/* ---- the command line ---------------------------------------------------- */

static void
add_overrides(struct args *a, const struct job_override *o, size_t n)
{
    for (size_t i = 0; i < n; i++)
        args_add(a, mem_printf("--set=%s=%s", o[i].path, o[i].value));
}

static int
make_args(struct args *a, const struct live *l, const struct cell *c,
          struct err *err)
{
    const struct experiment *s = &l->b->experiment;
    const struct emulation *e = &l->scenario->emulation;
    double pace = s->pace_ms > 0 ? s->pace_ms : e->pace_ms;
    struct job_override own[EXPERIMENT_OVERRIDES];
    size_t n;

    if (experiment_get_overrides(s, c, own, &n, err) != 0)
        return -1;
    args_add(a, mem_strdup("ebsp"));
    args_add(a, mem_strdup(subject_get(s)->subcommand));
    args_add(a, mem_strdup("--quiet"));
    args_add(a, mem_printf("--run-dir=%s", l->run));
    for (size_t i = 0; i < l->b->n_train_options; i++)
        args_add(a, mem_strdup(l->b->train_option[i]));
    add_overrides(a, s->override, s->n_overrides);
    add_overrides(a, own, n);
    experiment_free_overrides(own, n);
    if (pace > 0)
        args_add(a, mem_printf("--pace=%.17g", pace));
    if (json_object_get(l->scenario->doc.root, "fixed"))
        args_add(a, mem_printf("--set=emulate.fixed=%.17g", e->fixed));
    if (e->slow)
        args_add(a, mem_printf("--slow=%s", e->slow));
    if (e->net)
        args_add(a, mem_printf("--net=%s", e->net));
    /* Kills go by process id, which is valid on this node only. */
    if (l->scenario->n_kills > 0 && slurm_is_here(getenv))
        args_add(a, mem_printf("--hosts=local:%" PRIu32, l->n));
    subject_get(s)->add_args(l->b, c, a);
    return a->bad ? err_nomem(err) : 0;
}

/* ---- the run directory --------------------------------------------------- */

/* Removes the run directory of an interrupted run, after waiting for that
 * run to end. */
static int
remove_old_run(const char *run, struct err *err)
{
    char *path = fs_join(run, "events.jsonl");
    int64_t until = clock_now_ns() + ENDING_NS;
    struct err why = ERR_INIT;
    struct events *e = NULL;
    int r = 0;

    if (!path)
        return err_nomem(err);
    while (fs_exists(path) && !(e = events_open(path, true, 0, &why))) {
        if (clock_now_ns() > until) {
            r = err_set(err, ERR_SYS, "%s", why.text);
            break;
        }
        err_clear(&why);
        (void)poll(NULL, 0, LOOK_MS);
    }
    if (e)
        (void)events_close(e, NULL);
    mem_free(path);
    return r == 0 ? fs_remove(run, err) : -1;
}

/* ---- following ----------------------------------------------------------- */

static void
on_hello(struct live *l, const struct event *e)
{
    if (e->rank < l->n)
        l->pid[e->rank] = e->hello.pid;
}

static void
on_commit(struct live *l, const struct event *e)
{
    const struct scenario *s = l->scenario;

    l->samples += (uint64_t)e->commit.samples;
    l->updated_s = e->t_s;
    for (size_t i = 0; i < s->n_kills; i++) {
        pid_t pid = l->pid[s->kill[i].rank];

        if (l->killed[i] || pid <= 1 ||
            (double)l->samples < s->kill[i].at * (double)l->b->samples)
            continue;
        l->killed[i] = true;
        kill(pid, SIGKILL);
    }
}

static int
read_events(struct live *l, struct err *err)
{
    struct event e;
    int r;

    while ((r = follow_next(&l->follow, &e, err)) == 1) {
        l->samples = event_undo(&e, l->samples);
        l->has_events = true;
        if (e.kind == EVENT_LOST && e.rank < l->n && l->pid[e.rank] == 0)
            l->has_unstarted = true;
        if (e.kind == EVENT_HELLO)
            on_hello(l, &e);
        else if (e.kind == EVENT_COMMIT)
            on_commit(l, &e);
        else if (live_curve_take(&l->curve, &e, err) != 0 ||
                 training_loss_take(&l->training, &e, err) != 0)
            return -1;
    }
    return r;
}

static int
follow_run(struct live *l, struct err *err)
{
    while (!l->child.ended) {
        struct pollfd p[2] = {{.fd = l->child.signals, .events = POLLIN}};

        if (read_events(l, err) != 0)
            return -1;
        p[1] = (struct pollfd){.fd = l->follow.watch, .events = POLLIN};
        (void)poll(p, 2, l->follow.watch < 0 ? LOOK_MS : 1000);
        train_process_forward_signals(&l->child);
    }
    return read_events(l, err);
}

/* ---- the result ---------------------------------------------------------- */

/* A run that does not know the epochs of its program ends only with that
 * program.  So the time of its summary may include the last evaluation, the
 * saving and the exit, which would hide the differences between policies. */
static int
end_at_last_update(const struct live *l, json_t *result)
{
    double seconds = l->updated_s - l->training.begin_s;
    double rate = json_get_number(result, "samples") / seconds;

    if (!l->training.has_begun || seconds <= 0)
        return 0;
    return json_object_set_new(result, "seconds", result_number(seconds)) |
           json_object_set_new(result, "samples_per_second",
                               result_number(rate));
}

/* A whole step of a program is stale even where its push is not, as under bsp.
 * The verdict has counted that. */
static int
take_staleness(json_t *v, const json_t *summary)
{
    const struct verdict_staleness s =
        verdict_from_json(json_object_get(summary, "verdict")).staleness;

    if (s.steps == 0)
        return 0;
    return json_object_set_new(v, "mean_staleness",
                               json_real((double)s.sum / (double)s.steps)) |
           json_object_set_new(v, "max_staleness",
                               json_integer((json_int_t)s.max));
}

/* The result of a completed run. */
static json_t *
take_summary(struct live *l, const struct cell *c, const json_t *summary)
{
    static const char *const same[] = {
        "samples",       "updates",      "samples_per_second", "waiting_share",
        "bytes_pushed",  "bytes_pulled", "bytes_exchanged",    "mean_staleness",
        "max_staleness", "workers_lost", "eval_seconds",       NULL};
    char *run = mem_printf("runs/%s", c->id);
    json_t *v =
        json_pack("{s:s, s:n, s:s, s:o}", "status", "done", "failure", "run",
                  run ? run : "", "seconds",
                  result_number(json_get_number(summary, "wall_seconds")));
    int r = 0;

    for (int i = 0; v && same[i]; i++) {
        json_t *one = json_object_get(summary, same[i]);

        r |= json_object_set(v, same[i],
                             json_is_number(one) ? one : json_null());
    }
    if (!run || !v || r != 0 || take_staleness(v, summary) != 0 ||
        end_at_last_update(l, v) != 0 ||
        result_take_curve(v, json_incref(l->curve.points)) != 0) {
        json_decref(v);
        v = NULL;
    }
    mem_free(run);
    return v;
}

static json_t *
take_failure(struct live *l, const struct cell *c, const struct err *why)
{
    json_t *v = result_failed(why, json_incref(l->curve.points));
    char *run = mem_printf("runs/%s", c->id);

    if (!v || !run || json_object_set_new(v, "run", json_string(run)) != 0) {
        json_decref(v);
        v = NULL;
    }
    mem_free(run);
    return v;
}

/* A program may stop early by its own rule. */
static bool
is_complete(const struct live *l, const json_t *summary)
{
    const char *own_end = subject_get(&l->b->experiment)->own_end;

    return result_is(summary, "done") ||
           (own_end && !strcmp(json_get_text(summary, "stopped"), own_end));
}

/* The exit status is 0 also for a run that `ebsp ctl` has stopped early. */
static int
read_summary(struct live *l, const struct cell *c, json_t **result,
             struct err *err)
{
    char *path = fs_join(l->run, "summary.json");
    struct err why = ERR_INIT;
    struct json_doc doc = {0};

    if (!path)
        return err_nomem(err);
    if (json_doc_load(&doc, path, err) != 0) {
        mem_free(path);
        return -1;
    }
    if (is_complete(l, doc.root)) {
        *result = take_summary(l, c, doc.root);
    } else {
        const char *text =
            json_string_value(json_object_get(doc.root, "stopped"));

        err_set(&why, ERR_FAIL, "%s, before the end", text ? text : "stopped");
        *result = take_failure(l, c, &why);
    }
    json_doc_release(&doc);
    mem_free(path);
    return *result ? 0 : err_nomem(err);
}

/* A program's own output stands before the message with which its run ends. */
static const char *
find_message(const char *output)
{
    const char *last = output;

    for (const char *at = output; (at = strstr(at, "\nebsp run: ")); at++)
        last = at + 1;
    return last;
}

/* Policy and seed play no part until the workers have connected.  Each further
 * cell would fail, too, and a host may ban this machine for the logins. */
static bool
has_failed_to_start(const struct live *l)
{
    if (l->has_events)
        return l->has_unstarted && l->samples == 0;
    return l->child.status == ERR_PROTO || l->child.status == ERR_SYS;
}

static int
take_result(struct live *l, const struct cell *c, json_t **result,
            struct err *err)
{
    struct err why = ERR_INIT;
    char text[sizeof why.text];

    if (l->child.signum) { /* a signal ended this process, which passed it on */
        l->b->stopped = true;
        l->b->signal = l->child.signum;
        return 0;
    }
    if (l->child.status == 0)
        return read_summary(l, c, result, err);
    l->b->cannot_start = has_failed_to_start(l);
    train_process_get_output(&l->child, text, sizeof text);
    err_set(&why, l->child.status == ERR_DIVERGED ? ERR_DIVERGED : ERR_FAIL,
            "exit status %d: %s", l->child.status, find_message(text));
    *result = take_failure(l, c, &why);
    return *result ? 0 : err_nomem(err);
}

static int
check(const struct bench *b, const struct scenario *s, struct err *err)
{
    const json_t *root = b->experiment.job.doc.root;

    if (s->n_kills > 0 && json_object_get(root, "hosts"))
        return err_set(err, ERR_USAGE,
                       "scenario %s kills processes, which works on this "
                       "machine only: the job has hosts",
                       s->name);
    return 0;
}

int
bench_live(struct bench *b, const struct cell *c, json_t **result,
           struct err *err)
{
    struct live l = {.b = b,
                     .scenario = &b->experiment.scenario[c->scenario],
                     .child = TRAIN_PROCESS_INIT,
                     .follow = {.watch = -1}};
    struct args *a = mem_alloc(1, sizeof *a);
    char *run = folder_run(&b->folder, c);
    int r = -1;

    *result = NULL;
    l.run = run;
    l.n = experiment_get_workers(&b->experiment, l.scenario);
    l.pid = mem_alloc(l.n, sizeof *l.pid);
    l.killed = mem_alloc(l.scenario->n_kills, sizeof *l.killed);
    if (!a || !run || !l.pid || !l.killed) {
        err_nomem(err);
        goto out;
    }
    if (live_curve_init(&l.curve, err) != 0 || check(b, l.scenario, err) != 0 ||
        remove_old_run(run, err) != 0 || make_args(a, &l, c, err) != 0 ||
        follow_init(&l.follow, run, err) != 0)
        goto out;
    r = train_process_start(&l.child, (const char *const *)a->v, false, err);
    if (r == 0)
        r = follow_run(&l, err);
    if (r == 0)
        r = take_result(&l, c, result, err);
    if (*result && training_loss_put(&l.training, *result) != 0)
        r = err_nomem(err);
    train_process_destroy(&l.child);
    train_process_release(&l.child);
out:
    follow_release(&l.follow);
    for (size_t i = 0; a && i < a->n; i++)
        mem_free(a->v[i]);
    live_curve_release(&l.curve);
    training_loss_release(&l.training);
    mem_free(l.killed);
    mem_free(l.pid);
    mem_free(run);
    mem_free(a);
    return r;
}
