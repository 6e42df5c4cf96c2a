/* SPDX-License-Identifier: Apache-2.0 */
/* Assigns jobs to unequal machines, so that the last one ends early. */
#ifndef EBSP_WINDOW_ASSIGN_H
#define EBSP_WINDOW_ASSIGN_H

#include <stdint.h>

#define ASSIGN_NONE UINT32_MAX

struct assign_job {
    uint32_t id;
    uint32_t machine; /* before and after a call; or ASSIGN_NONE */
    uint32_t home;    /* the machine that has it at first, or ASSIGN_NONE */
    bool stays;       /* it is never exchanged for another job */
    double length;    /* in any unit; it only orders the jobs */
    /* These are private. */
    uint32_t best;
    double cost;
};

struct assign_machine {
    double ready;
    /* These are results. */
    double end;
    uint32_t n_jobs;
};

struct assignment {
    struct assign_job *job;
    struct assign_machine *machine;
    uint32_t n_jobs, n_machines;
    /* INFINITY: the machine cannot take the job. */
    double (*get_cost)(const void *context, uint32_t id, uint32_t machine);
    const void *context;
    uint64_t effort; /* counts the calls of get_cost */
};

/* Changes little, and takes little time.  Each job gets a machine if any can
 * take it, and a machine without jobs takes one that it would finish sooner. */
void assign_repair(struct assignment *a);
/* Also searches for a better assignment.  It reorders the jobs. */
void assign_search(struct assignment *a);

#endif
