/* SPDX-License-Identifier: Apache-2.0 */
/* The machines of a run: their names, how processes are started on them, and
 * the addresses at which they reach the coordinator. */
#ifndef EBSP_HOSTS_CLUSTER_CLUSTER_H
#define EBSP_HOSTS_CLUSTER_CLUSTER_H

#include "base/err.h"
#include "core/job/job.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/launch.h"
#include "hosts/launch/remote.h"
#include "hosts/launch/route.h"
#include "hosts/launch/slurm.h"

#include <stdint.h>
#include <stdio.h>

struct buf;
struct roster;
struct srun;
struct ssh;

struct cluster_options {
    const char *hosts, *ssh, *remote_path, *listen, *remote_data_dir;
    const char *const *send; /* what hosts get, ended by NULL; or NULL */
    const char *send_limit, *fetch_limit; /* as typed; NULL: the default */
    const char *resumed; /* the directory of the run that goes on, or NULL */
    uint32_t fanout;
    enum remote_tunnel tunnel;
    bool insecure, tls_always, push_data, send_ebsp, send_env;
    bool takes_joiners; /* as in struct hosts */
    bool is_supervised; /* the run lasts as long as the parent process */
    bool is_dry; /* nothing will be started: hosts need not be known here */
};
#define CLUSTER_OPTIONS_INIT                                                   \
    {                                                                          \
        .fanout = LAUNCH_FANOUT                                                \
    }

/* The words of --tunnel, in the order of enum remote_tunnel, and NULL. */
extern const char *const cluster_tunnel_words[];

/* Appends the options that are not part of the job: " --ssh ..." and so on. */
void cluster_add_options(const struct cluster_options *o, struct buf *to);

struct cluster {
    const struct cluster_options *options;
    struct hosts hosts; /* empty: any number of workers on this machine */
    bool *is_remote; /* [hosts.n]: on another machine: connects to `remote` */
    size_t *serving; /* hosts that have parameter servers; NULL: all */
    size_t n_serving;
    struct ssh *ssh;
    struct slurm slurm;      /* the allocation whose nodes are the hosts */
    struct srun *srun;       /* starts processes in it; NULL: no allocation */
    struct remotes *remotes; /* tunnels, and what the hosts are sent */
    json_t *known;           /* what hosts.json of the run has; or NULL */
    struct launch_options launch;
    char remote[ROUTE_CAP]; /* address of this machine to listen on for workers
                               on other machines; "": there are none */
    uint16_t remote_port;   /* 0: any */
    const struct roster *roster; /* of joiners that may call there; or NULL */
    struct err no_address; /* with is_dry: why a run would have no `remote` */
    struct err no_gpus;    /* why the GPUs of the allocation are not known */
};

/* Reads the job's hosts; sets the number of workers to the hosts' slots unless
 * the job sets it; checks that there are enough slots; finds the address of
 * this machine that the hosts connect to.  Resolves names, which may take a
 * while. */
int cluster_init(struct cluster *c, const struct cluster_options *o,
                 struct job *j, struct err *err);
/* Gives the job the limits of its hosts (max_batch), once the number of its
 * workers is final. */
int cluster_limit_batches(const struct cluster *c, struct job *j,
                          struct err *err);
/* ERR_CONFIG if the hosts have fewer slots than the job has workers. */
int cluster_check_room(const struct cluster *c, const struct job *j,
                       struct err *err);
/* Has the job a worker on this machine?  True, too, if its hosts are invalid.
 */
bool cluster_has_local_host(const struct job *j);
void cluster_release(struct cluster *c);

/* ---- Slurm (allocation.c) ------------------------------------------------ */

/* Takes the nodes, tasks and processors of the allocation when the job says
 * "slurm", or when it names no hosts and there is an allocation; else leaves
 * c->srun NULL.  Sets the job's workers and threads to match, unless the user
 * has set them on the command line. */
int cluster_take_allocation(struct cluster *c, struct job *j, struct err *err);
/* "srun ebsp ..." starts the command once for each task, but only the first one
 * may take the allocation.  In the other tasks this prints a note and returns
 * true; the command then ends with success. */
