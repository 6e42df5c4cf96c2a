/* SPDX-License-Identifier: Apache-2.0 */
/* The statistics that "recalibrate" measures, against those of the data. */
#include "base/err.h"
#include "core/ledger/recalibration.h"
#include "tap.h"

#include <math.h>

#define FEATURES 3
#define SAMPLES  60

/* The first layer normalizes the data itself, and so does the frozen second. */
static const char text[] =
    "{\"input\": [3], \"layers\": [{\"type\": \"batchnorm\"},"
    "{\"type\": \"batchnorm\", \"name\": \"fixed\"},"
    "{\"type\": \"dense\", \"units\": 2}, {\"type\": "
    "\"softmax_cross_entropy\"}],"
    "\"data\": {\"type\": \"blobs\", \"classes\": 2, \"features\": 3, "
    "\"train\": 60, \"test\": 2},"
    "\"freeze\": [\"fixed\"], \"batch\": 20, \"optimizer\": {\"lr\": 1}, "
    "\"recalibrate\": 1000}";

static double
get_mean(struct recalibration *r, size_t feature)
{
    struct net_batch b;
    double sum = 0;

    if (loader_plain(r->loader, &r->data->train, 0, SAMPLES, &b, NULL) != 0)
        abort();
    for (size_t i = 0; i < SAMPLES; i++)
        sum += b.x[i * FEATURES + feature];
    return sum / SAMPLES;
}

int
main(void)
{
    alignas(64) float params[256] = {0};
    struct augment_config augment;
    struct err err = ERR_INIT;
    struct dataset *data = NULL;
    struct recalibration r;
    const struct segtab *t;
    atomic_bool stop = true;
    size_t n_changed = 0;
    const float *new;
    struct job job;

    if (job_parse(&job, "job", ".", text, strlen(text), &err) != 0 ||
        job_open_data(&job, NULL, &data, &augment, &err) != 0) {
        printf("Bail out! %s\n", err.text);
        return 1;
    }
    t = job_get_segments(&job);
    graph_init_params(job.graph, 1, params);
    r = (struct recalibration){.job = &job, .data = data, .augment = &augment};
    new = recalibration_run(&r, params, NULL, &err);
    if (!new)
        abort();
    for (size_t k = 0; k < FEATURES;
         k++) /* some roundings of numbers below 10 */
        ok(fabs(new[t->seg[2].offset + k] - get_mean(&r, k)) < 1e-5,
           "%s[%zu] is the mean of all samples", t->seg[2].name, k);
    for (size_t i = 0; i < t->n_floats; i++)
        n_changed += new[i] != params[i];
    is_int(n_changed, 2 * FEATURES,
           "nothing changes but the statistics that are trained");
    ok(!recalibration_run(&r, params, &stop, &err), "it can be stopped");
    recalibration_release(&r);
    dataset_free(data);
    job_release(&job);
    return done();
}
