/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp replay: repeats a run, bit for bit. */
#include "study/sim/replay.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "core/policy/watchdog.h"
#include "core/rundir/rundir.h"
#include "live/run/progress.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

enum { OPT_DATA_DIR = 0x100, OPT_FOLLOW, OPT_JSON };

struct options {
    const char *run, *data_dir, *policy;
    bool follow, json;
    const struct job *job; /* of the run */
};

static const struct argp_option options[] = {
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "folder with one folder or archive per data set", 1},
    {"policy", 'p', "SPEC", 0,
     "let this policy take part, whatever the recording says", 2},
    {"follow", OPT_FOLLOW, NULL, 0, "follow the recording, without a policy",
     3},
    {"json", OPT_JSON, NULL, 0, "print JSON", 4},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;

    switch (key) {
    case OPT_DATA_DIR:
        o->data_dir = arg;
        return 0;
    case 'p':
        o->policy = arg;
        return 0;
    case OPT_FOLLOW:
        o->follow = true;
        return 0;
    case OPT_JSON:
        o->json = true;
        return 0;
    default:
        return cmd_argument(key, arg, state, &o->run, "a run directory");
    }
}

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .args_doc = "RUN",
    .doc = "Execute a run again in one process: send the same events at the "
           "same times to the same policy, and compare its actions, and the "
           "parameters bit by bit."
           "\vExit status 1 when they differ, 7 when the policy could not be "
           "loaded.  See ebsp-replay(1).",
};

/* ---- progress ---- */

#define LIVE_NS  (NS_PER_S / 5) /* between two redraws */
#define PLAIN_NS (10 * NS_PER_S)

struct replay_progress {
    bool live;
    int64_t begin_ns, shown_ns;
};

static void
show(void *ctx, double done)
{
    struct replay_progress *p = ctx;
    int64_t now = clock_now_ns();
    double spent = (double)(now - p->begin_ns) / (double)NS_PER_S;
    char eta[32] = "?";

    if (now - p->shown_ns < (p->live ? LIVE_NS : PLAIN_NS))
        return;
    p->shown_ns = now;
    if (done > 0)
        str_duration(eta, spent / done * (1 - done));
    fprintf(stderr, "%sreplayed %.0f%% of the recording, ETA %s%s",
            p->live ? "\r\033[K" : "", 100 * done, eta, p->live ? "" : "\n");
    fflush(stderr);
}

static int
replay(const struct replay_config *c, struct replay_result *result,
       struct err *err)
{
    int64_t now = clock_now_ns();
    struct replay_progress p = {progress_is_live(stderr), now, now};
    struct replay_config config = *c;
    int r;

    config.progress = show;
    config.ctx = &p;
    r = replay_run(&config, result, err);
    if (p.live && p.shown_ns != now)
        fputs("\r\033[K", stderr);
    return r;
}

/* ---- result ---- */

static void
print_member(const char *key, double v)
{
    if (isfinite(v))
        printf("\"%s\": %.9g", key, v);
    else
        printf("\"%s\": null", key);
}

/* The name of a model has nothing that JSON would escape. */
static void
print_scores(const struct replay_result *r, const struct job *j)
{
    for (uint32_t m = 0; m < job_count_models(j); m++) {
        if (j->models)
            printf("%s{\"name\": \"%s\", ", m ? "}, " : "\"models\": [",
                   job_get_model(j, m)->name);
        print_member("test_accuracy", r->eval[m].accuracy);
        fputs(", ", stdout);
        print_member("test_loss", r->eval[m].loss);
        if (isfinite(r->error[m]))
            printf(", \"test_error\": %.9g", r->error[m]);
    }
    if (j->models)
        fputs("}]", stdout);
}

static void
print_json(const struct replay_result *r, const struct job *j)
{
    const char *identical = r->differs        ? "false"
                            : r->has_recorded ? "true"
                                              : "null";
    json_t *alone = *r->why_alone ? json_text(r->why_alone) : NULL;
    struct buf b = BUF_INIT(4096);
    char line[16] = "null";

    if (r->strange_line)
        str_printf(line, sizeof line, "%d", r->strange_line);
    if (!alone || json_dump(alone, 0, &b, NULL) != 0)
        buf_adds(&b, "null");
    json_decref(alone);
    if (job_is_program(j) || r->has_devices) {
        printf("{\"samples\": %" PRIu64 ", \"updates\": %" PRIu64
               ", \"identical\": null, \"actions\": %" PRIu64
               ", \"decisions\": %" PRIu64
               ", \"alone\": %s, \"sessions\": %" PRIu32 "}\n",
               r->samples, r->updates, r->actions, r->decisions, b.data,
               r->sessions);
    } else {
        printf("{\"samples\": %" PRIu64 ", \"updates\": %" PRIu64
               ", \"params_hash\": \"%016" PRIx64
               "\", \"identical\": %s, \"actions\": %" PRIu64
               ", \"alone\": %s, "
               "\"strange_line\": %s, ",
               r->samples, r->updates, r->hash, identical, r->actions, b.data,
               line);
        print_scores(r, j);
        printf(", \"sessions\": %" PRIu32 "}\n", r->sessions);
    }
    buf_release(&b);
}

