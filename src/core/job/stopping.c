/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/stopping.h"

#include "base/buf.h"
#include "base/json.h"

#include <inttypes.h>
#include <math.h>

const char *const best_by_names[] = {"auto", "accuracy", "loss", "worst", NULL};

int
stopping_read(struct stopping *s, const struct jcur *job, struct err *err)
{
    struct jcur at = jcur_key(job, "early_stopping");
    int64_t patience = 0;
    double eval_every = 1;
    int by = BEST_BY_AUTO;

    *s = (struct stopping){.by = BEST_BY_AUTO};
    if (jcur_int_or(job, "early_stopping", 0, 1 << 20, &patience, err) != 0 ||
        jcur_num_or(job, "min_delta", 0, INFINITY, &s->min_delta, err) != 0 ||
        jcur_enum_or(job, "best_by", best_by_names, &by, err) != 0 ||
        jcur_num_or(job, "eval_every", 0, INFINITY, &eval_every, err) != 0)
        return -1;
    if (patience > 0 && eval_every == 0)
        return jcur_fail(&at, err,
                         "counts evaluations, and eval_every is 0: there are "
                         "none before the end");
    s->patience = (uint32_t)patience;
    s->by = (enum best_by)by;
    return 0;
}

enum best_by
stopping_get_measure(const struct stopping *s, bool has_classes)
{
    if (s->by != BEST_BY_AUTO)
        return s->by;
    return has_classes ? BEST_BY_ACCURACY : BEST_BY_LOSS;
}

bool
score_is_better(const struct score *a, const struct score *than,
                enum best_by by, double min_delta)
{
    if (isnan(than->accuracy) && isnan(than->loss))
        return true;
    if (by == BEST_BY_WORST)
        return a->worst > than->worst + min_delta || isnan(than->worst);
    if (by == BEST_BY_LOSS)
        return a->loss < than->loss - min_delta ||
               (isnan(than->loss) && !isnan(a->loss));
    return a->accuracy > than->accuracy + min_delta;
}

void
score_write(const struct score *s, struct buf *to)
{
    buf_addf(to, "\"samples\": %" PRIu64, s->samples);
    if (isfinite(s->accuracy))
        buf_addf(to, ", \"accuracy\": %.17g", s->accuracy);
    if (isfinite(s->loss))
        buf_addf(to, ", \"loss\": %.17g", s->loss);
    if (isfinite(s->worst))
        buf_addf(to, ", \"worst\": %.17g", s->worst);
}

int
score_read(struct score *s, const struct jcur *object, struct err *err)
{
    int64_t samples = 0;

    *s = SCORE_NONE;
    if (jcur_int(object, "samples", 0, INT64_MAX, &samples, err) != 0 ||
        jcur_num_or(object, "accuracy", 0, 1, &s->accuracy, err) != 0 ||
        jcur_num_or(object, "worst", 0, 1, &s->worst, err) != 0 ||
        jcur_num_or(object, "loss", -INFINITY, INFINITY, &s->loss, err) != 0)
        return -1;
    s->samples = (uint64_t)samples;
    return 0;
}

bool
patience_take(struct patience *p, const struct stopping *s, enum best_by by,
              const struct score *now)
{
    if (score_is_better(now, &p->best, by, s->min_delta)) {
        *p = (struct patience){.best = *now};
        return false;
    }
    p->n++;
    return s->patience > 0 && p->n >= s->patience;
}
