/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's own steps on the shared samples: plain SGD on the network's
 * loss.  A model that is corrected also imitates the server's (FedADT:
 * "Corrected with the latest version", 2025). */
#ifndef EBSP_CORE_STEP_SHARED_TRAINER_H
#define EBSP_CORE_STEP_SHARED_TRAINER_H

#include "core/job/job.h"

struct shared_trainer;

/* Borrows job and data.  Coded samples are made now, which reads all data. */
struct shared_trainer *shared_trainer_new(const struct job *job,
                                          const struct dataset *data,
                                          int threads, struct err *err);
void shared_trainer_free(struct shared_trainer *t);
/* ERR_DIVERGED if a result is not finite. */
int shared_trainer_run(struct shared_trainer *t, const struct shared_work *w,
                       struct err *err);

#endif
