/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/check/slots.h"

#include "base/buf.h"
#include "base/mem.h"
#include "base/os/gpus.h"
#include "base/str.h"
#include "core/job/plugin.h"
#include "core/policy/lib.h"
#include "hosts/check/reach.h"

#include <string.h>

#define ORIGIN "GPUs" /* of the job's "workers" */

static const char *
get_device(const struct hosts *h, const char *name, const struct job *j)
{
    return hosts_get_device(h, name, 0, j->devices.of_workers);
}

static int
check_devices(const struct hosts *h, const struct job *j, struct err *err)
{
    bool takes_all = job_is_program(j) && !j->program.is_ddp;

    for (const struct host *host = h->v; host && host < h->v + h->n; host++) {
        bool has_device = host->device || *j->devices.of_workers;

        if (host->device && job_is_program(j))
            return err_set(err, ERR_CONFIG,
                           "device= behind a host is for \"ebsp train\": a "
                           "program chooses its device itself");
        if (!takes_all &&
            (host->gpu_groups || (host->cpu_workers > 0 && !has_device)))
            return err_set(err, ERR_CONFIG,
                           "%s= behind a host is for the programs of "
                           "\"ebsp run\" without --ddp%s: use slots=",
                           host->gpu_groups ? "gpu_groups" : "cpu_workers",
                           host->gpu_groups ? ""
                                            : ", and for hosts with a device");
    }
    return 0;
}

/* Has the job its workers by default, or from the slots of its hosts?  Like
 * --hosts, --device takes precedence over the number in a job's file. */
static bool
is_number_open(const struct job *j)
{
    static const char by_option[] = "--hosts=";
    const char *origin = json_doc_origin(&j->doc, "workers");

    if (!origin)
        return json_doc_origin(&j->doc, "device") &&
               !json_object_get(j->doc.root, "hosts");
    return strcmp(origin, "default") == 0 || strcmp(origin, "hosts") == 0 ||
           strncmp(origin, by_option, strlen(by_option)) == 0;
}

/* The policy decides.  If it cannot be opened, the run will report that. */
static bool
is_lockstep(struct job *j)
{
    struct err ignored = ERR_INIT;
    struct policy_lib lib;

    if (!job_is_program(j) || job_open_policy(j, &lib, &ignored) != 0)
        return false;
    policy_lib_close(&lib);
    return j->program.is_lockstep;
}

static uint32_t
count_gpus_here(const struct job *j)
{
    return (uint32_t)gpus_count("", j->program.env);
}

/* A dry run asks no other host. */
static int
count_gpus(const struct cluster *c, const struct job *j, uint32_t *n_gpus,
           struct err *err)
{
    for (size_t i = 0; i < c->hosts.n; i++)
        if (c->hosts.v[i].is_bare && host_is_local(c->hosts.v[i].name))
            n_gpus[i] = count_gpus_here(j);
    return c->options->is_dry ? 0 : reach_count_gpus(c, j, n_gpus, err);
}

/* A host whose GPUs are grouped need not be asked for them. */
static int
fit_to_groups(struct hosts *h, char *of_job, struct err *err)
{
    for (size_t i = 0; i < h->n; i++) {
        struct host *host = &h->v[i];
        const char *groups = hosts_get_gpu_groups(h, host->name, of_job);
        uint32_t n = groups && host->is_bare ? gpu_groups_count(groups) : 0;

        if (n > 1 && hosts_add(h, host->name, n - 1, 0, err) != 0)
            return -1;
        host->is_bare &= n == 0;
    }
    return 0;
}

static int
fit_to_gpus(struct cluster *c, struct job *j, struct err *err)
{
    struct hosts *h = &c->hosts;
    uint32_t *n_gpus = mem_alloc(h->n, sizeof *n_gpus);
    int r;

    if (!n_gpus)
        return err_nomem(err);
    r = count_gpus(c, j, n_gpus, err);
    for (size_t i = 0; r == 0 && i < h->n; i++)
        if (n_gpus[i] > 1)
            r = hosts_add(h, h->v[i].name, n_gpus[i] - 1, 0, err);
    mem_free(n_gpus);
    return r;
}

static bool
has_bare(const struct hosts *h)
{
    for (size_t i = 0; i < h->n; i++)
        if (h->v[i].is_bare)
            return true;
    return false;
}

