/* SPDX-License-Identifier: Apache-2.0 */
/* The "model" of a tokenizer.json: what turns one word into tokens. */
#ifndef EBSP_DATA_TEXT_PIPELINE_MODEL_H
#define EBSP_DATA_TEXT_PIPELINE_MODEL_H

#include "base/buf.h"
#include "data/text/pipeline/vocabulary.h"

struct token_model {
    const struct token_model_type *type;
    void *state; /* state_bytes of the type, zero at first */
    struct vocabulary vocabulary;
    uint32_t unknown; /* stands for a text without a token; or TOKEN_NONE */
    /* The most tokens for a byte if a character without a token falls back on
     * those of its bytes.  Else it is 0, and a character has at most one. */
    size_t tokens_per_byte;
};

struct word {
    const char *text; /* n > 0 bytes of UTF-8 */
    size_t n;
    struct buf *key; /* scratch; the caller checks it for a failure */
    /* The model counts the characters that it leaves out, and tells how many
     * characters of the word are before the first of them. */
    size_t n_lost, first_lost;
};

struct token_model_type {
    const char *name;   /* "type" in the file */
    const char *stored; /* "type" of the stored tokenizer */
    size_t state_bytes;
    /* Reads the keys besides "vocab" and "unk_token". */
    int (*read)(struct token_model *m, const struct jcur *at, struct err *err);
    void (*release)(struct token_model *m); /* or NULL, like `read` */
    /* Appends the tokens, each as a uint32_t; the caller checks `to`. */
    int (*encode)(const struct token_model *m, struct word *w, struct buf *to,
                  struct err *err);
};

extern const struct token_model_type token_model_bpe, token_model_unigram,
    token_model_word_level, token_model_word_piece;

/* `m` is all zeros before, and must be released after an error, too.  Its
 * vocabulary gets room for n_added further tokens. */
int token_model_read(struct token_model *m, const struct jcur *at,
                     size_t n_added, struct err *err);
void token_model_release(struct token_model *m);

/* The token for n bytes, or TOKEN_NONE. */
uint32_t token_model_find(const struct token_model *m, const struct word *w,
                          const char *text, size_t n);
/* Appends the unknown token for n bytes, or fails if there is none. */
int token_model_put_unknown(const struct token_model *m, const char *text,
                            size_t n, struct buf *to, struct err *err);

#endif
