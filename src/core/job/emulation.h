/* SPDX-License-Identifier: Apache-2.0 */
/* What a live run emulates: slow workers and slow links.  Used for "emulate" of
 * a job (ebsp-job(5)), and for the same three keys in options, scenario files
 * and requests to a running job. */
#ifndef EBSP_CORE_JOB_EMULATION_H
#define EBSP_CORE_JOB_EMULATION_H

#include <stdint.h>

struct buf;
struct err;
struct jcur;
struct ranked_index;

enum emulation_key { EMULATE_SLOW, EMULATE_PACE, EMULATE_NET };

/* Zeroed: nothing is emulated. */
struct emulation {
    char *slow;     /* "WHO:SPEED;..." as in speed/speed.h, with factors of an
                       iteration's time as numbers; NULL: none */
    double pace_ms; /* least time of an iteration, times its factor */
    double fixed;   /* share of the pace, see speed_size_factor */
    char *net;      /* "WHO:LINK;..." with links as in io/link.h; NULL: none */
    struct ranked_index *slow_at, *net_at; /* each worker's entry */
};

#define EMULATION_MAX_PACE_MS 1e6
#define EMULATION_MAX_FACTOR  1e6 /* of constant(FACTOR), at least 1 */

void emulation_release(struct emulation *e);

/* Checks one value and replaces the current one; "" removes it.  Looks for
 * trace(FILE) in `dir` and turns it into steps(...), so that *e needs no file;
 * dir NULL: files are refused.  ERR_USAGE with the wrong text; ERR_SYS or
 * ERR_CONFIG for a trace. */
int emulation_set(struct emulation *e, enum emulation_key key, const char *text,
                  const char *dir, struct err *err);
/* Like emulation_set, but appends slow and net to the current entries, so that
 * only the workers that they name change. */
int emulation_change(struct emulation *e, enum emulation_key key,
                     const char *text, const char *dir, struct err *err);
/* Reads the keys "slow", "pace", "fixed" and "net" of an object that may have
 * other keys, too.  An absent object emulates nothing.  ERR_CONFIG with the
 * position. */
int emulation_parse(struct emulation *e, const struct jcur *object,
                    const char *dir, struct err *err);

/* ERR_USAGE when slow or net names a worker outside 0 .. n-1. */
int emulation_check_ranks(const struct emulation *e, uint32_t n,
                          struct err *err);
/* The settings of one worker, without WHO: new strings (mem_free) or NULL. */
int emulation_get(const struct emulation *e, uint32_t rank, char **slow,
                  char **net, struct err *err);
/* The mean factor of a worker's first thousand iterations, of 100 ms each: a
 * summary in one number.  1: it is not slow. */
int emulation_mean_factor(const struct emulation *e, uint32_t rank,
                          uint64_t seed, double *factor, struct err *err);

#endif
