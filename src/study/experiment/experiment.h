/* SPDX-License-Identifier: Apache-2.0 */
/* A matrix of runs: scenarios x conventions x policies x seeds.  A cell is one
 * combination. */
#ifndef EBSP_STUDY_EXPERIMENT_EXPERIMENT_H
#define EBSP_STUDY_EXPERIMENT_EXPERIMENT_H

#include "base/err.h"
#include "core/job/job.h"
#include "core/job/tuning.h"
#include "study/experiment/scenario.h"

#include <stddef.h>
#include <stdint.h>

/* How the learning rate is applied; see ebsp-bench(1). */
enum convention { CONVENTION_JOB, CONVENTION_SAMPLES, CONVENTION_UPDATES };
extern const char *const convention_names[]; /* ended by NULL */

struct experiment_policy {
    char *given;   /* as given: finds the plugin */
    char *spec;    /* canonical: its name in results */
    char *version; /* of the plugin */
};

struct cell {
    uint32_t scenario, convention, policy; /* indexes */
    uint64_t seed;
    char *id;         /* usable as a file name */
    char *settings;   /* checksum of everything that the result depends on */
    json_t *result;   /* as in bench.json, but no target_seconds; NULL: none */
    int64_t begin_ns; /* start time, if it was started */
};

struct experiment {
    bool is_virtual;
    const char *job_path;
    char *const *command; /* in place of that, ended by NULL; or NULL */
    const struct job_override *override; /* [n_overrides], from the user */
    size_t n_overrides;
    const char *data_dir; /* as given, or NULL */
    struct job job;       /* with these overrides */
    uint32_t workers;     /* as given, or 0 */
    double pace_ms;       /* as given, or 0 */
    double target;        /* accuracy; 0: none */
    double target_loss;   /* in its place; 0: none */
    struct scenario *scenario;
    size_t n_scenarios;
    enum convention convention[3];
    size_t n_conventions;
    struct experiment_policy *policy;
    size_t n_policies;
    size_t baseline; /* index */
    uint64_t first_seed;
    uint32_t n_seeds;
    struct cell *cell; /* in the order above, seeds fastest */
    size_t n_cells;
};

void experiment_release(struct experiment *s);

/* Splits "a,b:x=1,y=2,c" into three specs, and appends them to *specs (mem_free
 * each). */
int experiment_split_policies(const char *text, char ***specs, size_t *n,
                              struct err *err);
/* True if the text behind a comma is an option of the previous policy: "low=3"
 * is one, "ssp:staleness=3" and "./a=b/c.so" are policies. */
bool experiment_is_option(const char *p);
/* Reads "samples,updates"; each at most once. */
int experiment_read_conventions(struct experiment *s, const char *text,
                                struct err *err);
/* Opens the plugin to check it; a repeated spec is an error. */
int experiment_add_policy(struct experiment *s, const char *spec,
                          struct err *err);
int experiment_add_scenario(struct experiment *s, const char *path,
                            struct err *err);
/* Call it when everything else is set. */
int experiment_make_cells(struct experiment *s, struct err *err);

/* Number of workers in a scenario. */
uint32_t experiment_get_workers(const struct experiment *s,
                                const struct scenario *scenario);
/* Overrides of a cell, in addition to the user's: up to EXPERIMENT_OVERRIDES,
 * whose strings are valid until experiment_free_overrides. */
#define EXPERIMENT_OVERRIDES 10
int experiment_get_overrides(const struct experiment *s, const struct cell *c,
                             struct job_override to[EXPERIMENT_OVERRIDES],
                             size_t *n, struct err *err);
void experiment_free_overrides(struct job_override *o, size_t n);
/* Loads the job of a cell. */
int experiment_load_job(const struct experiment *s, const struct cell *c,
                        struct job *job, struct err *err);
/* Writes the name of a cell for users: "one-3x-slow bsp seed 1". */
void experiment_describe_cell(const struct experiment *s, const struct cell *c,
                              char *to, size_t cap);
/* Number of samples that a run of the job trains on. */
int experiment_count_samples(const struct experiment *s, uint64_t *samples,
                             struct err *err);

