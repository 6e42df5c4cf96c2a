/* SPDX-License-Identifier: Apache-2.0 */
/* Takes the machines of a run from a Slurm allocation. */
#include "hosts/cluster/cluster.h"

#include "base/err.h"
#include "base/mem.h"
#include "hosts/launch/srun.h"

#include <stdlib.h>
#include <string.h>

#define MAX_THREADS 1024

/* "hosts": ["slurm"] */
static bool
is_asked_for(const struct job *j)
{
    const json_t *hosts = json_object_get(j->doc.root, "hosts");
    const char *name = json_string_value(json_array_get(hosts, 0));

    return json_array_size(hosts) == 1 && name && strcmp(name, HOST_SLURM) == 0;
}

/* Was the value set for this run, not by the job file? */
static bool
is_overridden(const struct job *j, const char *key)
{
    const char *origin = json_doc_origin(&j->doc, key);

    return origin && strcmp(origin, "default") != 0 &&
           strcmp(origin, HOST_SLURM) != 0;
}

static int
set_threads(struct job *j, uint32_t n, struct err *err)
{
    if (is_overridden(j, "threads"))
        return 0;
    j->threads = n;
    return json_doc_set_count(&j->doc, "threads", n, HOST_SLURM, err);
}

static int
set_workers(struct job *j, uint32_t n, struct err *err)
{
    return is_overridden(j, "workers") ? 0
                                       : job_set_workers(j, n, HOST_SLURM, err);
}

/* Smallest number of processors per worker when there are more workers than
 * tasks. */
static int
share_cpus(const struct cluster *c, uint32_t n, uint32_t *cpus, struct err *err)
{
    uint32_t *host = mem_alloc(n, sizeof *host);
    uint32_t *workers = mem_alloc(c->hosts.n, sizeof *workers);
    int r =
        host && workers ? hosts_deal(&c->hosts, n, host, err) : err_nomem(err);

    for (uint32_t i = 0; r == 0 && i < n; i++)
        workers[host[i]]++;
    for (size_t i = 0; r == 0 && i < c->hosts.n; i++)
        if (workers[i] > 0 && c->hosts.v[i].max_slots / workers[i] < *cpus)
            *cpus = c->hosts.v[i].max_slots / workers[i];
    mem_free(host);
    mem_free(workers);
    return r;
}

static int
fit_job(struct cluster *c, struct job *j, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "workers");
    uint32_t threads = c->slurm.cpus_per_task, n_own;
    struct err why = ERR_INIT;

    if (threads > MAX_THREADS)
        threads = MAX_THREADS;
    if ((threads > 0 && set_threads(j, threads, err) != 0) ||
        slurm_get_hosts(&c->slurm, j->threads, &c->hosts, err) != 0 ||
        set_workers(j, c->hosts.n_slots, err) != 0)
        return -1;
    n_own = hosts_count_own(&c->hosts, j->workers);
    if (hosts_check_room(&c->hosts, n_own, &why) != 0)
        return jcur_fail(&at, err,
                         "%u workers, but Slurm job %s has %u processor%s: ask "
                         "sbatch or salloc for more, or start fewer",
                         j->workers, c->slurm.job, c->hosts.n_max_slots,
                         c->hosts.n_max_slots == 1 ? "" : "s");
    if (threads == 0 || n_own <= c->hosts.n_slots)
        return 0;
    return share_cpus(c, j->workers, &threads, err) == 0
               ? set_threads(j, threads, err)
               : -1;
}

static bool
takes_allocation(const struct job *j)
{
    return is_asked_for(j) ||
           (!json_object_get(j->doc.root, "hosts") && slurm_is_here(getenv));
}

bool
cluster_is_spare_task(const struct job *j, const char *command, FILE *to)
{
    uint32_t task = slurm_get_task(getenv);

    if (task == 0 || !takes_allocation(j))
        return false;
    if (task == 1) /* it speaks for all */
        fprintf(to,
                "%s: note: the other tasks of srun end, because task 0 starts "
                "all workers (--hosts local:N: each task on its own)\n",
                command);
    return true;
}

int
cluster_take_allocation(struct cluster *c, struct job *j, struct err *err)
{
    bool asked = is_asked_for(j);

    if (!takes_allocation(j) || (c->hosts.takes_joiners && !asked))
        return 0;
    if (slurm_read(&c->slurm, getenv, err) != 0)
        return asked ? err_wrap(err, "hosts \"" HOST_SLURM "\"")
                     : err_wrap(err, "%s", "Slurm (--hosts local: without it)");
    (void)srun_find_gpus(&c->slurm,
                         slurm_needs_gpu_counts(getenv) ? &c->no_gpus : NULL);
    c->srun = srun_new(&c->slurm, c->options->remote_path, err);
    return c->srun ? fit_job(c, j, err) : -1;
}

int
cluster_find_source(const char *node, char source[ROUTE_CAP], struct err *err)
{
    char address[HOST_MAX_NAME + 1];
    struct err why = ERR_INIT;
    bool is_loopback;

    if (route_source(node, source, &is_loopback, &why) != 0) {
        if (srun_find_address(node, address, NULL) != 0 ||
            route_source(address, source, &is_loopback, NULL) != 0)
            return err_set(err, why.code, "%s", why.text);
    }
    if (is_loopback)
        source[0] = '\0';
    return 0;
}

void
cluster_print_allocation(FILE *to, const char *before, const struct cluster *c,
                         const struct job *j)
{
    if (!c->srun)
        return;
    fprintf(to,
            "%sSlurm job %s: %u worker%s on %zu node%s, %u thread%s each "
            "(--hosts local:N: here, without Slurm)\n",
            before, c->slurm.job, j->workers, j->workers == 1 ? "" : "s",
            c->slurm.n, c->slurm.n == 1 ? "" : "s", j->threads,
            j->threads == 1 ? "" : "s");
    if (c->no_gpus.code != ERR_OK)
        fprintf(to,
                "%swarning: the workers may not get all GPUs of the job: %s; "
                "sbatch --gpus-per-node works without scontrol\n",
                before, c->no_gpus.text);
}
