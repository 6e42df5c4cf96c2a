/* SPDX-License-Identifier: Apache-2.0 */
/* A launcher and its processes, for the files that make up the launcher. */
#ifndef EBSP_HOSTS_LAUNCH_PROCESS_H
#define EBSP_HOSTS_LAUNCH_PROCESS_H

#include "base/os/machine.h"
#include "hosts/launch/gate.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/launch.h"
#include "hosts/launch/remote.h"
#include "hosts/launch/session/watch.h"
#include "hosts/launch/ssh.h"
#include "hosts/launch/ssh_path.h"
#include "net/io/child.h"

#include <string.h>

enum state {
    QUEUED,
    ASKING,    /* "ssh -G" runs, to find the path to the host */
    STARTING,  /* no greeting yet */
    SUPPLYING, /* its host is sent ebsp or the folder, or gives files back */
    JOINED
};

/* What the near end of a session has reported (session/session.h). */
struct process_session {
    struct session_watch *watch;  /* NULL: the child is no near end */
    bool has_begun;               /* the worker outlasts its ssh from now on */
    uint16_t tunnel_port;         /* of the far end; 0: none */
    bool is_silent;               /* no ssh reaches the worker at present */
    bool has_failed;              /* a new one has, since then */
    bool has_ended;               /* without an exit status */
    char why[SESSION_CAP_REPORT]; /* it is silent, or has ended */
};

enum { GATE_OF_HOST, GATE_OF_JUMP, N_GATES };

struct process {
    struct launcher *launcher;
    struct process *prev, *next; /* in order of launch_start */
    struct join
        join; /* strings borrowed; the key is wiped once it is not needed */
    enum state state;
    bool is_ping;         /* it gets no join, and only has to greet */
    bool has_answer;      /* from its host, so far */
    bool owes_echo;       /* it has greeted; see JOIN_ECHO */
    bool cancelled;       /* it starts no further session */
    int shared[JOIN_FDS]; /* descriptors, until it is started; or -1 */
    struct child *child;  /* NULL while QUEUED */
    const struct ssh_path *ssh_path; /* NULL: not known yet */
    uv_timer_t *wait;                /* delays a QUEUED process; or NULL */
    int n_retries;                   /* after failures of ssh (retries.c) */
    bool has_broken_off;             /* ssh has died in one of its transfers */
    int n_lines;                     /* while STARTING */
    struct err
        refused; /* why it was killed before it joined, or never starts */
    struct remote *remote;      /* of a host that ssh reaches; or NULL */
    enum remote_step step;      /* what `child` does */
    struct gate *gate[N_GATES]; /* NULL: it has none, or not yet */
    bool has_turn;              /* one of its logins is being tried */
    bool logs_in_alone;         /* no other was, when that began */
    struct process_session session;
    char host[];
};

struct launcher {
    uv_loop_t *loop;
    struct launch_options options;
    struct launch_handlers h;
    void *ctx;
    struct process *first, *last;
    uint32_t n, n_starting; /* n_starting: ASKING or STARTING */
    struct ssh_paths ssh_paths;
    bool is_starting;
    uint16_t tunnel_port; /* of the listener at which tunnels end */
    bool tunnel_tls;
    char network[MACHINE_CAP_NETWORK]; /* of this process */
    uint64_t id;                       /* random */
    char session[JOIN_SESSION_CAP];    /* for struct join */
    char padding[JOIN_ECHO_BYTES + 1];
};

static inline bool
is_remote(const struct process *p)
{
    return strcmp(p->host, HOST_LOCAL) != 0;
}

static inline bool
is_step(const struct process *p)
{
    return is_remote(p) && p->launcher->options.srun;
}

/* Only a tunnel is worth a session to a probe, and a ping gets no join. */
static inline bool
has_session(const struct process *p)
{
    return p->remote && !is_step(p) && p->step == REMOTE_WORK && !p->is_ping &&
           (p->join.task != JOIN_PROBE || p->remote->is_tunneled);
}

/* Has the loop start the queued processes that can begin by now. */
void launcher_wake(struct launcher *l);
/* A session_report_fn for a process (reports.c). */
void process_take_report(void *ctx, enum session_report kind, const char *text);
/* Starts the child for p->step: here, by srun or by ssh (command.c). */
struct child *process_start_child(struct process *p,
                                  const struct child_handlers *h,
                                  struct err *err);
/* Its child has ended so.  Returns the reason to start that again, or NULL
 * (retries.c). */
const char *process_judge_retry(struct process *p, int status, int signal);
/* Appends how its child has ended, and returns the exit status for a run that
 * ends because of it (explain.c). */
enum err_code process_explain_end(const struct process *p, int64_t status,
                                  int signal, struct buf *how);

/* ---- answers.c ----------------------------------------------------------- */

/* Records whether its host has answered. */
void process_note_answer(struct process *p, bool has_answer);
/* Its child has ended.  Returns the gate at which its login has failed, or
 * NULL. */
const struct gate *process_judge_login(struct process *p, int status,
                                       int signal);
/* Makes the queued processes behind that gate end with this code and text. */
void process_share_failure(const struct process *p, const struct gate *g,
                           enum err_code code, const char *how);
/* False: it stays queued for *delay_ms, and ends then if `refused` is set. */
bool process_may_log_in(struct process *p, int64_t *delay_ms);

/* ---- turns.c ------------------------------------------------------------- */

/* Gives a process whose path is known its gates, and asks for its first login.
 * False: out of memory. */
bool turn_find_gates(struct process *p);
/* The process needs a login, which may fail although earlier ones have not. */
void turn_ask(const struct process *p);
/* Returns whether it has to wait for the result of another login. */
bool turn_is_taken(const struct process *p);
/* Returns the refusal that bars one of its gates at present, or NULL. */
const struct err *turn_find_refusal(const struct process *p);
/* Returns the nanoseconds until its gates are neither barred nor paused. */
int64_t turn_get_wait(const struct process *p);
void turn_begin(struct process *p);
/* Each of these ends the turn, if there is one; the first without a result. */
void turn_end(struct process *p);
void turn_note_success(struct process *p);
/* Returns the gate at which the login has failed; NULL: it has none. */
const struct gate *turn_note_failure(struct process *p,
                                     const struct ssh_words *said);

/* ---- delays.c ------------------------------------------------------------ */

/* Sets the child's alarm for the echo if it owes one, else for the greeting. */
void process_set_limit(const struct process *p);
/* Ends the wait for the echo, and returns whether this line is it. */
bool process_take_echo(struct process *p, enum child_stream from,
                       const char *line);
/* Sets the error of a process whose alarm has come. */
void process_explain_delay(const struct process *p, struct err *why);
/* As launcher_describe. */
const char *process_describe(const struct process *p);

#endif
