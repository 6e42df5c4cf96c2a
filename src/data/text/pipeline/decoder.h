/* SPDX-License-Identifier: Apache-2.0 */
/* The "decoder" of a tokenizer.json: steps that each turn a list of tokens into
 * another.  The texts of the last list are joined. */
#ifndef EBSP_DATA_TEXT_PIPELINE_DECODER_H
#define EBSP_DATA_TEXT_PIPELINE_DECODER_H

#include "base/buf.h"
#include "base/json.h"
#include "data/text/utf8.h"

#define DECODER_MAX_STEPS 16

struct decoder_flow;

/* The text of a token: n bytes of UTF-8. */
struct token_text {
    const char *text;
    size_t n;
    bool is_added;
};

struct decoder_step {
    void (*take)(struct decoder_flow *f, struct token_text t);
    void (*end)(struct decoder_flow *f); /* gives what it holds; or NULL */
    /* The settings; each step uses those that it needs. */
    struct pattern *pattern; /* owned */
    const char *text;        /* in the tokenizer.json */
    bool option;
    int64_t count[2];
    bool is_behind_fuse; /* it gets only one token */
    bool takes_pieces;   /* a token may come in several calls */
    /* All later steps take pieces, so this one need not wait for the end of a
     * token to give its beginning. */
    bool gives_pieces;
};

/* A struct of zeros has no steps. */
struct decoder {
    struct decoder_step step[DECODER_MAX_STEPS];
    size_t n;
    bool has_fused;
    const char *space; /* the character that Metaspace takes for one, or NULL */
    uint64_t growth;   /* by the replacements so far */
};

/* `is_byte_level` tells what to do without a decoder: such tokens are read as
 * bytes, and others are joined with spaces.  Release `d` after an error, too.
 */
int decoder_read(struct decoder *d, const struct jcur *at, bool is_byte_level,
                 struct err *err);
void decoder_release(struct decoder *d);

/* One step at work. */
struct decoder_flow {
    const struct decoder_step *step;
    struct decoding *decoding;
    struct buf held; /* what depends on later tokens */
    struct buf out;  /* scratch */
    struct utf8_rest rest;
    int64_t n_stripped;
    bool has_begun; /* the step has had a token */
};

/* The state of the decoder in one text.  NULL: out of memory. */
struct decoding *decoding_new(const struct decoder *d);
/* Both append to `to`, which also tells of a failure.  The second frees `w`. */
void decoding_take(struct decoding *w, struct token_text t, struct buf *to);
void decoding_end(struct decoding *w, struct buf *to);

/* For the steps: gives a token, or f->out as one, to the step behind f. */
void decoder_give(struct decoder_flow *f, struct token_text t);
void decoder_give_out(struct decoder_flow *f);
/* Replaces each match of the step's pattern by its text, into f->out. */
void decoder_replace(struct decoder_flow *f, struct token_text t);

#endif
