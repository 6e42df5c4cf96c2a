/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/shared/shared.h"

#include "base/err.h"
#include "data/sets/dataset.h"

#include <ebsp/policy.h>

#include <string.h>

#define MAX_SAMPLES (1 << 24)

/* Only for this network the gradient on mixtures is right on average. */
static bool
is_linear_regression(const struct graph *g)
{
    size_t n_dense = 0;

    for (size_t i = 0; i + 1 < graph_get_layers(g); i++) {
        struct layer_info layer;

        graph_get_layer(g, i, &layer);
        if (strcmp(layer.type, "dense") == 0)
            n_dense++;
        else if (strcmp(layer.type, "flatten") != 0)
            return false;
    }
    return n_dense == 1 && graph_get_segments(g)->n == 1 &&
           graph_get_loss(g) == LOSS_MSE;
}

static int
check_keys(const struct shared *s, const struct jcur *job,
           const struct jcur *at, const struct graph *g, struct err *err)
{
    if (jcur_has(at, "samples") == jcur_has(at, "coded"))
        return jcur_fail(at, err, "expected either \"samples\" or \"coded\"");
    if (s->noise > 0 && !s->is_coded)
        return jcur_fail(at, err, "\"noise\" is only for coded samples");
    if (s->is_coded && !is_linear_regression(g))
        return jcur_fail(at, err,
                         "coded samples are only for one dense layer without "
                         "a bias, and the loss mse");
    if (jcur_has(job, "robust"))
        return jcur_fail(at, err,
                         "does not work with \"robust\": the coordinator's "
                         "steps would ignore the weights");
    return 0;
}

int
shared_read(struct shared *s, const struct jcur *job, const struct graph *g,
            struct err *err)
{
    static const char *const keys[] = {
        "samples", "coded", "noise", "temperature", "from", "to", "over", NULL};
    const struct jcur at = jcur_key(job, "shared");
    int64_t n = 0, over = 1000;

    *s = (struct shared){.temperature = 3, .from = 0.2, .to = 0.6};
    if (!at.v)
        return 0;
    if (jcur_object(&at, keys, err) != 0 ||
        jcur_int_or(&at, "samples", 1, MAX_SAMPLES, &n, err) != 0 ||
        jcur_int_or(&at, "coded", 1, MAX_SAMPLES, &n, err) != 0 ||
        jcur_num_or(&at, "noise", 0, 1e6, &s->noise, err) != 0 ||
        jcur_num_or(&at, "temperature", 0.01, 1000, &s->temperature, err) !=
            0 ||
        jcur_num_or(&at, "from", 0, 1, &s->from, err) != 0 ||
        jcur_num_or(&at, "to", 0, 1, &s->to, err) != 0 ||
        jcur_int_or(&at, "over", 1, 1000000000, &over, err) != 0)
        return -1;
    s->n = (uint32_t)n;
    s->is_coded = jcur_has(&at, "coded");
    s->over = (uint64_t)over;
    return check_keys(s, job, &at, g, err);
}

int
shared_check_data(const struct shared *s, const struct jcur *job,
                  const struct dataset *d, struct err *err)
{
    const struct jcur at = jcur_key(job, "shared");

    if (s->is_coded || s->n <= d->train.n)
        return 0;
    return jcur_fail(&at, err,
                     "%u samples, but there are only %zu for training", s->n,
                     d->train.n);
}

uint64_t
shared_get_lacks(const struct shared *s)
{
    return s->n > 0 ? 0 : EBSP_CAN_SHARED;
}
