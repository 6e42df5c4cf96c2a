/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/recovery.h"

#include "base/log.h"
#include "base/mem.h"
#include "live/run/servers.h"
#include "live/run/workers.h"

#include <string.h>

/* ---- the session that ends ----------------------------------------------- */

static bool
may_return(const struct recovery *r, const struct train *t)
{
    return t->job.faults.on_loss == ON_LOSS_REPLACE &&
           r->n_returns < t->job.faults.max_restarts;
}

bool
recovery_is_wanted(const struct recovery *r, const struct train *t,
                   const struct coordinator *co)
{
    struct coordinator_setback s = coordinator_get_setback(co);

    if (s.kind == SETBACK_STEPS)
        return true;
    if (s.kind == SETBACK_WORKERS)
        return may_return(r, t);
    if (t->job.faults.on_loss == ON_LOSS_ABORT)
        return false;
    if (s.kind == SETBACK_SAVER)
        return r->n_lost_savers < t->job.faults.max_restarts &&
               (t->servers > 0 || t->cluster.hosts.n > 1);
    return s.kind == SETBACK_SERVER;
}

static int
note_workers(struct recovery *r, const struct train *t,
             const struct coordinator *co, const struct workers *w)
{
    uint32_t n_own = hosts_count_own(&t->cluster.hosts, t->job.workers);
    int x = 0;

    json_decref(r->added);
    json_decref(r->removed);
    r->added = json_array();
    r->removed = json_array();
    for (uint32_t i = 0; i < coordinator_get_worker_count(co); i++) {
        enum rank_request asked = coordinator_get_request(co, i);

        if (asked == RANK_ADDED)
            x |= json_array_append_new(
                r->added, json_string(workers_describe_host(w, i)));
        if (asked != RANK_UNCHANGED && i < n_own)
            x |= json_array_append_new(r->removed, json_integer(i));
    }
    return x;
}

/* The workers start again in a later training. */
static int
plan_repetition(struct recovery *r, const struct train *t,
                const struct coordinator *co, struct log *log)
{
    uint32_t n_own = hosts_count_own(&t->cluster.hosts, t->job.workers);
    bool has_dropped = false;
    int x = 0;

    log_warn(log, "run",
             "%s\nthe workers start again, and go through the earlier "
             "trainings without computing them",
             coordinator_get_failure(co)->text);
    r->found = coordinator_get_findings(co);
    json_decref(r->dropped);
    r->dropped = json_array();
    for (uint32_t i = 0; i < coordinator_get_worker_count(co); i++) {
        if (!coordinator_has_dropped(co, i))
            continue;
        has_dropped = true;
        if (!may_return(r, t) && i < n_own)
            x |= json_array_append_new(r->dropped, json_integer(i));
    }
    r->n_returns += has_dropped;
    return x;
}

static int
move_servers(struct train *t, uint64_t lost, const char *why, struct log *log,
             struct err *err)
{
    const char *host[JOB_MAX_SERVERS];
    struct buf names = BUF_INIT(1 << 16);
    size_t n = 0;
    int x = 0;

    for (uint32_t k = 0; k < t->servers; k++) {
        size_t i = 0;

        host[n] = servers_get_host(&t->cluster, k);
        while (strcmp(host[i], host[n]) != 0)
            i++;
        n += i == n && (lost >> k & 1);
    }
    for (size_t i = 0; i < n && x == 0 && t->servers > 0; i++) {
        buf_addf(&names, "%s%s", i == 0 ? " on " : ", ", host[i]);
        x = servers_leave_out(&t->cluster, &t->job, host[i], &t->servers, err);
    }
    if (x == 0)
        log_warn(log, "servers",
                 "%s\nthe workers start again, without parameter servers%s",
                 why, t->servers > 0 && names.len > 0 ? names.data : "");
    buf_release(&names);
    return x;
}

