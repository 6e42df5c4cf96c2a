/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/batch.h"

#include "base/err.h"
#include "core/job/models/models.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define ORIGIN "global_batch"

const char *const lr_scaling_names[] = {"none", "linear", "sqrt", NULL};

/* Gives each worker its share of the global batch, rounded up. */
static int
divide(struct job *j, struct err *err)
{
    j->batch = (j->global_batch - 1) / job_count_shares(j) + 1;
    return json_doc_set_count(&j->doc, "batch", j->batch, ORIGIN, err);
}

static bool
is_share(const struct json_doc *doc)
{
    const char *origin = json_doc_origin(doc, "batch");

    return origin && strcmp(origin, ORIGIN) == 0;
}

int
batch_read(struct job *j, const struct jcur *root, struct err *err)
{
    int64_t batch = 0, global = 0;
    int scaling;

    if (jcur_int_or(root, "batch", 1, 1 << 24, &batch, err) != 0 ||
        jcur_int_or(root, "global_batch", 1, 1 << 24, &global, err) != 0)
        return -1;
    if (!batch && !global) {
        struct jcur at = jcur_key(root, "batch");

        return jcur_fail(&at, err,
                         "expected an integer, or \"global_batch\" for all "
                         "workers together, got nothing");
    }
    scaling = global ? LR_SCALING_LINEAR : LR_SCALING_NONE;
    if (jcur_enum_or(root, "lr_scaling", lr_scaling_names, &scaling, err) != 0)
        return -1;
    j->batch = (uint32_t)batch;
    j->global_batch = (uint32_t)global;
    j->lr_scaling = (enum lr_scaling)scaling;
    return batch ? 0 : divide(j, err);
}

void
batch_forget_share(json_t *job)
{
    const json_t *origin = json_object_get(job, "origin");
    const char *from = json_string_value(json_object_get(origin, "batch"));

    if (from && strcmp(from, ORIGIN) == 0)
        json_object_del(job, "batch");
}

int
batch_adapt_global(struct json_doc *doc, json_int_t workers, struct err *err)
{
    const char *origin = json_doc_origin(doc, "batch");
    json_int_t batch = json_get_whole(json_object_get(doc->root, "batch"));

    if (pipeline_peek_round(doc->root) != 0)
        workers = pipeline_peek_round(doc->root);
    if (!origin || json_doc_origin(doc, "global_batch") ||
        !json_object_get(doc->root, "global_batch") || batch < 1 ||
        workers < 1 || batch > (1 << 24) / workers)
        return 0; /* wrong numbers are reported when they are read */
    return json_doc_set_count(doc, "global_batch", (uint32_t)(batch * workers),
                              origin, err);
}

int
batch_fit_global(struct json_doc *doc, size_t n_samples, struct err *err)
{
    json_int_t global =
        json_get_whole(json_object_get(doc->root, "global_batch"));
    size_t half = (n_samples + 1) / 2;

    if (json_doc_origin(doc, "global_batch") ||
        json_object_get(doc->root, "batch") || half == 0 ||
        global <= (json_int_t)half)
        return 0;
    return json_doc_set_count(doc, "global_batch", half, BATCH_SMALL_DATA, err);
}

static int
set_workers(struct job *j, uint32_t n, const char *origin, struct err *err)
{
    j->workers = n;
    if (json_doc_set_count(&j->doc, "workers", n, origin, err) != 0)
        return -1;
    return is_share(&j->doc) ? divide(j, err) : 0;
}

int
job_set_workers(struct job *j, uint32_t n, const char *origin, struct err *err)
{
    for (uint32_t m = 0; j->models && m < j->models->n; m++)
        if (set_workers(&j->models->job[m], n, origin, err) != 0)
            return -1;
    return set_workers(j, n, origin, err);
}

uint64_t
job_progress(const struct job *j, uint64_t samples, uint64_t updates)
{
    double round = (double)job_count_shares(j) * j->batch;

    if (j->progress == PROGRESS_SAMPLES)
        return samples;
    if ((double)updates * round >= (double)INT64_MAX)
        return INT64_MAX;
    return updates * ((uint64_t)job_count_shares(j) * j->batch);
}

double
job_learning_rate(const struct job *j, uint64_t samples_done,
                  uint64_t samples_total, double k)
{
    double part =
        samples_total ? (double)samples_done / (double)samples_total : 0.0;
    double lr = j->optim.lr *
                schedule_factor(&j->schedule, part * j->epochs, j->epochs);

    if (j->global_batch)
        k = k * j->batch / j->global_batch;
    if (j->lr_scaling == LR_SCALING_LINEAR)
        lr *= k;
    else if (j->lr_scaling == LR_SCALING_SQRT)
        lr *= sqrt(k);
    return lr;
}
