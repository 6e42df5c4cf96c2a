/* SPDX-License-Identifier: Apache-2.0 */
/* The stages through which a text passes on its way to tokens.
 *
 * A stage changes the text, or cuts it into parts, and gives the result to the
 * next stage.  No stage looks beyond the part that it works on.  A part may
 * arrive in pieces: the stage uses what no later piece can affect, and gets the
 * rest again with more text. */
#ifndef EBSP_DATA_TEXT_PIPELINE_STAGE_H
#define EBSP_DATA_TEXT_PIPELINE_STAGE_H

#include "base/buf.h"
#include "base/json.h"
#include "data/text/pipeline/pattern.h"

#define STAGES_MAX 48
/* A file may not make a text longer by a greater factor than this. */
#define STAGES_MAX_GROWTH 65536

/* Whole characters of a part.  Unless `is_last`, the part goes on. */
struct piece {
    const char *text;
    size_t n;
    bool is_last;
};

struct flow;

struct stage {
    /* Works on a piece, and sets *used.  A last piece must be used up, and must
     * end the part in the next stage, too.  It may be empty. */
    int (*take)(struct flow *f, struct piece p, size_t *used);
    /* The settings; each stage uses those that it needs. */
    struct pattern *pattern; /* owned */
    void *table;             /* owned */
    const char *text;        /* in the tokenizer.json */
    const void *data;
    void (*change)(uint32_t c, const struct stage *s, struct buf *to);
    unsigned options;
};

struct stages {
    struct stage stage[STAGES_MAX];
    size_t n;
    /* A byte of the text becomes at most `growth` characters, and these have at
     * most `growth` * `width` bytes. */
    uint64_t growth, width;
    /* The share of Unicode's mappings in `growth`.  Their factors do not
     * multiply, because a character is decomposed only once. */
    unsigned unicode_growth;
};
#define STAGES_INIT                                                            \
    {                                                                          \
        .growth = 1, .width = 1, .unicode_growth = 1                           \
    }

/* Appends a stage, and takes what it owns.  `at` is the place for errors. */
int stages_add(struct stages *all, struct stage s, const struct jcur *at,
               struct err *err);
/* Tells that the next stage can make a text longer by this factor. */
void stages_grow(struct stages *all, size_t factor);
void stages_release(struct stages *all);

/* What the stages share while they work on one text. */
struct passage {
    struct flow *flow; /* one for each stage */
    size_t n_flows;
    struct pattern_search *search;
    bool lacks_start; /* a stage has left out the first character */
    /* The caller sets these for each piece. */
    void *sink; /* for the last stage */
    struct buf *to;
    struct err *err;
};

/* One stage at work. */
struct flow {
    const struct stage *stage;
    struct passage *passage;
    struct buf held; /* what the stage has not used yet */
    size_t n_tried;  /* the length of `held` when the stage last saw it */
    struct buf out;  /* scratch for the stage */
    bool is_open;    /* a part has begun */
    bool has_given;  /* the next stage has got some of the text */
    /* What a stage remembers about the earlier pieces of a part. */
    struct flow_memory {
        bool has_begun;     /* it has dealt with the start of the part */
        bool follows_match; /* the text before was a match */
        bool is_in_gap;     /* the text before was between matches */
        bool follows_word;  /* it ended with a character of a word */
        const void *script; /* the uc_script_t of the text before, or NULL */
        size_t n_passed;    /* bytes of the piece in which no match begins */
    } memory;
};

/* Leads through n stages and then `last`, which gives nothing on.  They must
 * outlive the passage.  NULL: out of memory. */
struct passage *passage_new(const struct stage *stage, size_t n,
                            const struct stage *last);
void passage_free(struct passage *w);
/* Gives the first stage a piece of the text. */
int passage_take(struct passage *w, struct piece p);

/* Gives a piece, or what is in f->out, to the stage behind f. */
int flow_give(struct flow *f, struct piece p);
int flow_give_out(struct flow *f, bool is_last);
/* Ends the part of the next stage, if it has one. */
int flow_cut(struct flow *f);
/* Tells that the stage leaves out text, which would come next. */
void flow_leave_out(struct flow *f);

/* Appends what n stages make of a text to `to`. */
int stages_apply(const struct stage *stage, size_t n, const char *text,
                 struct buf *to, struct err *err);

#endif
