/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/preflight.h"

#include "base/err.h"
#include "core/job/plugin.h"
#include "core/job/policy_fit.h"
#include "core/policy/watchdog.h"
#include "live/run/invite.h"
#include "live/run/servers.h"
#include "live/run/train.h"
#include "live/run/tunnels.h"
#include "live/run/workers.h"

#include <stdarg.h>
#include <stdio.h>

#define MAX_NOTE 8192 /* bytes of a line */

void
preflight_note(const struct train *t, const char *fmt, ...)
{
    const struct run_options *o = t->options;
    char line[MAX_NOTE];
    va_list ap;

    if (!o->handlers->on_note)
        return;
    va_start(ap, fmt);
    (void)vsnprintf(line, sizeof line, fmt, ap);
    va_end(ap);
    o->handlers->on_note(o->ctx, line);
}

static int
check_enough(const struct job *j, struct err *err)
{
    if (j->faults.min_workers <= j->workers)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "at least %u workers are wanted (faults.min_workers), "
                   "but only %u are started",
                   j->faults.min_workers, j->workers);
}

/* Checks the resources that the run needs on this machine. */
static int
check_system(struct train *t, struct err *err)
{
    const struct job *j = &t->job;

    if (cluster_try_listen(&t->cluster, err) != 0 ||
        views_listen(&t->views, &t->options->views, err) != 0)
        return -1;
    return cluster_make_room(
        j->workers + t->servers,
        faults_max_workers(&j->faults, j->workers) + t->servers, err);
}

int
preflight_check(struct train *t, struct err *err)
{
    static const struct watchdog_limits limits = WATCHDOG_LIMITS;
    struct policy_traits traits;

    if (check_enough(&t->job, err) != 0 || invite_prepare(t, err) != 0 ||
        servers_choose(&t->cluster, &t->job, &t->servers, err) != 0 ||
        (!t->options->cluster.is_dry && check_system(t, err) != 0))
        return -1;
    if (t->cluster.no_address.code != ERR_OK)
        preflight_note(t, "ebsp: warning: %s", t->cluster.no_address.text);
    workers_share_cpus(&t->cluster, &t->job);
    if (job_open_policy(&t->job, &t->policy, err) != 0 ||
        watchdog_start(&limits, err) != 0)
        return -1;
    if (t->policy.ignored_version)
        preflight_note(t,
                       "ebsp: warning: the option \"version\" is ignored: "
                       "policy \"%s\" always acts as its version %s",
                       t->policy.p.name, t->policy.p.version);
    if (policy_fit_rehearse(&t->job, &t->policy, t->servers > 0, &traits,
                            err) != 0 ||
        program_expect_local_steps(&t->job, traits.has_local_steps, err) != 0)
        return -1;
    t->has_peers = traits.has_peers;
    return tunnels_prepare(t, err);
}
