/* SPDX-License-Identifier: Apache-2.0 */
/* Injects a fault into a process. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/proc.h"
#include "net/io/local.h"
#include "study/chaos/chaos_impl.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define MAX_CHILDREN 4096
#define ASK_NS       (5 * NS_PER_S) /* for the answer of the coordinator */
#define PUSH_NS      (3 * NS_PER_S) /* for a push to be sent */
#define HOLD_NS      (NS_PER_S / 2) /* one stop of the coordinator */
#define GO_ON_MS     10             /* how long it runs in between */
#define HOLD_POLL_MS 1
/* Unread bytes: the heartbeats of HOLD_NS have at most 80, a push 136 or
 * more. */
#define LEAST_UNREAD 100
#define ANSWER_BYTES ((size_t)64 << 10)

/* ---- the process --------------------------------------------------------- */

/* The supervisor has one child at a time; a killed one is not listed. */
pid_t
inject_find_coordinator(const struct chaos *c)
{
    pid_t pid[MAX_CHILDREN];
    size_t n =
        c->child.ended ? 0 : proc_children(c->child.pid, pid, MAX_CHILDREN);

    return n > 0 ? pid[n - 1] : 0;
}

static bool
is_known(const struct chaos *c, pid_t pid)
{
    for (uint32_t i = 0; i < c->processes.n; i++)
        if (c->processes.rank[i].pid == pid)
            return true;
    return false;
}

/* Counts the processes without a known pid that were started before this
 * one. */
static size_t
count_older(const struct chaos *c, const struct process *a)
{
    size_t n = 0;

    for (uint32_t i = 0; i < c->processes.n; i++) {
        const struct process *b = &c->processes.rank[i];

        n += b->exists && b->pid == 0 && b->spawned < a->spawned;
    }
    return n;
}

/* Processes start in the order of their events. */
static pid_t
find_starting(const struct chaos *c, const struct process *a)
{
    pid_t pid[MAX_CHILDREN], coordinator = inject_find_coordinator(c);
    size_t n = coordinator ? proc_children(coordinator, pid, MAX_CHILDREN) : 0;
    size_t older = count_older(c, a);

    for (size_t i = 0; i < n; i++)
        if (!is_known(c, pid[i]) && older-- == 0)
            return pid[i];
    return 0;
}

static pid_t
find_target(const struct chaos *c, const struct injected_fault *s,
            const char **why)
{
    const struct process *a = process_table_get(&c->processes, s->fault.rank);
    pid_t pid;

    *why = "its process has ended";
    if (chaos_is_coordinator(s->fault.state))
        return inject_find_coordinator(c);
    if (!a)
        return 0;
    if (a->is_remote)
        *why = "it is on another host";
    pid = a->is_remote ? 0 : a->pid;
    return pid || a->is_remote ? pid : find_starting(c, a);
}

/* ---- the fault ----------------------------------------------------------- */

static void
resume(int held)
{
    if (held < 0)
        return;
    (void)proc_signal(held, SIGCONT, NULL);
    close(held);
}

static bool
wait_for_push(pid_t worker, int64_t until_ns)
{
    while (proc_unread(worker) < LEAST_UNREAD) {
        if (clock_now_ns() > until_ns)
            return false;
        (void)poll(NULL, 0, HOLD_POLL_MS);
    }
    return true;
}

/* The push of a small network takes microseconds.  So the coordinator is
 * stopped until bytes of it wait to be read: then the worker stays in its push.
 * Parameters of a large network may not have left the coordinator yet, so it
 * runs for a moment in between.  False: no push came. */
static bool
hold_until_pushing(const struct chaos *c, pid_t worker, int *held)
{
    int64_t end = clock_now_ns() + PUSH_NS;

    *held = proc_open(inject_find_coordinator(c));
    while (*held >= 0 && proc_signal(*held, SIGSTOP, NULL) == 0) {
        int64_t now = clock_now_ns();

        if (wait_for_push(worker, now + HOLD_NS))
            return true;
        if (now > end || proc_signal(*held, SIGCONT, NULL) != 0)
            return false;
        (void)poll(NULL, 0, GO_ON_MS);
    }
    return false;
}

