/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/workers.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/gpus.h"
#include "base/os/machine.h"
#include "base/str.h"
#include "core/job/emulation.h"
#include "hosts/cluster/cluster.h"
#include "live/run/ranks.h"
#include "live/run/servers.h"
#include "net/io/addr.h"
#include "net/wire/msg_servers.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

/* Emulation settings of a worker process.  The launcher reads them after the
 * process has started, so they live until all processes have ended. */
struct settings {
    char *slow, *net; /* may be NULL */
    struct settings *next;
};

struct place {
    char *host; /* NULL: none */
    bool is_remote;
    struct settings *settings; /* newest first */
    char gpu[GPUS_CAP_NAME];   /* of its program; "": none, or not known yet */
    bool is_gpu_told;          /* to the user */
    char device[DEVICE_CAP];   /* of a worker that computes a network */
};

struct workers {
    struct workers_config c;
    struct launcher *launcher;
    struct buf job; /* text of the job, the same for all workers */
    char *local, *remote, *data_dir; /* not const, for struct join */
    struct ranks *ranks;             /* NULL without --ddp */
    uint32_t package;                /* as in struct join */
    struct place *place;
    size_t n;
};

/* ---- places -------------------------------------------------------------- */

static int
set_place(struct workers *w, uint32_t rank, const char *host, bool is_remote,
          struct err *err)
{
    struct place *more;
    char *name;

    if (rank >= w->n) {
        more = mem_resize(w->place, w->n, (size_t)rank + 1, sizeof *more);
        if (!more)
            return err_nomem(err);
        w->place = more;
        w->n = (size_t)rank + 1;
    }
    name = mem_strdup(host);
    if (!name)
        return err_nomem(err);
    mem_free(w->place[rank].host);
    w->place[rank].host = name;
    w->place[rank].is_remote = is_remote;
    w->place[rank].gpu[0] = '\0';
    return 0;
}

static int
place_worker(void *ctx, uint32_t rank, const char *host, uint32_t *max_batch,
             struct err *err)
{
    struct workers *w = *(struct workers **)ctx;
    bool is_remote;

    if (hosts_check_name(host, err) != 0 ||
        cluster_find(w->c.cluster, host, &is_remote, err) != 0)
        return -1;
    *max_batch = hosts_get_max_batch(&w->c.cluster->hosts, host);
    return set_place(w, rank, host, is_remote, err);
}

static int
place_all(struct workers *w, struct err *err)
{
    const struct cluster *c = w->c.cluster;
    uint32_t n = hosts_count_own(&c->hosts, w->c.job->workers);
    uint32_t *at = mem_alloc(n, sizeof *at);
    int r = 0;

    if (!at)
        return err_nomem(err);
    if (c->hosts.n > 0)
        r = hosts_deal(&c->hosts, n, at, err);
    for (uint32_t i = n; r == 0 && i-- > 0;) /* the array grows once */
        r = c->hosts.n ? set_place(w, i, c->hosts.v[at[i]].name,
                                   c->is_remote[at[i]], err)
                       : set_place(w, i, HOST_LOCAL, false, err);
    mem_free(at);
    return r;
}

static uint32_t
count_here(const struct cluster *c, uint32_t n)
{
    uint32_t *at, here = 0;

    n = hosts_count_own(&c->hosts, n);
    if (c->hosts.n == 0)
        return n;
    at = mem_alloc(n, sizeof *at);
    if (at && hosts_deal(&c->hosts, n, at, NULL) == 0)
        for (uint32_t i = 0; i < n; i++)
            here += host_is_local(c->hosts.v[at[i]].name);
    mem_free(at);
    return here;
}

void
workers_share_cpus(const struct cluster *c, const struct job *j)
{
    if (j->threads > 1 &&
        (uint64_t)count_here(c, j->workers) * j->threads > machine_count_cpus())
        (void)setenv("OMP_WAIT_POLICY", "passive", false);
}

const char *
workers_describe_host(const struct workers *w, uint32_t rank)
{
    return rank < w->n && w->place[rank].host ? w->place[rank].host : "";
}

/* ---- processes ----------------------------------------------------------- */

static bool
is_same(const char *a, const char *b)
{
    return a && b ? !strcmp(a, b) : a == b;
}

