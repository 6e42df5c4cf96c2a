/* SPDX-License-Identifier: Apache-2.0 */
/* The workers of a run: their hosts, the settings they get, and how their
 * processes are started. */
#ifndef EBSP_LIVE_RUN_WORKERS_H
#define EBSP_LIVE_RUN_WORKERS_H

#include "hosts/launch/launch.h"
#include "live/coordinator/coordinator.h"

#include <stdint.h>

struct buf;
struct cluster;
struct emulation;
struct err;
struct job;
struct workers;

/* Everything is borrowed. */
struct workers_config {
    const struct job *job; /* effective */
    uint64_t data_hash;    /* hash of its data set */
    char *program_env;     /* of its program, or NULL */
    bool is_resumed;       /* from a checkpoint */
    bool is_policy_open;   /* the user has chosen none */
    struct script_seeds script_seeds;
    const struct cluster *cluster;
    const uint8_t *key; /* JOIN_KEY_BYTES */
    const char *local;  /* for workers here: the coordinator's address */
    uint16_t local_port, remote_port;
    const struct emulation *emulation; /* read each time a worker is started */
    int64_t zero_ns;                   /* when the run began */
    bool served; /* parameter servers hold the parameters */
    bool echo;   /* workers do not compute */
    bool is_quiet;
};

/* Makes waiting threads sleep at once when workers have more threads than there
 * are processors, unless the environment sets OMP_WAIT_POLICY.  Threads spin by
 * default while they wait; there that takes time from the threads that they
 * wait for, and a run can be ten times slower.  Call it before any thread is
 * started. */
void workers_share_cpus(const struct cluster *c, const struct job *j);

/* Assigns the ranks of the job to hosts; starts no process. */
struct workers *workers_new(uv_loop_t *loop, const struct workers_config *c,
                            const struct launch_handlers *h, void *ctx,
                            struct err *err);
/* Call it only when no process is running. */
void workers_free(struct workers *w);

/* For the coordinator, which is created before the workers because they need
 * its address: the context is a struct workers **. */
extern const struct coordinator_starter workers_starter;

/* "local", or the host's name; "" for a rank without a host. */
const char *workers_describe_host(const struct workers *w, uint32_t rank);
/* Notes that the program of a rank has these of its host's n GPUs.  Once the
 * GPUs of all workers on that host are known, it describes in `line` those that
 * it has not described before. */
void workers_note_gpu(struct workers *w, uint32_t rank, size_t n,
                      const char *name, struct buf *line);
/* The launcher of the processes, for launcher_get_running and so on. */
struct launcher *workers_get_launcher(const struct workers *w);

#endif
