/* SPDX-License-Identifier: Apache-2.0 */
/* Private to run_data: run_data.c reads the events, run_data_peers.c those of
 * decentralized runs, facts.c the rest. */
#ifndef EBSP_STUDY_REPORT_RUN_DATA_IMPL_H
#define EBSP_STUDY_REPORT_RUN_DATA_IMPL_H

#include "study/report/run_data.h"
#include "study/report/run_timeline.h"

/* Call it after the events: values in job and summary replace the sums from
 * events. */
int run_data_conclude(struct run_data *a, struct err *err);

/* Handlers of the timeline; ctx is the run_data. */
int run_data_on_mix(void *ctx, const struct timeline_mix *v, struct err *err);
int run_data_on_own_eval(void *ctx, const struct timeline_eval *v,
                         struct err *err);
/* A session starts after these seconds of training: what is later was lost. */
void run_data_peers_start(struct run_data_peers *p, double trained_s);
/* The model of the run was evaluated, after those of its workers. */
int run_data_peers_evaluated(struct run_data_peers *p,
                             const struct timeline_eval *v, struct err *err);
void run_data_peers_release(struct run_data_peers *p);

#endif
