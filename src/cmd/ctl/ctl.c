/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp ctl: queries or controls a running job.  See ebsp-ctl(1). */
#include "cmd/ctl/ctl.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/options/numbers.h"
#include "core/job/emulation.h"
#include "core/rundir/outputs.h"
#include "core/rundir/run_address.h"
#include "core/rundir/rundir.h"
#include "hosts/invite/invitation.h"
#include "live/coordinator/control/control.h"
#include "live/run/coordinator_node.h"
#include "net/io/local.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_S 60.0 /* --timeout */
/* The coordinator itself applies --timeout to requests that take long, and
 * reports why the time was too short.  This much later ebsp ctl gives up. */
#define GRACE_S 5.0

enum { OPT_JSON = 0x100, OPT_SLOTS, OPT_WAIT, OPT_EXPIRES, OPT_USES };

struct ctl {
    const char *run, *verb, *arg; /* arg: host, rank ..., or NULL */
    struct emulation emulation;   /* parsed arg of slow and net, with traces */
    double timeout_s, expires_s;
    uint64_t slots, rank, uses;
    bool json, wait, has_slots, has_timeout;
    bool no_listener; /* no process listens at the run's socket */
};

static const struct argp_option options[] = {
    {"slots", OPT_SLOTS, "N", 0, "add-worker: so many of them on that host", 1},
    {"wait", OPT_WAIT, NULL, 0, "stop: return when the run has ended", 2},
    {"expires", OPT_EXPIRES, "S", 0,
     "invite: it admits nobody after this time, such as 2h", 3},
    {"uses", OPT_USES, "N", 0, "invite: it admits so many joiners", 4},
    {"timeout", 't', "S", 0, "seconds to wait for the answer (default 60)", 5},
    {"json", OPT_JSON, NULL, 0, "print the answer as JSON", 6},
    {NULL, 0, NULL, 0, NULL, 0},
};

/* ---- requests and answers ------------------------------------------------ */

static json_t *
make_status(const struct ctl *c)
{
    (void)c;
    return json_pack("{s:s}", "do", "status");
}

/* Without --timeout only ctl_follow ends the wait. */
static double
get_wait(const struct ctl *c)
{
    return c->has_timeout ? c->timeout_s : CONTROL_MAX_WAIT;
}

static json_t *
make_checkpoint(const struct ctl *c)
{
    return json_pack("{s:s, s:f}", "do", "checkpoint", "wait", get_wait(c));
}

static json_t *
make_stop(const struct ctl *c)
{
    return json_pack("{s:s, s:f}", "do", "stop", "wait",
                     c->wait ? get_wait(c) : 0.0);
}

static json_t *
make_add(const struct ctl *c)
{
    return json_pack("{s:s, s:o, s:I}", "do", "add-worker", "host",
                     json_text(c->arg), "slots", (json_int_t)c->slots);
}

static json_t *
make_remove(const struct ctl *c)
{
    return json_pack("{s:s, s:I}", "do", "remove-worker", "rank",
                     (json_int_t)c->rank);
}

static json_t *
make_invite(const struct ctl *c)
{
    return json_pack("{s:s, s:f, s:I}", "do", "invite", "expires", c->expires_s,
                     "uses", (json_int_t)c->uses);
}

static json_t *
make_revoke(const struct ctl *c)
{
    return json_pack("{s:s, s:o}", "do", "revoke", "what", json_text(c->arg));
}

static json_t *
make_slow(const struct ctl *c)
{
    return json_pack("{s:s, s:s}", "do", "slow", "what", c->emulation.slow);
}

static json_t *
make_pace(const struct ctl *c)
{
    return json_pack("{s:s, s:s}", "do", "pace", "what", c->arg);
}

static json_t *
make_net(const struct ctl *c)
{
    return json_pack("{s:s, s:s}", "do", "net", "what", c->emulation.net);
}

static void
print_status(const struct ctl *c, const json_t *a)
{
    (void)c;
    ctl_print_status(stdout, a);
}

static void
print_checkpoint(const struct ctl *c, const json_t *a)
{
    const char *path = json_string_value(json_object_get(a, "checkpoint"));

    (void)c;
    puts(path ? path : "-");
}

static void
print_stop(const struct ctl *c, const json_t *a)
{
    const json_t *status = json_object_get(a, "exit_status");

    if (c->wait && json_is_integer(status))
        printf("the run has ended with exit status %d\n",
               (int)json_integer_value(status));
    else
        puts("the run is ending");
}

static void
print_add(const struct ctl *c, const json_t *a)
{
    const json_t *ranks = json_object_get(a, "ranks");
    char shown[STR_SHOWN];

    for (size_t i = 0; i < json_array_size(ranks); i++)
        printf("worker %lld is being started on %s\n",
               (long long)json_integer_value(json_array_get(ranks, i)),
               str_show(shown, c->arg));
}

