/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp check: finds what would prevent or slow down a run.  See
 * ebsp-check(1). */
#include "cmd/check/options.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/ticker.h"
#include "cmd/cmd.h"
#include "cmd/load_job.h"
#include "core/job/program_env.h"
#include "core/policy/watchdog.h"
#include "live/run/servers.h"

#include <signal.h>
#include <string.h>

enum { OPT_DATA_DIR = 0x100, OPT_JSON };

static const struct argp_option options[] = {
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "folder with one folder or archive per data set; default beside the job",
     GROUP_JOB},
    {NULL, 0, NULL, 0, "Output:", GROUP_OUTPUT},
    {"json", OPT_JSON, NULL, 0, "everything that is known, for programs",
     GROUP_OUTPUT},
    {"verbose", 'v', NULL, 0, "print what the hosts say besides", GROUP_OUTPUT},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct check_options *o = state->input;

    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &o->cluster;
        state->child_inputs[1] = &o->overrides;
        state->child_inputs[2] = &o->overrides;
        state->child_inputs[3] = &o->emulate;
        state->child_inputs[4] = &o->program;
        return 0;
    case OPT_DATA_DIR:
        o->data_dir = arg;
        return overrides_flag(&o->overrides, "data_dir", "data-dir", arg);
    case OPT_JSON:
        o->json = true;
        return 0;
    case 'v':
        o->verbose = true;
        return 0;
    default:
        program_options_pass_on(&o->program, &o->cluster);
        return program_options_parse_job(&o->program, key, arg, state, &o->job,
                                         "lenet5-digits");
    }
}

static const struct argp_child children[] = {
    {&cluster_argp, 0, NULL, 0}, {&job_argp, 0, NULL, 0},
    {&run_argp, 0, NULL, 0},     {&emulate_argp, 0, NULL, 0},
    {&program_argp, 0, NULL, 0}, {NULL, 0, NULL, 0}};

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .children = children,
    .args_doc = "JOB\n-- COMMAND...",
    .doc = "Check hosts, data and network before a run: "
           "reach every host, compare versions, data and clocks, look at "
           "processors, memory and disks, measure the network and how fast "
           "each host computes.  Run the first steps of a Python script, to "
           "see what its workers share and gain, and whether cut mini-batches "
           "give its gradient."
           "\vExit status: 0 nothing wrong, or warnings only; else that of "
           "the first error: 2 usage; 3 job or data; 5 a host or the network; "
           "6 protocol or authentication.  See ebsp-check(1), ebsp-hosts(5).",
};

static int
load_job(const struct check_options *o, struct job *j, struct err *err)
{
    const struct overrides *set = &o->overrides;

    if (o->program.argv)
        return job_load_program(j, NULL, o->program.argv, set->v, set->n, err);
    if (cmd_load_job(j, o->job, set, err) != 0)
        return -1;
    return job_set_data_dir(j, o->data_dir, err);
}

static void
on_note(void *ctx, bool is_warning, const char *text)
{
    (void)ctx;
    fprintf(stderr, "ebsp: %s: %s\n", is_warning ? "warning" : "note", text);
}

int
check_machines(struct check *c, const struct check_options *o, struct err *err)
{
    *c = (struct check){.on_note = on_note};
    ticker_allow_notes();
    if (load_job(o, &c->job, err) != 0)
        return -1;
    if (cluster_is_spare_task(&c->job, "ebsp", stderr))
        return 1;
    if (check_begin(c, &o->cluster, o->verbose, err) != 0 ||
        emulate_check(&o->emulate, c->job.workers, err) != 0)
        return -1;
    return check_execute(c, err);
}

static int
report(const struct check *c, bool json, struct err *err)
{
    if (json) {
        if (check_print_json(c, err) != 0)
            return -1;
    } else {
        check_print(stdout, c);
    }
    check_first_error(c, err);
    return err->code == ERR_OK ? 0 : -1;
}

static int
check_job(const struct check_options *o, struct err *err)
{
    static const struct watchdog_limits limits = WATCHDOG_LIMITS;
    struct check c;
    uint32_t servers = 0;
    int signal_got, r;

    if (watchdog_start(&limits, err) != 0) /* the policy is rehearsed */
        return -1;
    r = check_machines(&c, o, err);
    if (r == 0)
        r = servers_choose(&c.cluster, &c.job, &servers, err);
    if (r == 0)
        r = check_servers(&c, servers, err);
    if (r == 0)
        r = check_peers(&c, err);
    if (r == 0)
        r = check_try(&c, o, err);
    if (r == 0)
        r = check_prove(&c, err);
    if (r == 0)
        r = report(&c, o->json, err);
    signal_got = c.signal;
    check_release(&c);
    if (signal_got) { /* end by the same signal, so that the caller sees it */
        signal(signal_got, SIG_DFL);
        raise(signal_got);
    }
    return r > 0 ? 0 : r;
}

static int
run(int argc, char **argv, struct err *err)
{
    struct check_options o = {.cluster = CLUSTER_OPTIONS_INIT};
    int mine = program_options_take_command(&o.program, argc, argv);
    int r = cmd_parse(&argp, mine, argv, &o, err);

    o.words = (const char *const *)argv + 1;
    o.n_words = (size_t)mine - 1;
    if (r == 0)
        r = program_options_override(&o.program, &o.overrides, err);
    if (r == 0)
        r = cluster_override(&o.cluster, &o.overrides, err);
    if (r == 0)
        r = emulate_override(&o.emulate, &o.overrides, err);
    if (r == 0)
        r = check_job(&o, err);
    program_options_release(&o.program);
    overrides_release(&o.overrides);
    emulate_release(&o.emulate);
    return r;
}

const struct cmd cmd_check = {
    .name = "check",
    .args = "[options] JOB",
    .summary = "check hosts, data and network before a run",
    .argp = &argp,
    .run = run,
};
