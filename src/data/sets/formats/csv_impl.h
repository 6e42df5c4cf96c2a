/* SPDX-License-Identifier: Apache-2.0 */
/* What the files that read tables share: csv.c has keys and files, csv_survey.c
 * finds out what is in the columns, csv_fill.c makes samples of the rows. */
#ifndef EBSP_DATA_SETS_FORMATS_CSV_IMPL_H
#define EBSP_DATA_SETS_FORMATS_CSV_IMPL_H

#include "data/sets/formats/csv_warning.h"
#include "data/sets/kind.h"
#include "data/sets/prepared.h"
#include "data/sets/row_code.h"
#include "data/sets/test_share.h"
#include "data/table/sheet.h"

struct input;

struct csv_keys {
    const char *path, *test_path;
    const char *groups; /* name of the column, or NULL */
    double test;
    int64_t seed;
    bool has_label;         /* the user says which column it is */
    bool ignores_case;      /* of words and groups */
    struct dialect dialect; /* what the user says */
};

/* The numbers of a column in all rows, to recognize a last row with sums. */
struct total {
    /* The sum and the largest magnitude of the numbers before the last. */
    double sum, most;
    double last;
    uint32_t line; /* the line of the last number */
};

/* The cells of a column that are no values of its type, and the first one. */
struct bad_cells {
    size_t n;
    uint32_t line;
    char text[CELL_SHOWN], why[WHY_CHARS];
};

/* The statistics of a column over the training rows, and its bad cells. */
struct scale {
    double first, sum, squares; /* sums are of differences from `first` */
    size_t n;
    struct total total;
    struct bad_cells bad;
};

/* A class, and the state that decides which of its rows are for testing. */
struct csv_class {
    struct test_share share;
    uint64_t hash; /* of its name */
};

/* One reading of a file. */
struct reading {
    struct input *in;
    struct sheet *sheet;
};

struct csv {
    struct csv_keys keys;
    struct row_code code;
    struct prepared *kept; /* cache for the next run; NULL: table too small */
    char *test_source;
    struct scale *scale; /* of each column, then the label */
    struct csv_class *class;
    size_t class_cap;
    struct words groups;
    struct caseless caseless_groups;
    size_t n[2], limit[2]; /* samples for training, for testing */
    size_t n_unlabeled;
    char unlabeled[CELL_SHOWN]; /* a word that one of them has instead, or "" */
    struct csv_warnings warnings;
    uint32_t last_line; /* with a label */
};

/* ---- csv.c ---- */

int csv_start_reading(struct reading *r, const char *path,
                      const struct dialect *d, struct err *err);
void csv_stop_reading(struct reading *r);

/* ---- csv_survey.c ---- */

/* Reads the table: words, means and deviations of its columns, and how many
 * samples it has.  ERR_CONFIG for cells that are no numbers says how many. */
int csv_survey(struct csv *c, const char *source, struct err *err);
/* True if the last sample seems to be a row of totals: it holds the sum of a
 * column above it. Call it after csv_survey. */
bool csv_ends_with_sums(const struct csv *c);
/* For training (0) or testing (1)?  Asked once for each row in order, and again
 * from the first one after csv_restart_split.  The class counts by its name,
 * because its number is known only at the end. */
int csv_choose_split(struct csv *c, size_t id, const char *name, int *split,
                     struct err *err);
void csv_restart_split(struct csv *c);
void csv_add_bad(const struct csv *c, const struct code_column *column,
                 struct bad_cells *to, const struct table_cell *cell,
                 uint32_t line);
/* `missing` has the user's words for "no value", or is NULL if the message must
 * not advise --set. */
int csv_refuse_cells(const char *source, const struct code_column *column,
                     const struct bad_cells *bad, const struct words *missing,
                     struct err *err);

/* ---- csv_fill.c ---- */

/* Sets the splits of d. */
int csv_make_samples(struct csv *c, struct dataset *d, struct err *err);

#endif
