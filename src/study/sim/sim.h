/* SPDX-License-Identifier: Apache-2.0 */
/* Discrete-event simulation of a run in virtual time: the policy plugin and
 * host of the coordinator, with a model of computing, communication and the
 * coordinator in place of machines. */
#ifndef EBSP_STUDY_SIM_SIM_H
#define EBSP_STUDY_SIM_SIM_H

#include "core/policy/host.h"
#include "core/speed/speed.h"

#include <stdint.h>

struct err;
struct job;
struct learner;
struct learners;
struct log;
struct policy_lib;

/* The network between workers and the coordinator.  A transfer takes
 * latency_ns, and occupies the coordinator's link, which all workers share, for
 * bytes / rate.  Each direction has its own link.  For exchanges between
 * workers each of them has such links, too. */
struct sim_net {
    int64_t latency_ns;
    double bytes_per_s;              /* 0: unlimited */
    uint64_t push_bytes, pull_bytes; /* without compression */
    int64_t apply_ns; /* time that the coordinator needs for an update */
};

/* The part of the path that belongs to one worker, for each direction. */
struct sim_path {
    int64_t latency_ns;
    double bytes_per_s; /* 0: unlimited */
};

/* A worker that is lost for good when this many samples are applied. */
struct sim_loss {
    uint64_t samples;
    uint32_t worker;
};

struct sim_config {
    uint32_t n; /* workers */
    const struct policy_lib *policy;
    struct speeds *speeds;
    double unit_ns; /* of the speeds' numbers; 0: a millisecond */
    struct sim_net net;
    const struct sim_path *path; /* [n], of each worker; may be NULL */
    const struct sim_loss *loss; /* [n_losses] */
    size_t n_losses;
    uint64_t iterations; /* in total; a learner has its own count */
    uint32_t batch;      /* samples of a mini-batch, at least 1 */
    double fixed; /* as in speed_size_factor, for policies that choose sizes */
    uint64_t seed;
    struct learner *learner; /* computes real gradients; may be NULL */
    const struct job *job;   /* has the codecs; NULL: the learner's, or none */
    /* For a `job` with "models", in the place of `learner`.  Speeds and bytes
     * are then those of its largest model. */
    struct learners *learners;
    struct log *log; /* for the policy; may be NULL */
    /* Called after an event that made an update, under a decentralized policy
     * after each snapshot; may be NULL. */
    int (*on_update)(void *ctx, int64_t now_ns, struct err *err);
    void *ctx;
};

struct sim_result {
    double seconds; /* virtual time */
    uint64_t iterations, samples, updates, dropped, events;
    uint64_t bytes_pushed, bytes_pulled, lost;
    uint64_t caught; /* lost workers that were removed for a false push */
    uint64_t bytes_exchanged; /* between workers */
    double waiting_share;     /* of the time that workers were present */
    double link_share;        /* of that time: they only pushed or pulled */
    double mean_staleness;
    uint64_t max_staleness, max_gap;
    uint64_t histogram[POLICY_HOST_HISTOGRAM];
    uint64_t supersteps;                       /* noted by the policy */
    double superstep_ms, superstep_iterations; /* means */
    double longest_superstep_ms;
};

int sim_run(const struct sim_config *c, struct sim_result *r, struct err *err);

#endif
