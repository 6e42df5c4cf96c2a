/* SPDX-License-Identifier: Apache-2.0 */
/* Turns UTF-8 into tokens, which are numbered from 0, and tokens into UTF-8.
 * Threads may share a tokenizer that no longer learns. */
#ifndef EBSP_DATA_TEXT_TOKENIZER_H
#define EBSP_DATA_TEXT_TOKENIZER_H

#include "base/json.h"
#include "data/text/utf8.h"

struct tokenizer;

/* `name` is "characters", "bytes", or the path of a tokenizer.json.  A feature
 * of the file that would not give exactly the tokens of Hugging Face's
 * `tokenizers` is ERR_CONFIG, but the dropout of a BPE is ignored. */
struct tokenizer *tokenizer_open(const char *name, struct err *err);
/* Is this name a path? */
bool tokenizer_is_file(const char *name);
void tokenizer_free(struct tokenizer *t);

/* "characters" has no tokens at first.  It must be shown the whole text, in
 * pieces of whole characters, and numbers the characters in the order of
 * Unicode.  Other tokenizers, and restored ones, learn nothing. */
bool tokenizer_learns(const struct tokenizer *t);
int tokenizer_learn(struct tokenizer *t, const char *text, size_t n,
                    struct err *err);

/* Everything that tokenizer_restore needs, for a model file; no path is in it.
 * NULL: out of memory. */
json_t *tokenizer_store(const struct tokenizer *t);
/* The document is untrusted, and may be released afterwards. */
struct tokenizer *tokenizer_restore(const struct jcur *stored, struct err *err);
/* Restores it from the metadata "ebsp_data" of a model file, which may be NULL.
 * `name` is that of the file in messages. */
struct tokenizer *tokenizer_of_encoding(const char *encoding, const char *name,
                                        struct err *err);

/* A tokenizer.json that gives the same tokens; NULL: out of memory. */
json_t *tokenizer_describe(const struct tokenizer *t);

/* All tokens are below this number. */
uint32_t tokenizer_get_count(const struct tokenizer *t);
/* The token that ends a document, if the tokenizer has one.  Where a model has
 * several, this is the first, and tokenizer_is_end knows all. */
bool tokenizer_find_end(const struct tokenizer *t, uint32_t *token);
bool tokenizer_is_end(const struct tokenizer *t, uint32_t token);
/* The token that a document follows: mostly the end of the one before. */
bool tokenizer_find_begin(const struct tokenizer *t, uint32_t *token);
/* The token to put between two documents: the end, unless tokenizer_encode has
 * put that there. */
bool tokenizer_find_separator(const struct tokenizer *t, uint32_t *token);

#define TOKEN_NONE UINT32_MAX
/* For each token i of `t`, same[i] becomes the token of `other` that has the
 * same bytes, or TOKEN_NONE. */
int tokenizer_match(const struct tokenizer *t, const struct tokenizer *other,
                    uint32_t *same, struct err *err);

/* Gives `t` those ends and beginnings of a document of `model` that it has as
 * tokens, unless its own settings name an end. */
int tokenizer_adopt_ends(struct tokenizer *t, const struct tokenizer *model,
                         struct err *err);
/* Do two stored forms give the same tokens? */
bool tokenizer_is_same(json_t *a, json_t *b);

/* The bytes or characters that a BPE has left out, because it has no token for
 * them. */
struct token_losses {
    uint64_t n;
    uint32_t first; /* the character that has the first of them */
};
/* Appends a note for the user, if there are any. */
void token_losses_describe(const struct token_losses *lost, struct buf *to);

/* What the earlier pieces of a text mean for the next.  It is all zeros before
 * the first piece, and but for `lost` again after the last. */
struct token_stream {
    struct token_losses lost;
    bool has_begun;
    struct passage *passage; /* has the text that awaits its tokens; or NULL */
};
/* Is needed only for a text that is given up before its last piece. */
void token_stream_release(struct token_stream *stream);
/* Appends the tokens of n bytes to `to`, each as a uint32_t.  A text may be cut
 * into pieces anywhere, and gives the same tokens as in one piece.  *used tells
 * how many bytes were taken: all if `is_last`.  The others are the
 * start of a character, and the next piece must begin with them.  ERR_CONFIG:
 * the text is not UTF-8, or has something that the tokenizer lacks; then *used
 * is the number of bytes before that, or n if the place is not known. */
int tokenizer_encode(const struct tokenizer *t, struct token_stream *stream,
                     const char *text, size_t n, bool is_last, size_t *used,
                     struct buf *to, struct err *err);

/* The most tokens that documents with n_bytes in all can give, with a separator
 * for each; UINT64_MAX if that is more. */
uint64_t tokenizer_bound(const struct tokenizer *t, uint64_t n_bytes,
                         uint64_t n_documents);

/* What the earlier tokens of a text mean for the next.  It is all zeros at the
 * start of a text, and again after tokenizer_decode_end. */
struct token_rest {
    struct utf8_rest bytes;
    struct decoding *decoding; /* or NULL */
    size_t n_known; /* characters of a prompt that are still to come */
};
/* Appends the characters that the token completes.  What cannot become UTF-8 is
 * replaced by U+FFFD, and a token that does not exist has no text. */
void tokenizer_decode(const struct tokenizer *t, uint32_t token,
                      struct token_rest *rest, struct buf *to);
/* Appends what is left of the text, and frees the memory of `rest`. */
void tokenizer_decode_end(struct token_rest *rest, struct buf *to);
/* Begins a text with n tokens whose own text is not wanted.  The spaces before
 * the next token depend on them. */
int tokenizer_skip_prompt(const struct tokenizer *t, const uint32_t *token,
                          size_t n, struct token_rest *rest, struct err *err);

#endif
