/* SPDX-License-Identifier: Apache-2.0 */
/* How long iterations take: seeded distributions per worker, for the simulator
 * and for emulation in live runs.
 *
 * Spec: WHO:SPEED;WHO:SPEED;...  (speed/ranked.h), where SPEED is one of
 *   constant(X)                  always X; a plain number means the same
 *   uniform(LOW,HIGH)            uniform
 *   lognormal(MEDIAN,SIGMA)      exp(log MEDIAN + SIGMA * normal)
 *   exponential(BASE,MEAN)       BASE + exponential tail of that mean
 *   twoclass(FAST,SLOW,SHARE)    slow with probability SHARE, drawn once
 *                                per worker
 *   periodic(BASE,FACTOR,PERIOD,SHARE)  FACTOR times slower in the first
 *                                SHARE of every PERIOD
 *   pause(BASE,EVERY,LENGTH)     stops for LENGTH after every EVERY of time
 *   steps(X,X,...)               one after the other, repeated
 *   trace(FILE)                  the same with the numbers of a file
 *
 * PERIOD, EVERY and LENGTH are milliseconds.  The caller sets the unit of the
 * other numbers: a millisecond in the simulator, the normal time of an
 * iteration in a live run.
 *
 * The number drawn for an iteration depends on seed, worker and the iteration's
 * number only; periodic and pause also depend on the time at which it
 * begins. */
#ifndef EBSP_CORE_SPEED_SPEED_H
#define EBSP_CORE_SPEED_SPEED_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

enum speed_kind {
    SPEED_CONSTANT,
    SPEED_UNIFORM,
    SPEED_LOGNORMAL,
    SPEED_EXPONENTIAL,
    SPEED_TWOCLASS,
    SPEED_PERIODIC,
    SPEED_PAUSE,
    SPEED_STEPS
};

#define SPEED_MAX_STEPS 32768 /* numbers of a trace */

struct speed {
    enum speed_kind kind;
    double arg[4]; /* arguments, as above */
    uint64_t seed;
    uint32_t worker;
    const double *step; /* SPEED_STEPS: borrowed */
    size_t n_steps;
    uint64_t at; /* iterations so far, in virtual time */
};

struct speeds {
    uint32_t n;
    struct speed *worker;
    double *step; /* memory of all steps */
    size_t n_steps;
};

/* Reads speeds for workers 0 .. n-1, each of which must have an entry.  Looks
 * for trace(FILE) from the current folder.  ERR_USAGE with the place; ERR_SYS
 * or ERR_CONFIG for a file that cannot be read or parsed. */
int speeds_parse(struct speeds *s, uint32_t n, const char *spec, uint64_t seed,
                 struct err *err);
/* Sets the speed of one worker, from a SPEED without WHO. */
int speeds_parse_one(struct speeds *s, uint32_t worker, const char *speed,
                     uint64_t seed, struct err *err);
/* Copies a spec, with each trace(FILE), looked for in `dir` (NULL: refused),
 * replaced by steps(...), so that it needs no file.  Not every worker needs an
 * entry. */
int speeds_inline(struct buf *to, const char *spec, const char *dir,
                  struct err *err);
void speeds_release(struct speeds *s);
/* Restarts all sequences, so that each policy gets the same times. */
void speeds_rewind(struct speeds *s, uint64_t seed);

/* The time of a mini-batch of any size, as a share of that for the job's own:
 * `fixed` of it does not depend on the samples.  SPEED_FIXED is typical:
 * LeNet-5 with 128 samples. */
#define SPEED_FIXED 0.1
double speed_size_factor(double fixed, double samples, uint32_t batch);

/* 146 years: the longest iteration, so that a sum of two fits. */
#define SPEED_MAX_NS (INT64_MAX / 2)
/* Rounds to a whole number within 0 .. SPEED_MAX_NS. */
int64_t speed_clamp(double ns);

/* Duration of the k-th iteration (from 0) of a worker, begun at now_ns (at most
 * SPEED_MAX_NS), when the unit of the spec's numbers is unit_ns.  Returns 1 ..
 * SPEED_MAX_NS. */
int64_t speed_time(const struct speed *s, uint64_t k, int64_t now_ns,
                   double unit_ns);
/* For tests: duration of the next iteration, with milliseconds as the unit. */
int64_t speed_next(struct speed *s, int64_t now_ns);

#endif
