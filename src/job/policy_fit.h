/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a job and a policy go together.  A plugin does not see the job, and
 * tells what it does only by doing it.  So the checks look at its actions. */
#ifndef EBSP_JOB_POLICY_FIT_H
#define EBSP_JOB_POLICY_FIT_H

#include <stdbool.h>
#include <stdint.h>

struct err;
struct exchange;
struct exchange_member;
struct job;
struct policy_host_release;
struct policy_lib;

/* The EBSP_CAN_* that a live run of the job cannot offer. */
uint64_t policy_fit_get_lacks(const struct job *j, bool has_servers);
/* Is it an installed policy that chooses the size of mini-batches?  Of other
 * plugins the coordinator learns that from their first such order. */
bool policy_fit_chooses_sizes(const char *spec);

/* ERR_CONFIG if the job rules out a policy with one central model, this order,
 * or what the exchange does to this member. */
int policy_fit_check_central(const struct job *j, struct err *err);
int policy_fit_check_order(const struct job *j,
                           const struct policy_host_release *how,
                           struct err *err);
int policy_fit_check_exchange(const struct job *j, const struct exchange *x,
                              const struct exchange_member *m,
                              bool is_computing, struct err *err);

/* Finds these conflicts before any process starts: creates the policy, and
 * leads a decentralized one through its first steps. */
int policy_fit_rehearse(const struct job *j, const struct policy_lib *lib,
                        bool has_servers, bool *has_peers, struct err *err);

#endif
