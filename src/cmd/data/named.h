/* SPDX-License-Identifier: Apache-2.0 */
/* Opens whatever a user calls data: a job, a table, an array, a folder of
 * photos or of a known data set, or the name of one that was fetched. */
#ifndef EBSP_CMD_DATA_NAMED_H
#define EBSP_CMD_DATA_NAMED_H

#include "cmd/options/overrides.h"
#include "data/dataset.h"

struct err;

struct named_data {
    struct dataset *set;
    size_t n[2]; /* samples for training and testing; of a .npy file alone only
                  * the first ones are in the set */
};

/* set: options that change keys of the job, such as data.label. */
int named_data_open(struct named_data *d, const char *name,
                    const struct overrides *set, struct err *err);
void named_data_release(struct named_data *d);

#endif