static void
print_remove(const struct ctl *c, const json_t *a)
{
    (void)a;
    printf("worker %llu was asked to leave\n", (unsigned long long)c->rank);
}

static void
print_invite(const struct ctl *c, const json_t *a)
{
    char name[STR_SHOWN], file[STR_SHOWN];

    if (strcmp(c->arg, "-") == 0)
        fputs(json_get_text(a, "invitation"), stdout);
    else
        printf("%s is in %s\n", str_show(name, json_get_text(a, "name")),
               str_show(file, c->arg));
}

static void
print_revoke(const struct ctl *c, const json_t *a)
{
    const json_t *joiners = json_object_get(a, "joiners");
    char shown[STR_SHOWN];

    (void)c;
    printf("%s is revoked\n", str_show(shown, json_get_text(a, "invitation")));
    for (size_t i = 0; i < json_array_size(joiners); i++) {
        const char *name = json_string_value(json_array_get(joiners, i));

        printf("%s is revoked\n", str_show(shown, name ? name : ""));
    }
}

static void
print_emulation(const struct ctl *c, const json_t *a)
{
    const char *note = json_string_value(json_object_get(a, "note"));
    char shown[STR_SHOWN];

    printf("emulated from now on: %s %s\n", c->verb, str_show(shown, c->arg));
    if (note)
        printf("%s\n", str_show(shown, note));
}

static const struct verb {
    const char *name;
    const char *arg; /* what it takes, or NULL */
    bool waits;      /* the coordinator applies --timeout as well */
    json_t *(*make)(const struct ctl *c);
    void (*print)(const struct ctl *c, const json_t *answer);
} verbs[] = {
    {"status", NULL, false, make_status, print_status},
    {"checkpoint", NULL, true, make_checkpoint, print_checkpoint},
    {"stop", NULL, true, make_stop, print_stop},
    {"add-worker", "HOST", false, make_add, print_add},
    {"remove-worker", "RANK", false, make_remove, print_remove},
    {"invite", "FILE", false, make_invite, print_invite},
    {"revoke", "NAME", false, make_revoke, print_revoke},
    {"slow", "RANK:FACTOR", false, make_slow, print_emulation},
    {"pace", "MS", false, make_pace, print_emulation},
    {"net", "RANK:LINK", false, make_net, print_emulation},
};

static const struct verb *
find_verb(const char *name, struct err *err)
{
    return hint_find_row(name, "request", verbs, ARRAY_LEN(verbs),
                         sizeof *verbs, err);
}

/* ---- sending a request --------------------------------------------------- */

/* Sets the reason why no process listens at the socket, and the remedy. */
static int
not_running(const char *run, int why, struct err *err)
{
    char *summary = fs_join(run, "summary.json");
    bool ended = summary && fs_exists(summary);
    char *quoted;
    struct err e = ERR_INIT;

    mem_free(summary);
    switch (why) {
    case ENOENT:
    case ENOTDIR:
        if (rundir_check(run, &e) != 0)
            return err_set(err, ERR_SYS, "%s", e.text);
        if (ended)
            return err_set(err, ERR_SYS,
                           "%s: this run has ended, see summary.json; "
                           "%s --resume continues it",
                           run, rundir_get_command(run));
        return err_set(err, ERR_SYS,
                       "%s: this run is not running: it has no socket "
                       "\"" CONTROL_SOCKET "\"",
                       run);
    case ECONNREFUSED:
        quoted = str_quote(run);
        err_set(err, ERR_SYS,
                "%s: this run is not running, its coordinator was killed; to "
                "go on: %s --resume %s",
                run, rundir_get_command(run), quoted ? quoted : run);
        mem_free(quoted);
        return -1;
    case EACCES:
    case EPERM:
        return err_set(err, ERR_SYS,
                       "%s: permission denied; only the user who has started a "
                       "run may control it",
                       run);
    default:
        errno = why;
        return err_errno(err, "%s/" CONTROL_SOCKET, run);
    }
}

static int
dial(struct ctl *c, int64_t deadline_ns, struct err *err)
{
    char *path = fs_join(c->run, CONTROL_SOCKET);
    int fd, why;

    if (!path)
        return err_nomem(err);
    fd = local_connect(path, deadline_ns, NULL);
    why = errno;
    mem_free(path);
    c->no_listener = fd < 0;
    return fd >= 0 ? fd : not_running(c->run, why, err);
}

static int
follow(const struct ctl *c, int fd, struct err *err)
{
    char *path = fs_join(c->run, CONTROL_SOCKET);
    int rc = path ? ctl_follow(path, fd, c->timeout_s, err) : err_nomem(err);

    mem_free(path);
    return rc;
}

