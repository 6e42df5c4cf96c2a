/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's network over generated data, for tests of what its steps give. */
#ifndef EBSP_NETWORK_RIG_H
#define EBSP_NETWORK_RIG_H

#include "base/vec.h"
#include "core/step/network.h"
#include "net_fixture.h"

struct rig {
    struct network n;
    char text[2048]; /* of the job */
    size_t n_floats;
    float *params, *grads;
};

/* `keys` are those of a job, written with ' for ". */
static inline void
rig_init(struct rig *r, const char *keys, const char *teacher)
{
    const struct network_setup setup = {
        .job = r->text, .job_dir = ".", .teacher = teacher, .threads = 1};
    struct err e = ERR_INIT;

    memset(r, 0, sizeof *r);
    snprintf(r->text, sizeof r->text, "{'optimizer': {'lr': 0.1}, %s}", keys);
    for (char *c = strchr(r->text, '\''); c; c = strchr(c, '\''))
        *c = '"';
    if (network_init(&r->n, &setup, &e) != 0)
        die(e.text);
    r->n_floats = job_get_segments(&r->n.job)->n_floats;
    if (vec_need(&r->params, r->n_floats, &e) != 0 ||
        vec_need(&r->grads, r->n_floats, &e) != 0)
        die(e.text);
    graph_init_params(r->n.job.graph, r->n.job.seed, r->params);
}

static inline void
rig_release(struct rig *r)
{
    network_release(&r->n);
    mem_free(r->params);
    mem_free(r->grads);
}

/* |a - b| / |b| */
static inline double
miss(const float *a, const float *b, size_t n)
{
    return sqrt(vec_square_distance(a, b, n) / vec_sumsq(b, n));
}

#endif
