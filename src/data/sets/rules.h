/* SPDX-License-Identifier: Apache-2.0 */
/* The version of the rules by which files become samples. A run and its models
 * keep the key "rules" of their data, so that they go on reading their files
 * in the same way when ebsp learns to guess better. */
#ifndef EBSP_DATA_SETS_RULES_H
#define EBSP_DATA_SETS_RULES_H

#include "base/json.h"

enum data_rules {
    DATA_RULES_FIRST = 1, /* of data that were stored without the key */
    DATA_RULES_SECOND,
    DATA_RULES_THIRD,
    DATA_RULES_FOURTH,
    DATA_RULES_FIFTH,
    DATA_RULES_SIXTH,
    DATA_RULES_NEWEST = DATA_RULES_SIXTH
};

/* Reads the key from the "data" of a job or from an encoding. */
int data_rules_read(const struct jcur *data, enum data_rules *rules,
                    struct err *err);
/* Gives the data of a new job the newest rules, if their type has the key and
 * the user has not set it. */
int data_rules_set_newest(json_t *data, struct err *err);

#endif
