/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the shares of a program.  A clear difference in speed changes them
 * after one timed step, and they are corrected once when the times are sure.
 *
 * A GPU may compile code or search for kernels for each new size, while all
 * others wait.  So a split that the workers know is preferred, then one in
 * multiples of 8, and a new one has to pay for its first steps. */
#include "balance/balance.h"

#include <math.h>

/* Before each worker is timed COST_FEW times, only such a gain is no noise. */
#define EARLY_GAIN    0.25
#define EARLY_GAIN_NS 2e7
#define SURE_ROUNDS   10   /* with the same shares, before they are corrected */
#define SMALL_WASTE   0.02 /* of a step's time, for sizes that suit a GPU */
#define MULTIPLE      8    /* matrix units work on such tiles */
/* PyTorch compiles a function for 8 sizes at most, and the last mini-batch of
 * an epoch doubles them.  Further splits need so many times the gain. */
#define FEW_SPLITS   4
#define FURTHER_GAIN 3
/* If nothing is compiled, it is enough that the shares have steadily lost the
 * time of so many steps. */
#define FURTHER_STEPS 2

static struct member *
get_member(const struct balance *b, const struct part *p)
{
    return &b->workers[p->worker].lockstep;
}

static double
get_time(const struct part *p, uint32_t share)
{
    return cost_time(&p->cost, share);
}

/* ---- splits that are known ----------------------------------------------- */

/* The time of a kept split; infinite if it does not fit these n parts. */
static double
predict_kept(const struct balance *b, uint32_t n, uint32_t k)
{
    uint64_t sum = 0;
    double ns = 0;

    for (const struct part *p = b->parts; p < b->parts + n; p++) {
        uint32_t share = get_member(b, p)->kept[k];

        if (share == 0 || share > p->most)
            return INFINITY;
        sum += share;
        ns = fmax(ns, get_time(p, share));
    }
    return sum == lockstep_get_total(b) ? ns : INFINITY;
}

/* Takes the fastest kept split, if it needs at most limit_ns. */
static int
take_kept(struct balance *b, uint32_t n, double limit_ns)
{
    uint32_t best = KEPT_SPLITS;

    for (uint32_t k = 0; k < KEPT_SPLITS && k < b->lockstep.n_splits; k++) {
        double ns = predict_kept(b, n, k);

        if (ns <= limit_ns) {
            limit_ns = ns;
            best = k;
        }
    }
    for (struct part *p = b->parts; best < KEPT_SPLITS && p < b->parts + n; p++)
        p->samples = get_member(b, p)->kept[best];
    return best < KEPT_SPLITS;
}

static void
keep_split(struct balance *b, uint32_t n)
{
    uint32_t k = b->lockstep.n_splits++ % KEPT_SPLITS;

    for (uint32_t i = 0; i < b->n_workers; i++)
        b->workers[i].lockstep.kept[k] = 0;
    for (const struct part *p = b->parts; p < b->parts + n; p++)
        get_member(b, p)->kept[k] = p->samples;
}

/* ---- multiples of 8 ------------------------------------------------------ */

static uint32_t
round_down(uint32_t share)
{
    return share - share % MULTIPLE;
}

/* Rounds all shares down, and gives the rest in multiples to the workers that
 * finish them first.  Changes nothing if that needs more than limit_ns. */
static void
round_shares(struct balance *b, uint32_t n, uint32_t least, double limit_ns)
{
    uint64_t rest = lockstep_get_total(b);
    struct part *end = b->parts + n;

    for (struct part *p = b->parts; p < end; p++) {
        p->order = round_down(p->samples);
        if (p->order < least)
            p->order = round_down(least + MULTIPLE - 1);
        if (p->order > rest || p->order > p->most ||
            get_time(p, p->order) > limit_ns)
            return;
        rest -= p->order;
    }
    for (; rest >= MULTIPLE; rest -= MULTIPLE) {
        struct part *best = NULL;

        for (struct part *p = b->parts; p < end; p++)
            if (p->order + MULTIPLE <= p->most &&
                (!best || get_time(p, p->order + MULTIPLE) <
                              get_time(best, best->order + MULTIPLE)))
                best = p;
        if (!best || get_time(best, best->order + MULTIPLE) > limit_ns)
            return;
        best->order += MULTIPLE;
    }
    for (struct part *p = b->parts; rest == 0 && p < end; p++)
        p->samples = p->order;
}

