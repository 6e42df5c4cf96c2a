/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/prepare.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/log.h"
#include "base/str.h"
#include "core/job/batch.h"
#include "core/ledger/init_from.h"
#include "core/ledger/teacher_source.h"
#include "data/sets/serialized.h"
#include "live/run/preflight.h"
#include "live/run/servers.h"
#include "live/run/train.h"

#include <string.h>

#define FEW_SAMPLES 8 /* below this, batch normalization suffers */

/* ---- convolutions -------------------------------------------------------- */

/* A resumed run keeps its algorithms, even where nothing was measured.  In a
 * new run the options take precedence over those that the job has saved.
 * Devices have algorithms of their own. */
static struct tuning_task *
begin_tuning(struct train *t, const struct prepare_options *o, struct err *err)
{
    const struct tuning off = {.effort = TUNING_OFF};

    if (t->options->resume || (t->job.devices.are_exclusive && !o->retune))
        return tuning_begin(&t->job, &off, err);
    if (o->retune && tuning_remove(&t->job, err) != 0)
        return NULL;
    return tuning_begin(&t->job, &o->tuning, err);
}

int
prepare_tune(struct train *t, const struct prepare_options *o,
             enum tuning_source *source, struct err *err)
{
    struct tuning_task *tuning = begin_tuning(t, o, err);
    int r = tuning ? tuning_end(tuning, source, err) : -1;

    tuning_free(tuning);
    return r;
}

/* ---- data and initial model ---------------------------------------------- */

/* Without global_batch, more workers mean larger and fewer updates, so the
 * network learns less in an epoch. */
static void
warn_of_fewer_updates(const struct train *t)
{
    const struct job *j = &t->job;
    double more = (double)j->workers * j->batch /
                  (j->global_batch ? j->global_batch : j->batch);

    if (j->pipeline.n_stages > 0 || !json_doc_origin(&j->doc, "workers") ||
        more < 1.5)
        return; /* the job file itself chooses workers and mini-batch */
    if (j->global_batch)
        preflight_note(
            t,
            "%s: note: %u workers need a sample each: an update "
            "of all has %.3g times the samples of global_batch, and an "
            "epoch as many times fewer updates",
            t->options->command, j->workers, more);
    else
        preflight_note(
            t,
            "%s: note: an update of all %u workers has %u samples, "
            "so an epoch has up to %.3g times fewer updates than with one "
            "worker; \"global_batch\": %u in place of \"batch\" keeps what "
            "is learned",
            t->options->command, j->workers, j->workers * j->batch, more,
            j->batch);
}

static bool
has_statistics(const struct segtab *t)
{
    for (size_t i = 0; i < t->n; i++)
        if (t->seg[i].kind == SEGMENT_STAT && !t->seg[i].frozen)
            return true;
    return false;
}

/* The round of a pipeline multiplies "batch" or divides "global_batch", and
 * each of its mini-batches has at least one sample. */
static void
warn_of_long_rounds(const struct train *t)
{
    const struct job *j = &t->job;
    const json_t *pipeline = json_object_get(j->doc.root, "pipeline");
    double samples = (double)j->pipeline.round * j->batch;

    if (j->pipeline.n_stages == 0)
        return;
    if (!j->global_batch) {
        if (!json_object_get(pipeline, "round"))
            preflight_note(t,
                           "%s: note: an update has %u mini-batches with %.0f "
                           "samples; a lower pipeline.round gives more updates",
                           t->options->command, j->pipeline.round, samples);
    } else if (samples >= 1.5 * j->global_batch) {
        preflight_note(t,
                       "%s: note: an update has %.0f samples, not the %u of "
                       "global_batch: lower pipeline.round",
                       t->options->command, samples, j->global_batch);
    } else if (j->batch < FEW_SAMPLES && j->pipeline.round > 1 &&
               has_statistics(job_get_segments(j))) {
        preflight_note(t,
                       "%s: note: batch normalization gets only %u of the %u "
                       "samples of global_batch at a time, which can cost "
                       "accuracy: lower pipeline.round",
                       t->options->command, j->batch, j->global_batch);
    }
}

static void
tell_of_untied_head(const struct train *t)
{
    const char *origin = json_doc_origin_below(&t->job.doc, "layers");

    if (origin && !strcmp(origin, PIPELINE_UNTIED))
        preflight_note(t,
                       "%s: note: stages cannot share a tensor, so the output "
                       "layer gets its own copy of the embedding",
                       t->options->command);
}