/* Appends the answer to `to`, and parses it into *doc.  Returns 0 when it is
 * {"ok": true}, else -1 with the coordinator's error in err. */
static int
send_request(struct ctl *c, const struct verb *v, struct buf *to,
             struct json_doc *doc, struct err *err)
{
    double wait_s = c->timeout_s + (v->waits ? GRACE_S : 0);
    int64_t deadline = clock_now_ns() + (int64_t)(wait_s * (double)NS_PER_S);
    struct buf q = BUF_INIT(LOCAL_MAX_LINE);
    json_t *request = v->make(c);
    const char *text;
    int fd = -1, rc = -1;
    json_int_t code;

    if (!request)
        err_nomem(err);
    else if (json_dump(request, 0, &q, err) == 0)
        fd = dial(c, deadline, err);
    if (fd >= 0) {
        struct err why = ERR_INIT;

        rc = local_send(fd, q.data, q.len, deadline, &why);
        if (rc == 0 && v->waits && !c->has_timeout) {
            rc = follow(c, fd, &why);
            deadline = clock_now_ns() + (int64_t)(GRACE_S * (double)NS_PER_S);
        }
        if (rc == 0)
            rc = local_read(fd, deadline, to, &why);
        if (rc < 0)
            err_set(err, why.code, "%s: %s%s", c->run, why.text,
                    v->make != make_status && clock_now_ns() >= deadline
                        ? " It will do so when it continues."
                        : "");
        close(fd);
    }
    json_decref(request);
    buf_release(&q);
    if (rc < 0 || json_doc_parse(doc, "answer", to->data, to->len, err) < 0)
        return -1;
    if (json_is_true(json_object_get(doc->root, "ok")))
        return 0;
    code = json_integer_value(json_object_get(doc->root, "code"));
    text = json_string_value(json_object_get(doc->root, "error"));
    return err_set(
        err, code > 0 && code <= ERR_BUG ? (enum err_code)code : ERR_PROTO,
        "%s", text ? text : "the run gave no proper answer");
}

/* ---- the command line ---------------------------------------------------- */

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct ctl *c = state->input;

    switch (key) {
    case 't':
        cmd_positive(state, "timeout", arg, NUMBER_SECONDS, CONTROL_MAX_WAIT,
                     &c->timeout_s);
        c->has_timeout = true;
        return 0;
    case OPT_SLOTS:
        c->has_slots = true;
        cmd_count(state, "slots", arg, 1, CONTROL_MAX_SLOTS, &c->slots);
        return 0;
    case OPT_EXPIRES:
        cmd_positive(state, "expires", arg, NUMBER_SECONDS, CONTROL_MAX_EXPIRY,
                     &c->expires_s);
        return 0;
    case OPT_USES:
        cmd_count(state, "uses", arg, 1, UINT32_MAX, &c->uses);
        return 0;
    case OPT_WAIT:
        c->wait = true;
        return 0;
    case OPT_JSON:
        c->json = true;
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num > 2)
            argp_error(state, "one argument too many: \"%s\"", arg);
        *(state->arg_num == 0   ? &c->run
          : state->arg_num == 1 ? &c->verb
                                : &c->arg) = arg;
        return 0;
    case ARGP_KEY_END:
        if (!c->run)
            argp_error(state, "expected a run directory and what to do");
        if (!c->verb)
            argp_error(state,
                       "\"%s\": expected a run directory and what to do, for "
                       "example: ebsp ctl RUN status",
                       c->run);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .args_doc = "RUN status\nRUN checkpoint\nRUN stop\nRUN add-worker HOST\n"
                "RUN remove-worker RANK\nRUN invite FILE\nRUN revoke NAME\n"
                "RUN slow RANK:FACTOR\nRUN pace MS\n"
                "RUN net RANK:LINK",
    .doc = "Show the state of a running job, or change it. RUN is its run "
           "directory, on this machine."
           "\vSee ebsp-ctl(1).",
};

/* Checks the value of slow, pace or net here, because trace files are on this
 * machine. */
static int
check_emulation(struct ctl *c, const struct verb *v, struct err *err)
{
    enum emulation_key key = v->make == make_slow   ? EMULATE_SLOW
                             : v->make == make_pace ? EMULATE_PACE
                                                    : EMULATE_NET;
    struct err why = ERR_INIT;

    /* NOLINTNEXTLINE(*NullDereference): these requests have an argument. */
    if (*c->arg && emulation_set(&c->emulation, key, c->arg, "", &why) == 0)
        return 0;
    /* `why` already says what is expected. */
    if (key == EMULATE_PACE && why.code)
        return err_set(err, why.code, "%s: %s", v->name, why.text);
    return err_set(err, why.code ? why.code : ERR_USAGE,
                   "%s: expected %s, got \"%s\"%s%s", v->name, v->arg, c->arg,
                   why.code ? ": " : "", why.text);
}

