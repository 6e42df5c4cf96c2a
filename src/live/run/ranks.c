/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/ranks.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/job.h"
#include "hosts/cluster/cluster.h"
#include "net/wire/join.h"

/* Rank 0 listens on one of these ports.  They lie below those that Linux gives
 * to outgoing connections, and below the 29500 of torchrun. */
#define FIRST_PORT 20000
#define N_PORTS    9000

struct ranks {
    const struct job *job;
    uint32_t id; /* of the run */
    char **text; /* the launcher reads each after its process has started */
    size_t n;
    /* For JOIN_MASTER; "": all hosts are this machine. */
    char master[HOST_MAX_NAME + 1 + 2 * ROUTE_CAP];
};

/* Rank 0 is on the first host. */
static void
describe_master(struct ranks *r, const struct cluster *c)
{
    char name[HOST_MAX_NAME + 1], number[ROUTE_CAP];

    cluster_find_number(c, 0, number);
    host_address(name, c->hosts.v[0].name);
    (void)str_printf(r->master, sizeof r->master, "%s %s %s",
                     host_is_local(c->hosts.v[0].name) ? number : name, number,
                     c->remote);
}

struct ranks *
ranks_new(const struct job *job, const struct cluster *c)
{
    struct ranks *r = mem_alloc(1, sizeof *r);

    if (!r)
        return NULL;
    *r = (struct ranks){.job = job, .id = (uint32_t)(clock_now_ns() / 1000)};
    if (c->hosts.n > 1 && *c->remote)
        describe_master(r, c);
    return r;
}

/* Each restart takes the next port, because the old rank 0 may still listen. */
static int
add_variables(const struct ranks *r, struct ranks_hosts hosts,
              const struct join *j, json_t *env)
{
    bool is_spread = hosts.n > 1 && *r->master;
    const struct {
        const char *name;
        uint32_t value;
    } numbers[] = {
        {"RANK", j->rank},
        {"WORLD_SIZE", r->job->workers},
        {"LOCAL_RANK", j->local_rank},
        {"LOCAL_WORLD_SIZE", j->local_workers},
        {"GROUP_RANK", hosts.own},
        {"GROUP_WORLD_SIZE", hosts.n},
        {"ROLE_RANK", j->rank},
        {"ROLE_WORLD_SIZE", r->job->workers},
        {"MASTER_PORT", FIRST_PORT + (r->id + j->life) % N_PORTS},
        {"TORCHELASTIC_RUN_ID", r->id},
        {"TORCHELASTIC_RESTART_COUNT", j->life},
        {"TORCHELASTIC_MAX_RESTARTS", r->job->faults.max_restarts},
    };
    /* The hook serves the store (python/ebsp/_ddp/store.py).  An empty name of
     * the error file is what torchrun gives when it keeps no logs. */
    const struct {
        const char *name, *value;
    } texts[] = {
        {is_spread ? JOIN_MASTER : "MASTER_ADDR",
         is_spread ? r->master : "127.0.0.1"},
        {"ROLE_NAME", "default"},
        {"TORCHELASTIC_USE_AGENT_STORE", "True"},
        {"TORCHELASTIC_ERROR_FILE", ""},
        {"TORCHELASTIC_SIGNALS_TO_HANDLE", "SIGTERM,SIGINT,SIGHUP,SIGQUIT"},
    };
    json_t *all = json_object();
    int failed = 0;

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        failed |= json_object_set_new(all, texts[i].name,
                                      json_string(texts[i].value));
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        failed |= json_object_set_new(all, numbers[i].name,
                                      json_sprintf("%u", numbers[i].value));
    failed |= json_object_update_missing(env, all);
    json_decref(all);
    return failed;
}

int
ranks_describe(struct ranks *r, struct ranks_hosts hosts, struct join *j,
               struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char **more = mem_resize(r->text, r->n, r->n + 1, sizeof *more);
    json_t *v;
    size_t len;
    int status;

    if (!more)
        return err_nomem(err);
    r->text = more;
    v = json_loads(j->program_env, 0, NULL);
    status = add_variables(r, hosts, j, json_object_get(v, "env")) == 0
                 ? json_dump(v, 0, &text, err)
                 : err_nomem(err);
    json_decref(v);
    j->program_env = r->text[r->n++] = buf_take(&text, &len);
    return status;
}

void
ranks_free(struct ranks *r)
{
    if (!r)
        return;
    for (size_t i = 0; i < r->n; i++)
        mem_free(r->text[i]);
    mem_free(r->text);
    mem_free(r);
}
