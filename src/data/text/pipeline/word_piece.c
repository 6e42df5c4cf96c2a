/* SPDX-License-Identifier: Apache-2.0 */
/* WordPiece (Wu et al. 2016) as BERT applies it: the longest token that a word
 * begins with, then the longest for the rest, and so on.  If that fails, the
 * whole word is unknown. */
#include "data/text/pipeline/model.h"
#include "data/text/pipeline/reader.h"
#include "data/text/utf8.h"

struct word_piece {
    struct prefix continuing; /* the tokens for the rest of a word: "##ing" */
    int64_t max_characters;   /* a longer word is unknown */
};

static int
read_model(struct token_model *m, const struct jcur *at, struct err *err)
{
    struct word_piece *p = m->state;
    const char *mark = "##";

    p->max_characters = 100;
    if (reader_read_text(at, "continuing_subword_prefix", &mark, err) != 0 ||
        jcur_int_or(at, "max_input_chars_per_word", 0, INT64_MAX,
                    &p->max_characters, err) != 0 ||
        vocabulary_sort(&m->vocabulary, err) != 0)
        return -1;
    p->continuing = prefix_empty(&m->vocabulary);
    while (*mark)
        prefix_extend(&p->continuing, &m->vocabulary, *mark++);
    return 0;
}

/* Appends the longest token that has the prefix and then the first of n bytes.
 * Returns the number of these bytes, or 0. */
static size_t
put_longest(const struct vocabulary *v, struct prefix p, const char *text,
            size_t n, struct buf *to)
{
    uint32_t longest = TOKEN_NONE;
    size_t length = 0;

    for (size_t i = 0; i < n && prefix_extend(&p, v, text[i]); i++)
        if (prefix_find_token(p, v) != TOKEN_NONE) {
            longest = prefix_find_token(p, v);
            length = i + 1;
        }
    buf_add(to, &longest, sizeof longest);
    return length;
}

static int
encode(const struct token_model *m, struct word *w, struct buf *to,
       struct err *err)
{
    const struct word_piece *p = m->state;
    const struct vocabulary *v = &m->vocabulary;
    const size_t start = to->len;
    bool fits =
        utf8_count_characters(w->text, w->n) <= (uint64_t)p->max_characters;

    for (size_t at = 0, length = 0; fits && at < w->n; at += length) {
        length = put_longest(v, at > 0 ? p->continuing : prefix_empty(v),
                             w->text + at, w->n - at, to);
        fits = length > 0;
    }
    if (fits)
        return 0;
    to->len = start;
    return token_model_put_unknown(m, w->text, w->n, to, err);
}

const struct token_model_type token_model_word_piece = {
    .name = "WordPiece",
    .stored = "wordpiece",
    .state_bytes = sizeof(struct word_piece),
    .read = read_model,
    .encode = encode,
};
