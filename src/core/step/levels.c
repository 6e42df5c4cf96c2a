/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/levels.h"

#include "base/vec.h"
#include "core/step/replica.h"

#include <string.h>

void
levels_copy(const struct segtab *t, float *to, const float *from)
{
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++)
        if (s->is_level)
            memcpy(to + s->offset, from + s->offset, s->count * sizeof *to);
}

void
levels_add_movement(const struct segtab *t, float *model, const float *movement)
{
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++)
        if (!s->is_level)
            vec_add(model + s->offset, movement + s->offset, s->count);
    levels_copy(t, model, movement);
}

/* The weights 0 and 1 must not multiply an infinite number. */
void
levels_approach(const struct segment *s, float *model, const float *other,
                float weight)
{
    for (size_t i = s->offset; weight != 0 && i < s->offset + s->count; i++)
        if (weight == 1)
            model[i] = other[i];
        else if (model[i] != other[i])
            model[i] = (1 - weight) * model[i] + weight * other[i];
}

static bool
are_equal(const struct replica_term *term, size_t n, size_t i)
{
    for (size_t k = 1; k < n; k++)
        if (term[k].v[i] != term[0].v[i])
            return false;
    return n > 0;
}

void
levels_keep_equal(const struct segtab *t, float *sum,
                  const struct replica_term *term, size_t n, size_t first,
                  size_t end)
{
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++) {
        size_t at, count = segment_clip(s, first, end, &at);

        for (size_t i = at; s->is_level && i < at + count; i++)
            if (are_equal(term, n, i - first))
                sum[i] = term[0].v[i - first];
    }
}