/* Accepts "ctl stop RUN" as well as "ctl RUN stop", since `ebsp policy`
 * takes its verbs first, too. */
static void
put_run_first(struct ctl *c)
{
    const char *run = c->verb;

    if (find_verb(c->verb, NULL) || !find_verb(c->run, NULL))
        return;
    c->verb = c->run;
    c->run = run;
}

static bool
is_for_file(const struct ctl *c, const struct verb *v)
{
    return v->make == make_invite && c->arg && strcmp(c->arg, "-") != 0;
}

/* Moves the secret from the answer into the file, and rewrites the answer's
 * text without it. */
static int
save_invitation(const char *path, json_t *answer, struct buf *text,
                struct err *err)
{
    const char *line = json_get_text(answer, "invitation");
    struct invitation v;
    int r = invitation_parse(&v, line, strlen(line), err);

    if (r == 0)
        r = invitation_save(&v, path, err);
    explicit_bzero(&v, sizeof v);
    (void)json_object_del(answer, "invitation");
    buf_clear(text);
    return r == 0 ? json_dump(answer, 0, text, err) : -1;
}

/* Checks that the arguments and options fit the request. */
static int
check(struct ctl *c, const struct verb *v, struct err *err)
{
    if (!*c->run)
        return err_set(err, ERR_USAGE, "expected a run directory, got \"\"");
    if (v->arg && !c->arg)
        return err_set(err, ERR_USAGE, "%s: expected %s", v->name, v->arg);
    if (!v->arg && c->arg)
        return err_set(err, ERR_USAGE, "%s takes no argument, got \"%s\"",
                       v->name, c->arg);
    if (c->wait && v->make != make_stop)
        return err_set(err, ERR_USAGE, "--wait is for stop only");
    if (c->has_slots && v->make != make_add)
        return err_set(err, ERR_USAGE, "--slots is for add-worker only");
    if ((c->expires_s > 0 || c->uses > 0) && v->make != make_invite)
        return err_set(err, ERR_USAGE,
                       "--expires and --uses are for invite only");
    if (is_for_file(c, v))
        return outputs_check_one(c->arg, NULL, err) == 0
                   ? invitation_check_target(c->arg, err)
                   : -1;
    if (v->make == make_slow || v->make == make_pace || v->make == make_net)
        return check_emulation(c, v, err);
    if (v->make == make_remove &&
        number_get_count(c->arg, 0, UINT32_MAX, &c->rank, err) != 0)
        return err_wrap(err, "rank");
    return 0;
}

/* Sends the request from the coordinator's machine, if that is another one. */
static int
ask_remote(const struct ctl *c, char **argv, struct err *err)
{
    static char name[] = "ctl";
    char *before = argv[0];
    struct run_address where;
    int status;

    if (!coordinator_node_find(c->run, &where))
        return -1;
    argv[0] = name;
    status = coordinator_node_run(&where, argv);
    argv[0] = before;
    if (status >= 0)
        exit(status); /* the remote command has printed everything */
    err_clear(err);
    if (*where.slurm_job)
        return err_set(err, ERR_SYS,
                       "%s: its coordinator was on %s, in Slurm job %s, which "
                       "has ended or cannot be reached from here",
                       c->run, where.host, where.slurm_job);
    return err_set(err, ERR_SYS,
                   "%s: its coordinator is, or was, on %s: ask there", c->run,
                   where.host);
}

static int
run(int argc, char **argv, struct err *err)
{
    struct ctl c = {.timeout_s = DEFAULT_S, .slots = 1};
    struct buf answer = BUF_INIT(CTL_MAX_ANSWER);
    struct json_doc doc = {0};
    const struct verb *v;
    int rc = -1;

    if (cmd_parse(&argp, argc, argv, &c, err) != 0)
        return -1;
    put_run_first(&c);
    if (!(v = find_verb(c.verb, err)) || check(&c, v, err) != 0)
        return -1;
    if (send_request(&c, v, &answer, &doc, err) == 0) {
        rc = is_for_file(&c, v) ? save_invitation(c.arg, doc.root, &answer, err)
                                : 0;
        if (rc == 0 && c.json)
            puts(answer.data);
        else if (rc == 0)
            v->print(&c, doc.root);
    } else if (c.no_listener) {
        rc = ask_remote(&c, argv, err);
    }
    json_doc_release(&doc);
    buf_release(&answer);
    emulation_release(&c.emulation);
    return rc;
}

const struct cmd cmd_ctl = {
    .name = "ctl",
    .args = "RUN status|checkpoint|stop|...",
    .summary = "query or control a running job",
    .argp = &argp,
    .run = run,
};
