/* SPDX-License-Identifier: Apache-2.0 */
/* The commands by which a launcher starts processes. */
#include "hosts/launch/process.h"

#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "hosts/launch/srun.h"
#include "hosts/launch/ssh.h"

#include <limits.h>
#include <unistd.h>

static const char *const worker[] = {"worker", "--join-from-stdin", NULL};

/* The child copies its arguments, so the texts need not outlive its start. */
struct texts {
    char port[8];
    char bundled[sizeof "~/" BUNDLE_CACHE "//ebsp" + BUNDLE_CAP_NAME];
    char here[PATH_MAX], tar[PATH_MAX];
    const char *parent[7];
};

/* Returns what a user types to run tar in a folder of the host.  Two shells
 * read the folder's name, and ssh begins in the home folder. */
static const char *
describe_tar(const struct process *p, const char *folder, char to[PATH_MAX])
{
    char *path = mem_printf("%s%s", *folder == '~' ? "." : "",
                            folder + (*folder == '~'));
    char *once = path ? str_quote(path) : NULL;
    char *twice = once ? str_quote(once) : NULL;

    (void)str_printf(to, PATH_MAX, "%s -- %s tar -C %s",
                     ssh_get_command(p->launcher->options.ssh), p->host,
                     twice ? twice : folder);
    mem_free(path);
    mem_free(once);
    mem_free(twice);
    return to;
}

static struct ssh_session
describe_session(const struct process *p, struct texts *t)
{
    static const char *const none[] = {NULL};
    static const char *const receiver[] = {"worker", "--receive", NULL};
    static const char *const taker[] = {"worker", "--take-env", NULL};
    static const char *const giver[] = {"worker", "--give", NULL};
    const struct launcher *l = p->launcher;
    const struct remotes *all = l->options.remotes;
    const char *ebsp = ssh_get_remote_path(l->options.ssh);

    if (p->remote->has_bundle) {
        (void)str_printf(t->bundled, sizeof t->bundled,
                         "~/" BUNDLE_CACHE "/%s/ebsp", all->bundle);
        ebsp = t->bundled;
    }
    if (p->step == REMOTE_INSTALL) {
        t->parent[0] = "--install";
        t->parent[1] = all->bundle;
        t->parent[2] = ebsp;
        t->parent[3] = all->needs_client ? "--has-client" : "--receive";
        return (struct ssh_session){t->parent, "sh", none, true};
    }
    if (p->step == REMOTE_SEND) {
        t->parent[0] = "--send";
        t->parent[1] = all->folder;
        return (struct ssh_session){t->parent, ebsp, receiver, true};
    }
    if (p->step == REMOTE_ENV) {
        t->parent[0] = "--give-env";
        t->parent[1] = all->python;
        t->parent[2] = p->remote->python ? p->remote->python : "";
        t->parent[3] = all->send_limit;
        t->parent[4] = p->remote->cards ? p->remote->cards : all->cards;
        return (struct ssh_session){t->parent, ebsp, taker, true};
    }
    if (p->step == REMOTE_FETCH) {
        (void)str_printf(t->here, sizeof t->here, "%s/files/%s", all->run,
                         p->host);
        t->parent[0] = all->has_run_failed ? "--fetch-failed" : "--fetch";
        t->parent[1] = t->here;
        t->parent[2] = remotes_get_folder(all, p->remote);
        t->parent[3] = p->remote->claim;
        t->parent[4] = all->fetch_limit;
        t->parent[5] = describe_tar(p, t->parent[2], t->tar);
        return (struct ssh_session){t->parent, ebsp, giver, false};
    }
    if (!has_session(p))
        return (struct ssh_session){NULL, ebsp, worker, false};
    (void)str_printf(t->port, sizeof t->port, "%u", l->tunnel_port);
    t->parent[0] = "--session";
    t->parent[1] = t->port;
    return (struct ssh_session){t->parent, ebsp, worker, false};
}

static const char **
make_remote_argv(const struct process *p, struct texts *t, struct err *err)
{
    static const char *const step[] = {"worker", "--join-from-stdin",
                                       "--pass-signals-on", NULL};
    const struct launch_options *o = &p->launcher->options;
    struct ssh_session session;

    if (is_step(p))
        return srun_argv(o->srun, p->host, step, err);
    if (!p->remote)
        return ssh_argv(o->ssh, p->host, p->ssh_path->way, worker, err);
    session = describe_session(p, t);
    return ssh_session_argv(o->ssh, p->host, p->ssh_path->way, &session, err);
}

static struct child *
start_near_end(struct process *p, const char *const *argv,
               const struct child_handlers *h, struct err *err)
{
    uv_loop_t *loop = p->launcher->loop;
    struct child *child;
    int theirs;

    p->session.watch =
        session_watch_new(loop, process_take_report, p, &theirs, err);
    if (!p->session.watch)
        return NULL;
    child = child_new_with(loop, argv, &theirs, 1, h, p, err);
    close(theirs);
    if (!child) {
        session_watch_close(p->session.watch);
        p->session.watch = NULL;
    }
    return child;
}

struct child *
process_start_child(struct process *p, const struct child_handlers *h,
                    struct err *err)
{
    static const char *const here[] = {"/proc/self/exe", "worker",
                                       "--join-from-stdin", NULL};
    struct texts texts = {0};
    const char **there = NULL;
    struct child *child;

    if (is_remote(p) && !(there = make_remote_argv(p, &texts, err)))
        return NULL;
    if (has_session(p))
        child = start_near_end(p, there, h, err);
    else
        child =
            child_new_with(p->launcher->loop, there ? there : here, p->shared,
                           p->join.shared ? JOIN_FDS : 0, h, p, err);
    mem_free(there);
    return child;
}
