/* SPDX-License-Identifier: Apache-2.0 */
/* Repeats a run from its event stream, with newly computed contributions.
 *
 * The policy plugin takes part: it gets the recorded events at the recorded
 * times, through the same host as in the coordinator.  Each of its actions is
 * carried out and compared with the recorded one; the first difference ends the
 * replay.  If the plugin is missing or has changed since, the recorded actions
 * are carried out.  A recording is an untrusted file: errors of the host that
 * it causes are ERR_CONFIG, with file:line.
 *
 * Of a run of programs only the policy and the planner of windows are repeated.
 */
#ifndef EBSP_STUDY_SIM_REPLAY_H
#define EBSP_STUDY_SIM_REPLAY_H

#include "core/job/evaluate.h"
#include "core/job/models/models.h"

struct err;

struct replay_config {
    const char *run; /* run directory */
    struct job *job; /* its loaded job.json; gets the recorded `n_servers` */
    /* Called repeatedly with the share of the recording that is done, 0 to 1;
     * or NULL. */
    void (*progress)(void *ctx, double done);
    void *ctx;
    /* The policy that takes part whatever the recording contains.  NULL: the
     * recorded one, if it has a short name and its plugin has the recorded
     * version.  (A path could be any program, so it must be given here.) */
    const char *policy;
    bool follow; /* no policy takes part */
};

struct replay_result {
    uint32_t sessions; /* one more for each resume */
    uint64_t samples, updates;
    uint64_t hash;          /* of the final parameters */
    uint64_t recorded_hash; /* of the last completed session ... */
    bool has_recorded;      /* ... if that was the last of all */
    /* A device has computed gradients.  The replay takes zeros for all, and
     * compares no number. */
    bool has_devices;
    bool differs; /* a session reached other parameters than recorded */
    /* Build and processor of a session that another one has computed, so that
     * its bits may differ (tuning_describe_build); "": none. */
    char other_build[200];
    uint64_t actions;    /* that the policy has repeated as recorded */
    char why_alone[512]; /* why a session had no policy; "" if all had one */
    bool misses_policy;  /* a policy was to take part, but is missing */
    uint64_t decisions;  /* of the planner of windows, all as recorded */
    bool misses_planner; /* the recorded one had another version */
    int strange_line; /* first push with another loss or norm than recorded; 0:
                         none */
    struct evaluation eval[MODELS_MAX]; /* of each model */
    double error[MODELS_MAX];           /* of a regression, else NAN */
};

/* ERR_FAIL with file:line at the first action that differs from the recorded
 * one. */
int replay_run(const struct replay_config *c, struct replay_result *result,
               struct err *err);

#endif