/* ---- folder.c: storage --------------------------------------------------- */

struct folder {
    char *path;
    int lock;            /* descriptor; -1 */
    bool has_no_locks;   /* does not keep out a second ebsp bench */
    size_t n_cancelling; /* cells of the earlier rule of ledger/scaling.h */
    size_t n_damaged;    /* unreadable files of cells ... */
    struct err damaged;  /* ... and the error of the first */
};

/* Creates the folder, locks it, and reads the results of finished cells.
 * Refuses a folder that has other files or was made with other settings. */
int folder_open(struct folder *f, const char *path, struct experiment *s,
                struct err *err);
void folder_close(struct folder *f);
/* Writes the cell's result.  Skips a failed one (but not a diverged one), so
 * that the cell is repeated. */
int folder_keep(const struct folder *f, const struct cell *c, struct err *err);
/* Writes bench.json and bench.csv. */
int folder_publish(const struct folder *f, const json_t *bench,
                   struct err *err);
/* "FOLDER/runs/ID"; mem_free. */
char *folder_run(const struct folder *f, const struct cell *c);

/* ---- settings.c ---------------------------------------------------------- */

/* All settings as JSON: new reference. */
json_t *settings_make(const struct experiment *s, struct err *err);
/* ERR_USAGE with the first difference.  Scenarios and policies that are in only
 * one of the two are allowed. */
int settings_compare(const json_t *before, const json_t *now, const char *path,
                     struct err *err);
/* Adds the scenarios and policies of `now` to `before`. */
int settings_merge(json_t *before, const json_t *now, struct err *err);
/* Detects differences; not cryptographic. */
uint64_t settings_hash(const char *p, size_t n);
/* Checksum of everything that one cell depends on; of the common settings when
 * c is NULL.  mem_free. */
char *settings_checksum(const json_t *settings, const struct experiment *s,
                        const struct cell *c, struct err *err);

/* ---- result.c ------------------------------------------------------------ */

/* The keys of a result's curves: the evaluations, and the training loss of a
 * program (training_loss.h). */
#define RESULT_EVALUATIONS "curve"
#define RESULT_TRAINING    "training_curve"

/* A result without measurements, with the reason: "diverged" or "failed". */
json_t *result_failed(const struct err *why, json_t *curve);
/* null when v is not finite. */
json_t *result_number(double v);
bool result_is(const json_t *result, const char *status);
json_t *result_point(double seconds, uint64_t samples, double loss,
                     double accuracy);
/* Sets best_accuracy, final_accuracy and final_loss from the curve. */
int result_take_curve(json_t *result, json_t *curve);
/* Seconds until the accuracy was first reached, interpolated linearly from the
 * previous evaluation; NAN: never. */
double result_time_to(const json_t *result, double accuracy);
/* Like result_time_to, until the loss of a curve was first as low as this. */
double result_time_to_loss(const json_t *result, const char *curve,
                           double loss);
/* The lowest loss of a curve, or NAN. */
double result_get_best_loss(const json_t *result, const char *curve);
/* A value of a curve's last point; NAN if there is none or the run has
 * diverged. */
double result_get_final(const json_t *result, const char *curve,
                        const char *key);

/* ---- virtual.c ----------------------------------------------------------- */

/* Measures the fastest ways of the network on this machine, for all cells
 * without a result, and caches them as ebsp train does (job/tuning.h). */
int virtual_prepare(const struct experiment *s, const struct tuning *tuning,
                    struct err *err);
/* Trains a cell in virtual time.  *result is also set for a run that diverged;
 * -1 for any other error. */
int virtual_run(const struct experiment *s, const struct cell *c,
                json_t **result, struct err *err);

/* ---- tabulate.c -------------------------------------------------------- */

/* Makes bench.json: new reference. */
json_t *experiment_tabulate(const struct experiment *s, struct err *err);
/* The cells of a group, one per seed. */
struct cell *experiment_get_cells(const struct experiment *s, size_t scenario,
                                  size_t convention, size_t policy);

#endif
