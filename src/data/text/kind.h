/* SPDX-License-Identifier: Apache-2.0 */
/* What each kind of tokenizer implements; tokenizer.h has the contracts. */
#ifndef EBSP_DATA_TEXT_KIND_H
#define EBSP_DATA_TEXT_KIND_H

#include "data/text/tokenizer.h"

struct tokenizer {
    const struct tokenizer_kind *kind;
    void *state; /* state_bytes of the kind, zero at first */
    uint32_t count;
    bool learns;
    bool has_end;
    uint32_t end;
};

/* A function is NULL where a kind has nothing to do. */
struct tokenizer_kind {
    const char *name; /* "type" of the stored object */
    size_t state_bytes;
    /* Reads the other keys of a stored object, or those of a file.  `stored`
     * is NULL where a user has given only the name of the kind. */
    int (*init)(struct tokenizer *t, const struct jcur *stored,
                struct err *err);
    void (*release)(struct tokenizer *t);
    /* Adds these keys; -1: out of memory. */
    int (*store)(const struct tokenizer *t, json_t *to);
    json_t *(*describe)(const struct tokenizer *t);
    /* Both get valid UTF-8, in whole characters. */
    int (*learn)(struct tokenizer *t, const char *text, size_t n,
                 struct err *err);
    int (*encode)(const struct tokenizer *t, const char *text, size_t n,
                  bool is_last, size_t *used, struct buf *to, struct err *err);
    /* Appends the bytes of a token below t->count. */
    void (*spell)(const struct tokenizer *t, uint32_t token, struct buf *to);
};

/* The "model" of a tokenizer.json without merges, in which each token is the
 * one character that `character` returns. */
json_t *tokenizer_describe_model(
    const struct tokenizer *t,
    uint32_t (*character)(const struct tokenizer *t, uint32_t token));

extern const struct tokenizer_kind tokenizer_bpe, tokenizer_bytes,
    tokenizer_characters;

#endif
