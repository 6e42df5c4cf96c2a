/* SPDX-License-Identifier: Apache-2.0 */
/* How exactly the loss and the norm of a push are kept.  A policy is told what
 * the events record, so that a replay can tell it the same.  All their digits
 * would take more room in a long run than all the rest of its events. */
#ifndef EBSP_CORE_LEDGER_MEASURES_H
#define EBSP_CORE_LEDGER_MEASURES_H

#include <stdint.h>

/* The significant decimal digits for a push on this version of the parameters.
 * In the first updates they are those of a double. */
int measures_count_digits(uint64_t version);
/* Rounds to these digits. */
double measures_round(double value, uint64_t version);

#endif
