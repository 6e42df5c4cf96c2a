/* SPDX-License-Identifier: Apache-2.0 */
/* Progress and results of a benchmark, for the user. */
#include "base/clock.h"
#include "base/err.h"
#include "base/str.h"
#include "cmd/bench/bench.h"
#include "cmd/print_json.h"
#include "live/run/progress.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

struct reporter {
    const struct bench *bench;
    bool quiet, live; /* live: one line that is redrawn */
    size_t n_missing; /* at the start */
    size_t n_done;    /* how many of those are done */
    int64_t begin_ns;
};

static void
reporter_init(struct reporter *t, const struct bench *b, bool quiet)
{
    *t = (struct reporter){
        .bench = b, .quiet = quiet, .begin_ns = clock_now_ns()};
    t->live = progress_is_live(stderr);
    for (size_t i = 0; i < b->experiment.n_cells; i++)
        t->n_missing += !b->experiment.cell[i].result;
}

/* Cells cost about the same, so the mean time of the finished cells gives
 * the ETA. */
static void
on_begin(void *ctx, const struct cell *c)
{
    const struct reporter *t = ctx;
    double spent = (double)(clock_now_ns() - t->begin_ns) / 1e9;
    char what[300], left[48] = "", eta[32];

    if (t->quiet || !t->live)
        return;
    experiment_describe_cell(&t->bench->experiment, c, what, sizeof what);
    if (t->n_done > 0)
        snprintf(left, sizeof left, ", ETA %s",
                 str_duration(eta, spent / (double)t->n_done *
                                       (double)(t->n_missing - t->n_done)));
    fprintf(stderr, "\r\033[K%zu/%zu%s: %.60s ", t->n_done, t->n_missing, left,
            what);
    fflush(stderr);
}

static void
print_score(const json_t *result)
{
    double accuracy = json_get_number(result, "final_accuracy");
    double test = json_get_number(result, "final_loss");
    double training = result_get_final(result, RESULT_TRAINING, "loss");

    if (!isnan(accuracy))
        fprintf(stderr, "accuracy %.2f%%", 100 * accuracy);
    else if (!isnan(test))
        fprintf(stderr, "test loss %.4f", test);
    else if (!isnan(training))
        fprintf(stderr, "training loss %.4f", training);
    else
        fputs("done, without a loss", stderr);
}

static void
on_end(void *ctx, const struct cell *c)
{
    struct reporter *t = ctx;
    int64_t now = clock_now_ns();
    double took = (double)(now - c->begin_ns) / 1e9;
    double spent = (double)(now - t->begin_ns) / 1e9;
    const char *status =
        json_string_value(json_object_get(c->result, "status"));
    const char *why = json_string_value(json_object_get(c->result, "failure"));
    char what[300], seconds[32], eta[32], shown[STR_SHOWN];

    t->n_done++;
    if (t->quiet)
        return;
    experiment_describe_cell(&t->bench->experiment, c, what, sizeof what);
    if (t->live)
        fputs("\r\033[K", stderr);
    fprintf(stderr, "%zu/%zu %s: ", t->n_done, t->n_missing, what);
    if (why)
        fprintf(stderr, "%s: %s", status,
                str_escape(shown, sizeof shown, why, strcspn(why, "\n")));
    else
        print_score(c->result);
    fprintf(stderr, ", took %s", str_duration(seconds, took));
    if (t->n_done < t->n_missing && !t->bench->cannot_start)
        fprintf(stderr, ", ETA %s",
                str_duration(eta, spent / (double)t->n_done *
                                      (double)(t->n_missing - t->n_done)));
    fputc('\n', stderr);
}

static void
report_start(const struct reporter *t)
{
    const struct bench *b = t->bench;
    size_t n = b->experiment.n_cells;
    char shown[STR_SHOWN];

    if (b->folder.n_damaged > 0)
        fprintf(stderr,
                "ebsp: warning: %zu cell%s cannot be read and will be made "
                "again: %s\n",
                b->folder.n_damaged, b->folder.n_damaged == 1 ? "" : "s",
                b->folder.damaged.text);
    if (t->quiet)
        return;
    if (b->folder.n_cancelling > 0)
        fprintf(stderr,
                "ebsp bench: note: an earlier ebsp has made %zu of the cells, "
                "and its lr_scaling cancelled weights; for a policy that "
                "weighs gradients, use a new folder (--out)\n",
                b->folder.n_cancelling);
    if (b->folder.has_no_locks)
        fprintf(stderr,
                "ebsp bench: note: %s: the file system has no locks, so "
                "nothing keeps another ebsp bench out: do not start a second "
                "one in this folder\n",
                b->folder.path);
    fprintf(stderr, "%s: %zu cell%s", str_show(shown, b->folder.path), n,
            n == 1 ? "" : "s");
    if (t->n_missing < n)
        fprintf(stderr, ", %zu of them are there", n - t->n_missing);
    fputs(t->n_missing ? "; after an interruption the same command continues\n"
                       : "\n",
          stderr);
}

static int
count_failures(const struct bench *b, struct err *err)
{
    const struct experiment *s = &b->experiment;
    const struct cell *first = NULL;
    size_t n = 0, n_left = 0;
    char what[300], left[80] = "";

    for (size_t i = 0; i < s->n_cells; i++) {
        n_left += !s->cell[i].result;
        if (s->cell[i].result && result_is(s->cell[i].result, "failed")) {
            first = first ? first : &s->cell[i];
            n++;
        }
    }
    if (n == 0)
        return 0;
    if (b->cannot_start && n_left > 0)
        snprintf(left, sizeof left,
                 " (%zu more not tried, because workers cannot be started)",
                 n_left);
    experiment_describe_cell(s, first, what, sizeof what);
    return err_set(
        err, ERR_FAIL,
        "%zu of %zu cells failed%s, the first one is %s: %s; the same command "
        "tries again",
        n, s->n_cells, left, what,
        json_string_value(json_object_get(first->result, "failure")));
}

int
bench_report(struct bench *b, const struct bench_options *o, struct err *err)
{
    static const struct bench_handlers handlers = {on_begin, on_end};
    struct reporter t;
    json_t *bench;
    int r;

    reporter_init(&t, b, o->quiet);
    report_start(&t);
    r = bench_run(b, &handlers, &t, &bench, err);
    if (t.live && !t.quiet)
        fputs("\r\033[K", stderr);
    if (r == 0 && !b->stopped) {
        if (o->json)
            r = print_json(json_incref(bench), 2, err);
        else
            bench_print(stdout, bench);
        if (r == 0)
            r = count_failures(b, err);
    }
    json_decref(bench);
    return r;
}
