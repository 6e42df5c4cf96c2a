/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/cmd.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "cmd/options/words.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define MAX_COMMANDS 32
#define MAX_CHILDREN 8 /* of a subcommand's parser */

const struct cmd_row cmd_table[] = {
    {.heading = "Train", .cmd = &cmd_train},
    {.cmd = &cmd_run},
    {.cmd = &cmd_join},
    {.cmd = &cmd_data},
    {.cmd = &cmd_check},
    {.cmd = &cmd_ctl},
    {.cmd = &cmd_top},
    {.cmd = &cmd_eval},
    {.cmd = &cmd_predict},
    {.cmd = &cmd_generate},
    {.cmd = &cmd_export},
    {.cmd = &cmd_inspect},

    {.heading = "Choose a policy", .cmd = &cmd_advise},
    {.cmd = &cmd_simulate},
    {.cmd = &cmd_bench},
    {.cmd = &cmd_report},
    {.cmd = &cmd_replay},
    {.cmd = &cmd_trace},

    {.heading = "Write a policy", .cmd = &cmd_policy},

    {.heading = "Research and test", .cmd = &cmd_zipline},
    {.cmd = &cmd_chaos},

    {.heading = "Help", .cmd = &cmd_help},

    /* These two are hidden. */
    {.cmd = &cmd_complete},
    {.cmd = &cmd_worker},
    {.cmd = NULL},
};

const struct cmd *
cmd_find(const char *name)
{
    for (const struct cmd_row *row = cmd_table; row->cmd; row++)
        if (!strcmp(row->cmd->name, name))
            return row->cmd;
    return NULL;
}

bool
cmd_is_help(const char *word)
{
    return !strcmp(word, "--help") || !strcmp(word, "-h") ||
           !strcmp(word, "-?");
}

int
cmd_unknown(const char *name, struct err *err)
{
    const char *names[MAX_COMMANDS] = {NULL};
    char known[HINT_CAP];
    size_t n = 0;

    for (const struct cmd_row *row = cmd_table; row->cmd; row++)
        if (!row->cmd->hidden)
            names[n++] = row->cmd->name;
    return err_set(err, ERR_USAGE, "unknown subcommand \"%.100s\"%s", name,
                   hint(known, name, "subcommands", names));
}

/* Expands ~/, which no shell does behind "--run-dir=" or in quotes.  Paths
 * of remote hosts are expanded there.  The new text lives as long as argv. */
static int
find_home(const struct word *w, char **argv, struct err *err)
{
    static const char remote[] = "remote-";
    const char *value = w->value_at ? argv[w->value_at] + w->value_begin : "";
    char *path, *text;

    if (value[0] != '~' ||
        (w->option && w->option->real->name &&
         !strncmp(w->option->real->name, remote, sizeof remote - 1)))
        return 0;
    path = fs_home(value);
    text = path ? mem_printf("%.*s%s", (int)w->value_begin, argv[w->value_at],
                             path)
                : NULL;
    mem_free(path);
    if (!text)
        return err_nomem(err);
    argv[w->value_at] = text;
    return 0;
}

static bool
is_common(const struct word_option *o)
{
    for (const struct argp_option *c = words_common; c->name || c->key; c++)
        if (o->name == c)
            return true;
    return false;
}

/* Checks and changes that argp lacks. */
static int
prepare_words(const struct argp *argp, int argc, char **argv, struct err *err)
{
    struct word_table table;
    struct words words = WORDS_INIT(&table, argc, argv);
    struct word w;

    word_table_init(&table, argp);
    while (words_next(&words, &w)) {
        if (words_check(&words, &w, err) != 0)
            return -1;
        if (w.option && is_common(w.option))
            return 0; /* argp handles it */
        if (find_home(&w, argv, err) != 0)
            return -1;
    }
    return 0;
}

/* Escapes the output of argp_error, which contains words of the command
 * line. */
static ssize_t
write_safely(void *ctx, const char *text, size_t n)
{
    char *line = mem_printf("%.*s", (int)n, text);
    char *safe = mem_alloc(4 * n + 1, 1);

    (void)ctx;
    if (line && safe)
        fputs(str_escape_lines(safe, 4 * n + 1, line), stderr);
    mem_free(line);
    mem_free(safe);
    return (ssize_t)n;
}

static void
open_errors(struct argp_state *state)
{
    static const cookie_io_functions_t io = {.write = write_safely};
    FILE *f = fopencookie(NULL, "w", io);

    if (f)
        state->err_stream = f;
}

static void
close_errors(struct argp_state *state)
{
    if (state->err_stream != stderr)
        fclose(state->err_stream);
    state->err_stream = stderr;
}

/* Adds -h, and escaped messages, to argp. */
static error_t
parse_extra(int key, char *arg, struct argp_state *state)
{
    (void)arg;
    if (key == ARGP_KEY_INIT)
        open_errors(state);
    if (key == ARGP_KEY_FINI)
        close_errors(state);
    if (key != 'h')
        return ARGP_ERR_UNKNOWN;
    argp_state_help(state, state->out_stream, ARGP_HELP_STD_HELP);
    return 0;
}

static const struct argp_option extra_options[] = {
    {NULL, 'h', NULL, OPTION_HIDDEN, NULL, 0}, {NULL, 0, NULL, 0, NULL, 0}};
static const struct argp extra = {.options = extra_options,
                                  .parser = parse_extra};

int
cmd_parse(const struct argp *argp, int argc, char **argv, void *input,
          struct err *err)
{
    struct argp_child children[MAX_CHILDREN + 2] = {{.argp = NULL}};
    struct argp all = *argp;
    size_t n = 0;

    if (prepare_words(argp, argc, argv, err) != 0)
        return -1;
    for (; argp->children && argp->children[n].argp && n < MAX_CHILDREN; n++)
        children[n] = argp->children[n];
    children[n].argp = &extra;
    all.children = children;
    argp_err_exit_status = ERR_USAGE;
    if (argp_parse(&all, argc, argv, 0, NULL, input) != 0)
        return err_set(err, ERR_USAGE, "see \"%s --help\"", argv[0]);
    return 0;
}

error_t
cmd_argument(int key, char *arg, struct argp_state *state, const char **to,
             const char *what)
{
    switch (key) {
    case ARGP_KEY_ARG:
        if (state->arg_num > 0)
            argp_error(state, "expected %s, got \"%s\" too", what, arg);
        *to = arg;
        return 0;
    case ARGP_KEY_END:
        if (!*to)
            argp_error(state, "expected %s", what);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

void
cmd_no_job(const struct argp_state *state, const char *example)
{
    char *program = str_quote(program_invocation_name);

    /* state->name is "ebsp train" */
    argp_error(state,
               "expected a job: a file, or the name of an installed one.\n"
               "To begin:\n\n    %s%s %s\n",
               program ? program : "ebsp", state->name + strlen("ebsp"),
               example);
    mem_free(program);
}

error_t
cmd_job(int key, char *arg, struct argp_state *state, const char **to,
        const char *example)
{
    if (key == ARGP_KEY_END && !*to) {
        cmd_no_job(state, example);
        return 0;
    }
    return cmd_argument(key, arg, state, to, "a job");
}
