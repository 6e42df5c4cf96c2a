/* SPDX-License-Identifier: Apache-2.0 */
/* Splits a command line by the option tables of argp, as getopt_long() does,
 * without acting on it. */
#ifndef EBSP_CMD_OPTIONS_WORDS_H
#define EBSP_CMD_OPTIONS_WORDS_H

#include <argp.h>
#include <stddef.h>

struct err;

/* Options that every subcommand has. */
extern const struct argp_option words_common[];

#define WORDS_MAX_OPTIONS 128

/* The options of a parser and its children, in the order of the tables. */
struct word_table {
    struct word_option {
        const struct argp_option *name; /* has the name and key */
        const struct argp_option *real; /* has the value; not an alias */
    } v[WORDS_MAX_OPTIONS];
    size_t n;
};
void word_table_init(struct word_table *t, const struct argp *argp);
/* Appends the options of another parser; of equal names the first counts. */
void word_table_add(struct word_table *t, const struct argp *argp);

/* Finds --word (len bytes): the option of this name, else the first that
 * begins with it; NULL: none. */
const struct word_option *word_table_long(const struct word_table *t,
                                          const char *word, size_t len);
const struct word_option *word_table_short(const struct word_table *t, int key);

/* One option with its value, or one argument. */
struct word {
    int at;           /* argv[at] contains it */
    const char *name; /* of an option, without dashes; NULL: argument */
    size_t name_len;  /* 1 with is_short: a letter of a group like "-qv" */
    bool is_short;
    const struct word_option *option; /* NULL: none, or unknown */
    int value_at;       /* argv[value_at] has the value or argument; 0: none */
    size_t value_begin; /* offset of the value in it */
};

struct words {
    const struct word_table *table;
    char **argv;
    int argc, next;
    size_t in_group;    /* next letter of argv[next]; 0: none was read */
    bool are_arguments; /* behind "--" */
};
/* argv[0] is skipped. */
#define WORDS_INIT(t, count, vector)                                           \
    {                                                                          \
        .table = (t), .argv = (vector), .argc = (count), .next = 1             \
    }

/* Reads the next option or argument. Returns false at the end. */
bool words_next(struct words *w, struct word *word);
/* Sets ERR_USAGE for an unknown option, and suggests the nearest one. */
int words_check(const struct words *words, const struct word *w,
                struct err *err);

#endif
