/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the files of a run that has ended. */
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/job.h"
#include "core/rundir/rundir.h"
#include "study/chaos/chaos_impl.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void
chaos_judge(struct chaos_result *r, int which, enum chaos_verdict v,
            const char *fmt, ...)
{
    struct chaos_check *c = &r->check[which];
    va_list ap;

    c->verdict = v;
    va_start(ap, fmt);
    (void)vsnprintf(c->text, sizeof c->text, fmt, ap);
    va_end(ap);
}

static bool
has_only_loss(const json_t *summary)
{
    return isnan(json_get_number(summary, "test_accuracy")) &&
           json_is_number(json_object_get(summary, "test_loss"));
}

/* With several models it is the mean of those that have classes. */
static void
read_accuracy(const json_t *summary, struct chaos_summary *to)
{
    const json_t *models = json_object_get(summary, "models");
    size_t n_models = models ? json_array_size(models) : 1, n = 0;
    double sum = 0;

    for (size_t m = 0; m < n_models; m++) {
        const json_t *one = models ? json_array_get(models, m) : summary;

        if (!has_only_loss(one)) {
            sum += json_get_number(one, "test_accuracy");
            n++;
        }
    }
    to->has_only_loss = n == 0;
    to->accuracy = n > 0 ? sum / (double)n : NAN;
}

int
chaos_read_summary(const char *run, struct chaos_summary *to, struct err *err)
{
    char *path = fs_join(run, "summary.json");
    const char *status = "", *stopped = NULL;
    struct json_doc doc;
    struct jcur root;
    int r;

    *to = (struct chaos_summary){.accuracy = NAN};
    if (path && !fs_exists(path) && rundir_check(run, err) == 0)
        err_set(
            err, ERR_CONFIG,
            "%s: this run has not come to its end: there is no summary.json",
            run);
    r = !path       ? err_nomem(err)
        : err->code ? -1
                    : json_doc_load(&doc, path, err);
    mem_free(path);
    if (r != 0)
        return -1;
    root = jcur_root(&doc);
    if (!json_is_object(doc.root))
        r = jcur_fail(&root, err, "expected an object");
    if (r == 0)
        r = jcur_str(&root, "status", &status, err);
    if (r == 0) {
        stopped = json_string_value(json_object_get(doc.root, "stopped"));
        to->is_done = !strcmp(status, "done") && !stopped;
        (void)str_printf(to->status, sizeof to->status, "%s", status);
        read_accuracy(doc.root, to);
    }
    json_doc_release(&doc);
    return r;
}

/* ---- samples ------------------------------------------------------------- */

/* The number of samples comes from the data, not from the run that is
 * checked. */
static int
count_samples(const char *run, uint64_t *n, uint32_t *epochs, bool *repeats,
              struct err *err)
{
    char *path = fs_join(run, "job.json");
    struct augment_config augment;
    struct dataset *data = NULL;
    struct job job;
    int r;

    if (!path)
        return err_nomem(err);
    r = job_load_any(&job, path, NULL, 0, err);
    mem_free(path);
    if (r != 0)
        return -1;
    if (!job_is_program(&job))
        r = job_open_data(&job, NULL, &data, &augment, err);
    if (r == 0) {
        *n = data ? data->train.n : job.program.model.batches;
        *epochs = job.epochs;
        *repeats = job.assign.repeat;
    }
    dataset_free(data);
    job_release(&job);
    return r;
}

static void
check_count(struct chaos_result *r, const struct sample_count *c)
{
    struct err why = ERR_INIT;

    if (c->drawn == 0)
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_SKIPPED,
                    "in lockstep only the programs know their samples, and "
                    "these have not told them");
    else if (sample_count_check(c, &why) != 0)
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_FAILED, "%s", why.text);
    else
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_OK,
                    "%" PRIu64 " were drawn, %" PRIu64 " applied and %" PRIu64
                    " dropped",
                    c->drawn, c->applied, c->dropped);
}

void
chaos_check_one(struct chaos_result *r, const char *run,
                struct sample_audit *samples, const struct err *contradiction,
                const struct chaos_summary *s)
{
    struct err why = *contradiction;
    uint32_t epochs = 0;
    uint64_t n = 0;
    size_t applied = 0;
    bool repeats = false;

    if (why.code == ERR_OK && sample_audit_get_count(samples)) {
        check_count(r, sample_audit_get_count(samples));
        return;
    }
    if (why.code == ERR_OK)
        (void)count_samples(run, &n, &epochs, &repeats, &why);
    if (why.code == ERR_OK && repeats)
        (void)sample_audit_check_repeated(samples, n * epochs, s->is_done,
                                          &applied, &why);
    else if (why.code == ERR_OK)
        (void)sample_audit_check(samples, n, epochs,
                                 s->is_done && epochs != PROGRAM_ENDLESS,
                                 &applied, &why);
    if (why.code != ERR_OK)
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_FAILED, "%s", why.text);
    else if (repeats)
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_OK,
                    "%zu mini-batches of repeated shards, none twice", applied);
    else if (n == 0)
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_SKIPPED,
                    "each program reads data of its own");
    else if (epochs == PROGRAM_ENDLESS)
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_OK,
                    "%zu mini-batches, each at most once; the program has not "
                    "told its epochs",
                    applied);
    else
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_OK,
                    "%zu mini-batches, each sample of %u epoch%s %s once",
                    applied, epochs, epochs == 1 ? "" : "s",
                    s->is_done ? "exactly" : "at most");
}

void
chaos_check_samples(struct chaos_result *r, const char *run,
                    struct sample_audit *samples,
                    const struct err *contradiction,
                    const struct chaos_summary *s)
{
    if (contradiction->code != ERR_OK || !models_audit_check(r, run, samples))
        chaos_check_one(r, run, samples, contradiction, s);
}

