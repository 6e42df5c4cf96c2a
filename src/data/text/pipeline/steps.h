/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a tokenizer.json, as stages. */
#ifndef EBSP_DATA_TEXT_PIPELINE_STEPS_H
#define EBSP_DATA_TEXT_PIPELINE_STEPS_H

#include "data/text/pipeline/stage.h"

/* Each appends the stages for the value at the cursor, which may be absent or
 * null: that of the key "normalizer", and that of "pre_tokenizer". */
int normalizers_read(struct stages *all, const struct jcur *at,
                     struct err *err);
int splitters_read(struct stages *all, const struct jcur *at, struct err *err);

/* ---- rewrite.c: stages that change the text ---- */

/* Replaces each character by what stage->change appends for it. */
int rewrite_characters(struct flow *f, struct piece p, size_t *used);
/* Replaces each match of stage->pattern by stage->text. */
int rewrite_matches(struct flow *f, struct piece p, size_t *used);
/* Puts stage->text before each part. */
int rewrite_start(struct flow *f, struct piece p, size_t *used);
enum rewrite_start_options {
    START_ONCE = 1,   /* not if the part begins with it */
    START_OF_TEXT = 2 /* only before the first character of the whole text */
};
/* Leaves out the white space at the ends of each part. */
int rewrite_ends(struct flow *f, struct piece p, size_t *used);
enum rewrite_ends_options { ENDS_LEFT = 1, ENDS_RIGHT = 2 };
/* Spells each byte as a character (text/spelling.h). */
int rewrite_bytes(struct flow *f, struct piece p, size_t *used);
/* Appends that stage. */
int rewrite_add_bytes(struct stages *all, const struct jcur *at,
                      struct err *err);

/* ---- precompiled.c ---- */

/* Appends the stage of the normalizer "Precompiled" to a struct stages. */
int precompiled_read(void *all, const struct jcur *at, struct err *err);

/* ---- split.c: the stages that cut the text ---- */

/* Cuts where the script changes, as from Latin to Greek or to digits. */
int split_at_scripts(struct flow *f, struct piece p, size_t *used);
/* Cuts before and behind the matches of stage->pattern. */
int split_at_matches(struct flow *f, struct piece p, size_t *used);
/* A gap is the text between matches.  Without an option, each match and each
 * gap is a part. */
enum split_options {
    SPLIT_JOINS_GAP_GAP = 1, /* only an inverted pattern has such neighbors */
    SPLIT_JOINS_GAP_MATCH = 2,
    SPLIT_JOINS_MATCH_GAP = 4,
    SPLIT_JOINS_MATCH_MATCH = 8,
    SPLIT_REMOVES = 16, /* matches are left out */
    SPLIT_INVERTS = 32  /* matches count as gaps, and gaps as matches */
};

#endif
