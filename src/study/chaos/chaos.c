/* SPDX-License-Identifier: Apache-2.0 */
#include "study/chaos/chaos.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/proc.h"
#include "study/chaos/chaos_impl.h"

#include <math.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SAMPLE_NS (NS_PER_S / 4)
#define POLL_MS   20 /* until the event stream exists */

void
chaos_print(const struct chaos *c, const char *fmt, ...)
{
    char text[512], line[600];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    (void)str_printf(
        line, sizeof line, "%9.3f s  %s",
        (double)(clock_now_ns() - c->r->begin_ns) / (double)NS_PER_S, text);
    if (c->c->print)
        c->c->print(c->c->ctx, line);
}

/* ---- events -------------------------------------------------------------- */

static void
update_faults(struct chaos *c, const struct event *e)
{
    int64_t now = clock_now_ns();

    for (size_t i = 0; i < c->r->n_injected; i++) {
        struct injected_fault *s = &c->r->injected[i];

        if (s->outcome != FAULT_OPEN)
            continue;
        injected_fault_see(s, e, now);
        fault_schedule_judge(c, s);
        if (s->outcome != FAULT_RECOVERED)
            continue;
        if (chaos_is_coordinator(s->fault.state))
            chaos_print(c, "coordinator: recovered after %.2f s%s",
                        (double)(now - s->at_ns) / (double)NS_PER_S,
                        s->late ? " (hit too late)" : "");
        else
            chaos_print(c, "worker %u: recovered after %.2f s%s%s",
                        s->fault.rank,
                        (double)(now - s->at_ns) / (double)NS_PER_S,
                        s->dropped ? ", not replaced" : "",
                        s->late ? " (hit too late)" : "");
    }
}

/* Reads all new events, then injects the faults that are due. */
static int
read_events(struct chaos *c, struct err *err)
{
    struct event e;
    int r;

    while ((r = follow_next(&c->follow, &e, err)) == 1) {
        c->r->begun = true;
        c->event_ns = clock_now_ns();
        update_faults(c, &e);
        if (c->contradiction.code == ERR_OK)
            (void)sample_audit_take(c->samples, &e, &c->contradiction);
        mean_audit_take(&c->mean, &e);
        if (e.kind == EVENT_EVAL)
            growth_note_evaluation(&c->growth, c->processes.sessions,
                                   clock_seconds(c->event_ns) - e.eval.took_s);
        if (process_table_take(&c->processes, &e, fault_schedule_enter, c,
                               err) != 0)
            return -1;
    }
    return r == 0 && !c->child.ended ? fault_schedule_act(c, err) : r;
}

/* ---- the loop ------------------------------------------------------------ */

static int
take_sample(struct chaos *c, int64_t now, struct err *err)
{
    struct growth_sample s = {.session = c->processes.sessions,
                              .connected =
                                  process_table_count_connected(&c->processes),
                              .at_s = clock_seconds(now)};
    pid_t pid;

    if (now - c->sample_ns < SAMPLE_NS || !c->processes.training)
        return 0;
    c->sample_ns = now;
    pid = inject_find_coordinator(c);
    if (!pid || !proc_usage(pid, &s.memory, &s.files))
        return 0;
    return growth_add(&c->growth, &s, err);
}

static int
milliseconds_until(int64_t ns, int64_t now)
{
    return ns <= now ? 0 : (int)((ns - now + 999999) / 1000000);
}

static void
wait_for_something(struct chaos *c, int64_t now)
{
    struct pollfd p[2] = {{.fd = c->child.signals, .events = POLLIN},
                          {.fd = c->follow.watch, .events = POLLIN}};
    int64_t next = now + SAMPLE_NS,
            due[] = {fault_schedule_next_ns(c), inject_next_ns(c)};

    for (size_t i = 0; i < ARRAY_LEN(due); i++)
        if (due[i] < next)
            next = due[i];
    if (c->follow.watch < 0)
        next = now + POLL_MS * (NS_PER_S / 1000);
    (void)poll(p, 2, milliseconds_until(next, now));
}

static int
follow_run(struct chaos *c, struct err *err)
{
    while (!c->child.ended) {
        int64_t now = clock_now_ns();

        inject_resume(c, now);
        if (read_events(c, err) != 0 || take_sample(c, now, err) != 0)
            return -1;
        if (now - c->event_ns > chaos_ns(c->c->patience_s)) {
            chaos_print(c, "nothing has happened for %.0f s: the run hangs",
                        c->c->patience_s);
            c->hangs = true;
            train_process_destroy(&c->child);
            break;
        }
        wait_for_something(c, now);
        train_process_forward_signals(&c->child);
    }
    return read_events(c, err);
}

/* ---- the whole run ------------------------------------------------------- */

static int
prepare(struct chaos *c, struct err *err)
{
    c->entry = mem_alloc(c->c->schedule->n, sizeof *c->entry);
    c->samples = sample_audit_new(err);
    rng_init(&c->rng, c->c->seed);
    if (!c->entry)
        return err_nomem(err);
    if (!c->samples || follow_init(&c->follow, c->c->run, err) != 0)
        return -1;
    return process_table_init(&c->processes, err);
}

int
chaos_run(const struct chaos_config *config, struct chaos_result *to,
          struct err *err)
{
    struct chaos c = {.c = config,
                      .r = to,
                      .child = TRAIN_PROCESS_INIT,
                      .follow = {.watch = -1}};
    int r;

    *to = (struct chaos_result){.accuracy = NAN, .begin_ns = clock_now_ns()};
    c.event_ns = to->begin_ns;
    r = prepare(&c, err);
    if (r == 0)
        r = train_process_start(&c.child, config->argv, config->verbose, err);
    if (r == 0)
        r = follow_run(&c, err);
    to->seconds = (double)(clock_now_ns() - to->begin_ns) / (double)NS_PER_S;
    if (r == 0)
        r = chaos_checks(&c, err);
    else if (c.child.pid > 0)
        train_process_destroy(&c.child);
    train_process_get_output(&c.child, to->output, sizeof to->output);
    to->status = c.child.status;
    to->signum = c.child.signum;
    for (size_t i = 0; i < to->n_injected; i++)
        if (to->injected[i].pidfd >= 0)
            close(to->injected[i].pidfd);
    train_process_release(&c.child);
    follow_release(&c.follow);
    process_table_release(&c.processes);
    growth_release(&c.growth);
    mean_audit_release(&c.mean);
    sample_audit_free(c.samples);
    mem_free(c.entry);
    return r;
}

void
chaos_result_release(struct chaos_result *r)
{
    mem_free(r->injected);
}