/* ---- the mean, the bits -------------------------------------------------- */

void
chaos_check_mean(struct chaos_result *r, const struct mean_audit *a)
{
    if (a->broken.code != ERR_OK)
        chaos_judge(r, CHAOS_CHECK_MEAN, CHAOS_FAILED, "%s", a->broken.text);
    else if (a->kept + a->moved == 0)
        chaos_judge(r, CHAOS_CHECK_MEAN, CHAOS_SKIPPED,
                    "no mix has promised to keep it");
    else
        chaos_judge(r, CHAOS_CHECK_MEAN, CHAOS_OK,
                    "kept by %" PRIu64 " mixes, %" PRIu64
                    " of them hit; moved by %" PRIu64 " that were hit",
                    a->kept, a->repaired, a->moved);
}

static void
judge_replay(struct chaos_result *r, const struct train_process *child)
{
    char output[2048];
    const char *complaint;

    train_process_get_output(child, output, sizeof output);
    complaint = strstr(output, "ebsp replay: ");
    if (!complaint)
        complaint = "the replay did not come to its end";
    if (child->status != 0)
        chaos_judge(r, CHAOS_CHECK_REPLAY, CHAOS_FAILED, "%.*s",
                    (int)strcspn(complaint, "\n"), complaint);
    else if (strstr(output, "\"identical\": true"))
        chaos_judge(r, CHAOS_CHECK_REPLAY, CHAOS_OK, "the same bits");
    else
        chaos_judge(r, CHAOS_CHECK_REPLAY, CHAOS_SKIPPED,
                    "the bits of this run cannot be compared");
}

int
chaos_replay(struct chaos_result *r, const char *run, struct err *err)
{
    const char *const argv[] = {"ebsp", "replay", "--follow", "--json",
                                "--",   run,      NULL};
    struct train_process child = TRAIN_PROCESS_INIT;
    int started = train_process_start(&child, argv, false, err);

    if (started == 0) {
        train_process_wait(&child);
        r->signum = child.signum;
        judge_replay(r, &child);
    }
    train_process_release(&child);
    return started;
}

/* ---- accuracy ------------------------------------------------------------ */

int
chaos_compare(struct chaos_result *r, const char *const *argv, const char *run,
              double tolerance, struct err *err)
{
    struct train_process child = TRAIN_PROCESS_INIT;
    struct err why = ERR_INIT;
    struct chaos_summary s;
    int started;

    if (r->has_only_loss) {
        chaos_judge(r, CHAOS_CHECK_ACCURACY, CHAOS_SKIPPED,
                    "the run has a test loss, but no accuracy");
        return 0;
    }
    if (isnan(r->accuracy)) {
        chaos_judge(r, CHAOS_CHECK_ACCURACY, CHAOS_FAILED,
                    "the run has not reported its test accuracy");
        return 0;
    }
    started = train_process_start(&child, argv, false, err);

    if (started == 0) {
        train_process_wait(&child);
        if (r->signum == 0)
            r->signum = child.signum;
        if (child.status != 0)
            chaos_judge(r, CHAOS_CHECK_ACCURACY, CHAOS_FAILED,
                        "the run without faults ended with exit status %d",
                        child.status);
        else if (chaos_read_summary(run, &s, &why) != 0)
            chaos_judge(r, CHAOS_CHECK_ACCURACY, CHAOS_FAILED, "%s", why.text);
        else
            chaos_judge(r, CHAOS_CHECK_ACCURACY,
                        r->accuracy >= s.accuracy - tolerance ? CHAOS_OK
                                                              : CHAOS_FAILED,
                        "%.4f, without faults %.4f (may be %g worse)",
                        r->accuracy, s.accuracy, tolerance);
    }
    train_process_release(&child);
    return started;
}

/* ---- a run that ended earlier -------------------------------------------- */

static int
read_events(const char *run, struct sample_audit *samples,
            struct chaos_result *r, struct err *contradiction, struct err *err)
{
    struct mean_audit mean = {.kept = 0};
    struct follow f;
    struct event e;
    int x = follow_init(&f, run, err);

    while (x == 0 && (x = follow_next(&f, &e, err)) == 1) {
        r->begun = true;
        mean_audit_take(&mean, &e);
        if (contradiction->code == ERR_OK) /* the first one is enough */
            (void)sample_audit_take(samples, &e, contradiction);
        x = 0;
    }
    chaos_check_mean(r, &mean);
    mean_audit_release(&mean);
    follow_release(&f);
    return x;
}

int
chaos_check(const char *run, struct chaos_result *to, struct err *err)
{
    struct err contradiction = ERR_INIT;
    struct sample_audit *samples = sample_audit_new(err);
    struct chaos_summary s;
    int r = samples ? chaos_read_summary(run, &s, err) : -1;

    *to = (struct chaos_result){.accuracy = NAN};
    for (int i = 0; i < CHAOS_CHECKS; i++)
        chaos_judge(to, i, CHAOS_SKIPPED, "only known while a run lasts");
    chaos_judge(to, CHAOS_CHECK_REPLAY, CHAOS_SKIPPED,
                "not replayed (--replay)");
    if (r == 0)
        r = read_events(run, samples, to, &contradiction, err);
    if (r == 0 && !to->begun)
        r = err_set(err, ERR_CONFIG, "%s: there are no events", run);
    if (r == 0) {
        to->accuracy = s.accuracy;
        chaos_judge(to, CHAOS_CHECK_END,
                    strcmp(s.status, "failed") == 0 ? CHAOS_FAILED : CHAOS_OK,
                    "status \"%s\"", s.status);
        chaos_check_samples(to, run, samples, &contradiction, &s);
    }
    sample_audit_free(samples);
    return r;
}
