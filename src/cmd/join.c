/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp join: takes part in a run by invitation.  See ebsp-join(1). */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/log.h"
#include "base/os/gpus.h"
#include "base/os/spool.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/options/numbers.h"
#include "core/job/program_env.h"
#include "hosts/cluster/cluster.h"
#include "hosts/join/joiner.h"
#include "live/run/output.h"
#include "live/run/progress.h"
#include "net/wire/msg_joiner.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MAX_PATIENCE_S 1e9

struct options {
    const char *file, *data_dir, *gpu_groups;
    char **command; /* NULL: none */
    uint64_t workers;
    double patience_s;
    bool quiet;
    struct output *output;
};

enum { OPT_DATA_DIR = 0x100, OPT_GPU_GROUPS, OPT_PATIENCE };

static const struct argp_option options[] = {
    {"workers", 'n', "N", 0, "so many workers on this machine; default 1", 1},
    {"gpu-groups", OPT_GPU_GROUPS, "GROUPS", 0,
     "a worker for each of these groups of GPUs, as in 0+1,2 or all", 2},
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "the only folder in which the run may look for its data set; default: the "
     "run sends it",
     2},
    {"patience", OPT_PATIENCE, "S", 0,
     "give up when the run cannot be reached for so long; default 15min", 3},
    {"quiet", 'q', NULL, 0, "print only errors", 4},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;
    struct err err = ERR_INIT;

    switch (key) {
    case 'n':
        cmd_count(state, "workers", arg, 1, WIRE_MAX_SEATS, &o->workers);
        return 0;
    case OPT_GPU_GROUPS:
        if (gpu_groups_check(arg, gpus_count("", NULL), &err) != 0)
            argp_error(state, "--gpu-groups: %s", err.text);
        o->gpu_groups = arg;
        return 0;
    case OPT_DATA_DIR:
        o->data_dir = arg;
        return 0;
    case OPT_PATIENCE:
        cmd_real(state, "patience", arg, NUMBER_SECONDS, 0, MAX_PATIENCE_S,
                 &o->patience_s);
        return 0;
    case 'q':
        o->quiet = true;
        return 0;
    case ARGP_KEY_ARG:
        /* No message may repeat an invitation that was pasted here. */
        if (strstr(arg, INVITATION_MAGIC) && !fs_exists(arg))
            argp_error(state, "other users can read arguments: name the file "
                              "of the invitation, or paste it into "
                              "\"ebsp join -\"");
        if (o->file)
            argp_error(state, "expected one invitation; a command stands "
                              "behind \"--\"");
        o->file = arg;
        return 0;
    case ARGP_KEY_END:
        if (!o->file)
            argp_error(state, "expected the file of an invitation, or - for "
                              "standard input");
        if (o->command && o->data_dir)
            argp_error(state, "--data-dir: a program reads its data itself");
        if (!o->command && o->gpu_groups)
            argp_error(state, "--gpu-groups: only a program uses GPUs");
        if (o->workers == 0)
            o->workers = o->gpu_groups ? gpu_groups_count(o->gpu_groups) : 1;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .args_doc = "FILE\nFILE -- COMMAND...",
    .doc =
        "Work for a run on another machine. FILE is its invitation (--invite "
        "of ebsp train and ebsp run), - is standard input."
        "\vExit status: 0 the run needs this machine no more; 5 it cannot "
        "be reached, try again later. Trying again does not help after 1 "
        "the run or the workers have failed; 2 usage; 3 invitation, script "
        "or model invalid; 6 refused. See ebsp-join(1).",
};

/* ---- what the joiner reports --------------------------------------------- */

static void
on_note(void *ctx, const char *line)
{
    const struct options *o = ctx;
    char shown[4 * STR_SHOWN];

    if (!o->quiet)
        fprintf(stderr, "ebsp join: %s\n",
                str_escape_lines(shown, sizeof shown, line));
}

static void
on_output(void *ctx, uint32_t seat, bool is_stderr, const char *bytes, size_t n)
{
    const struct options *o = ctx;

    output_add(o->output, seat, is_stderr, seat == 0 && !o->quiet, bytes, n);
}

static void
on_exit_of(void *ctx, uint32_t seat, uint32_t rank, const char *how)
{
    const struct options *o = ctx;
    struct buf last = BUF_INIT(1 << 16);
    const char *told = output_end(o->output, seat, &last);
    char line[STR_SHOWN];

    if (how) {
        str_printf(line, sizeof line, "worker %u: %s", rank, told ? told : how);
        on_note(ctx, line);
    }
    if (how && last.len > 0)
        fputs(last.data, stderr);
    buf_release(&last);
}

/* ---- the command --------------------------------------------------------- */

/* Takes the words behind "--" out of the command line. */
static char **
take_command(int *argc, char **argv)
{
    for (int i = 1; i < *argc; i++)
        if (strcmp(argv[i], "--") == 0) {
            *argc = i;
            return argv[i + 1] ? argv + i + 1 : NULL;
        }
    return NULL;
}

static int
find_data_dir(const char *given, char full[PATH_MAX], struct err *err)
{
    if (realpath(given, full) && fs_is_dir(full))
        return 0;
    return err_set(err, ERR_USAGE, "--data-dir %s: %s", given,
                   strerror(fs_exists(given) ? ENOTDIR : ENOENT));
}

static int
join(struct options *o, const struct invitation *v, int *signum,
     struct err *err)
{
    static const struct joiner_handlers handlers = {
        .on_note = on_note, .on_output = on_output, .on_exit = on_exit_of};
    struct log log = {.console = stderr, .console_level = LOG_WARN};
    struct progress progress;
    char data_dir[PATH_MAX];
    const struct joiner_config c = {.invitation = v,
                                    .n_seats = (uint32_t)o->workers,
                                    .command = o->command,
                                    .gpu_groups = o->gpu_groups,
                                    .data_dir = o->data_dir ? data_dir : NULL,
                                    .patience_s = o->patience_s,
                                    .handlers = &handlers,
                                    .ctx = o};
    int r;

    if ((o->data_dir && find_data_dir(o->data_dir, data_dir, err) != 0) ||
        (o->command && program_env_find_executable(o->command[0], err) != 0) ||
        cluster_make_room(c.n_seats, c.n_seats, err) != 0)
        return -1;
    progress_init(&progress, NULL, NULL);
    o->output = output_new(c.n_seats, stdout, &log, &progress);
    r = o->output ? joiner_run(&c, signum, err) : err_nomem(err);
    output_free(o->output);
    return r;
}

static int
run(int argc, char **argv, struct err *err)
{
    struct options o = {.patience_s = JOIN_ABSENCE_S};
    struct invitation v;
    int r, signum = 0;

    o.command = take_command(&argc, argv);
    r = cmd_parse(&argp, argc, argv, &o, err);
    if (r == 0 && !strcmp(o.file, "-") && isatty(STDIN_FILENO))
        on_note(&o, "paste the invitation and press Enter; this reads on until "
                    "it is complete, or until Ctrl-D");
    if (r == 0)
        r = invitation_load(&v, o.file, err);
    spool_begin();
    if (r == 0)
        r = join(&o, &v, &signum, err);
    explicit_bzero(&v, sizeof v);
    spool_end();
    if (signum) { /* so that the caller sees it */
        fflush(stdout);
        signal(signum, SIG_DFL);
        raise(signum);
    }
    return r;
}

const struct cmd cmd_join = {
    .name = "join",
    .args = "FILE [-- COMMAND...]",
    .summary = "work for a run that has invited this machine",
    .argp = &argp,
    .run = run,
};
