/* SPDX-License-Identifier: Apache-2.0 */
/* A scenario: unequal machines, slow links and lost machines, from a JSON file;
 * see ebsp-bench(1). */
#ifndef EBSP_STUDY_EXPERIMENT_SCENARIO_H
#define EBSP_STUDY_EXPERIMENT_SCENARIO_H

#include "base/json.h"
#include "core/job/emulation.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct sim_config;
struct sim_loss;
struct sim_path;
struct speeds;

struct scenario_kill {
    uint32_t rank;
    double at; /* share of all samples done, 0..1 */
};

struct scenario {
    struct json_doc doc; /* complete, with traces included */
    const char *name;    /* belongs to doc */
    const char *description;
    uint32_t workers; /* 0: the job's */
    struct emulation emulation;
    struct scenario_kill *kill;
    size_t n_kills;
    double latency_ms, gbit_per_s, apply_ms; /* for the simulator */
    uint64_t bytes;                          /* 0: the job's parameters */
};

#define SCENARIO_PACE_MS 100.0 /* default in virtual time */

/* Loads a file, or an installed scenario by its name. */
int scenario_load(struct scenario *s, const char *name, struct err *err);
/* A scenario named "plain" that emulates nothing. */
int scenario_init_plain(struct scenario *s, struct err *err);
int scenario_parse(struct scenario *s, const char *name, const char *dir,
                   const char *text, size_t len, struct err *err);
void scenario_release(struct scenario *s);

/* Checks that all ranks are below n, and that a worker is left. */
int scenario_check(const struct scenario *s, uint32_t n, struct err *err);
/* Checks that virtual time supports all that the scenario emulates. */
int scenario_check_virtual(const struct scenario *s, uint32_t n,
                           struct err *err);

/* The scenario in the form that the simulator needs. */
struct scenario_model {
    struct speeds *speeds;
    struct sim_path *path;
    struct sim_loss *loss;
};
/* For c->n workers, and a job with this number of samples in total and of bytes
 * of parameters.  pace_ms 0: the scenario's.  Sets c->speeds and all other
 * fields that follow from the scenario; they are valid as long as *m. */
int scenario_model(const struct scenario *s, struct scenario_model *m,
                   struct sim_config *c, double pace_ms, uint64_t samples,
                   uint64_t bytes, struct err *err);
void scenario_model_release(struct scenario_model *m);

#endif