static int
ask(const struct chaos *c, const char *request, struct buf *answer,
    struct err *err)
{
    int64_t deadline = clock_now_ns() + ASK_NS;
    char *path = fs_join(c->c->run, c->c->socket);
    int fd = path ? local_connect(path, deadline, err) : err_nomem(err), r = -1;

    if (fd >= 0) {
        r = local_ask(fd, request, strlen(request), deadline, answer, err);
        close(fd);
    }
    mem_free(path);
    return r;
}

static bool
is_mixing(const struct chaos *c, uint32_t rank)
{
    struct buf answer = BUF_INIT(JSON_MAX_BYTES);
    struct json_doc doc;
    bool mixes = false;

    if (ask(c, "{\"do\":\"status\"}", &answer, NULL) == 0 &&
        json_doc_parse(&doc, "status", answer.data, answer.len, NULL) == 0) {
        const json_t *workers = json_object_get(doc.root, "workers");

        mixes = json_is_true(
            json_object_get(json_array_get(workers, rank), "mixing"));
        json_doc_release(&doc);
    }
    buf_release(&answer);
    return mixes;
}

static bool
wait_for_mix(const struct chaos *c, uint32_t rank, int64_t until_ns)
{
    do {
        (void)poll(NULL, 0, GO_ON_MS);
        if (is_mixing(c, rank))
            return true;
    } while (clock_now_ns() < until_ns);
    return false;
}

/* Stops the worker behind a push: the next mix with it begins, and cannot end.
 * False: none began, and the worker runs. */
static bool
hold_in_mix(const struct chaos *c, const struct injected_fault *s)
{
    for (int64_t end = clock_now_ns() + PUSH_NS; clock_now_ns() < end;) {
        int held = -1;
        bool is_held = hold_until_pushing(c, s->pid, &held) &&
                       proc_signal(s->pidfd, SIGSTOP, NULL) == 0;

        resume(held);
        if (!is_held)
            return false;
        if (wait_for_mix(c, s->fault.rank, clock_now_ns() + HOLD_NS))
            return true;
        (void)proc_signal(s->pidfd, SIGCONT, NULL);
    }
    return false;
}

/* Asks the coordinator to drop a connection, as a broken network would.
 */
static int
disconnect(const struct chaos *c, const struct fault *f, struct err *err)
{
    struct buf answer = BUF_INIT(ANSWER_BYTES);
    char request[64];
    int r;

    (void)str_printf(request, sizeof request, "{\"do\":\"%s\",\"rank\":%u}",
                     chaos_action_name(f->action), f->rank);
    r = ask(c, request, &answer, err);
    if (r == 0 && !strstr(answer.data, "\"ok\":true") &&
        !strstr(answer.data, "\"ok\": true"))
        r = err_set(err, ERR_FAIL, "%.120s", answer.data);
    buf_release(&answer);
    return r;
}

/* -1: the fault could not be injected. */
static int
do_fault(struct chaos *c, struct injected_fault *s, struct err *err)
{
    const struct fault *f = &s->fault;
    int held = -1, r = -1;
    const char *why;

    if (f->action == CHAOS_SEVER ||
        (f->action == CHAOS_CUT && f->state != CHAOS_PUSHING &&
         f->state != CHAOS_MIXING))
        return disconnect(c, f, err);
    s->pid = find_target(c, s, &why);
    s->pidfd = proc_open(s->pid);
    if (s->pidfd < 0)
        return err_set(err, ERR_FAIL, "%s", why);
    if (f->state == CHAOS_PUSHING && !hold_until_pushing(c, s->pid, &held)) {
        resume(held);
        return err_set(err, ERR_FAIL, "no push came");
    }
    if (f->state == CHAOS_MIXING && !hold_in_mix(c, s))
        return err_set(err, ERR_FAIL, "no mix came");
    if (f->action != CHAOS_CUT)
        r = proc_signal(s->pidfd, f->action == CHAOS_KILL ? SIGKILL : SIGSTOP,
                        err);
    resume(held);
    if (f->action == CHAOS_CUT)
        r = disconnect(c, f, err);
    if (f->action == CHAOS_CUT && f->state == CHAOS_MIXING)
        (void)proc_signal(s->pidfd, SIGCONT, NULL);
    return r;
}

