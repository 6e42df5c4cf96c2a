/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/stopping.h"

#include "base/buf.h"
#include "base/json.h"
#include "base/mem.h"
#include "tap.h"

#include <math.h>

/* Feeds accuracies; returns after how many the patience is over, 0: never. */
static int
stops_after(uint32_t patience, double min_delta, const double *accuracy, int n)
{
    struct stopping s = {.patience = patience, .min_delta = min_delta};
    struct patience p = {.best = SCORE_NONE};

    for (int i = 0; i < n; i++) {
        struct score now = {accuracy[i], 1, (uint64_t)i + 1, NAN};

        if (patience_take(&p, &s, BEST_BY_ACCURACY, &now))
            return i + 1;
    }
    return 0;
}

static void
the_patience_is_over(void)
{
    static const double a[] = {0.5, 0.6, 0.6, 0.55, 0.61, 0.61, 0.61, 0.7};

    is_int(stops_after(2, 0, a, 8), 4, "two in a row, an equal one counts");
    is_int(stops_after(3, 0, a, 8), 0, "a better one begins the count again");
    is_int(stops_after(3, 0.05, a, 8), 5, "a slightly better one does not");
    is_int(stops_after(0, 0, a, 8), 0, "0 is never");
}

static void
better_is_better(void)
{
    struct score none = SCORE_NONE, low = {0.5, 2, 1, 0.4},
                 high = {0.6, 3, 2, 0.3}, lost = {0.1, NAN, 3, NAN};

    ok(score_is_better(&high, &low, BEST_BY_ACCURACY, 0) &&
           !score_is_better(&low, &high, BEST_BY_ACCURACY, 0),
       "more accuracy");
    ok(score_is_better(&low, &high, BEST_BY_LOSS, 0) &&
           !score_is_better(&high, &low, BEST_BY_LOSS, 0),
       "less loss");
    ok(score_is_better(&low, &high, BEST_BY_WORST, 0) &&
           !score_is_better(&high, &low, BEST_BY_WORST, 0),
       "more accuracy in the worst group");
    ok(!score_is_better(&low, &low, BEST_BY_LOSS, 0) &&
           !score_is_better(&low, &low, BEST_BY_ACCURACY, 0),
       "the first of two that are equal");
    ok(score_is_better(&lost, &none, BEST_BY_LOSS, 0) &&
           !score_is_better(&lost, &low, BEST_BY_LOSS, 0) &&
           score_is_better(&low, &lost, BEST_BY_LOSS, 0),
       "anything is better than nothing, a number than none");
}

static void
a_score_is_stored(void)
{
    static const struct score scores[] = {{0.1 + 0.2, 1e-9, 1, 0.25},
                                          {0, INFINITY, UINT64_C(1) << 60, NAN},
                                          {1, -3, 2, 0}};

    for (size_t i = 0; i < ARRAY_LEN(scores); i++) {
        struct buf b = BUF_INIT(500);
        struct score back = SCORE_NONE;
        struct json_doc doc;
        struct jcur root;

        buf_adds(&b, "{");
        score_write(&scores[i], &b);
        buf_adds(&b, "}");
        if (json_doc_parse(&doc, "score", b.data, b.len, NULL) != 0)
            exit(1);
        root = jcur_root(&doc);
        ok(score_read(&back, &root, NULL) == 0 &&
               back.accuracy == scores[i].accuracy &&
               back.samples == scores[i].samples &&
               (back.loss == scores[i].loss || isinf(scores[i].loss)),
           "%s", b.data);
        json_doc_release(&doc);
        buf_release(&b);
    }
}

int
main(void)
{
    the_patience_is_over();
    better_is_better();
    a_score_is_stored();
    return done();
}
