/* SPDX-License-Identifier: Apache-2.0 */
#include "assign.h"

#include "fit.h"

#include <math.h>
#include <stdlib.h>

#define MOST_EFFORT 50000 /* of the moves and swaps from one start */
/* A change must shorten a time to this part, so that rounding causes none. */
#define SHORTER 0.9999

static double
get_cost(struct assignment *a, const struct assign_job *j, uint32_t machine)
{
    a->effort++;
    return machine == ASSIGN_NONE ? HUGE_VAL
                                  : a->get_cost(a->context, j->id, machine);
}

static double
get_end_with(struct assignment *a, const struct assign_job *j, uint32_t machine)
{
    return a->machine[machine].end + get_cost(a, j, machine);
}

/* The job is left without a machine if this one cannot take it. */
static void
put(struct assignment *a, struct assign_job *j, uint32_t machine)
{
    j->cost = get_cost(a, j, machine);
    j->machine = isfinite(j->cost) ? machine : ASSIGN_NONE;
    if (j->machine != ASSIGN_NONE) {
        a->machine[machine].end += j->cost;
        a->machine[machine].n_jobs++;
    }
}

static void
move(struct assignment *a, struct assign_job *j, uint32_t to)
{
    a->machine[j->machine].end -= j->cost;
    a->machine[j->machine].n_jobs--;
    put(a, j, to);
}

/* Finds the other machine that would end first with this job, and before the
 * limit. */
static uint32_t
find_earliest(struct assignment *a, const struct assign_job *j, double limit)
{
    uint32_t best = ASSIGN_NONE;

    for (uint32_t m = 0; m < a->n_machines; m++) {
        double end = get_end_with(a, j, m);

        if (m != j->machine && end < limit) {
            limit = end;
            best = m;
        }
    }
    return best;
}

/* Adds up the jobs that have a machine, and then places the others. */
static void
complete(struct assignment *a)
{
    for (uint32_t m = 0; m < a->n_machines; m++) {
        a->machine[m].end = a->machine[m].ready;
        a->machine[m].n_jobs = 0;
    }
    for (struct assign_job *j = a->job; j < a->job + a->n_jobs; j++)
        put(a, j, j->machine);
    for (struct assign_job *j = a->job; j < a->job + a->n_jobs; j++)
        if (j->machine == ASSIGN_NONE)
            put(a, j, find_earliest(a, j, HUGE_VAL));
}

/* Gives a machine the job whose end that advances most. */
static bool
take_over(struct assignment *a, uint32_t m)
{
    struct assign_job *best = NULL;
    double most = 0;

    for (struct assign_job *j = a->job; j < a->job + a->n_jobs; j++) {
        double gain;

        if (j->machine == ASSIGN_NONE)
            continue;
        gain = SHORTER * a->machine[j->machine].end - get_end_with(a, j, m);
        if (gain > most) {
            most = gain;
            best = j;
        }
    }
    if (best)
        move(a, best, m);
    return best != NULL;
}

void
assign_repair(struct assignment *a)
{
    bool has_changed = true;

    complete(a);
    for (uint64_t limit = a->effort + MOST_EFFORT;
         has_changed && a->effort < limit;) {
        has_changed = false;
        for (uint32_t m = 0; m < a->n_machines; m++)
            if (a->machine[m].n_jobs == 0 && isfinite(a->machine[m].ready))
                has_changed |= take_over(a, m);
    }
}

/* ---- the search ---------------------------------------------------------- */

static bool
try_move(struct assignment *a, struct assign_job *j)
{
    uint32_t to = find_earliest(a, j, SHORTER * a->machine[j->machine].end);

    if (to != ASSIGN_NONE)
        move(a, j, to);
    return to != ASSIGN_NONE;
}

/* Swaps so that both machines end before that of this job does now. */
static bool
try_swap(struct assignment *a, struct assign_job *j)
{
    uint32_t from = j->machine;
    double limit = SHORTER * a->machine[from].end;
    struct assign_job *best = NULL;

    for (struct assign_job *k = a->job; k < a->job + a->n_jobs; k++) {
        double end;

        if (k->stays || k->machine == from || k->machine == ASSIGN_NONE)
            continue;
        end = larger(get_end_with(a, k, from) - j->cost,
                     get_end_with(a, j, k->machine) - k->cost);
        if (end < limit) {
            limit = end;
            best = k;
        }
    }
    if (best) {
        move(a, j, best->machine);
        move(a, best, from);
    }
    return best != NULL;
}

/* Returns when the last job ends. */
static double
improve(struct assignment *a)
{
    uint64_t limit = a->effort + MOST_EFFORT;
    double end = 0;

    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        for (uint32_t i = 0; i < a->n_jobs && a->effort < limit; i++) {
            struct assign_job *j = &a->job[i];

            if (j->machine != ASSIGN_NONE)
                has_changed |= try_move(a, j) || (!j->stays && try_swap(a, j));
        }
    }
    for (uint32_t m = 0; m < a->n_machines; m++)
        if (a->machine[m].n_jobs > 0)
            end = larger(end, a->machine[m].end);
    return end;
}

static int
compare_lengths(const void *left, const void *right)
{
    const struct assign_job *a = left, *b = right;

    if (a->length != b->length)
        return a->length > b->length ? -1 : 1;
    return (a->id > b->id) - (a->id < b->id);
}

/* If two starts lead to equal ends, the earlier one wins. */
enum start { AS_BEFORE, AT_HOME, LONGEST_FIRST, N_STARTS };

static void
start_from(struct assignment *a, enum start start)
{
    for (struct assign_job *j = a->job; j < a->job + a->n_jobs; j++)
        if (j->stays || start == AT_HOME)
            j->machine = j->home;
        else if (start == LONGEST_FIRST)
            j->machine = ASSIGN_NONE;
    complete(a);
}

void
assign_search(struct assignment *a)
{
    double best = HUGE_VAL;

    qsort(a->job, a->n_jobs, sizeof *a->job, compare_lengths);
    for (enum start start = AS_BEFORE; start < N_STARTS; start++) {
        double end;

        start_from(a, start);
        end = improve(a);
        if (start != AS_BEFORE && end >= SHORTER * best)
            continue;
        best = end;
        for (uint32_t i = 0; i < a->n_jobs; i++)
            a->job[i].best = a->job[i].machine;
    }
    for (uint32_t i = 0; i < a->n_jobs; i++)
        a->job[i].machine = a->job[i].best;
    assign_repair(a);
}
