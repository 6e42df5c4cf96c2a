/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/cluster/cluster.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/limits.h"
#include "base/os/shell.h"
#include "hosts/launch/srun.h"
#include "hosts/launch/ssh.h"

#include <string.h>

const char *const cluster_tunnel_words[] = {"auto", "always", "never", NULL};

void
cluster_add_options(const struct cluster_options *o, struct buf *to)
{
    const struct {
        const char *name, *value;
    } given[] = {{"--ssh", o->ssh},
                 {"--remote-path", o->remote_path},
                 {"--listen", o->listen},
                 {"--tunnel", o->tunnel == TUNNEL_AUTO
                                  ? NULL
                                  : cluster_tunnel_words[o->tunnel]},
                 {"--send-limit", o->send_limit},
                 {"--fetch-limit", o->fetch_limit},
                 {"--remote-data-dir", o->remote_data_dir}};

    for (size_t i = 0; o->send && o->send[i]; i++) {
        buf_adds(to, " --send ");
        shell_add_word(to, o->send[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(given); i++)
        if (given[i].value) {
            buf_addf(to, " %s ", given[i].name);
            shell_add_word(to, given[i].value);
        }
    buf_addf(to, "%s%s%s%s", o->push_data ? " --push-data" : "",
             o->send_env    ? " --send-env"
             : o->send_ebsp ? " --send-ebsp"
                            : "",
             o->insecure ? " --insecure" : "",
             o->tls_always ? " --tls always" : "");
}

/* ---- hosts and the job --------------------------------------------------- */

/* "host:2" or {"host": "host", "slots": 2} */
static int
read_host(struct hosts *h, const struct jcur *at, struct err *err)
{
    static const char *const keys[] = {"host", "slots", "max_slots", NULL};
    const char *name = NULL;
    struct err why = ERR_INIT;
    int64_t slots = 1, most = 0;
    int r;

    if (json_is_string(at->v)) {
        r = hosts_parse_list(h, json_string_value(at->v), &why);
    } else {
        if (jcur_object(at, keys, err) != 0 ||
            jcur_str(at, "host", &name, err) != 0 ||
            jcur_int_or(at, "max_slots", 1, HOSTS_MAX_SLOTS, &most, err) != 0)
            return -1;
        if (most > 0)
            slots = most;
        if (jcur_int_or(at, "slots", 1, HOSTS_MAX_SLOTS, &slots, err) != 0)
            return -1;
        r = hosts_add(h, name, (uint32_t)slots, (uint32_t)most, &why);
    }
    return r == 0 ? 0 : jcur_fail(at, err, "%s", why.text);
}

static int
read_hosts(struct hosts *h, const struct job *j, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), all = jcur_key(&root, "hosts");
    size_t n;

    if (!jcur_has(&root, "hosts"))
        return 0;
    if (jcur_array(&all, 1, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++) {
        struct jcur at = jcur_at(&all, i);

        if (read_host(h, &at, err) != 0)
            return -1;
    }
    return 0;
}

bool
cluster_has_local_host(const struct job *j)
{
    struct err ignored = ERR_INIT;
    struct hosts h = {0};
    bool has = read_hosts(&h, j, &ignored) != 0 || h.n == 0;

    for (size_t i = 0; i < h.n; i++)
        has |= host_is_local(h.v[i].name);
    hosts_release(&h);
    return has;
}

int
cluster_check_room(const struct cluster *c, const struct job *j,
                   struct err *err)
{
    const struct hosts *h = &c->hosts;
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "workers");
    struct err why = ERR_INIT;

    if (h->n == 0 ||
        hosts_check_room(h, hosts_count_own(h, j->workers), &why) == 0)
        return 0;
    return jcur_fail(&at, err, "%s", why.text);
}

/* For a program the hosts may yet get a slot for each of their GPUs. */
static int
fit_workers(const struct cluster *c, struct job *j, struct err *err)
{
    const char *origin = json_doc_origin(&j->doc, "workers");

    if (c->hosts.n > 0 && origin && strcmp(origin, "default") == 0)
        return job_set_workers(j, c->hosts.n_slots, "hosts", err);
    return job_is_program(j) ? 0 : cluster_check_room(c, j, err);
}

/* Writes the limits of the hosts as those of their workers. */
static int
write_limits(const struct hosts *h, uint32_t n, struct buf *to, struct err *err)
{
    uint32_t *at = mem_alloc(n, sizeof *at);
    int r = at ? hosts_deal(h, n, at, err) : err_nomem(err);

    for (uint32_t rank = 0; at && r == 0 && rank < n; rank++)
        if (h->v[at[rank]].max_batch > 0)
            buf_addf(to, "%u:%u;", rank, h->v[at[rank]].max_batch);
    mem_free(at);
    return r == 0 ? buf_ok(to, err) : -1;
}

/* The limits of a stored job may name workers that a resumed run lacks. */
int
cluster_limit_batches(const struct cluster *c, struct job *j, struct err *err)
{
    const struct hosts *h = &c->hosts;
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r = 0;

    if (json_doc_origin(&j->doc, "max_batch") &&
        max_batch_check_ranks(&j->program.max_batch, j->workers, err) != 0)
        return err_wrap(err, "--max-batch");
    if (h->n > 0)
        r = write_limits(h, hosts_count_own(h, j->workers), &text, err);
    if (r == 0 && text.len > 0)
        r = job_is_program(j)
                ? max_batch_add(&j->program.host_max_batch, text.data, err)
                : err_set(err, ERR_CONFIG,
                          "max_batch= behind a host is for the programs of "
                          "\"ebsp run -p balance\", not for a job with layers");
    buf_release(&text);
    return r;
}

/* ---- life ---------------------------------------------------------------- */

/* srun carries no tunnel, and its nodes share their files. */
static int
make_remotes(struct cluster *c, struct err *err)
{
    const struct cluster_options *o = c->options;

    if (c->srun && (o->tunnel == TUNNEL_ALWAYS || o->send || o->send_ebsp))
        return err_set(
            err, ERR_USAGE,
            "--tunnel always, --send, --send-env and --send-ebsp are for hosts "
            "that ssh reaches, not for an allocation of Slurm");
    c->remotes = mem_alloc(1, sizeof *c->remotes);
    if (!c->remotes)
        return err_nomem(err);
    c->remotes->tunnel = c->srun ? TUNNEL_NEVER : o->tunnel;
    c->launch.remotes = c->srun ? NULL : c->remotes;
    return 0;
}

int
cluster_init(struct cluster *c, const struct cluster_options *o, struct job *j,
             struct err *err)
{
    unsigned port = 0;

    memset(c, 0, sizeof *c);
    c->options = o;
    c->hosts.takes_joiners = o->takes_joiners;
    c->ssh = ssh_new(o->ssh, o->remote_path, err);
    if (!c->ssh || cluster_take_allocation(c, j, err) != 0 ||
        (!c->srun &&
         (read_hosts(&c->hosts, j, err) != 0 || fit_workers(c, j, err) != 0)))
        goto fail;
    c->launch = (struct launch_options){
        .ssh = c->ssh, .srun = c->srun, .fanout = o->fanout};
    c->is_remote = mem_alloc(c->hosts.n, sizeof *c->is_remote);
    if (!c->is_remote) {
        err_nomem(err);
        goto fail;
    }
    if (make_remotes(c, err) != 0 || cluster_list_supplies(c, j, err) != 0 ||
        (o->listen && route_parse(o->listen, c->remote, &port, err) != 0) ||
        cluster_read_known(c, err) != 0 || cluster_find_addresses(c, err) != 0)
        goto fail;
    c->remote_port = (uint16_t)port;
    return 0;
fail:
    cluster_release(c);
    return -1;
}

void
cluster_release(struct cluster *c)
{
    if (c->remotes)
        remotes_release(c->remotes);
    mem_free(c->remotes);
    json_decref(c->known);
    hosts_release(&c->hosts);
    mem_free(c->is_remote);
    mem_free(c->serving);
    ssh_free(c->ssh);
    srun_free(c->srun);
    slurm_release(&c->slurm);
    memset(c, 0, sizeof *c);
}

int
cluster_take_failure(const struct cluster *c, const char *host, struct err *err)
{
    struct remote *r = remotes_find(c->remotes, host);

    if (!r || r->failure.code == ERR_OK)
        return 0;
    err_set(err, r->failure.code, "%s", r->failure.text);
    err_clear(&r->failure);
    return -1;
}

int
cluster_try_listen(const struct cluster *c, struct err *err)
{
    if (!*c->remote || route_try_listen(c->remote, c->remote_port, err) == 0)
        return 0;
    return c->options->listen ? err_wrap(err, "--listen") : -1;
}

/* Per process: three pipes, a connection, and shared memory or the socket of
 * its ssh session.  This process itself has 16, and starting a process takes a
 * few more for a moment. */
#define FILES_EACH 5
#define FILES_OWN  32
/* Unauthenticated connections, ebsp ctl, checkpoints. */
#define FILES_MORE 512

int
cluster_make_room(uint32_t n, uint32_t most, struct err *err)
{
    uint64_t need = (uint64_t)n * FILES_EACH + FILES_OWN;
    uint64_t want = (uint64_t)most * FILES_EACH + FILES_OWN + FILES_MORE;

    if (limits_raise_files(need, want, err) == 0)
        return 0;
    return err_wrap(err, "%u worker%s", n, n == 1 ? "" : "s");
}