static const struct settings *
find_settings(struct workers *w, uint32_t rank, struct err *err)
{
    struct place *p = &w->place[rank];
    struct settings *t = mem_alloc(1, sizeof *t);

    if (!t) {
        err_nomem(err);
        return NULL;
    }
    if (emulation_get(w->c.emulation, rank, &t->slow, &t->net, err) != 0) {
        mem_free(t);
        return NULL;
    }
    if (p->settings && is_same(p->settings->slow, t->slow) &&
        is_same(p->settings->net, t->net)) {
        mem_free(t->slow);
        mem_free(t->net);
        mem_free(t);
    } else {
        t->next = p->settings;
        p->settings = t;
    }
    return p->settings;
}

static void
free_settings(struct settings *t)
{
    struct settings *next;

    for (; t; t = next) {
        next = t->next;
        mem_free(t->slow);
        mem_free(t->net);
        mem_free(t);
    }
}

static char *
get_gpu_groups(const struct workers *w, uint32_t rank)
{
    return hosts_get_gpu_groups(&w->c.cluster->hosts, w->place[rank].host,
                                w->c.job->program.gpu_groups);
}

/* A worker gets its share of the host's processors and GPUs by these. */
static void
count_neighbours(const struct workers *w, struct join *j)
{
    for (uint32_t i = 0; i < w->n; i++)
        if (is_same(w->place[i].host, w->place[j->rank].host)) {
            j->local_rank += i < j->rank;
            j->local_workers++;
        }
    j->gpu_groups = get_gpu_groups(w, j->rank);
    j->hides_gpus = hosts_is_cpu_worker(&w->c.cluster->hosts,
                                        w->place[j->rank].host, j->local_rank);
}

/* The join only borrows the words. */
static void
choose_device(struct workers *w, struct join *j)
{
    const struct hosts *hosts = &w->c.cluster->hosts;
    struct place *p = &w->place[j->rank];
    const char *word = hosts_get_device(hosts, p->host, j->local_rank,
                                        w->c.job->devices.of_workers);

    (void)str_printf(p->device, sizeof p->device, "%s", word);
    j->device = device_get_name(word) ? p->device : NULL;
    j->python = hosts_get_python(hosts, p->host);
    j->suggests_device = !*word && j->local_rank == 0 && !w->c.is_quiet;
    if (!device_is_any_gpu(word))
        (void)str_printf(p->gpu, sizeof p->gpu, GPUS_NONE);
}

static bool
is_first_on_host(const struct workers *w, size_t rank)
{
    for (size_t i = 0; i < rank; i++)
        if (is_same(w->place[i].host, w->place[rank].host))
            return false;
    return true;
}

static struct ranks_hosts
find_hosts(const struct workers *w, uint32_t rank)
{
    struct ranks_hosts hosts = {0};

    for (size_t i = 0; i < w->n; i++) {
        if (!is_first_on_host(w, i))
            continue;
        if (is_same(w->place[i].host, w->place[rank].host))
            hosts.own = hosts.n;
        hosts.n++;
    }
    return hosts;
}

void
workers_note_gpu(struct workers *w, uint32_t rank, size_t n, const char *name,
                 struct buf *line)
{
    struct place *own = &w->place[rank];
    size_t n_workers = 0;

    if (strcmp(own->gpu, name) == 0) /* a replacement of the worker */
        return;
    (void)str_printf(own->gpu, sizeof own->gpu, "%s", name);
    own->is_gpu_told = false;
    for (uint32_t i = 0; i < w->n; i++)
        if (is_same(w->place[i].host, own->host) && !*w->place[i].gpu)
            return;
    for (uint32_t i = 0; i < w->n; i++) {
        struct place *p = &w->place[i];

        if (is_same(p->host, own->host) && !p->is_gpu_told) {
            gpus_describe(line, p->host, n, i, p->gpu);
            p->is_gpu_told = true;
        }
        n_workers += is_same(p->host, own->host) && !is_same(p->gpu, GPUS_NONE);
    }
    gpus_describe_idle(line, n, get_gpu_groups(w, rank), n_workers,
                       job_is_program(w->c.job));
}