static void
print_text(const struct replay_result *r, const struct job *j)
{
    char why[sizeof r->why_alone], error[32];

    str_escape(why, sizeof why, r->why_alone, strlen(r->why_alone));
    if (*why)
        printf("no policy took part%s: %s\n",
               r->actions > 0 ? " in some sessions" : "", why);
    if (!*why || r->actions > 0)
        printf("%" PRIu64 " actions of the policy, all as recorded\n",
               r->actions);
    if (r->decisions > 0)
        printf("%" PRIu64
               " decisions of the planner of windows, all as recorded\n",
               r->decisions);
    if (r->sessions > 1)
        printf("%" PRIu32 " sessions\n", r->sessions);
    if (job_is_program(j) || r->has_devices) {
        printf("%" PRIu64 " samples, %" PRIu64
               " updates; parameters are not compared: their gradients were a "
               "%s's\n",
               r->samples, r->updates, r->has_devices ? "device" : "program");
        return;
    }
    printf("%" PRIu64 " samples, %" PRIu64 " updates, parameters %016" PRIx64
           "%s\n",
           r->samples, r->updates, r->hash,
           r->differs         ? ""
           : !r->has_recorded ? " (the run did not come to its end)"
                              : ", identical with the run");
    for (uint32_t m = 0; m < job_count_models(j); m++) {
        if (j->models)
            printf("%s: ", job_get_model(j, m)->name);
        if (!isnan(r->eval[m].accuracy))
            printf("test accuracy %.2f%%, ", 100 * r->eval[m].accuracy);
        if (!isnan(r->error[m]))
            printf("test error %s, ",
                   evaluation_error_text(error, r->error[m]));
        printf("test loss %.4f\n", r->eval[m].loss);
    }
}

static const char cause[] =
    "(other data, processor, thread count or version of oneDNN?)";

/* Sets the error of a replay that differs: the most informative one. */
static int
check_result(const struct replay_result *r, struct err *err)
{
    char since[80] = "";

    if (r->strange_line)
        str_printf(since, sizeof since,
                   ", since the push in line %d of events.jsonl",
                   r->strange_line);
    if (r->differs)
        return err_set(err, ERR_FAIL,
                       "the parameters differ from the run's, which were "
                       "%016" PRIx64 "%s %s",
                       r->recorded_hash, since, cause);
    if (r->strange_line)
        return err_set(err, ERR_FAIL,
                       "the push in line %d of events.jsonl has another loss "
                       "or gradient norm than it has now %s",
                       r->strange_line,
                       r->has_recorded ? "(was the recording changed?)"
                                       : cause);
    return 0;
}

static int
report(const struct options *o, const struct replay_result *r, struct err *err)
{
    char why[sizeof r->why_alone], build[4 * sizeof r->other_build];

    (o->json ? print_json : print_text)(r, o->job);
    if (r->misses_policy) {
        str_escape(why, sizeof why, r->why_alone, strlen(r->why_alone));
        fprintf(stderr, "ebsp replay: warning: no policy took part: %s\n", why);
    }
    if (r->misses_planner)
        fprintf(stderr, "ebsp replay: warning: the windows were planned by "
                        "another version, whose decisions are not compared\n");
    /* Bits are comparable only for the same build and processor. */
    if (!*r->other_build && check_result(r, err) != 0)
        return -1;
    if (*r->other_build && (r->differs || r->strange_line)) {
        str_escape(build, sizeof build, r->other_build, strlen(r->other_build));
        fprintf(stderr,
                "ebsp replay: note: the actions are the same, the numbers are "
                "not: they were computed by another build or processor (%s)\n",
                build);
    }
    if (r->misses_policy)
        return err_set(err, ERR_POLICY,
                       "the recorded actions were followed; whether the "
                       "policy would do the same is unknown (--follow: do "
                       "not ask it)");
    return 0;
}

static int
run(int argc, char **argv, struct err *err)
{
    static const struct watchdog_limits limits = WATCHDOG_LIMITS;
    struct options o = {0};
    struct replay_config config;
    struct replay_result result;
    struct job job;
    char *path;
    int r;

    if (cmd_parse(&argp, argc, argv, &o, err) != 0)
        return -1;
    if (o.follow && o.policy)
        return err_set(err, ERR_USAGE,
                       "--follow and --policy exclude each other");
    if (rundir_check(o.run, err) != 0)
        return -1;
    path = fs_join(o.run, "job.json");
    r = path ? job_load_any(&job, path, NULL, 0, err) : err_nomem(err);
    mem_free(path);
    if (r != 0)
        return -1;
    config = (struct replay_config){
        .run = o.run, .job = &job, .policy = o.policy, .follow = o.follow};
    o.job = &job;
    r = job_is_program(&job) ? 0 : job_set_data_dir(&job, o.data_dir, err);
    if (r == 0)
        r = watchdog_start(&limits, err);
    if (r == 0)
        r = replay(&config, &result, err);
    if (r == 0)
        r = report(&o, &result, err);
    job_release(&job);
    return r;
}

const struct cmd cmd_replay = {
    .name = "replay",
    .args = "RUN",
    .summary = "execute a run again from its event stream, bit for bit",
    .argp = &argp,
    .run = run,
};
