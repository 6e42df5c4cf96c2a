/* SPDX-License-Identifier: Apache-2.0 */
/* The subcommands, one file or folder each, and their table. */
#ifndef EBSP_CMD_CMD_H
#define EBSP_CMD_CMD_H

#include <argp.h>

struct err;

struct cmd {
    const char *name;
    const char *args;        /* for the overview: "[options] JOB" */
    const char *summary;     /* one line, no full stop */
    int hidden;              /* not in the overview: ebsp itself starts it */
    const struct argp *argp; /* its options; NULL: none */
    /* "ebsp NAME PART", each with its own options; ended by NULL; or NULL */
    const struct cmd *const *parts;
    const struct cmd
        *inner; /* subcommand whose options this one takes too; or NULL */
    /* argv[0] is "ebsp NAME".  Returns 0, or -1 with err filled: its code is
     * the exit status, its text is printed behind "ebsp NAME: ", unless it is
     * empty. */
    int (*run)(int argc, char **argv, struct err *err);
};

/* Groups of options in --help, which have a heading.  argp sorts the options of
 * a group by name.  Options without a heading come first, each in a group of
 * its own (1, 2 ...), which keeps their order.  The manual pages have the same
 * order. */
enum {
    GROUP_PROGRAM = 19,
    GROUP_JOB,
    GROUP_MACHINES,
    GROUP_FAILURES,
    GROUP_EMULATION,
    GROUP_WATCHING,
    GROUP_OUTPUT
};

struct cmd_row {
    const char *heading; /* set in the first row of a group; else NULL */
    const struct cmd *cmd;
};

/* All subcommands, grouped and ordered as in `ebsp help`, ebsp(1) and the
 * README.  The last row has no subcommand. */
extern const struct cmd_row cmd_table[];
const struct cmd *cmd_find(const char *name);
/* --help or one of its short forms. */
bool cmd_is_help(const char *word);
/* Sets ERR_USAGE and suggests the nearest name. */
int cmd_unknown(const char *name, struct err *err);

/* Handles a start by ssh for a jump host (launch/jump.h): does not return
 * then, unless that fails. */
int cmd_become_jump(int argc, char **argv, struct err *err);

/* Like argp_parse, but -h is --help, a leading ~/ of a value or argument is
 * the home folder, and an unknown option is ERR_USAGE with the nearest one
 * suggested.  As with argp, a wrong value ends the process with status 2,
 * --help with 0. */
int cmd_parse(const struct argp *argp, int argc, char **argv, void *input,
              struct err *err);

/* Handles the keys that a parser does not know, for a subcommand that takes
 * exactly one argument, `what` (for messages). */
error_t cmd_argument(int key, char *arg, struct argp_state *state,
                     const char **to, const char *what);

/* Parses the one argument of a subcommand that takes a job.  When it is
 * missing, the message ends with a command that works from an empty folder:
 * this subcommand followed by `example`. */
error_t cmd_job(int key, char *arg, struct argp_state *state, const char **to,
                const char *example);
void cmd_no_job(const struct argp_state *state, const char *example);

extern const struct cmd cmd_advise, cmd_bench, cmd_chaos, cmd_check,
    cmd_complete, cmd_ctl, cmd_data, cmd_eval, cmd_export, cmd_help,
    cmd_generate, cmd_inspect, cmd_join, cmd_policy, cmd_predict, cmd_replay,
    cmd_report, cmd_run, cmd_simulate, cmd_top, cmd_trace, cmd_train,
    cmd_worker, cmd_zipline;

#endif
