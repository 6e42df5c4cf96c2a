/* SPDX-License-Identifier: Apache-2.0 */
/* The whole check, from a job and its hosts to the findings. */
#include "base/err.h"
#include "base/mem.h"
#include "core/job/plugin.h"
#include "core/job/policy_fit.h"
#include "core/job/program_env.h"
#include "core/policy/lib.h"
#include "hosts/check/check.h"
#include "hosts/check/slots.h"
#include "hosts/launch/hosts.h"

#include <math.h>

static int
measure_job(struct check *c, struct err *err)
{
    const struct segtab *t = job_get_segments(&c->job);
    struct augment_config augment;
    struct dataset *data;
    struct optim *o;

    if (job_is_program(&c->job)) { /* a program's sizes are unknown */
        c->data_bytes = c->model_bytes = c->checkpoint_bytes = NAN;
        c->program_env.max = JSON_MAX_BYTES;
        return program_env_describe(&c->job.program, &c->program_env, err);
    }
    if (job_open_data(&c->job, NULL, &data, &augment, err) != 0)
        return -1;
    c->data_hash = data->hash;
    c->data_bytes = (double)data->n_bytes;
    dataset_free(data);
    o = optim_new(&c->job.optim, t, err);
    if (!o)
        return -1;
    c->model_bytes = (double)(t->n_floats * sizeof(float));
    c->checkpoint_bytes = c->model_bytes * (1 + optim_planes(o));
    optim_free(o);
    return 0;
}

static struct check_node *
add_node(struct check *c, const char *name)
{
    struct check_node *n = &c->node[c->n_nodes++];

    n->name = name;
    n->slow = 1.0;
    n->clock_s = n->clock_error_s = n->slowdown = NAN;
    check_facts_init(&n->facts);
    return n;
}

/* Adds this machine, whether it is a host or not, then the other hosts. */
static int
place(struct check *c, uint32_t *host_of_rank, size_t *node_of_host,
      struct err *err)
{
    const struct hosts *h = &c->cluster.hosts;
    struct check_node *here = add_node(c, HOST_LOCAL);

    if (h->n == 0) {
        here->slots = c->job.workers;
    } else if (hosts_deal(h, c->job.workers, host_of_rank, err) != 0) {
        return -1;
    }
    for (size_t i = 0; i < h->n; i++) {
        if (host_is_local(h->v[i].name)) {
            here->slots += h->v[i].slots;
            continue;
        }
        node_of_host[i] = c->n_nodes;
        add_node(c, h->v[i].name);
        c->node[node_of_host[i]].slots = h->v[i].slots;
        c->node[node_of_host[i]].is_remote = c->cluster.is_remote[i];
    }
    for (uint32_t rank = 0; rank < c->job.workers; rank++) {
        struct check_node *n = &c->node[node_of_host[host_of_rank[rank]]];
        double slow;

        if (emulation_mean_factor(&c->job.emulation, rank, c->job.seed, &slow,
                                  err) != 0)
            return -1;
        c->node_of_rank[rank] = (size_t)(n - c->node);
        n->workers++;
        n->slow = slow > n->slow ? slow : n->slow;
    }
    return 0;
}

static int
make_nodes(struct check *c, struct err *err)
{
    size_t n = c->cluster.hosts.n;
    uint32_t *host_of_rank = mem_alloc(c->job.workers, sizeof *host_of_rank);
    size_t *node_of_host = mem_alloc(n + 1, sizeof *node_of_host);
    int r = -1;

    c->node = mem_alloc(n + 1, sizeof *c->node);
    c->node_of_rank = mem_alloc(c->job.workers, sizeof *c->node_of_rank);
    if (c->node && c->node_of_rank && host_of_rank && node_of_host)
        r = place(c, host_of_rank, node_of_host, err);
    else
        err_nomem(err);
    mem_free(host_of_rank);
    mem_free(node_of_host);
    return r == 0 ? check_links_make(c, err) : -1;
}

static int
check_policy(struct check *c, struct err *err)
{
    struct policy_lib lib;
    struct policy_traits traits;
    int r;

    if (job_open_policy(&c->job, &lib, err) != 0)
        return -1;
    r = policy_fit_rehearse(&c->job, &lib, c->job.servers > 0, &traits, err);
    c->has_peers = traits.has_peers;
    policy_lib_close(&lib);
    return r;
}

size_t
check_list_gpus(const struct check *c, const struct check_node *n,
                void (*each)(void *ctx, const struct check_node *n,
                             uint32_t rank, const char *gpu),
                void *ctx)
{
    const struct check_facts *f = &n->facts;
    uint32_t k = 0;
    size_t n_given = 0;

    if (f->n_named == 0 || isnan(f->gpus))
        return 0;
    for (uint32_t rank = 0; rank < c->job.workers; rank++) {
        bool has_gpu;

        if (&c->node[c->node_of_rank[rank]] != n)
            continue;
        has_gpu = !hosts_is_cpu_worker(&c->cluster.hosts, n->name, k);
        each(ctx, n, rank, has_gpu ? f->gpu[k % f->n_named] : GPUS_NONE);
        n_given += has_gpu;
        k++;
    }
    return n_given;
}

void
check_release(struct check *c)
{
    for (size_t i = 0; i < c->n_nodes; i++)
        check_findings_release(&c->node[i].findings);
    mem_free(c->node);
    mem_free(c->node_of_rank);
    mem_free(c->link);
    json_decref(c->proof);
    json_doc_release(&c->trial);
    buf_release(&c->program_env);
    cluster_release(&c->cluster);
    job_release(&c->job);
}

int
check_begin(struct check *c, const struct cluster_options *o, bool verbose,
            struct err *err)
{
    c->verbose = verbose;
    if (cluster_init(&c->cluster, o, &c->job, err) != 0)
        return -1;
    c->cluster.remotes->on_note = c->on_note;
    c->cluster.remotes->has_told = true; /* the report names the tunnels */
    return slots_settle(&c->cluster, &c->job, err);
}

int
check_execute(struct check *c, struct err *err)
{
    if (check_policy(c, err) != 0 || measure_job(c, err) != 0 ||
        make_nodes(c, err) != 0 ||
        cluster_make_room((uint32_t)c->n_nodes, c->job.workers, err) != 0 ||
        check_ask(c, err) != 0 || c->signal)
        return -1;
    check_judge(c);
    return 0;
}