int
recovery_plan(struct recovery *r, struct train *t, const char *run,
              const struct coordinator *co, const struct workers *w,
              struct log *log, struct err *err)
{
    struct coordinator_setback s = coordinator_get_setback(co);
    const char *why = coordinator_get_failure(co)->text;
    bool has_moved = cluster_has_lost_address(&t->cluster);
    struct coordinator_status st;

    if (has_moved) /* a tunnel leads to no parameter server */
        s.servers = UINT64_MAX;
    if (!r->run)
        r->run = mem_strdup(run);
    if (!r->run || note_workers(r, t, co, w) != 0)
        return err_nomem(err);
    if ((s.kind == SETBACK_WORKERS || s.kind == SETBACK_STEPS) &&
        plan_repetition(r, t, co, log) != 0)
        return err_nomem(err);
    if (s.kind == SETBACK_SAVER) {
        r->n_lost_savers++;
        log_warn(log, "run",
                 "%s\nthe workers start again, so that a program saves the "
                 "final model",
                 why);
    }
    if (((s.kind == SETBACK_SERVER || (has_moved && t->servers > 0)) &&
         move_servers(t, s.servers, why, log, err) != 0) ||
        (has_moved && cluster_tunnel_all(&t->cluster, err) != 0))
        return -1;
    coordinator_get_status(co, &st);
    if (st.updates > r->updates) {
        r->updates = st.updates;
        r->samples = st.samples;
    }
    r->options = *t->options;
    r->options.views.metrics_port = t->views.port;
    r->is_due = true;
    return 0;
}

/* ---- the next session ---------------------------------------------------- */

int
recovery_prepare(struct recovery *r, struct train *t, struct err *err)
{
    struct jcur model = {.doc = &t->job.doc, .v = r->model};

    r->is_due = false;
    if (r->model && program_take_model(&t->job, &model, err) != 0)
        return -1;
    r->options.resume = r->run;
    r->options.is_restarted |= r->has_begun;
    t->options = &r->options;
    buf_clear(&t->last_lines);
    if (t->cluster.roster) /* its joiners keep calling this port */
        t->cluster.remote_port = t->roster.listen.port;
    return views_listen(&t->views, &r->options.views, err);
}

void
recovery_restore_workers(const struct recovery *r, struct coordinator *co,
                         struct log *log)
{
    struct err why = ERR_INIT;
    uint32_t rank;

    for (size_t i = 0; i < json_array_size(r->added); i++)
        (void)coordinator_add_worker(
            co, json_string_value(json_array_get(r->added, i)), &rank, &why);
    for (size_t i = 0; i < json_array_size(r->removed); i++) {
        rank = (uint32_t)json_integer_value(json_array_get(r->removed, i));
        (void)coordinator_remove_worker(co, rank, &why);
    }
    for (size_t i = 0; i < json_array_size(r->dropped); i++)
        coordinator_leave_out(
            co, (uint32_t)json_integer_value(json_array_get(r->dropped, i)));
    if (why.code != ERR_OK)
        log_warn(log, "run", "a request of ebsp ctl no longer holds: %s",
                 why.text);
}

static unsigned long long
count_lost(uint64_t before, uint64_t now)
{
    return before > now ? before - now : 0;
}

void
recovery_note_begin(struct recovery *r, const struct coordinator *co,
                    const char *checkpoint, struct log *log)
{
    struct coordinator_status st;

    coordinator_get_status(co, &st);
    if (r->has_begun)
        log_warn(log, "run",
                 "the run goes on from %s, and repeats %llu update%s (%llu "
                 "samples)",
                 checkpoint ? checkpoint : "its start",
                 count_lost(r->updates, st.updates),
                 r->updates == st.updates + 1 ? "" : "s",
                 count_lost(r->samples, st.samples));
    r->has_begun = true;
    r->updates = r->samples = 0;
}

void
recovery_release(struct recovery *r)
{
    json_decref(r->added);
    json_decref(r->removed);
    json_decref(r->dropped);
    json_decref(r->model);
    mem_free(r->run);
}
