/* SPDX-License-Identifier: Apache-2.0 */
/* A fault that was injected into a process, and its effect. */
#ifndef EBSP_STUDY_CHAOS_INJECTED_FAULT_H
#define EBSP_STUDY_CHAOS_INJECTED_FAULT_H

#include "core/rundir/event.h"
#include "study/chaos/script.h"

#include <stdint.h>
#include <sys/types.h>

enum injected_fault_outcome {
    FAULT_OPEN,      /* no effect yet */
    FAULT_RECOVERED, /* the rank pushes again, or the run commits again */
    FAULT_OVERTAKEN, /* the run ended well before that */
    FAULT_LOST,      /* the run failed before that */
    FAULT_MISSED     /* it could not be injected: see `why` */
};

struct injected_fault {
    struct fault fault; /* with the rank that was hit */
    size_t entry;       /* index in the schedule; SIZE_MAX: drawn at random */
    pid_t pid;
    int pidfd;                /* CHAOS_STOP: to resume the process; else -1 */
    int64_t at_ns, resume_ns; /* resume_ns: when it resumes, or 0 */
    /* Later events show that the process had left the state when it was hit. */
    bool late;
    bool noticed; /* the run has noticed it, or the process runs again */
    bool dropped; /* the rank is not replaced: any progress is recovery */
    bool again;   /* the schedule has not yet decided on another try */
    enum injected_fault_outcome outcome;
    int64_t recovered_ns;
    char why[160];
};

/* Updates the state with each event, in order; now_ns: when it was read. */
void injected_fault_see(struct injected_fault *s, const struct event *e,
                        int64_t now_ns);
/* The process runs again. */
void injected_fault_went_on(struct injected_fault *s);
const char *injected_fault_outcome_name(enum injected_fault_outcome o);

#endif
