/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a policy goes together with a job and the way it is run.  A plugin
 * does not see the job, and tells what it does only by doing it.  So the checks
 * look at its actions: in a rehearsal before any process starts, and again
 * during the run, for an action that the rehearsal has not brought about.
 * job/refusals/ has the table of all that is refused. */
#ifndef EBSP_CORE_JOB_POLICY_FIT_H
#define EBSP_CORE_JOB_POLICY_FIT_H

#include <stdint.h>

struct err;
struct exchange;
struct exchange_member;
struct job;
struct policy_host_release;
struct policy_lib;

/* What computes in the workers. */
enum engine_kind {
    ENGINE_NETWORK,
    ENGINE_PROGRAM,
    ENGINE_LOCKSTEP,
    ENGINE_DDP,
    ENGINE_MODELS
};
/* Where the parameters live: in the coordinator, in parameter servers, in
 * workers that mix them, in programs that keep them equal by sums of the
 * coordinator or by those of parameter servers, in the ranks of PyTorch's
 * DistributedDataParallel, or in the coordinator with one stage of them in each
 * worker.  Several models have a store each in the coordinator. */
enum placement_kind {
    PLACEMENT_CENTRAL,
    PLACEMENT_SERVERS,
    PLACEMENT_PEERS,
    PLACEMENT_PROGRAMS,
    PLACEMENT_SUMS,
    PLACEMENT_STAGES,
    PLACEMENT_DDP,
    PLACEMENT_MODELS
};

struct run_mode {
    enum engine_kind engine;
    enum placement_kind placement;
    bool has_devices; /* see job/devices.h */
};

/* ERR_CONFIG if the job has a key that does not go with its "pipeline". */
int policy_fit_check_stages(const struct job *j, struct err *err);
/* ERR_CONFIG if a job with "models", or one of these, has a key that does not
 * go with several models. */
int policy_fit_check_models(const struct job *j, struct err *err);
/* The "faults" of a model give way to the run's before its job is read.  But a
 * defence that they ask for must not go silently, so it is ERR_CONFIG. */
int policy_fit_check_own_faults(const struct job *model, struct err *err);
/* Fails if a program cannot run under a policy that `divides` mini-batches, or
 * under one that deals them. */
int policy_fit_check_program(const struct job *j, bool divides,
                             struct err *err);

/* The mode of a live run before its policy exists.  A decentralized policy then
 * changes the placement to PLACEMENT_PEERS. */
struct run_mode policy_fit_get_mode(const struct job *j, bool has_servers);
/* The EBSP_CAN_* that the engine or the placement cannot offer. */
uint64_t policy_fit_get_lacks(struct run_mode mode);
/* The name of the one that lacks them, or NULL. */
const char *policy_fit_get_lacking(struct run_mode mode);
/* Is there any release that policy_fit_check_release refuses? */
bool policy_fit_limits_releases(struct run_mode mode);
/* ERR_POLICY if the engine or the placement cannot carry out this release. */
int policy_fit_check_release(const struct job *j, struct run_mode mode,
                             const struct policy_host_release *how,
                             struct err *err);

/* ERR_CONFIG if the job sets a key that the engine would ignore. */
int policy_fit_check_engine(const struct job *j, struct run_mode mode,
                            struct err *err);
/* ERR_CONFIG if the job rules out a policy with one central model, a
 * decentralized one, this order, or what the exchange does to this member. */
int policy_fit_check_central(const struct job *j, struct err *err);
int policy_fit_check_peers(const struct job *j, struct err *err);
int policy_fit_check_order(const struct job *j,
                           const struct policy_host_release *how,
                           struct err *err);
int policy_fit_check_exchange(const struct job *j, const struct exchange *x,
                              const struct exchange_member *m,
                              bool is_computing, struct err *err);
/* ERR_CONFIG if the job rules out a policy that mixes models, through the
 * server or between workers. */
int policy_fit_check_mix(const struct job *j, struct err *err);
/* ERR_CONFIG if the job rules out a policy that never packs its mixes. */
int policy_fit_check_unpacked(const struct job *j, struct err *err);

/* What a rehearsal shows of a policy. */
struct policy_traits {
    bool has_peers;       /* it is decentralized */
    bool has_local_steps; /* it orders them in lockstep, whatever the links */
};

/* policy_rehearsal.c: makes all these checks before any process starts. */
int policy_fit_rehearse(const struct job *j, const struct policy_lib *lib,
                        bool has_servers, struct policy_traits *traits,
                        struct err *err);

#endif
