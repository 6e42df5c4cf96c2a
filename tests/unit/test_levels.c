/* SPDX-License-Identifier: Apache-2.0 */
/* A program's buffers in a worker's own model: those that change are averaged,
 * and constants keep their bits. */
#include "core/step/levels.h"
#include "core/step/replica.h"
#include "tap.h"

#include <math.h>

enum { WEIGHT = 0, MOVING = 16, CONSTANT, MASK, N = 32 };

#define ODD 0.1f /* three thirds of it add up to another number */

static struct segment segments[] = {
    {.kind = SEGMENT_WEIGHT, .count = 1},
    {.kind = SEGMENT_STAT, .is_level = true, .offset = MOVING, .count = 3}};
static const struct segtab table = {segments, 2, N, 1};

#define MODEL(weight, moving)                                                  \
    {                                                                          \
        [WEIGHT] = (weight), [MOVING] = (moving), [CONSTANT] = ODD,            \
        [MASK] = -INFINITY                                                     \
    }

static bool
is_model(const float *v, float weight, float moving)
{
    return v[WEIGHT] == weight && v[MOVING] == moving && v[CONSTANT] == ODD &&
           v[MASK] == -INFINITY;
}

static void
test_movement(void)
{
    float model[N] = MODEL(1, 2);
    const float movement[N] = MODEL(4, 8);

    levels_add_movement(&table, model, movement);
    ok(is_model(model, 5, 8), "weights add up, and levels are replaced");
}

static void
test_approach(void)
{
    float model[N] = MODEL(1, 2), unset[N] = MODEL(1, INFINITY);
    const float other[N] = MODEL(4, 10);

    levels_approach(&segments[1], model, other, 0.25f);
    ok(is_model(model, 1, 4), "only the numbers that differ move");
    levels_approach(&segments[1], model, unset, 0);
    ok(is_model(model, 1, 4), "the weight 0 takes nothing of infinity");
    levels_approach(&segments[1], unset, other, 1);
    ok(is_model(unset, 1, 10), "the weight 1 leaves nothing of it");
}

/* A replica is mixed with two others while its program takes a step. */
static void
test_replica(void)
{
    static const char *command[] = {"program", NULL};
    const struct job job = {.program = {.argv = command, .model.t = table}};
    const float start[N] = MODEL(0, 0), a[N] = MODEL(3, 3), b[N] = MODEL(6, 9);
    const struct replica_term row[] = {
        {start, 1 / 3.0}, {a, 1 / 3.0}, {b, 1 / 3.0}};
    const float changed[N] = MODEL(1, 7), unchanged[N] = MODEL(1, 0);

    for (int changes = 0; changes < 2; changes++) {
        struct replica r;

        replica_init(&r, &job, NULL, 0);
        if (replica_begin(&r, start, false, NULL) != 0 ||
            replica_open(&r, &(struct replica_mix){.rate = 0.5, .end = 1}, true,
                         NULL) != 0)
            abort();
        replica_load(&r);
        replica_sum(&r, row, 3, 0, N);
        ok(replica_install(&r, NULL) == 0 && is_model(r.model, 1.5f, 4),
           "a weakened mix gives levels the whole mean");
        replica_move(&r, changes ? changed : unchanged, 1, 1);
        replica_add(&r, 1);
        ok(is_model(r.model, 2.5f, changes ? 7 : 4),
           changes ? "a level that the step has changed replaces the mixed one"
                   : "a level that the step has not changed stays mixed");
        replica_release(&r);
    }
}

int
main(void)
{
    test_movement();
    test_approach();
    test_replica();
    return done();
}
