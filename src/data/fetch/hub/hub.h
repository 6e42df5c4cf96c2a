/* SPDX-License-Identifier: Apache-2.0 */
/* Pretrained models from the Hugging Face hub.  The variables of the
 * environment, the login and the cache are those of the Python package
 * huggingface_hub. */
#ifndef EBSP_DATA_FETCH_HUB_HUB_H
#define EBSP_DATA_FETCH_HUB_HUB_H

#include "data/fetch/fetch.h"

/* Lets the caller refuse a model before its weights are fetched.  `fits` may be
 * NULL.  It is called twice: first the folder has all files but the weights,
 * and then also the names and shapes of the tensors, whose numbers are zeros.
 */
struct hub_check {
    int (*fits)(void *ctx, const char *folder, bool has_tensors,
                struct err *err);
    void *ctx;
};

/* Fetches the weights of the model "[OWNER/]NAME[@REVISION]", its config.json
 * and its tokenizer into `folder`.  All are of one commit, and are checked
 * against the sums that the hub lists.  A folder that is whole stays as it is,
 * without a request. */
int hub_fetch(const char *model, const char *folder,
              const struct fetch_options *o, struct hub_check check,
              struct err *err);

#endif
