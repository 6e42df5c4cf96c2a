/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/losses/robust.h"

#include "base/err.h"
#include "data/sets/dataset.h"

#define PREFIX "robust" /* of the names of its tensors */

static int
read_adversary(struct robust *r, const struct jcur *job, const struct jcur *at,
               struct graph *g, struct err *err)
{
    const struct jcur layers = jcur_key(at, "layers");
    struct jcur network = *at;

    network.v =
        json_pack("{s:O, s:O}", "input", json_object_get(job->v, "input"),
                  "layers", layers.v ? layers.v : jcur_key(job, "layers").v);
    if (!network.v)
        return err_nomem(err);
    r->adversary = graph_new(&network, err);
    json_decref(network.v);
    if (!r->adversary)
        return -1;
    if (graph_get_tokens(r->adversary) > 0 ||
        graph_get_outputs(r->adversary) != graph_get_outputs(g))
        return jcur_fail(&layers, err,
                         "expected a network with %lld outputs for a sample, "
                         "as the job's has",
                         (long long)graph_get_outputs(g));
    return graph_append_graph(g, r->adversary, PREFIX, at, err);
}

/* A job is read without its data, so there is room for all groups that data can
 * have. */
static int
add_groups(const struct jcur *job, const struct jcur *at, struct graph *g,
           struct err *err)
{
    const struct jcur data = jcur_key(job, "data");
    const bool is_named = json_object_get(data.v, "groups") != NULL;

    return graph_append_zeros(g, PREFIX, "groups",
                              is_named ? DATA_MAX_GROUPS : graph_get_outputs(g),
                              at, err);
}

int
robust_read(struct robust *r, const struct jcur *job, struct graph *g,
            struct err *err)
{
    static const char *const names[] = {"kl", "adversary", "group", NULL};
    static const char *const keys[][5] = {
        {"type", "temperature", NULL},
        {"type", "temperature", "rate", "layers", NULL},
        {"type", "rate", NULL}};
    const struct jcur at = jcur_key(job, "robust");
    const char *name;
    int i = 0;

    *r = (struct robust){.temperature = 1, .rate = 1};
    if (!at.v)
        return 0;
    if (!json_is_object(at.v))
        return jcur_fail(&at, err, "expected an object with a \"type\"");
    if (jcur_str(&at, "type", &name, err) != 0 ||
        jcur_enum_or(&at, "type", names, &i, err) != 0 ||
        jcur_object(&at, keys[i], err) != 0 ||
        jcur_num_or(&at, "temperature", 1e-6, 1e9, &r->temperature, err) != 0 ||
        jcur_num_or(&at, "rate", 0, 1e6, &r->rate, err) != 0)
        return -1;
    r->type = (enum robust_type)(ROBUST_KL + i);
    if (robust_has_tensors(r) && graph_get_tokens(g) > 0)
        return jcur_fail(&at, err,
                         "a text has no classes or groups: use the type kl");
    if (r->type == ROBUST_ADVERSARY)
        return read_adversary(r, job, &at, g, err);
    return r->type == ROBUST_GROUP ? add_groups(job, &at, g, err) : 0;
}

void
robust_release(struct robust *r)
{
    graph_free(r->adversary);
    r->adversary = NULL;
}

int
robust_check_data(const struct robust *r, const struct jcur *job,
                  const struct dataset *d, struct err *err)
{
    const struct jcur at = jcur_key(job, "robust");
    const struct jcur data = jcur_key(job, "data");

    if (r->type == ROBUST_ADVERSARY && d->n_classes == 0)
        return jcur_fail(&at, err, "an adversary needs data with classes");
    if (r->type == ROBUST_GROUP && d->n_groups == 0)
        return jcur_fail(&at, err,
                         "the data have no classes: name their groups by "
                         "data.groups");
    /* A worker may be sent any data, and the tensor of the groups is fixed. */
    if (r->type == ROBUST_GROUP &&
        jcur_has(&data, "groups") != (d->train.group != NULL))
        return jcur_fail(&at, err, "the data have other groups than the job");
    return 0;
}
