/* SPDX-License-Identifier: Apache-2.0 */
/* The levels in a worker's own model: a program's running statistics and other
 * buffers (is_level of struct segment).  They are values, not sums of steps.
 * Many are constant, such as a mask with infinite numbers, and those must keep
 * their bits through any number of means and differences. */
#ifndef EBSP_CORE_STEP_LEVELS_H
#define EBSP_CORE_STEP_LEVELS_H

#include "nn/segment.h"

struct replica_term;

/* Copies the levels of a vector, and leaves the other tensors of `to` alone. */
void levels_copy(const struct segtab *t, float *to, const float *from);
/* Adds a movement to a model.  In place of the movement of a level it has the
 * level's new value. */
void levels_add_movement(const struct segtab *t, float *model,
                         const float *movement);
/* Moves level s of a model the fraction `weight` of the way to that of another
 * one. */
void levels_approach(const struct segment *s, float *model, const float *other,
                     float weight);
/* `sum` has the floats first .. end - 1 of a weighted mean of n terms.  Undoes
 * its rounding where all terms have the same number in a level. */
void levels_keep_equal(const struct segtab *t, float *sum,
                       const struct replica_term *term, size_t n, size_t first,
                       size_t end);

#endif
