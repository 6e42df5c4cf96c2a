/* SPDX-License-Identifier: Apache-2.0 */
/* Pretrained models from the Hugging Face hub, or from the mirror that
 * HF_ENDPOINT names.  HF_TOKEN opens private and gated ones. */
#ifndef EBSP_DATA_FETCH_HUB_H
#define EBSP_DATA_FETCH_HUB_H

#include "data/fetch/fetch.h"

/* Fetches model.safetensors, config.json and, if it has one, tokenizer.json of
 * the model "OWNER/NAME" into `folder`, and checks them against the sums that
 * the hub lists.  A folder that is whole stays as it is, without a request. */
int hub_fetch(const char *model, const char *folder,
              const struct fetch_options *o, struct err *err);

#endif
