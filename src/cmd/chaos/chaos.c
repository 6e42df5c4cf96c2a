/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp chaos: runs a job and injects faults into its processes. */
#include "cmd/chaos/chaos.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/options/numbers.h"
#include "cmd/options/words.h"

#include <stdio.h>
#include <string.h>

enum {
    OPT_SCHEDULE = 0x100,
    OPT_MTBF,
    OPT_ACTIONS,
    OPT_DURATION,
    OPT_PATIENCE,
    OPT_CHECK,
    OPT_COMPARE,
    OPT_TOLERANCE,
    OPT_REPLAY,
    OPT_JSON
};

#define MAX_SECONDS 1e7

static const struct argp_option options[] = {
    {"schedule", OPT_SCHEDULE, "FILE", 0, "faults, one a line", 1},
    {"mtbf", OPT_MTBF, "SECONDS", 0,
     "faults at random, so far apart on average", 2},
    {"actions", OPT_ACTIONS, "kill|stop|cut|sever,...", 0,
     "of random faults: some of kill,stop,cut,sever; default all", 3},
    {"seed", 's', "S", 0, "of random faults; default 1", 4},
    {"duration", OPT_DURATION, "SECONDS", 0,
     "no random faults after that; default: until the run ends", 5},
    {"run-dir", 'r', "DIR", 0, "of the run; default runs/chaos-DATE-TIME", 6},
    {"patience", OPT_PATIENCE, "SECONDS", 0,
     "a run without any event for so long hangs and is ended; default 120", 7},
    {"compare", OPT_COMPARE, NULL, 0,
     "run the job without faults, too, and compare the accuracies", 8},
    {"tolerance", OPT_TOLERANCE, "T", 0,
     "by which the accuracy with faults may be worse; default 0.02", 9},
    {"check", OPT_CHECK, "RUN", 0,
     "disturb nothing, only check the samples of a run that has ended", 10},
    {"replay", OPT_REPLAY, NULL, 0,
     "compute the run again from its events, and compare the bits", 10},
    {"json", OPT_JSON, NULL, 0, "print a report as JSON", 11},
    {"quiet", 'q', NULL, 0, "tell nothing while the run lasts", 12},
    {"verbose", 'v', NULL, 0, "let the run print what it has to say", 13},
    {NULL, 0, NULL, 0, NULL, 0},
};

static void
parse_actions(struct chaos_options *o, char *arg, struct argp_state *state)
{
    char word[16];
    const char *at = arg;

    for (o->actions = 0;;) {
        size_t n = strcspn(at, ",");
        enum chaos_action a;

        (void)str_printf(word, sizeof word, "%.*s", (int)n, at);
        a = chaos_action_find(word);
        if (a == CHAOS_ACTIONS)
            argp_error(
                state,
                "--actions: expected some of kill,stop,cut,sever, got \"%s\"",
                arg);
        o->actions |= 1U << a;
        if (!at[n])
            return;
        at += n + 1;
    }
}

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct chaos_options *o = state->input;

    switch (key) {
    case OPT_SCHEDULE:
        o->schedule = arg;
        return 0;
    case OPT_MTBF:
        cmd_real(state, "mtbf", arg, NUMBER_SECONDS, 0.01, MAX_SECONDS,
                 &o->mtbf_s);
        return 0;
    case OPT_ACTIONS:
        parse_actions(o, arg, state);
        return 0;
    case 's':
        cmd_count(state, "seed", arg, 0, INT64_MAX, &o->seed);
        return 0;
    case OPT_DURATION:
        cmd_real(state, "duration", arg, NUMBER_SECONDS, 0.01, MAX_SECONDS,
                 &o->duration_s);
        return 0;
    case 'r':
        o->run = arg;
        return 0;
    case OPT_PATIENCE:
        cmd_real(state, "patience", arg, NUMBER_SECONDS, 1, MAX_SECONDS,
                 &o->patience_s);
        return 0;
    case OPT_COMPARE:
        o->compare = true;
        return 0;
    case OPT_REPLAY:
        o->replay = true;
        return 0;
    case OPT_TOLERANCE:
        cmd_real(state, "tolerance", arg, NUMBER_SHARE, 0, 1, &o->tolerance);
        return 0;
    case OPT_CHECK:
        o->check = arg;
        return 0;
    case OPT_JSON:
        o->json = true;
        return 0;
    case 'q':
        o->quiet = true;
        return 0;
    case 'v':
        o->verbose = true;
        return 0;
    case ARGP_KEY_END:
        if (o->job && o->command)
            argp_error(state, "expected a job or a command, got both");
        if (o->check || o->command)
            return 0;
        [[fallthrough]];
    default:
        return cmd_job(key, arg, state, &o->job, "lenet5-digits --mtbf 5");
    }
}

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .args_doc = "JOB [-- TRAIN-OPTION...]\n-- COMMAND...\n--check RUN",
    .doc = "Train a job while its processes are killed, stopped and cut off, "
           "and check that nothing is lost by it."
           "\vOptions of ebsp train are given to it; those that are also named "
           "here must stand behind --.  Exit status: 0 all "
           "checks hold; 1 one does not.  See ebsp-chaos(1).",
};