/* Checks the model of "init_from", and notes the parts that are not used. */
static int
check_start(const struct train *t, struct log *log, struct err *err)
{
    struct init_notes notes = {.log = log, .text = BUF_INIT(1 << 20)};
    const json_t *encoding = t->data ? t->data->encoding : NULL;
    char shown[4096];
    int r = t->options->resume
                ? 0
                : init_from_read(&t->job, encoding, NULL, &notes, err);
    const char *line = notes.text.data;

    while (r == 0 && !t->options->quiet && line && *line) {
        size_t n = strcspn(line, "\n");

        preflight_note(t, "%s: note: %s", t->options->command,
                       str_escape(shown, sizeof shown, line, n));
        line += n + (line[n] == '\n');
    }
    buf_release(&notes.text);
    return r;
}

static int
check_teacher(const struct train *t, struct log *log, struct err *err)
{
    const char *note;

    if (teacher_source_check(&t->job, t->data ? t->data->encoding : NULL, log,
                             &note, err) != 0)
        return -1;
    if (note && !t->options->quiet)
        preflight_note(t, "%s: note: %s", t->options->command, note);
    return 0;
}

static void
warn_of_data(const struct train *t)
{
    const char *origin = json_doc_origin(&t->job.doc, "global_batch"), *text;

    for (size_t i = 0; (text = dataset_get_warning(t->data, i)); i++)
        preflight_note(t, "%s: warning: %s: %s", t->options->command,
                       t->data->source, text);
    if (!t->options->quiet && origin && !strcmp(origin, BATCH_SMALL_DATA))
        preflight_note(t,
                       "%s: note: there are only %zu samples for training, so "
                       "global_batch is lowered to %u",
                       t->options->command, t->data->train.n,
                       t->job.global_batch);
    if (!t->options->quiet && !t->options->resume) {
        warn_of_fewer_updates(t);
        warn_of_long_rounds(t);
        tell_of_untied_head(t);
    }
}

static int
open_data(struct train *t, const struct prepare_options *o, struct err *err)
{
    int r = o->open_data
                ? o->open_data(&t->job, &t->data, &t->augment, err)
                : job_open_data(&t->job, NULL, &t->data, &t->augment, err);

    if (r == 0)
        warn_of_data(t);
    return r;
}

/* ---- the run ------------------------------------------------------------- */

int
prepare_servers(struct train *t, struct err *err)
{
    char note[SERVERS_CAP_NOTE];

    if (servers_try_links(&t->cluster, &t->job, &t->servers, note, err) != 0)
        return -1;
    if (*note && !t->options->quiet)
        preflight_note(t, "%s: note: parameter servers: %s",
                       t->options->command, note);
    return 0;
}

/* The first evaluation may be hours away.  A device that the user has not named
 * for it is that of a worker, which tries it at once. */
static int
try_eval_device(const struct job *j, struct err *err)
{
    const struct net_options o = {
        .threads = 1,
        .device.name = device_get_name(j->devices.of_evaluations)};
    struct net *net;

    if (!o.device.name || !json_object_get(j->doc.root, "eval_device"))
        return 0;
    net = net_new(j->graph, &o, err);
    if (!net)
        return err_wrap(err, "--eval-device");
    net_free(net);
    return 0;
}

/* A thread measures the convolutions while this one reads the data. */
int
prepare_run(struct train *t, const struct prepare_options *o, struct err *err)
{
    const struct run_handlers *handlers = t->options->handlers;
    struct tuning_task *tuning = begin_tuning(t, o, err);
    enum tuning_source source;
    int r = -1;

    if (tuning && open_data(t, o, err) == 0 &&
        check_start(t, o->log, err) == 0 &&
        check_teacher(t, o->log, err) == 0 &&
        try_eval_device(&t->job, err) == 0) {
        if (handlers->on_announce)
            handlers->on_announce(t->options->ctx, t);
        r = tuning_end(tuning, &source, err);
    }
    tuning_free(tuning);
    return r == 0 ? prepare_servers(t, err) : -1;
}

bool
prepare_sharing(struct train *t, struct log *log)
{
    struct err err = ERR_INIT;

    if (t->servers > 0 || t->models || t->job.pipeline.n_stages > 0 ||
        t->options->no_sharing || t->cluster.options->tls_always)
        return false;
    if (!t->data || serialized_share(t->data, &err) == 0)
        return true;
    log_warn(log, "run", "%s; workers here use connections", err.text);
    return false;
}

int
prepare_dry_run(struct train *t, const struct prepare_options *o,
                struct err *err)
{
    struct err missing = ERR_INIT;
    bool has_data = open_data(t, o, &missing) == 0;
    char shown[STR_SHOWN];

    if (check_start(t, o->log, err) != 0 || check_teacher(t, o->log, err) != 0)
        return -1;
    if (!has_data)
        preflight_note(t, "%s: warning: %s", t->options->command,
                       str_show(shown, missing.text));
    return 0;
}
