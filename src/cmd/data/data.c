/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp data ACTION [NAME...] */
#include "cmd/data/data.h"

#include "base/err.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/options/numbers.h"
#include "data/fetch/sha256.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

static const struct action {
    const char *name;
    const char *wants; /* for messages */
    size_t min, max;   /* number of arguments */
    int (*run)(const struct data_args *args, struct err *err);
} actions[] = {
    {"list", "no argument", 0, 0, cmd_data_list},
    {"fetch", "names of data sets or addresses", 1, SIZE_MAX, cmd_data_fetch},
    {"verify", "names of data sets", 0, SIZE_MAX, cmd_data_verify},
    {"show", "one DATA", 1, 1, cmd_data_show},
    {"where", "at most one data set", 0, 1, cmd_data_where},
};

enum { KEY_MIRROR = 0x100, KEY_SHA256, KEY_MAX_SIZE, KEY_JSON, KEY_SET };

static const struct argp_option options[] = {
    {"mirror", KEY_MIRROR, "URL", 0,
     "fetch: URL/SET/FILE instead of the official addresses; default "
     "EBSP_DATA_MIRROR",
     1},
    {"sha256", KEY_SHA256, "SUM", 0,
     "fetch: what the file at a URL must be; needed without https", 2},
    {"max-size", KEY_MAX_SIZE, "BYTES", 0,
     "fetch: of a file of unknown size, of an unpacked archive; default 64G",
     3},
    {"timeout", 't', "S", 0,
     "fetch: give up an address after S seconds without a byte; default 60", 4},
    {"output", 'o', "FILE", 0, "show: write a picture of samples, as PNG", 11},
    {"set", KEY_SET, "KEY.PATH=VALUE", 0,
     "show: override a value of the job, such as data.label; may be repeated",
     12},
    {"json", KEY_JSON, NULL, 0, "show: print JSON, with all of it", 13},
    {0},
};

static void
say(const char *text)
{
    char shown[STR_SHOWN];

    fprintf(stderr, "ebsp data: %s\n", str_show(shown, text));
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct data_args *args = state->input;
    uint64_t n;

    switch (key) {
    case KEY_MIRROR:
        args->fetch.mirror = *arg ? arg : NULL;
        return 0;
    case KEY_SHA256:
        if (!sha256_is_sum(arg))
            argp_error(state, "--sha256 \"%s\", expected 64 hexadecimal digits",
                       arg);
        args->fetch.sha256 = arg;
        return 0;
    case KEY_MAX_SIZE:
        cmd_count(state, "max-size", arg, 1, INT64_MAX, &args->fetch.max_bytes);
        return 0;
    case 't':
        cmd_count(state, "timeout", arg, 1, 86400, &n);
        args->fetch.timeout_s = (unsigned)n;
        return 0;
    case 'o':
        args->sheet = arg;
        return 0;
    case KEY_SET:
        return overrides_set(&args->set, arg, state);
    case KEY_JSON:
        args->json = true;
        return 0;
    case ARGP_KEY_ARG:
        if (args->action)
            return ARGP_ERR_UNKNOWN; /* all others at once */
        args->action = arg;
        return 0;
    case ARGP_KEY_ARGS:
        args->name = state->argv + state->next;
        args->n_names = (size_t)(state->argc - state->next);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .args_doc =
        "list\nfetch SET|URL...\nverify [SET...]\nshow DATA\nwhere [SET]",
    .doc = "Fetches public data sets by name, and others by address; jobs find "
           "them.  Shows what is in data.",
};

static int
run(int argc, char **argv, struct err *err)
{
    struct data_args args = {.fetch = fetch_defaults(say)};
    const struct action *action;

    if (cmd_parse(&argp, argc, argv, &args, err) != 0)
        return -1;
    if (!args.action)
        return err_set(err, ERR_USAGE,
                       "expected list, fetch, verify, show or where");
    action = hint_find_row(args.action, "action", actions, ARRAY_LEN(actions),
                           sizeof *actions, err);
    if (!action)
        return -1;
    if (args.n_names < action->min || args.n_names > action->max)
        return err_set(err, ERR_USAGE, "%s: expected %s", action->name,
                       action->wants);
    return action->run(&args, err);
}

const struct cmd cmd_data = {
    .name = "data",
    .args =
        "list | fetch SET|URL... | verify [SET...] | show DATA | where [SET]",
    .summary = "fetch public data sets, and show what your data contain",
    .argp = &argp,
    .run = run,
};
