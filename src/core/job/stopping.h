/* SPDX-License-Identifier: Apache-2.0 */
/* Which of a run's evaluations is the best, and when there have been enough
 * without a better one. */
#ifndef EBSP_CORE_JOB_STOPPING_H
#define EBSP_CORE_JOB_STOPPING_H

#include <stdint.h>

struct buf;
struct err;
struct jcur;

/* auto: accuracy where the data have classes, else the loss. */
enum best_by { BEST_BY_AUTO, BEST_BY_ACCURACY, BEST_BY_LOSS, BEST_BY_WORST };
extern const char *const best_by_names[];

/* Keys of a job. */
struct stopping {
    uint32_t patience; /* "early_stopping": evaluations; 0: never */
    double min_delta;  /* by which a better one must be better */
    enum best_by by;
};
int stopping_read(struct stopping *s, const struct jcur *job, struct err *err);
/* Never BEST_BY_AUTO. */
enum best_by stopping_get_measure(const struct stopping *s, bool has_classes);

/* What an evaluation found. */
struct score {
    double accuracy, loss; /* both NAN: there was no evaluation */
    uint64_t samples;      /* that the model had learned from */
    double worst; /* accuracy of the worst group; NAN: there are no groups */
};
#define SCORE_NONE ((struct score){.accuracy = NAN, .loss = NAN, .worst = NAN})

/* Any score is better than none, and any number better than NAN. */
bool score_is_better(const struct score *a, const struct score *than,
                     enum best_by by, double min_delta);
/* Members of a JSON object: "samples": 960, "accuracy": 0.9, "loss": 0.1 */
void score_write(const struct score *s, struct buf *to);
int score_read(struct score *s, const struct jcur *object, struct err *err);

/* The evaluations since the last that was better by min_delta. */
struct patience {
    struct score best;
    uint32_t n;
};
/* True: the patience is over. */
bool patience_take(struct patience *p, const struct stopping *s,
                   enum best_by by, const struct score *now);

#endif
