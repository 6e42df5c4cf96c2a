/* SPDX-License-Identifier: Apache-2.0 */
/* The "added_tokens" of a tokenizer.json, such as "<|endoftext|>".  They are
 * found in a text before it is cut into words: some before the normalizer, and
 * the "normalized" ones behind it. */
#ifndef EBSP_DATA_TEXT_PIPELINE_ADDED_H
#define EBSP_DATA_TEXT_PIPELINE_ADDED_H

#include "data/text/pipeline/stage.h"
#include "data/text/pipeline/vocabulary.h"

/* The tokens that one stage looks for.  It is all zeros at first. */
struct added_set {
    const struct vocabulary *vocabulary;
    json_t *numbers;    /* the text that is looked for -> token */
    json_t *texts;      /* owns the texts that the normalizer has made */
    bool strips_before; /* some token does */
};

/* Enters the tokens of the list into the vocabulary, and into `numbers`, an
 * object from their texts to their numbers.  `first` is the number for the
 * first that the model lacks. */
int added_read(struct vocabulary *v, json_t *numbers, const struct jcur *list,
               size_t first, struct err *err);

/* Appends the stage for the tokens that are `is_normalized`, if there are any.
 * The stages from `normalizer` on change their texts, in the vocabulary too. */
int added_add_stage(struct added_set *set, struct stages *all,
                    size_t normalizer, struct vocabulary *v,
                    const struct jcur *list, bool is_normalized,
                    struct err *err);
void added_release(struct added_set *set);

#endif