static int
start_worker(void *ctx, uint32_t rank, uint32_t life,
             const int shared[JOIN_FDS], struct err *err)
{
    struct workers *w = *(struct workers **)ctx;
    const struct cluster_options *o = w->c.cluster->options;
    const struct place *p = &w->place[rank];
    bool is_here = host_is_local(p->host);
    const struct settings *settings = find_settings(w, rank, err);
    struct join j = {
        .host = p->is_remote ? w->remote : w->local,
        .port = p->is_remote ? w->c.remote_port : w->c.local_port,
        .rank = rank,
        .life = life,
        .tls = p->is_remote ? !o->insecure : o->tls_always,
        .threads = w->c.job->threads,
        .data_dir = is_here ? NULL : w->data_dir,
        .push_data = !is_here && o->push_data,
        .data_hash = w->c.data_hash,
        .job_dir = w->c.job->dir,
        .job = w->job.data,
        .shared = shared != NULL,
        .served = w->c.served,
        .echo = w->c.echo,
        .program_env = w->c.program_env,
        .is_resumed = w->c.is_resumed,
        .is_policy_open = w->c.is_policy_open,
        .has_limits = program_has_limits(&w->c.job->program),
        .expects_local_steps = w->c.job->program.expects_local_steps,
        .splits_calls = w->c.job->program.mini_batches == PROGRAM_SPLIT,
        .script_seeds = w->c.script_seeds,
        .is_elsewhere = !is_here,
        .package = is_here ? 0 : w->package,
        .pace_ms = w->c.emulation->pace_ms,
        .seed = w->c.job->seed};
    int r;

    if (!settings || cluster_take_failure(w->c.cluster, p->host, err) != 0 ||
        cluster_adapt_program(w->c.cluster, w->c.job, p->host, &j.program_env,
                              err) != 0)
        return -1;
    count_neighbours(w, &j);
    if (!j.program_env)
        choose_device(w, &j);
    if (w->ranks && ranks_describe(w->ranks, find_hosts(w, rank), &j, err) != 0)
        return -1;
    j.slow = settings->slow;
    j.net = settings->net;
    j.age_ms = (double)(clock_now_ns() - w->c.zero_ns) / 1e6;
    memcpy(j.key, w->c.key, sizeof j.key);
    r = launch_start(w->launcher, p->host, &j, shared, err);
    explicit_bzero(j.key, sizeof j.key);
    return r;
}

static int
start_server(void *ctx, uint32_t k, struct err *err)
{
    struct workers *w = *(struct workers **)ctx;
    const struct cluster *c = w->c.cluster;
    bool is_remote = servers_is_remote(c, k);
    struct join j = {.task = JOIN_SERVE,
                     .host = is_remote ? w->remote : w->local,
                     .port = is_remote ? w->c.remote_port : w->c.local_port,
                     .rank = WIRE_SERVER_RANK + k,
                     .tls = is_remote ? !c->options->insecure
                                      : c->options->tls_always,
                     .threads = w->c.job->threads,
                     .job_dir = w->c.job->dir,
                     .job = w->job.data};
    int r;

    if (cluster_take_failure(c, servers_get_host(c, k), err) != 0)
        return -1;
    memcpy(j.key, w->c.key, sizeof j.key);
    r = launch_start(w->launcher, servers_get_host(c, k), &j, NULL, err);
    explicit_bzero(j.key, sizeof j.key);
    return r;
}

static bool
is_here(void *ctx, uint32_t rank)
{
    struct workers *w = *(struct workers **)ctx;

    return host_is_local(workers_describe_host(w, rank));
}

static bool
is_known(void *ctx, uint32_t rank)
{
    struct workers *w = *(struct workers **)ctx;

    return cluster_is_known(w->c.cluster, w->place[rank].host);
}

static bool
is_unreachable(void *ctx, uint32_t rank)
{
    struct workers *w = *(struct workers **)ctx;
    const struct remote *r =
        remotes_find(w->c.cluster->remotes, w->place[rank].host);

    return r && r->is_unreachable;
}

static bool
is_seeking(void *ctx, uint32_t rank)
{
    return launcher_is_seeking((*(struct workers **)ctx)->launcher, rank);
}

static int
ping_host(void *ctx, uint32_t rank)
{
    struct workers *w = *(struct workers **)ctx;
    struct err err = ERR_INIT;

    return launch_ping(w->launcher, w->place[rank].host, rank, &err);
}

