/* SPDX-License-Identifier: Apache-2.0 */
/* Starts worker processes on this machine, over SSH and by Slurm, and reports
 * how they end.
 *
 * A process is started and sends a greeting with its version (wire/join.h).  If
 * it has the same protocol, it is sent its join; from then on the coordinator
 * deals with it until it ends.  When this process ends, however suddenly, all
 * of them end, as far as their hosts can be reached.
 *
 * A worker over SSH outlasts its ssh connection (session/session.h).
 *
 * Over SSH a start may take several logins.  A host first gets what it has to
 * be sent (launch/remote.h), and a process that cannot connect back is started
 * again in a tunnel.  The handlers hear only of the last login.  On a host
 * whose next step is REMOTE_FETCH that is the only one, and its success is
 * ERR_OK. */
#ifndef EBSP_HOSTS_LAUNCH_LAUNCH_H
#define EBSP_HOSTS_LAUNCH_LAUNCH_H

#include "base/err.h"
#include "net/io/loop.h"
#include "net/wire/join.h"

struct launcher;
struct remotes;
struct srun;
struct ssh;

#define LAUNCH_FANOUT     16
#define LAUNCH_MAX_FANOUT 1024

struct launch_options {
    const struct ssh *ssh;   /* how other hosts are reached without Slurm */
    const struct srun *srun; /* allocation of Slurm, used instead; or NULL */
    uint32_t fanout;         /* how many may be starting at once, >= 1 */
    /* Tunnels and what is sent to hosts; borrowed.  NULL: neither. */
    struct remotes *remotes;
};

struct launch_handlers {
    /* A line that a worker (or ssh) has printed; safe for a terminal. */
    void (*on_line)(void *ctx, uint32_t rank, const char *line);
    /* Instead of that for an agent: what its program prints, unchanged. */
    void (*on_output)(void *ctx, uint32_t rank, bool is_stderr,
                      const char *bytes, size_t n);
    /* A scheduler has sent this signal to a worker: the job will end.  May be
     * NULL. */
    void (*on_signal)(void *ctx, uint32_t rank, int signum);
    /* An agent has given its program one of the n GPUs of its host.  May be
     * NULL. */
    void (*on_gpu)(void *ctx, uint32_t rank, size_t n, const char *name);
    /* A worker's process has ended, or could not be started: once for each
     * launch_start that has returned 0, never from within a call below.  `life`
     * is that of the join, which tells a replaced process from its successor.
     * `code` is the exit status for a run that ends because of it.  `how` is
     * for users: "killed by signal 9 (Killed)" with the last lines it printed,
     * and the host when it is not this one.  launch_start may be called in
     * it. */
    void (*on_exit)(void *ctx, uint32_t rank, uint32_t life, enum err_code code,
                    const char *how);
    /* Instead of all these for launch_ping; may be NULL without that. */
    void (*on_ping)(void *ctx, uint32_t rank, bool has_answered);
    /* Has the run stopped listening?  A knock that fails then says nothing
     * about the way from its host.  May be NULL. */
    bool (*is_closed)(void *ctx);
};

/* Copies handlers and options, borrows *options->ssh. */
struct launcher *launcher_new(uv_loop_t *loop,
                              const struct launch_options *options,
                              const struct launch_handlers *h, void *ctx,
                              struct err *err);
/* Names the listener on the loopback at which tunnels end, and whether it uses
 * TLS.  Call it before the first start if options->remotes is set. */
void launcher_set_tunnel_end(struct launcher *l, uint16_t port, bool tls);
/* Names the run by a number that a resume keeps.  A worker then ends those on
 * its host that an earlier launcher of the run has lost. */
void launcher_set_run(struct launcher *l, uint64_t run);
/* Starts j->rank on a host (HOST_LOCAL: here, this same executable), or queues
 * it when `fanout` processes are starting.  The join's strings are borrowed
 * until on_exit.  An earlier process of this rank is killed.  With j->shared a
 * process on this machine inherits the descriptors `shared` as JOIN_FD_PARAMS
 * and following; they are copied. */
int launch_start(struct launcher *l, const char *host, const struct join *j,
                 const int shared[JOIN_FDS], struct err *err);
/* Finds out whether a host answers, in the way in which a worker is started
 * there.  The processes of the rank are left alone. */
int launch_ping(struct launcher *l, const char *host, uint32_t rank,
                struct err *err);
/* Returns whether the newest process of a rank has sent its greeting and was
 * sent its join. */
bool launcher_has_joined(const struct launcher *l, uint32_t rank);
/* Returns the port on its host's loopback at which the tunnel of that process
 * begins; 0: it has none. */
uint16_t launcher_get_tunnel_port(const struct launcher *l, uint32_t rank);
/* Returns whether that process has lost its ssh connection, and a new one is
 * being tried. */
bool launcher_is_seeking(const struct launcher *l, uint32_t rank);
/* Describes the state of the newest process of a rank, for users. */
const char *launcher_describe(const struct launcher *l, uint32_t rank);
/* Writes text to stdin of the newest process of a rank, which must have joined:
 * the questions for a process with the task JOIN_PROBE. */
int launcher_send(struct launcher *l, uint32_t rank, const char *text,
                  struct err *err);
/* Sends a signal to the newest process of a rank, if it has one.  A process on
 * another host is killed, whatever the signal. */
void launcher_kill_rank(struct launcher *l, uint32_t rank, int signal);
void launcher_kill(struct launcher *l, int signal); /* all */
/* Tells the processes on this machine to outlive a signal: see JOIN_STAY. */
void launcher_ask_to_stay(struct launcher *l);
/* Counts processes that have not ended, including queued ones. */
uint32_t launcher_get_running(const struct launcher *l);
/* Closes stdin of all processes, after which they exit by themselves. */
void launcher_close_stdin(struct launcher *l);
/* Only when no process is left. */
void launcher_free(struct launcher *l);

#endif