/* ---- the choice ---------------------------------------------------------- */

/* The time of the shares in force; infinite if they cannot stay. */
static double
predict_present(const struct balance *b, uint32_t n, uint32_t least)
{
    uint64_t sum = 0, total = lockstep_get_total(b);
    double ns = 0;

    for (const struct part *p = b->parts; p < b->parts + n; p++) {
        if (p->order > p->most || (p->order < least && total >= n * least))
            return INFINITY;
        sum += p->order;
        ns = fmax(ns, get_time(p, p->order));
    }
    return sum == total ? ns : INFINITY;
}

static int
is_early(const struct balance *b, uint32_t n)
{
    for (const struct part *p = b->parts; p < b->parts + n; p++)
        if (!cost_is_known(&b->workers[p->worker].cost))
            return 1;
    return 0;
}

static int
has_changed(const struct balance *b, uint32_t n)
{
    for (const struct part *p = b->parts; p < b->parts + n; p++)
        if (p->samples != get_member(b, p)->in_force)
            return 1;
    return 0;
}

/* Is a split that the workers do not know worth its first steps by now? */
static int
has_earned_new_split(struct balance *b, double before_ns, double after_ns)
{
    struct lockstep *l = &b->lockstep;
    double price_ns = l->new_size_ns;

    if (l->n_splits >= FEW_SPLITS &&
        before_ns <= (1 + FURTHER_GAIN * b->gain) * after_ns) {
        if (l->new_size_ns >= COMPILE_NS)
            return 0;
        price_ns += FURTHER_STEPS * after_ns * (double)l->times;
    }
    l->missed_ns += (before_ns - after_ns) * (double)l->times;
    return l->missed_ns >= price_ns;
}

/* The parts have a faster split.  Returns whether it, or one that is about as
 * fast and suits a GPU better, is to be used. */
static int
settle_split(struct balance *b, uint32_t n, uint32_t least, double before_ns,
             double after_ns)
{
    double limit_ns =
        fmin((1 + SMALL_WASTE) * after_ns, (before_ns + after_ns) / 2);

    if (b->lockstep.window > 0 || take_kept(b, n, limit_ns))
        return 1;
    if (!has_earned_new_split(b, before_ns, after_ns))
        return 0;
    round_shares(b, n, least, limit_ns);
    keep_split(b, n);
    return 1;
}

int
sizes_have_settled(const struct balance *b)
{
    return b->lockstep.n_kept == SURE_ROUNDS && !(b->lockstep.missed_ns > 0);
}

void
sizes_choose(struct balance *b)
{
    struct lockstep *l = &b->lockstep;
    struct split_goal goal = {.least = 1, .gain = b->gain};
    uint32_t n = lockstep_collect(b, 1, &goal);
    int is_guess = is_early(b, n);
    double before_ns = predict_present(b, n, goal.smallest), after_ns;

    if (n < 2)
        return;
    for (struct part *p = b->parts; p < b->parts + n; p++)
        p->samples = get_member(b, p)->in_force = p->order;
    if (l->n_splits == 0)
        keep_split(b, n);
    l->n_kept += l->n_kept < SURE_ROUNDS;
    goal.is_steady = !l->may_correct || l->n_kept < SURE_ROUNDS;
    goal.gain = is_guess ? fmax(goal.gain, EARLY_GAIN) : goal.gain;
    after_ns = split(b->parts, n, &goal);
    if (!has_changed(b, n) ||
        (is_guess && before_ns - after_ns < EARLY_GAIN_NS)) {
        l->missed_ns = 0;
        return;
    }
    if (!settle_split(b, n, goal.smallest, before_ns, after_ns))
        return;
    for (const struct part *p = b->parts; p < b->parts + n; p++)
        b->workers[p->worker].order = p->samples;
    l->may_correct = goal.is_steady;
    l->n_kept = 0;
    l->missed_ns = 0;
}