static enum files_way
get_files_way(void *ctx, uint32_t rank)
{
    struct workers *w = *(struct workers **)ctx;
    const struct remotes *all = w->c.cluster->remotes;
    const struct remote *r = remotes_find(all, w->place[rank].host);

    if (is_here(ctx, rank) || (r && r->shares_folder))
        return FILES_ARE_HERE;
    return all->folder ? FILES_ARE_FETCHED : FILES_STAY;
}

/* What ssh has encrypted so far must not travel without TLS. */
static bool
find_bypass(void *ctx, uint32_t rank, char *address, size_t cap)
{
    struct workers *w = *(struct workers **)ctx;
    const struct cluster *c = w->c.cluster;
    const struct remote *r = remotes_find(c->remotes, w->place[rank].host);
    char named[HOST_MAX_NAME + 1];
    const char *found;

    if (!r || !r->is_tunneled || c->remotes->tunnel != TUNNEL_AUTO ||
        c->options->insecure)
        return false;
    host_address(named, r->name);
    found = addr_is_external(r->reached) ? r->reached : named;
    if (!addr_is_external(found))
        return false;
    (void)str_printf(address, cap, "%s", found);
    return true;
}

static void
kill_worker(void *ctx, uint32_t rank)
{
    struct workers *w = *(struct workers **)ctx;

    launcher_kill_rank(w->launcher, rank, SIGKILL);
}

static const char *
get_host(void *ctx, uint32_t rank)
{
    return workers_describe_host(*(struct workers **)ctx, rank);
}

static void
describe_worker(void *ctx, uint32_t rank, char *to, size_t cap)
{
    struct workers *w = *(struct workers **)ctx;

    (void)str_printf(to, cap, "(%s): %s", workers_describe_host(w, rank),
                     launcher_describe(w->launcher, rank));
}

const struct coordinator_starter workers_starter = {
    .start = start_worker,
    .serve = start_server,
    .is_here = is_here,
    .get_host = get_host,
    .find_bypass = find_bypass,
    .is_known = is_known,
    .is_unreachable = is_unreachable,
    .is_seeking = is_seeking,
    .ping = ping_host,
    .get_files_way = get_files_way,
    .place = place_worker,
    .kill = kill_worker,
    .describe = describe_worker,
};

struct launcher *
workers_get_launcher(const struct workers *w)
{
    return w->launcher;
}

/* ---- life ---------------------------------------------------------------- */

struct workers *
workers_new(uv_loop_t *loop, const struct workers_config *c,
            const struct launch_handlers *h, void *ctx, struct err *err)
{
    const struct cluster_options *o = c->cluster->options;
    struct workers *w = mem_alloc(1, sizeof *w);

    if (!w) {
        err_nomem(err);
        return NULL;
    }
    w->c = *c;
    w->job.max = JSON_MAX_BYTES;
    w->local = mem_strdup(c->local);
    w->remote = mem_strdup(c->cluster->remote);
    w->data_dir = o->remote_data_dir ? mem_strdup(o->remote_data_dir) : NULL;
    w->ranks = c->job->program.is_ddp ? ranks_new(c->job, c->cluster) : NULL;
    if (c->program_env && c->cluster->hosts.n > 0 && !o->send_ebsp)
        w->package = bundle_hash_package();
    if (!w->local || !w->remote || (c->job->program.is_ddp && !w->ranks) ||
        (o->remote_data_dir && !w->data_dir))
        err_nomem(err);
    else if (job_dump_for_workers(c->job, &w->job, err) == 0)
        w->launcher = launcher_new(loop, &c->cluster->launch, h, ctx, err);
    if (w->launcher)
        launcher_set_tunnel_end(w->launcher, c->local_port, o->tls_always);
    if (w->launcher && place_all(w, err) == 0)
        return w;
    workers_free(w);
    return NULL;
}

void
workers_free(struct workers *w)
{
    if (!w)
        return;
    for (size_t i = 0; i < w->n; i++) {
        mem_free(w->place[i].host);
        free_settings(w->place[i].settings);
    }
    mem_free(w->place);
    launcher_free(w->launcher);
    ranks_free(w->ranks);
    buf_release(&w->job);
    mem_free(w->local);
    mem_free(w->remote);
    mem_free(w->data_dir);
    mem_free(w);
}
