/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/files.h"

#include "base/fs.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/run/train.h"
#include "live/run/workers.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

/* A machine on which the lead has run. */
struct site {
    struct site *next; /* it has led before this one */
    bool is_joiner;
    char name[];
};

struct run_files {
    const struct train *t;
    const struct coordinator *coordinator;
    const struct workers *workers;
    struct log *log;
    struct site *site;   /* that of the present lead; NULL: none so far */
    uint32_t lead;       /* as it was last seen */
    uint64_t iterations; /* of that rank, when it became the lead */
    size_t n_hosts;
    const struct remote **host; /* whose files are fetched, by their "rank" */
};

struct run_files *
run_files_new(const struct train *t, const char *run,
              const struct coordinator *co, const struct workers *w,
              struct log *log, struct err *err)
{
    struct run_files *f;

    if (cluster_set_run(&t->cluster, run, err) != 0)
        return NULL;
    f = mem_alloc(1, sizeof *f);
    if (f)
        *f = (struct run_files){
            .t = t, .coordinator = co, .workers = w, .log = log};
    else
        err_nomem(err);
    return f;
}

void
run_files_free(struct run_files *f)
{
    if (!f)
        return;
    for (struct site *next; f->site; f->site = next) {
        next = f->site->next;
        mem_free(f->site);
    }
    mem_free(f->host);
    mem_free(f);
}

/* ---- the lead ------------------------------------------------------------ */

/* Takes the site out of the list, or makes a new one. */
static struct site *
take_site(struct run_files *f, const char *name, bool is_joiner)
{
    struct site **at = &f->site, *s;

    while (*at && strcmp((*at)->name, name) != 0)
        at = &(*at)->next;
    s = *at;
    if (s) {
        *at = s->next;
    } else if ((s = mem_alloc(1, sizeof *s + strlen(name) + 1))) {
        s->is_joiner = is_joiner;
        memcpy(s->name, name, strlen(name) + 1);
    }
    return s;
}

static const char *
describe_site(const struct site *s)
{
    return !s->is_joiner && host_is_local(s->name) ? "this machine" : s->name;
}

/* The first lead counts from the start of the training, so that a move is
 * announced even if that worker is lost in its first step. */
static bool
counts_as_lead(const struct run_files *f, const struct coordinator_worker *lead)
{
    struct coordinator_status st;

    if (!strcmp(lead->state, "starting") || !strcmp(lead->state, "vacant") ||
        !strcmp(lead->state, "absent"))
        return false;
    if (lead->iterations > 0 || f->site)
        return lead->iterations > 0;
    coordinator_get_status(f->coordinator, &st);
    return st.phase == COORDINATOR_TRAINING;
}

static void
note_lead(struct run_files *f, const struct coordinator_worker *lead)
{
    struct site *old = f->site, *s;
    const char *name;

    if (!counts_as_lead(f, lead))
        return;
    name = lead->is_joiner ? lead->host
                           : workers_describe_host(f->workers, lead->rank);
    if ((old && !strcmp(old->name, name)) ||
        !(s = take_site(f, name, lead->is_joiner)))
        return;
    s->next = f->site;
    f->site = s;
    if (old)
        log_warn(f->log, "run",
                 "the lead has moved from %s to %s (worker %u): the program "
                 "now evaluates and saves there",
                 describe_site(old), describe_site(s), lead->rank);
}

/* In an outage the lead passes from each silent worker to the next, and comes
 * back with the first.  So a move counts only when the new lead has made a
 * step, or has come to the end of the run. */
void
run_files_watch_lead(struct run_files *f)
{
    struct coordinator_worker lead;

    if (!f)
        return;
    coordinator_get_worker(f->coordinator, coordinator_get_lead(f->coordinator),
                           &lead);
    if (lead.rank != f->lead) {
        f->lead = lead.rank;
        f->iterations = lead.iterations;
    }
    if (!f->site || lead.iterations > f->iterations ||
        !strcmp(lead.state, "leaving"))
        note_lead(f, &lead);
}

void
run_files_note_program(struct run_files *f, uint32_t rank)
{
    struct coordinator_worker lead;

    if (!f || rank != coordinator_get_lead(f->coordinator))
        return;
    coordinator_get_worker(f->coordinator, rank, &lead);
    note_lead(f, &lead);
}

/* ---- the end ------------------------------------------------------------- */

static void
tell_host(const struct run_files *f, const struct remote *r, const char *why)
{
    const struct remotes *all = f->t->cluster.remotes;
    const char *folder = remotes_get_folder(all, r);

    remotes_note(all, *why != '\0',
                 "what the program has saved on %s is there, in %s%s%s",
                 r->name, folder ? folder : f->t->job.program.dir,
                 *why ? "; it was not fetched: " : "", why);
}

