/* SPDX-License-Identifier: Apache-2.0 */
/* What each kind of tokenizer implements; tokenizer.h has the contracts. */
#ifndef EBSP_DATA_TEXT_KIND_H
#define EBSP_DATA_TEXT_KIND_H

#include "data/text/tokenizer.h"

#define TOKEN_LIST_CAP 16
/* A key of the stored form, for the tokens that only `transformers` has a use
 * for: {"pad_token": "[PAD]"}. */
#define TOKENIZER_ROLES "roles"
/* Another such key, for the "chat_template" of a tokenizer_config.json. */
#define TOKENIZER_CHAT "chat_template"
/* Another, for the part of the file that `transformers` 5 would replace in the
 * folder that the tokenizer came from (text/gpt2_class.h). */
#define TOKENIZER_REPLACED "replaced_part"

struct token_list {
    uint32_t token[TOKEN_LIST_CAP];
    size_t n;
};

struct tokenizer {
    const struct tokenizer_kind *kind;
    const char *type; /* of the stored form */
    void *state;      /* state_bytes of the kind, zero at first */
    uint32_t count;
    bool learns;
    struct token_list before, behind; /* these are put around each text */
    /* What a model has named as the beginning and the ends of a document. */
    struct token_list begins, ends;
    uint32_t usual_end; /* known by its text, or TOKEN_NONE */
    bool has_named_end; /* the settings beside its file name an end */
};

/* Appends the token of `t` at the cursor, or all those of an array there. */
int token_list_add(struct token_list *l, const struct tokenizer *t,
                   const struct jcur *at, struct err *err);
int token_list_read(struct token_list *l, const struct tokenizer *t,
                    const struct jcur *array, struct err *err);
/* Returns an array; NULL: out of memory. */
json_t *token_list_store(const struct token_list *l);

/* Sets the tokens that begin and end a document; a list may be empty. */
void tokenizer_mark_documents(struct tokenizer *t,
                              const struct token_list *begins,
                              const struct token_list *ends);

/* Reads a tokenizer.json, which may be released afterwards. */
struct tokenizer *tokenizer_read(const struct json_doc *file, struct err *err);
/* Fills t->before and t->behind; `c` is at the key "post_processor". */
int post_processor_read(struct tokenizer *t, const struct jcur *c,
                        struct err *err);

/* A function is NULL where a kind has nothing to do. */
struct tokenizer_kind {
    const char *name; /* NULL: the tokenizer comes from a file */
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
    int (*encode)(const struct tokenizer *t, struct token_stream *stream,
                  const char *text, size_t n, bool is_last, size_t *used,
                  struct buf *to, struct err *err);
    /* The most tokens for each byte of a text; without this function, 1. */
    uint64_t (*get_growth)(const struct tokenizer *t);
    /* Appends the bytes of a token below t->count. */
    void (*spell)(const struct tokenizer *t, uint32_t token, struct buf *to);
    /* Appends its text; without this function, these bytes are its text. */
    void (*decode)(const struct tokenizer *t, uint32_t token,
                   struct token_rest *rest, struct buf *to);
};

/* The "model" of a tokenizer.json without merges, in which each token is the
 * one character that `character` returns. */
json_t *tokenizer_describe_model(
    const struct tokenizer *t,
    uint32_t (*character)(const struct tokenizer *t, uint32_t token));

/* Is this tokenizer.json one that "characters" describes? */
bool tokenizer_has_characters(const struct jcur *file);

extern const struct tokenizer_kind tokenizer_bytes, tokenizer_characters,
    tokenizer_pipeline;

#endif
