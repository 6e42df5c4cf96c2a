/* SPDX-License-Identifier: Apache-2.0 */
/* How far the pushes of each worker lie from the updates of a job with
 * "aggregate" (ebsp-liars(7)).  This warns, and removes nobody: an honest
 * worker with other data looks the same as a liar. */
#ifndef EBSP_CORE_LEDGER_SUSPICION_H
#define EBSP_CORE_LEDGER_SUSPICION_H

#include <stddef.h>
#include <stdint.h>

struct aggregate;
struct err;
struct log;
struct store;

/* An all-zero struct has seen no update. */
struct suspicion {
    struct log *log;         /* gets the warnings; may be NULL */
    struct suspect *suspect; /* [n_ranks] */
    uint32_t n_ranks;
    size_t n_before; /* pushes of the last update */
    bool has_warned; /* of an update with too few pushes */
};

void suspicion_release(struct suspicion *s);
/* Takes the votes of the store's last update, which `a` has combined. */
int suspicion_take(struct suspicion *s, const struct store *store,
                   const struct aggregate *a, struct err *err);
/* Returns the mean over all pushes of the rank, or NaN if there was none. */
double suspicion_get_mean(const struct suspicion *s, uint32_t rank);

#endif