static void
on_line(void *ctx, uint32_t rank, const char *line)
{
    const struct run_files *f = ctx;

    log_info(f->log, "launch", "%s: %s", f->host[rank]->name, line);
}

static bool
has_led(const struct run_files *f, const struct remote *r)
{
    const struct site *s = f->site;

    while (s && strcmp(s->name, r->name) != 0)
        s = s->next;
    return s != NULL;
}

/* A lead may have saved its model outside of the folder that is fetched.  Any
 * other worker has at most a copy, or what it wrote before the training. */
static void
tell_of_fetched(const struct run_files *f, const struct remote *r)
{
    const struct remotes *all = f->t->cluster.remotes;
    const char *folder = remotes_get_folder(all, r);
    char here[PATH_MAX];
    bool is_empty =
        str_printf(here, sizeof here, "%s/files/%s", all->run, r->name) &&
        !fs_exists(here);

    if (!has_led(f, r)) {
        if (!is_empty)
            remotes_note(all, false,
                         "%s was never the lead, so prefer the lead's "
                         "files to these",
                         r->name);
    } else if (is_empty)
        remotes_note(all, false,
                     "no file has come from %s on %s; what the program has "
                     "saved outside that folder is on that host",
                     folder, r->name);
    else
        remotes_note(all, false,
                     "if the program has saved anything outside of %s, that is "
                     "still on %s",
                     folder, r->name);
}

static void
on_fetched(void *ctx, uint32_t rank, uint32_t life, enum err_code code,
           const char *how)
{
    const struct run_files *f = ctx;

    (void)life;
    if (code == ERR_OK)
        tell_of_fetched(f, f->host[rank]);
    else
        tell_host(f, f->host[rank], how);
}

static int
start_fetch(struct run_files *f, struct launcher *l, struct remote *r,
            struct err *err)
{
    const struct remote **more = mem_resize(f->host, f->n_hosts, f->n_hosts + 1,
                                            sizeof(struct remote *));
    const struct join j = {.rank = (uint32_t)f->n_hosts};

    if (!more)
        return err_nomem(err);
    f->host = more;
    f->host[f->n_hosts++] = r;
    r->step = REMOTE_FETCH;
    return launch_start(l, r->name, &j, NULL, err);
}

/* Any worker may have written files, not only a lead. */
static void
fetch_all(struct run_files *f, uv_loop_t *loop)
{
    static const struct launch_handlers handlers = {.on_line = on_line,
                                                    .on_exit = on_fetched};
    const struct cluster *c = &f->t->cluster;
    struct err failure = ERR_INIT;
    struct launcher *l = NULL;

    if (f->t->signal)
        err_set(&failure, ERR_FAIL, "the run was interrupted");
    else
        l = launcher_new(loop, &c->launch, &handlers, f, &failure);
    for (struct remote *r = c->remotes->first; r; r = r->next) {
        struct err err = failure;

        if (f->t->signal && !has_led(f, r))
            continue; /* a resumed run fetches its files */
        if (r->has_worked && !r->shares_folder &&
            (!l || start_fetch(f, l, r, &err) != 0))
            tell_host(f, r, err.text);
    }
    while (l && launcher_get_running(l) > 0)
        uv_run(loop, UV_RUN_ONCE);
    launcher_free(l);
}

/* A joiner does not tell the run its folder. */
static void
tell_site(const struct run_files *f, const struct site *s)
{
    const struct remotes *all = f->t->cluster.remotes;
    const struct remote *r = remotes_find(all, s->name);

    if (s->is_joiner && s == f->site)
        remotes_note(all, true,
                     "%s was the lead at the end, so the program's last files "
                     "are on that machine, in the folder in which ebsp join "
                     "was started; those here may be older",
                     s->name);
    else if (s->is_joiner)
        remotes_note(
            all, false,
            "%s was the lead for a while: what the program has saved "
            "then is in the folder in which ebsp join was started there",
            s->name);
    else if (r && !r->shares_folder && !all->folder)
        tell_host(f, r, "");
}

void
run_files_bring_home(struct run_files *f, uv_loop_t *loop, bool has_failed)
{
    if (!f)
        return;
    f->t->cluster.remotes->has_run_failed = has_failed;
    fflush(stdout); /* the result first, when both go to the same file */
    if (f->t->cluster.remotes->folder)
        fetch_all(f, loop);
    for (const struct site *s = f->site; s; s = s->next)
        tell_site(f, s);
    if (f->site && f->site->next && !f->site->is_joiner)
        remotes_note(f->t->cluster.remotes, true,
                     "the lead has moved during the run: the program's last "
                     "files are those of %s",
                     describe_site(f->site));
}
