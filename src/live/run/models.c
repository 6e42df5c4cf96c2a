/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/models.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/checkpoint/checkpoint.h"
#include "core/job/models/models.h"
#include "core/rundir/rundir.h"
#include "live/coordinator/coordinator.h"
#include "live/run/progress.h"

#include <math.h>
#include <string.h>

static uint32_t
count(const struct train *t)
{
    return t->models ? t->job.models->n : 0;
}

int
run_models_prepare(struct train *t, run_models_fn *fn, const void *ctx,
                   struct err *err)
{
    struct models *all = t->job.models;

    if (!all)
        return fn(ctx, t, err);
    t->models = mem_alloc(all->n, sizeof *t->models);
    if (!t->models)
        return err_nomem(err);
    for (uint32_t m = 0; m < all->n; m++) {
        struct train one = *t;
        int r;

        one.job = all->job[m];
        one.is_model = true;
        r = fn(ctx, &one, err);
        all->job[m] = one.job;
        all->data_hash[m] = one.data ? one.data->hash : 0;
        t->models[m].data = one.data;
        t->models[m].augment = one.augment;
        if (r != 0)
            return err_wrap(err, "model %s", one.job.name);
    }
    return 0;
}

void
run_models_release(struct train *t)
{
    for (uint32_t m = 0; m < count(t); m++) {
        dataset_free(t->models[m].data);
        mem_free(t->models[m].dir);
        mem_free(t->models[m].resume);
    }
    mem_free(t->models);
    t->models = NULL;
}

/* ---- folders ------------------------------------------------------------- */

int
run_models_open(struct train *t, const char *run, struct log *log,
                struct err *err)
{
    for (uint32_t m = 0; m < count(t); m++) {
        struct coordinator_model *model = &t->models[m];

        model->dir = rundir_model(run, job_get_model(&t->job, m)->name);
        if (!model->dir)
            return err_nomem(err);
        if (fs_mkdir(model->dir, true, err) != 0)
            return -1;
        if (!t->options->resume)
            continue;
        if (checkpoint_find(model->dir, log, &model->resume, err) != 0)
            return err_wrap(err, "resume");
        if (!model->resume)
            log_warn(log, "run",
                     "%s: there is no checkpoint yet: begins from the start",
                     model->dir);
    }
    return 0;
}

int
run_models_begin(struct train *t, const struct coordinator *co, struct log *log,
                 struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    bool resumed = t->options->resume != NULL;
    int r = 0;

    for (uint32_t m = 0; r == 0 && m < count(t); m++) {
        struct job *job = &t->job.models->job[m];
        const char *dir = t->models[m].dir;

        if (resumed)
            rundir_reopen(dir, log);
        buf_clear(&text);
        if (train_keep_start(job, dir, coordinator_get_model(co, m), resumed,
                             err) != 0 ||
            job_dump(job, &text, err) != 0 ||
            rundir_write(dir, "job.json", &text, err) != 0)
            r = -1;
    }
    buf_release(&text);
    return r;
}

/* ---- progress and results ------------------------------------------------ */

void
run_models_show(const struct train *t, const struct coordinator *co,
                struct progress *p)
{
    *p->models = '\0';
    for (uint32_t m = 0; m < count(t); m++) {
        const char *name = job_get_model(&t->job, m)->name;
        size_t len = strlen(p->models);
        char accuracy[16] = "";
        struct coordinator_status st;

        trained_model_get_status(coordinator_get_model(co, m), &st);
        if (!isnan(coordinator_get_score(&st)) &&
            st.eval_epoch != p->model_epoch[m]) {
            p->model_epoch[m] = st.eval_epoch;
            progress_print_evaluation(p, name, t->models[m].data, &st);
        }
        if (!isnan(st.accuracy))
            (void)str_printf(accuracy, sizeof accuracy, " %.1f%%",
                             100 * st.accuracy);
        (void)str_printf(p->models + len, sizeof p->models - len,
                         "%s%s %.2f/%u%s", m ? ", " : "", name, st.epoch,
                         st.epochs, accuracy);
    }
}

int
run_models_write_summaries(const struct train *t, const struct coordinator *co,
                           struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r = 0;

    for (uint32_t m = 0; r == 0 && m < count(t); m++) {
        buf_clear(&text);
        r = trained_model_summary(coordinator_get_model(co, m), &text, err);
        if (r == 0)
            r = rundir_write(t->models[m].dir, "summary.json", &text, err);
    }
    buf_release(&text);
    return r;
}

int
run_models_check_targets(const struct train *t, const struct coordinator *co,
                         struct err *err)
{
    for (uint32_t m = 0; m < count(t); m++) {
        const struct job *job = job_get_model(&t->job, m);

        if (train_check_target(job, coordinator_get_model(co, m), err) != 0)
            return err_wrap(err, "model %s", job->name);
    }
    return 0;
}
