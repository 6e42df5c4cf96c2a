/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/invite.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "core/rundir/outputs.h"
#include "live/run/preflight.h"
#include "live/run/train.h"
#include "net/io/auth.h"

#include <string.h>

/* ---- before the run ------------------------------------------------------ */

static int
check_options(const struct train *t, struct err *err)
{
    const struct run_options *o = t->options;

    if (t->job.program.is_ddp)
        return err_set(err, ERR_USAGE,
                       "--invite does not work with --ddp: PyTorch's process "
                       "group has fixed ranks that must reach each other, and "
                       "no keys; let the script call ebsp.join, see "
                       "ebsp-python(7)");
    if (o->cluster.insecure)
        return err_set(err, ERR_USAGE,
                       "--insecure: joiners always connect in TLS");
    return o->invite ? invitation_check_target(o->invite, err) : 0;
}

/* Finds the address that packets to other networks would leave from, by asking
 * for the way to addresses that are reserved for documentation. */
static int
find_outward_address(char to[ROUTE_CAP], struct err *err)
{
    bool is_loopback;

    if (route_source("192.0.2.1", to, &is_loopback, NULL) == 0 ||
        route_source("2001:db8::1", to, &is_loopback, NULL) == 0)
        return 0;
    return err_set(err, ERR_SYS,
                   "--invite: this machine has no default route; which of its "
                   "addresses are joiners to connect to: --listen ADDRESS");
}

/* A resumed run stays where its joiners look for it, unless the options say
 * otherwise.  A forwarded port mostly has the same number on both sides. */
static int
choose_address(struct train *t, const struct endpoint *advertised,
               struct err *err)
{
    const struct endpoint *before = &t->roster.listen;
    struct cluster *c = &t->cluster;

    if (c->remote_port == 0)
        c->remote_port = before->port ? before->port : advertised->port;
    if (*c->remote)
        return 0;
    if (!*before->host)
        return find_outward_address(c->remote, err);
    str_printf(c->remote, sizeof c->remote, "%s", before->host);
    return 0;
}

/* The advertised address follows the one to listen on, unless it has been given
 * now or for an earlier session.  Port 0 stands for the one to listen on. */
static void
choose_advertised(struct roster *r, const struct endpoint *given)
{
    if (*given->host)
        r->advertised = *given;
    else if (r->advertised.port == r->listen.port &&
             strcmp(r->advertised.host, r->listen.host) == 0)
        r->advertised = (struct endpoint){0};
}

int
invite_prepare(struct train *t, struct err *err)
{
    const struct run_options *o = t->options;
    struct endpoint given = {0};

    if (!o->cluster.takes_joiners)
        return o->advertise
                   ? err_set(err, ERR_USAGE, "--advertise needs --invite FILE")
                   : 0;
    if (o->advertise && !endpoint_parse(&given, o->advertise))
        return err_set(err, ERR_USAGE,
                       "--advertise: expected HOST[:PORT], as in "
                       "example.org:4711 or [2001:db8::7]:4711, got \"%s\"",
                       o->advertise);
    if (check_options(t, err) != 0 ||
        (train_get_old_dir(t) && roster_exists(train_get_old_dir(t)) &&
         roster_load(&t->roster, train_get_old_dir(t), err) != 0) ||
        choose_address(t, &given, err) != 0)
        return -1;
    choose_advertised(&t->roster, &given);
    t->cluster.roster = &t->roster;
    return 0;
}

/* ---- its start ----------------------------------------------------------- */

/* Returns the number of this run's invitation in the file, or 0. */
static uint32_t
find_own(const struct roster *r, const char *path, struct invitation *v)
{
    const struct roster_invitation *known =
        invitation_load(v, path, NULL) == 0
            ? roster_find_invitation(r, v->number)
            : NULL;

    return known && auth_is_equal(known->secret, v->secret) ? v->number : 0;
}

/* A revoked invitation is not replaced, because whoever was to stay out may be
 * able to read the file. */
static int
write_invitation(struct train *t, const char *run, struct err *err)
{
    const char *path = t->options->invite, *obstacle = NULL;
    struct roster *r = &t->roster;
    struct invitation v;
    int x = 0;

    /* This check comes so late because the file may lie in the new run. */
    if (outputs_check_one(path, NULL, err) != 0)
        return err_wrap(err, "--invite");
    if (find_own(r, path, &v))
        obstacle = roster_get_obstacle(roster_find_invitation(r, v.number),
                                       clock_real_ns() / NS_PER_S);
    else
        x = roster_invite(r, 0, 0, &v, err);
    v.at = r->advertised;
    if (x == 0)
        x = roster_save(r, run, err);
    if (x == 0 && invitation_save(&v, path, err) != 0)
        x = err_wrap(err, "--invite");
    if (x == 0 && obstacle)
        preflight_note(t,
                       "%s: warning: the invitation in %s is %s; \"ebsp ctl "
                       "RUN invite FILE\" makes another",
                       t->options->command, path, obstacle);
    auth_wipe(&v, sizeof v);
    return x;
}

static void
announce(const struct train *t)
{
    const struct run_options *o = t->options;
    uint32_t n =
        t->job.workers - hosts_count_own(&t->cluster.hosts, t->job.workers);
    char at[ENDPOINT_CAP], *file = o->invite ? str_quote(o->invite) : NULL;

    endpoint_format(at, &t->roster.advertised);
    if (n > 0)
        preflight_note(t, "%s: waiting for %u worker%s to join at %s",
                       o->command, n, n == 1 ? "" : "s", at);
    else
        preflight_note(t, "%s: more workers may join at %s", o->command, at);
    if (file)
        preflight_note(t, "%s: on a machine with a copy: ebsp join %s%s%s",
                       o->command, file, job_is_program(&t->job) ? " -- " : "",
                       job_is_program(&t->job) ? t->job.program.text : "");
    mem_free(file);
}

int
invite_begin(struct train *t, const char *run, uint16_t port, struct err *err)
{
    struct roster *r = &t->roster;

    if (!t->options->cluster.takes_joiners)
        return 0;
    str_printf(r->listen.host, sizeof r->listen.host, "%s", t->cluster.remote);
    r->listen.port = port;
    if (!*r->advertised.host)
        r->advertised = r->listen;
    if (r->advertised.port == 0)
        r->advertised.port = port;
    if ((t->options->invite ? write_invitation(t, run, err)
                            : roster_save(r, run, err)) != 0)
        return -1;
    if (!t->options->quiet)
        announce(t);
    return 0;
}
