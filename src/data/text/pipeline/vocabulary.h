/* SPDX-License-Identifier: Apache-2.0 */
/* The tokens of a tokenizer.json and their texts. */
#ifndef EBSP_DATA_TEXT_PIPELINE_VOCABULARY_H
#define EBSP_DATA_TEXT_PIPELINE_VOCABULARY_H

#include "data/text/tokenizer.h"

/* The texts are borrowed from the file. */
struct vocabulary {
    struct vocabulary_entry {
        const char *text; /* NULL: no token has this number */
        bool is_added;    /* it is found in a text before the model sees that */
        bool strips[2];   /* it takes the spaces before it; those behind it */
        bool is_single_word; /* it is no token where it touches a word */
    } * entry;
    uint32_t count;  /* of the numbers, with those of added tokens */
    json_t *numbers; /* text -> token, for those of the model */
    /* The tokens of the model in the order of their bytes, after
     * vocabulary_sort. */
    struct vocabulary_word *sorted;
    size_t n_sorted;
};

/* Returns a new reference to an object from texts to numbers.  `vocab` is that
 * key of a model: such an object, or a list of texts with scores.  NULL: it is
 * neither, or there is no memory. */
json_t *vocabulary_number(json_t *vocab);
/* The number that `tokenizers` gives to the first added token. */
size_t vocabulary_count(const json_t *vocab);

/* `v` is all zeros before, and must be released after an error, too.  It gets
 * room for n_added further tokens. */
int vocabulary_read(struct vocabulary *v, const struct jcur *vocab,
                    size_t n_added, struct err *err);
void vocabulary_release(struct vocabulary *v);

/* The token of the model that has this text, or TOKEN_NONE.  The first accepts
 * NULL, and the second a text with zero bytes. */
uint32_t vocabulary_find(const struct vocabulary *v, const char *text);
uint32_t vocabulary_find_buf(const struct vocabulary *v,
                             const struct buf *text);
/* Appends the tokens from "<0x00>" to "<0xFF>" for n bytes.  If one of them is
 * missing, it appends nothing and returns false. */
bool vocabulary_put_bytes(const struct vocabulary *v, const char *bytes,
                          size_t n, struct buf *to);

/* ---- the tokens that a text begins with ---- */

int vocabulary_sort(struct vocabulary *v, struct err *err);
/* The sorted tokens from `first` to before `end` begin with the same n bytes.
 */
struct prefix {
    size_t first, end, n;
};
struct prefix prefix_empty(const struct vocabulary *v);
/* Appends a byte.  False: no token begins like that. */
bool prefix_extend(struct prefix *p, const struct vocabulary *v, char byte);
/* The token that has just these bytes, or TOKEN_NONE. */
uint32_t prefix_find_token(struct prefix p, const struct vocabulary *v);

#endif