/* Returns whether any host without a number gets a worker for each GPU.  The
 * others then count as hosts with a number. */
static bool
has_hosts_to_count(struct hosts *h, struct job *j)
{
    if (job_is_program(j))
        return has_bare(h) && is_lockstep(j);
    for (size_t i = 0; i < h->n; i++)
        h->v[i].is_bare &= device_is_any_gpu(get_device(h, h->v[i].name, j));
    return has_bare(h);
}

/* Returns the workers of a run without hosts, or 0 if GPUs do not decide. */
static uint32_t
count_workers_here(struct job *j)
{
    const char *device = j->devices.of_workers;

    if (device_is_accelerator(device)) {
        uint32_t n = device_is_any_gpu(device) ? count_gpus_here(j) : 0;

        return n > 0 ? n : 1;
    }
    if (j->program.gpu_groups)
        return gpu_groups_count(j->program.gpu_groups);
    return is_lockstep(j) ? count_gpus_here(j) : 0;
}

/* Slurm's tasks and joiners bring their own numbers. */
static int
fit_workers(struct cluster *c, struct job *j, struct err *err)
{
    struct hosts *h = &c->hosts;
    uint32_t n;

    if (c->srun || h->takes_joiners || j->models)
        return 0;
    if (fit_to_groups(h, j->program.gpu_groups, err) != 0 ||
        (has_hosts_to_count(h, j) && fit_to_gpus(c, j, err) != 0))
        return -1;
    if (!is_number_open(j) || h->n_slots == j->workers)
        return 0;
    n = h->n > 0 ? h->n_slots : count_workers_here(j);
    return n > 0 ? job_set_workers(j, n, ORIGIN, err) : 0;
}

/* The run's job names the slots of the hosts of the command line, so that a
 * resumed run has the same. */
static int
store_hosts(struct hosts *h, struct job *j, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *origin = mem_strdup(json_doc_origin(&j->doc, "hosts"));
    int r;

    for (size_t i = 0; i < h->n; i++)
        h->v[i].is_bare = false;
    hosts_write(h, &text);
    r = origin ? buf_ok(&text, err) : err_nomem(err);
    if (r == 0)
        r = json_doc_set(&j->doc, "hosts", text.data, origin, err);
    buf_release(&text);
    mem_free(origin);
    return r;
}

static bool
is_native_by_option(const struct job *j)
{
    return json_doc_origin(&j->doc, "device") &&
           !strcmp(j->devices.of_workers, DEVICE_NATIVE);
}

/* Evaluations take the accelerator of the workers on this machine. */
static int
settle_devices(const struct cluster *c, struct job *j, struct err *err)
{
    const struct hosts *h = &c->hosts;
    struct job_devices *d = &j->devices;
    bool has_here = h->n == 0 || json_object_get(h->index, HOST_LOCAL);
    const char *here = has_here ? get_device(h, HOST_LOCAL, j) : NULL;

    d->are_used = h->n == 0 && device_get_name(here);
    d->are_exclusive = !h->takes_joiners && (h->n > 0 || d->are_used);
    for (size_t i = 0; i < h->n; i++) {
        bool has = device_get_name(get_device(h, h->v[i].name, j));

        d->are_used |= has;
        d->are_exclusive &= has && h->v[i].cpu_workers == 0;
    }
    if (is_native_by_option(j) && !json_doc_origin(&j->doc, "eval_device"))
        *d->of_evaluations = '\0';
    if (!*d->of_evaluations && device_is_accelerator(here))
        (void)str_printf(d->of_evaluations, DEVICE_CAP, "%s", here);
    if (d->has_bfloat16 && !d->are_used && json_doc_origin(&j->doc, "bfloat16"))
        return err_set(err, ERR_CONFIG,
                       "bfloat16 is for workers with a device: give --device, "
                       "or device= behind a host");
    return 0;
}

int
slots_settle(struct cluster *c, struct job *j, struct err *err)
{
    bool is_incomplete =
        has_bare(&c->hosts) && json_doc_origin(&j->doc, "hosts");

    if (check_devices(&c->hosts, j, err) != 0 || fit_workers(c, j, err) != 0 ||
        cluster_check_room(c, j, err) != 0 || settle_devices(c, j, err) != 0 ||
        (is_incomplete && store_hosts(&c->hosts, j, err) != 0))
        return -1;
    return cluster_limit_batches(c, j, err);
}
