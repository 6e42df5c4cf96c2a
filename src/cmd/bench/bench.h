/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by the files of ebsp bench. */
#ifndef EBSP_CMD_BENCH_BENCH_H
#define EBSP_CMD_BENCH_BENCH_H

#include "cmd/options/cluster.h"
#include "cmd/options/overrides.h"
#include "cmd/options/program.h"
#include "study/experiment/bench.h"

#include <stdio.h>

struct err;

struct bench_options {
    const char *job, *data_dir, *out, *baseline, *conventions;
    char **policy; /* specs as given */
    size_t n_policies;
    const char **scenario;
    size_t n_scenarios;
    uint64_t workers, seeds, seed, jobs; /* jobs 0: one per processor */
    bool has_seed, is_virtual, json, quiet;
    double pace_ms, target; /* NAN: not given */
    double target_loss;     /* 0: not given */
    struct overrides overrides;
    struct cluster_words cluster;
    struct program_options program;
};

/* command.c: refuses the options of a job beside a command, and those of a
 * command beside a job. */
int bench_check_options(const struct argp *argp, int argc, char **argv,
                        bool has_command, struct err *err);
/* Turns the options about the program into overrides and words for its runs. */
int bench_pass_on_program(struct bench_options *o, struct err *err);
/* Returns the path under which the program finds FOLDER/runs, or NULL; free it
 * with mem_free. */
char *bench_name_runs(const struct bench *b, const struct bench_options *o);

/* report.c: runs all missing cells, with progress, and prints the
 * results. */
int bench_report(struct bench *b, const struct bench_options *o,
                 struct err *err);
/* print.c: prints bench.json as tables. */
void bench_print(FILE *to, const json_t *bench);

#endif