bool cluster_is_spare_task(const struct job *j, const char *command, FILE *to);
/* The address of this machine that a node connects to; "": the node is this
 * machine. */
int cluster_find_source(const char *node, char source[ROUTE_CAP],
                        struct err *err);
/* Prints a line about the allocation after `before`; nothing without one. */
void cluster_print_allocation(FILE *to, const char *before,
                              const struct cluster *c, const struct job *j);

/* ---- addresses and tunnels (addresses.c) --------------------------------- */

/* Sets is_remote and `remote`, and gives a tunnel to the hosts for which this
 * machine has no address. */
int cluster_find_addresses(struct cluster *c, struct err *err);
/* Returns whether this machine no longer has c->remote, and tunnels can take
 * its place; cluster_tunnel_all then gives one to each host that has used it.
 */
bool cluster_has_lost_address(const struct cluster *c);
int cluster_tunnel_all(struct cluster *c, struct err *err);
/* Checks a host that is not among the hosts of the run.  If its workers would
 * need an address on which the run does not listen, it gets a tunnel, or else
 * that is an error. */
int cluster_find(const struct cluster *c, const char *host, bool *is_remote,
                 struct err *err);

/* Writes the numeric address at which other hosts may reach host i, as far as
 * this machine knows it; else "".  Resolves names. */
void cluster_find_number(const struct cluster *c, size_t i, char to[ROUTE_CAP]);
/* Names what makes the workers of a job connect to each other, for a message;
 * NULL: they do not. */
const char *cluster_name_links(const struct job *j, bool has_peers);
#define CLUSTER_SERVERS "parameter servers" /* the name for their links */
bool cluster_has_several_hosts(const struct cluster *c, const struct job *j);

/* ---- hosts of earlier sessions (known.c) --------------------------------- */

/* Reads the hosts with which a resumed run has trained. */
int cluster_read_known(struct cluster *c, struct err *err);
bool cluster_is_known(const struct cluster *c, const char *host);
/* The address of this machine that such a host has connected to, "" for the
 * loopback.  False: it had a tunnel, or this machine has lost that address. */
bool cluster_recall_source(const struct cluster *c, const char *host,
                           char source[ROUTE_CAP]);
/* Stores these hosts and its own, when the training begins. */
int cluster_write_known(const struct cluster *c, const char *run,
                        struct err *err);

/* ---- what hosts are sent (supplies.c) ------------------------------------ */

/* Lists the files of --send and --send-ebsp, checks their limits, and finds the
 * Python of --send-env. */
int cluster_list_supplies(struct cluster *c, const struct job *j,
                          struct err *err);
/* Names the run directory, once it exists and before its workers start.  With
 * --send it also stores there how the hosts recognize the run. */
int cluster_set_run(const struct cluster *c, const char *run, struct err *err);
/* Returns the path of `inner` relative to the folder `outer`, "" for that
 * folder itself; free it with mem_free.  NULL: it does not lie inside. */
char *cluster_find_inside(const char *outer, const char *inner);
/* Replaces *env, a program's environment (job/program_env.h) or NULL, by that
 * for a host, with its own folder and interpreter.  The cluster owns it. */
int cluster_adapt_program(const struct cluster *c, const struct job *j,
                          const char *host, char **env, struct err *err);

/* ---- how hosts recognize a run (identity.c) ------------------------------ */

/* Sets c->remotes->identity and ->there, for a resumed run from its directory.
 * `first` is the first folder that is sent. */
int cluster_identify(const struct cluster *c, const char *first,
                     struct err *err);
/* Stores both in the run directory. */
int cluster_write_identity(const struct cluster *c, struct err *err);

/* ---- more ---------------------------------------------------------------- */

/* Call it before a process is started on a host.  Fails once with the error of
 * a probe that was waited for in vain there, so that nobody waits twice. */
int cluster_take_failure(const struct cluster *c, const char *host,
                         struct err *err);

/* Tests whether this machine can listen for workers on other machines;
 * ERR_SYS. */
int cluster_try_listen(const struct cluster *c, struct err *err);

/* Raises the limit of open files for n processes, on any machine, and if
 * possible for `most`; ERR_SYS, with the number, when that fails. */
int cluster_make_room(uint32_t n, uint32_t most, struct err *err);

#endif
