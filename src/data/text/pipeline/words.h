/* SPDX-License-Identifier: Apache-2.0 */
/* The last stage: each part that reaches it is a word, which the model turns
 * into tokens. */
#ifndef EBSP_DATA_TEXT_PIPELINE_WORDS_H
#define EBSP_DATA_TEXT_PIPELINE_WORDS_H

#include "data/text/pipeline/model.h"
#include "data/text/pipeline/stage.h"

/* The sink of a passage, for one piece of the text. */
struct word_sink {
    const struct token_model *model;
    bool spells; /* the model gets a word as text/spelling.h spells it */
    struct token_losses *lost;
    /* The words that were encoded before, as most are. */
    struct seen_word *seen; /* by hash; a newer word replaces an older one */
    size_t mask;            /* the number of these - 1 */
    struct buf texts;       /* the bytes of all that have been among these */
    struct buf key;         /* scratch */
};

/* Prepares for a piece of n bytes; the caller has set the first three members.
 * `w` must be released after an error, too. */
int word_sink_init(struct word_sink *w, size_t n, struct err *err);
void word_sink_release(struct word_sink *w);

extern const struct stage word_sink_stage;

#endif
