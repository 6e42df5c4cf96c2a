/* SPDX-License-Identifier: Apache-2.0 */
/* Checks whether every sample of every epoch was applied exactly once, from the
 * events of a run alone, over all its sessions.  Updates after the checkpoint
 * from which a session resumes do not count. */
#ifndef EBSP_STUDY_CHAOS_SAMPLE_AUDIT_H
#define EBSP_STUDY_CHAOS_SAMPLE_AUDIT_H

#include "core/rundir/event.h"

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

/* The samples of a run in lockstep, whose events do not name them. */
struct sample_count {
    uint64_t applied; /* in the workers' shares of all updates */
    uint64_t drawn;   /* in the script's mini-batches; 0: it has not told */
    uint64_t dropped; /* left behind by lost workers, and not trained on */
};

/* NULL unless the run is in lockstep. */
const struct sample_count *sample_audit_get_count(const struct sample_audit *o);
/* ERR_FAIL unless as many samples were applied or dropped as were drawn. */
int sample_count_check(const struct sample_count *c, struct err *err);

#endif
