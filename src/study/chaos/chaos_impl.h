/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of this folder share:
 *
 *   chaos.c           the run and its events
 *   process_table.c   the state of each process, from the events
 *   fault_schedule.c  which fault is due
 *   inject.c          injects a fault
 *   injected_fault.c  what became of it
 *   checks.c          the checks at the end
 *   audit.c           the checks that only need the files of the run
 *   report.c          the report as JSON */
#ifndef EBSP_STUDY_CHAOS_CHAOS_IMPL_H
#define EBSP_STUDY_CHAOS_CHAOS_IMPL_H

#include "base/rng.h"
#include "core/rundir/follow.h"
#include "hosts/launch/train_process.h"
#include "study/chaos/chaos.h"
#include "study/chaos/growth.h"
#include "study/chaos/mean_audit.h"
#include "study/chaos/process_table.h"
#include "study/chaos/sample_audit.h"

#include "base/err.h"

#define CHAOS_TRIES 3 /* for a fault of the schedule that comes too late */

/* State of a line of the schedule. */
struct entry {
    uint64_t seen;
    unsigned tries;
    bool due;      /* the state was entered in the events read last */
    uint32_t rank; /* of the process that has entered it */
    bool waiting;  /* it is not known yet whether the fault came in time */
    bool done;
};

struct chaos {
    const struct chaos_config *c;
    struct chaos_result *r;
    struct train_process child;
    struct follow follow;
    struct process_table processes;
    struct sample_audit *samples;
    struct err contradiction; /* found by sample_audit_take */
    struct mean_audit mean;
    struct growth growth;
    struct entry *entry; /* for each fault of c->schedule */
    size_t cap_injected;
    struct rng rng;
    int64_t random_ns; /* time of the next random fault; 0: not drawn yet */
    int64_t event_ns, sample_ns;
    bool hangs;
};

static inline int64_t
chaos_ns(double seconds)
{
    return (int64_t)(seconds * 1e9);
}

/* Prints the time in seconds and the text for the user. */
void chaos_print(const struct chaos *c, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* fault_schedule.c */
process_table_enter_fn fault_schedule_enter; /* ctx: the chaos */
/* After all new events were read: injects the faults that are due. */
int fault_schedule_act(struct chaos *c, struct err *err);
/* Decides whether a fault of the schedule is tried again, once it is known
 * whether it came too late. */
void fault_schedule_judge(struct chaos *c, struct injected_fault *s);
/* When fault_schedule_act must be called even without an event; INT64_MAX:
 * never. */
int64_t fault_schedule_next_ns(const struct chaos *c);

/* inject.c */
int inject(struct chaos *c, const struct fault *f, uint32_t rank, size_t entry,
           struct err *err);
/* Resumes stopped processes whose time is over. */
void inject_resume(struct chaos *c, int64_t now_ns);
int64_t inject_next_ns(const struct chaos *c);
pid_t inject_find_coordinator(const struct chaos *c); /* 0: none runs */

/* checks.c: all checks but that of accuracy */
int chaos_checks(struct chaos *c, struct err *err);

/* audit.c */
struct chaos_summary {
    bool is_done; /* all epochs are done */
    char status[32];
    double accuracy;
    bool has_only_loss; /* as in struct chaos_result */
};

void chaos_judge(struct chaos_result *r, int which, enum chaos_verdict v,
                 const char *fmt, ...) __attribute__((format(printf, 4, 5)));
int chaos_read_summary(const char *run, struct chaos_summary *to,
                       struct err *err);
/* contradiction: found by sample_audit_take, or ERR_OK. */
void chaos_check_samples(struct chaos_result *r, const char *run,
                         struct sample_audit *samples,
                         const struct err *contradiction,
                         const struct chaos_summary *s);
/* The two cases of chaos_check_samples.  False: the run has only one model. */
void chaos_check_one(struct chaos_result *r, const char *run,
                     struct sample_audit *samples,
                     const struct err *contradiction,
                     const struct chaos_summary *s);
bool models_audit_check(struct chaos_result *r, const char *run,
                        struct sample_audit *o);
void chaos_check_mean(struct chaos_result *r, const struct mean_audit *a);

#endif