static void
report_fault(const struct chaos *c, const struct injected_fault *s)
{
    const struct fault *f = &s->fault;
    char target[32] = "coordinator", how[48];

    if (!chaos_is_coordinator(f->state))
        (void)str_printf(target, sizeof target, "worker %u", f->rank);
    if (f->action == CHAOS_STOP && f->stop_s > 0)
        (void)str_printf(how, sizeof how, "stop for %.3g s", f->stop_s);
    else
        (void)str_printf(how, sizeof how, "%s", chaos_action_name(f->action));
    if (s->outcome == FAULT_MISSED)
        chaos_print(c, "%s, %s: no %s: %s", target, chaos_state_name(f->state),
                    how, s->why);
    else
        chaos_print(c, "%s, %s: %s", target, chaos_state_name(f->state), how);
}

int
inject(struct chaos *c, const struct fault *f, uint32_t rank, size_t entry,
       struct err *err)
{
    struct chaos_result *r = c->r;
    struct err why = ERR_INIT;
    struct injected_fault *s;

    if (r->n_injected == c->cap_injected) {
        size_t cap = c->cap_injected ? c->cap_injected * 2 : 64;
        struct injected_fault *more =
            mem_resize(r->injected, c->cap_injected, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        r->injected = more;
        c->cap_injected = cap;
    }
    s = &r->injected[r->n_injected++];
    *s = (struct injected_fault){.fault = *f,
                                 .entry = entry,
                                 .pidfd = -1,
                                 .again = true,
                                 .at_ns = clock_now_ns()};
    s->fault.rank = rank;
    if (do_fault(c, s, &why) != 0) {
        s->outcome = FAULT_MISSED;
        (void)str_printf(s->why, sizeof s->why, "%s", why.text);
        fault_schedule_judge(c, s);
    }
    s->at_ns = clock_now_ns(); /* later than above when it waited for a push */
    report_fault(c, s);
    if (f->action == CHAOS_KILL && chaos_is_coordinator(f->state))
        process_table_clear(&c->processes);
    if (f->action == CHAOS_STOP && f->stop_s > 0 && s->outcome == FAULT_OPEN) {
        s->resume_ns = s->at_ns + chaos_ns(f->stop_s);
    } else if (s->pidfd >= 0) {
        close(s->pidfd);
        s->pidfd = -1;
    }
    return 0;
}

void
inject_resume(struct chaos *c, int64_t now_ns)
{
    for (size_t i = 0; i < c->r->n_injected; i++) {
        struct injected_fault *s = &c->r->injected[i];

        if (s->resume_ns == 0 || s->resume_ns > now_ns)
            continue;
        (void)proc_signal(s->pidfd, SIGCONT, NULL); /* or it was replaced */
        close(s->pidfd);
        s->pidfd = -1;
        injected_fault_went_on(s);
        fault_schedule_judge(c, s);
    }
}

int64_t
inject_next_ns(const struct chaos *c)
{
    int64_t next = INT64_MAX;

    for (size_t i = 0; i < c->r->n_injected; i++)
        if (c->r->injected[i].resume_ns && c->r->injected[i].resume_ns < next)
            next = c->r->injected[i].resume_ns;
    return next;
}
