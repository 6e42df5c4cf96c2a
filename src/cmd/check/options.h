/* SPDX-License-Identifier: Apache-2.0 */
/* Options of ebsp check, and the functions that its files share. */
#ifndef EBSP_CMD_CHECK_OPTIONS_H
#define EBSP_CMD_CHECK_OPTIONS_H

#include "cmd/options/cluster.h"
#include "cmd/options/emulate.h"
#include "cmd/options/overrides.h"
#include "cmd/options/program.h"
#include "hosts/check/check.h"

#include <stdio.h>

struct check_options {
    const char *job, *data_dir;
    struct overrides overrides;
    struct program_options program;
    struct emulate_options emulate;
    struct cluster_options cluster;
    bool json, verbose;
    const char *const *words; /* all options, as they were typed */
    size_t n_words;
};

/* Loads the job and examines its machines.  Returns -1 also when interrupted
 * (c->signal), and 1 if another task of srun examines them.  The caller
 * releases *c in any case. */
int check_machines(struct check *c, const struct check_options *o,
                   struct err *err);

/* trial.c: makes a short run of an unchanged script, if it has several workers.
 * A failure of that run is a finding of this machine. */
int check_try(struct check *c, const struct check_options *o, struct err *err);
bool check_has_tried_cut(const struct check *c);
void check_print_trial(FILE *to, const struct check *c);

/* proof.c: runs the first steps of a script that would train in lockstep, and
 * adds what is wrong to the findings of this machine. */
int check_prove(struct check *c, struct err *err);
/* Whether the Python package could end the program early. */
bool check_can_end(const struct program *p);
/* Prints the result if it is no finding. */
void check_print_proof(FILE *to, const struct check *c);

/* report.c, json.c */
void check_print(FILE *to, const struct check *c);
int check_print_json(const struct check *c, struct err *err);

#endif
