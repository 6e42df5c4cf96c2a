/* SPDX-License-Identifier: Apache-2.0 */
/* Checks whether every sample of every epoch was applied exactly once, from the
 * events of a run alone, over all its sessions.  Updates after the checkpoint
 * from which a session resumes do not count. */
#ifndef EBSP_CHAOS_SAMPLE_AUDIT_H
#define EBSP_CHAOS_SAMPLE_AUDIT_H

#include "rundir/event.h"

struct err;
struct sample_audit;

struct sample_audit *sample_audit_new(struct err *err);
void sample_audit_free(struct sample_audit *o);
/* -1: the events contradict each other (ERR_FAIL, with the contradiction), or
 * are malformed (ERR_CONFIG). */
int sample_audit_take(struct sample_audit *o, const struct event *e,
                      struct err *err);
/* After the last event.  n: training samples.  complete: all epochs are done,
 * so no sample may be missing; else samples may only not be applied twice. -1
 * with the first error, in ERR_FAIL.  *applied: mini-batches that count. */
int sample_audit_check(struct sample_audit *o, uint64_t n, uint32_t epochs,
                       bool complete, size_t *applied, struct err *err);
/* Like sample_audit_check, for shards that each repeat at their own pace. Only
 * the total number of samples is known then. */
int sample_audit_check_repeated(struct sample_audit *o, uint64_t total,
                                bool complete, size_t *applied,
                                struct err *err);
/* The events of a run in lockstep name no samples, so none can be checked. */
bool sample_audit_is_lockstep(const struct sample_audit *o);

#endif
