/* SPDX-License-Identifier: Apache-2.0 */
/* What is known about the hosts that ssh reaches: which of them need a tunnel,
 * and what each of them still has to be sent.  It outlives a launcher, so that
 * a run profits from what was found out before it. */
#ifndef EBSP_HOSTS_LAUNCH_REMOTE_H
#define EBSP_HOSTS_LAUNCH_REMOTE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"
#include "hosts/launch/send/bundle.h"
#include "hosts/launch/send/claim.h"
#include "hosts/launch/send/request.h"
#include "hosts/launch/send/send.h"

struct child;
struct gate;

enum remote_tunnel { TUNNEL_AUTO, TUNNEL_ALWAYS, TUNNEL_NEVER };

/* What an ssh session does on a host, in the order in which it is done. */
enum remote_step {
    REMOTE_INSTALL,
    REMOTE_SEND,
    REMOTE_ENV,
    REMOTE_WORK,
    REMOTE_FETCH
};

struct remote {
    struct remote *next;
    enum remote_step step; /* the next one */
    bool is_busy;          /* another step than REMOTE_WORK is running */
    char progress[160];    /* of that step; or "" */
    unsigned n_progress;   /* such lines so far, one for each second */
    bool is_tunneled;
    char reached[64];    /* its address, as its end of a tunnel says; or "" */
    bool is_unreachable; /* the last ssh that has ended did not log in */
    bool is_known;       /* an earlier session has trained with this name */
    struct err failure;  /* of a probe; see cluster_take_failure */
    bool has_worked;     /* a program was started there */
    bool shares_folder;  /* that program runs in the user's own folder */
    bool has_bundle;     /* its ebsp is the one that was sent */
    const char *dir;     /* receives the folder; NULL: remotes.there does */
    const char *python;  /* its python=, or NULL */
    char *cards;         /* for environment_task; NULL: those of `remotes` */
    char *env;           /* the interpreter that --send-env has made; or NULL */
    char *program_env;   /* as it is on this host; NULL: not made yet */
    char *copy; /* the copy of the folder that it has chosen; or NULL */
    char claim[CLAIM_CAP]; /* the name of this process' claim on that copy */
    char *placed_env; /* program_env for copy and env; NULL: not made yet */
    char name[];
};

struct remotes {
    struct remote *first;
    struct gate *gates; /* of the hosts and of their jump hosts */
    enum remote_tunnel tunnel;
    /* What needs connections between the hosts, so that no further host may
     * get a tunnel: "--ddp"; or NULL. */
    const char *links_for;
    char bundle[BUNDLE_CAP_NAME]; /* name of the one to send; "": none */
    bool needs_client; /* an ebsp without libebsp.so and package will not do */
    /* The folder that holds all that is sent, here and on a host; or NULL. */
    char *folder, *there;
    json_t *names, *links;      /* see job/env/copy.h */
    char *python;               /* whose packages the hosts get; or NULL */
    char *cards;                /* for environment_task, with `python` */
    char *inside;               /* the program's folder, relative to these */
    struct buf manifest;        /* of that folder, as a block */
    struct send_names left_out; /* of it, and a program may miss them */
    bool has_told_left_out;
    bool has_run_failed;                  /* whose files are fetched */
    const char *send_limit, *fetch_limit; /* for send_limit_parse */
    char *run;                /* the run directory; NULL: there is none */
    struct send_run identity; /* of that run, or of this command */
    /* Returns a program's environment for r->copy and r->env; free it with
     * mem_free. */
    char *(*place)(const struct remotes *all, const struct remote *r,
                   const char *env, struct err *err);
    bool has_told; /* the user knows of tunnels */
    /* For the user; or NULL. */
    void (*on_note)(void *ctx, bool is_warning, const char *text);
    /* More has been sent to a host.  NULL: notes tell the user of that. */
    void (*on_supply)(void *ctx);
    void *ctx;
};

/* Adds the host if it is new.  NULL: out of memory. */
struct remote *remotes_get(struct remotes *all, const char *host);
/* NULL: nothing is known about the host. */
struct remote *remotes_find(const struct remotes *all, const char *host);
bool remotes_is_tunneled(const struct remotes *all, const char *host);
/* Returns the name of a host with a tunnel, or NULL. */
const char *remotes_find_tunneled(const struct remotes *all);
bool remotes_have_supplies(const struct remotes *all);
/* The host's copy of the folder; NULL: the host uses the job's folder. */
const char *remotes_get_folder(const struct remotes *all,
                               const struct remote *r);
void remotes_note(const struct remotes *all, bool is_warning, const char *fmt,
                  ...) __attribute__((format(printf, 3, 4)));
/* Returns whether the line tells the progress or the result of the host's step.
 */
bool remotes_take_line(const struct remotes *all, struct remote *r,
                       const char *line);
/* Gives the sender for the host its input.  It also tells the user, once, what
 * is not sent with the folder. */
int remotes_write_request(struct remotes *all, struct remote *r,
                          struct child *sender, struct err *err);
/* Points *env, a program's environment or NULL, at the copy that the host has
 * chosen, and at its new interpreter.  That may be later than the start of a
 * process was asked for. */
int remotes_place_program(const struct remotes *all, struct remote *r,
                          char **env, struct err *err);
/* Tells the user that a host needs a tunnel, unless another one did before. */
void remotes_note_tunnel(struct remotes *all, const char *host);
/* ERR_SYS: the host has or needs a tunnel, though all->links_for is set. */
int remotes_refuse_tunnel(const struct remotes *all, const char *host,
                          struct err *err);
/* Records that the host's step is done, with this exit status.  False: the
 * status means a failure, or no step follows. */
bool remotes_finish_step(const struct remotes *all, struct remote *r,
                         int status);
void remotes_release(struct remotes *all);

#endif
