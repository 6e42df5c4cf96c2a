/* SPDX-License-Identifier: Apache-2.0 */
#include "study/chaos/mean_audit.h"

#include <math.h>

#define TOLERANCE 4e-6 /* that of the host, for a row and a column, twice */

static bool
is_one(double sum)
{
    return fabs(sum - 1) <= TOLERANCE;
}

/* A member whose model does not count once in the sum of all; or NULL. */
static const struct mix_role *
find_uneven(const struct mix_effect *m)
{
    for (size_t i = 0; i < m->n; i++) {
        const struct mix_role *x = &m->member[i];

        if (!x->is_lost && !x->is_blank && !is_one(x->spread))
            return x;
    }
    return NULL;
}

static int
check_rows(const struct mix_effect *m, const struct event *e, struct err *err)
{
    for (size_t i = 0; i <= m->n; i++) {
        double sum = i < m->n ? m->member[i].ordered : m->server.ordered;

        if (sum > 0 && !is_one(sum))
            return jcur_fail(&e->at, err, "a row adds up to %.7g", sum);
    }
    return 0;
}

void
mean_audit_take(struct mean_audit *a, const struct event *e)
{
    const struct mix_role *uneven;

    if (e->kind != EVENT_MIX || !e->mix.keeps_mean || a->broken.code != ERR_OK)
        return;
    if (mix_effect_read(&a->mix, e, &a->broken) != 0 ||
        check_rows(&a->mix, e, &a->broken) != 0 ||
        mix_effect_is_snapshot(&a->mix))
        return;
    uneven = find_uneven(&a->mix);
    if (!uneven) {
        a->kept++;
        a->repaired += a->mix.is_disturbed;
    } else if (a->mix.is_disturbed) {
        a->moved++;
    } else {
        (void)jcur_fail(&e->at, &a->broken,
                        "the model of worker %u counts %.7g times",
                        uneven->rank, uneven->spread);
    }
}

void
mean_audit_release(struct mean_audit *a)
{
    mix_effect_release(&a->mix);
}
