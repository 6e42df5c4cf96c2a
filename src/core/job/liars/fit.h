/* SPDX-License-Identifier: Apache-2.0 */
/* What "emulate.lie", "aggregate" and "faults.verify" do not go together with.
 * job/policy_fit.c makes these checks among its own.  They give ERR_CONFIG. */
#ifndef EBSP_CORE_JOB_LIARS_FIT_H
#define EBSP_CORE_JOB_LIARS_FIT_H

struct err;
struct job;
struct policy_host_release;

/* Names the key for which the coordinator must get each push whole, or returns
 * NULL. */
const char *liars_get_defence(const struct job *j);

/* Says why the job cannot run in lockstep, or returns NULL. */
const char *liars_refuse_lockstep(const struct job *j);
/* Checks the keys against the rest of the job. */
int liars_check_job(const struct job *j, struct err *err);
/* The policy mixes models, through the server or between workers. */
int liars_check_mix(const struct job *j, struct err *err);
int liars_check_order(const struct job *j,
                      const struct policy_host_release *how, struct err *err);

#endif
