/* SPDX-License-Identifier: Apache-2.0 */
/* What a model that a job starts from tells about itself, besides its numbers.
 * A model of ebsp has that in the metadata of its file, and a model of the
 * Hugging Face hub in the other files of its folder. */
#ifndef EBSP_CORE_JOB_PRETRAINED_PRETRAINED_H
#define EBSP_CORE_JOB_PRETRAINED_PRETRAINED_H

#include "base/json.h"

struct tokenizer;

/* Each member is NULL or empty if the model does not have it. */
struct pretrained {
    char *folder;           /* in the layout of the hub */
    struct json_doc config; /* its config.json */
    struct json_doc job;    /* the metadata "ebsp_job", with named layers */
    struct json_doc data;   /* the metadata "ebsp_data" */
};

/* `path` is a run, a checkpoint, a file of tensors or a folder of the hub.
 * What is no model at all tells nothing, and is refused when its numbers are
 * read.  Release p after an error, too. */
int pretrained_open(struct pretrained *p, const char *path, struct err *err);
void pretrained_release(struct pretrained *p);

bool pretrained_has_tokenizer(const struct pretrained *p);
struct tokenizer *pretrained_open_tokenizer(const struct pretrained *p,
                                            struct err *err);

/* Is this a folder in the layout of the hub? */
bool pretrained_is_folder(const char *path);
/* Returns the path (mem_free) of its model.safetensors, or of the index of its
 * shards; tensors_list_open reads both. */
char *pretrained_find_weights(const char *folder, struct err *err);

#endif
