/* SPDX-License-Identifier: Apache-2.0 */
/* What ledger_peers.c needs of ledger.c. */
#ifndef EBSP_LEDGER_LEDGER_IMPL_H
#define EBSP_LEDGER_LEDGER_IMPL_H

#include "ledger/ledger.h"

int ledger_collect(struct ledger *l, struct order *s, struct err *err);
double ledger_get_local_rate(const struct ledger *l);
void ledger_mark_done(struct ledger *l);
int batch_list_add(struct batch_list *p, const struct data_cursor *v, size_t n,
                   double lr_sum, struct err *err);
void batch_list_clear(struct batch_list *p);
/* Returns these mini-batches to the queue, and leaves the list as it is. */
int ledger_return(struct ledger *l, const struct batch_list *p,
                  struct err *err);

#endif
