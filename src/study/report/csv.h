/* SPDX-License-Identifier: Apache-2.0 */
/* The data of runs for other tools, unreduced: comma-separated, with a header,
 * and the column "run" first in each table. */
#ifndef EBSP_STUDY_REPORT_CSV_H
#define EBSP_STUDY_REPORT_CSV_H

#include "study/report/run_data.h"

struct err;
struct outputs;

/* Writes runs.csv, workers.csv, staleness.csv, evaluations.csv, pushes.csv,
 * updates.csv, waits.csv and supersteps.csv to `dir`, which it creates if
 * necessary.  Reads the events of the runs again. */
int csv_write(const char *dir, const struct run_data *a, size_t n,
              struct err *err);
/* Checks the files that csv_write may write. */
int csv_check_outputs(const char *dir, struct outputs *outputs,
                      struct err *err);

#endif
