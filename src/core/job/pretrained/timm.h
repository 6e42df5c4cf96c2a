/* SPDX-License-Identifier: Apache-2.0 */
/* The networks for photos of the library timm, as the hub has them. */
#ifndef EBSP_CORE_JOB_PRETRAINED_TIMM_H
#define EBSP_CORE_JOB_PRETRAINED_TIMM_H

#include "core/job/pretrained/pretrained.h"

bool timm_is_model(const struct pretrained *p);
/* The installed job with the layers of such a model, or NULL and ERR_CONFIG. */
const char *timm_find_job(const struct pretrained *p, struct err *err);
/* The model of the hub ("hf:...") that a job of this name is for, or NULL. */
const char *timm_find_model(const char *job);
/* A new value for augment.normalize, or NULL if the model tells none. */
json_t *timm_read_normalize(const struct pretrained *p);

#endif
