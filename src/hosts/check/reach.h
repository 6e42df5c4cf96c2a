/* SPDX-License-Identifier: Apache-2.0 */
/* Tries before a run begins whether workers can connect to its parameter
 * servers, or to each other: with a process on each host, started as a worker
 * is, and the addresses and encryption of the run. */
#ifndef EBSP_HOSTS_CHECK_REACH_H
#define EBSP_HOSTS_CHECK_REACH_H

#include <stddef.h>
#include <stdint.h>

struct cluster;
struct err;
struct job;

/* A host that workers connect to. */
struct reach_host {
    size_t host;     /* index in cluster->hosts */
    size_t n_closed; /* hosts with workers that cannot connect to it */
    size_t from;     /* the first of these hosts */
    char names[200]; /* of these hosts, as many as fit */
    char why[200];   /* why that one cannot connect */
};

struct reach {
    struct reach_host *v;
    size_t n;
};
#define REACH_INIT                                                             \
    {                                                                          \
        NULL, 0                                                                \
    }

/* n: parameter servers, on the hosts in turn.  Tries all links at the same
 * time.  A host on which no process starts counts as open: the run will report
 * its error.  Tries nothing when all processes run on this machine (r->n is 0
 * then), nor when a host turns out to need a tunnel. */
int reach_try(struct reach *r, const struct cluster *c, const struct job *j,
              uint32_t n, struct err *err);
/* Like reach_try, but tries the links between all ordered pairs of hosts that
 * have workers. workers[i] is the number of workers on host i. */
int reach_try_workers(struct reach *r, const struct cluster *c,
                      const struct job *j, const uint32_t *workers,
                      struct err *err);
/* Starts a process on each host with workers, and tries no link.  Afterwards
 * c->remotes knows the hosts that need a tunnel, and the hosts have what they
 * are to be sent.  If one could not be sent it, that is the error. */
int reach_visit(const struct cluster *c, const struct job *j, struct err *err);
/* Starts a process on each bare host but "local", and sets n_gpus[i] to the
 * number of GPUs that the job's program sees on host i.  The entry of a host
 * that does not answer stays as it is: the run will report its error. */
int reach_count_gpus(const struct cluster *c, const struct job *j,
                     uint32_t *n_gpus, struct err *err);
void reach_release(struct reach *r);

/* The first host that some workers cannot reach, or NULL. */
const struct reach_host *reach_find_closed(const struct reach *r);

#endif