/* Moves options of `ebsp train` that stand among those of this command,
 * without "--", to the front of o->train.  *argc and argv keep the rest. */
static int
take_train_options(struct chaos_options *o, int *argc, char **argv,
                   struct err *err)
{
    struct word_table ours, theirs;
    struct words words = WORDS_INIT(&theirs, *argc, argv);
    char **train = mem_alloc((size_t)(*argc + o->n_train), sizeof *train);
    int n = 0, left = 1;
    struct word w;

    if (!train)
        return err_nomem(err);
    word_table_init(&ours, &argp);
    theirs = ours; /* the options of this command come first */
    word_table_add(&theirs, (o->command ? &cmd_run : cmd_chaos.inner)->argp);
    while (words_next(&words, &w)) {
        bool is_theirs = w.option && w.option >= theirs.v + ours.n;

        if (words_check(&words, &w, err) != 0) {
            mem_free(train);
            return -1;
        }
        for (int i = w.at; i < words.next; i++)
            *(is_theirs ? &train[n++] : &argv[left++]) = argv[i];
    }
    for (int i = 0; i < o->n_train; i++)
        train[n++] = o->train[i];
    argv[left] = NULL;
    *argc = left;
    o->train = train;
    o->n_train = n;
    return 0;
}

static int
disturb(const struct chaos_options *o, struct err *err)
{
    struct script schedule = {0};
    char stamp[32], *run_dir;
    int r;

    if (!o->schedule && o->mtbf_s <= 0)
        return err_set(err, ERR_USAGE,
                       "expected faults: --schedule FILE, --mtbf SECONDS or "
                       "both");
    if (o->schedule && script_load(&schedule, o->schedule, err) != 0)
        return -1;
    clock_stamp(stamp);
    run_dir = o->run ? mem_strdup(o->run) : mem_printf("runs/chaos-%s", stamp);
    r = run_dir ? chaos_cmd_disturb(o, run_dir, &schedule, err)
                : err_nomem(err);
    mem_free(run_dir);
    script_release(&schedule);
    return r;
}

static int
run(int argc, char **argv, struct err *err)
{
    struct chaos_options o = {.actions = (1U << CHAOS_ACTIONS) - 1,
                              .patience_s = 120,
                              .tolerance = 0.02,
                              .seed = 1};
    int mine = 0, r;

    while (mine < argc && strcmp(argv[mine], "--") != 0)
        mine++;
    if (mine + 1 < argc && argv[mine + 1][0] != '-') {
        o.command = argv + mine + 1;
        o.n_command = argc - mine - 1;
    } else if (mine < argc) {
        o.train = argv + mine + 1;
        o.n_train = argc - mine - 1;
    }
    if (take_train_options(&o, &mine, argv, err) != 0)
        return -1;
    r = cmd_parse(&argp, mine, argv, &o, err);
    if (r == 0)
        r = o.check ? chaos_cmd_check(&o, err) : disturb(&o, err);
    mem_free(o.train);
    return r;
}

const struct cmd cmd_chaos = {
    .name = "chaos",
    .args = "[options] JOB [-- ...]",
    .summary = "train while processes are killed, stopped and cut off",
    .argp = &argp,
    .inner = &cmd_train,
    .run = run,
};
