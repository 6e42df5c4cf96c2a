/* SPDX-License-Identifier: Apache-2.0 */
/* BPE: each character of a word becomes a token, and these are merged.
 * "dropout", which would skip merges at random, is ignored. */
#include "base/err.h"
#include "base/text.h"
#include "data/text/pipeline/merge.h"
#include "data/text/pipeline/model.h"
#include "data/text/spelling.h"
#include "data/text/utf8.h"

#include <string.h>

#define MAX_AFFIX 64 /* bytes */

struct bpe {
    struct merges merges;
    /* The first marks all characters of a word but its first, as in "##s".  The
     * second marks its last, as in "s</w>".  They may be empty. */
    const char *prefix, *suffix;
    /* The tokens of the most common characters without these marks. */
    uint32_t of_character[SPELLING_END];
    bool fuses_unknown;  /* one token stands for unknown characters in a row */
    bool ignores_merges; /* for a word that is a token as a whole */
};

/* ---- reading ---- */

/* A merge is ["a", "b"], or "a b" in older files.  `text` is scratch. */
static int
read_merge(struct token_model *m, const struct jcur *at, struct buf *text,
           struct err *err)
{
    struct bpe *b = m->state;
    const char *left = json_string_value(at->v), *right = NULL;
    uint32_t first, second, both;
    size_t n = left ? strcspn(left, " ") : 0;

    if (left && left[n]) {
        right = left + n + 1;
    } else if (json_array_size(at->v) == 2) {
        left = json_string_value(json_array_get(at->v, 0));
        right = json_string_value(json_array_get(at->v, 1));
        n = left ? strlen(left) : 0;
    }
    if (!left || !right)
        return jcur_fail(at, err, "expected two tokens");
    buf_clear(text);
    buf_add(text, left, n);
    first = vocabulary_find_buf(&m->vocabulary, text);
    second = vocabulary_find(&m->vocabulary, right);
    buf_adds(text, right + strnlen(right, strlen(b->prefix)));
    both = vocabulary_find_buf(&m->vocabulary, text);
    if (buf_ok(text, err) != 0)
        return -1;
    if (first == TOKEN_NONE || second == TOKEN_NONE || both == TOKEN_NONE)
        return jcur_fail(at, err, "a part or the result is not in \"vocab\"");
    merges_add(&b->merges, first, second, both);
    return 0;
}

static int
read_tables(struct token_model *m, const struct jcur *merges, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    struct bpe *b = m->state;
    size_t n = 0;
    int r = jcur_array(merges, 0, &n, err) == 0
                ? merges_init(&b->merges, n, err)
                : -1;

    for (size_t i = 0; r == 0 && i < n; i++) {
        const struct jcur at = jcur_at(merges, i);

        r = read_merge(m, &at, &text, err);
    }
    for (uint32_t c = 0; r == 0 && c < SPELLING_END; c++) {
        buf_clear(&text);
        text_put(&text, c);
        b->of_character[c] = vocabulary_find_buf(&m->vocabulary, &text);
        r = buf_ok(&text, err);
    }
    buf_release(&text);
    return r;
}

static int
read_model(struct token_model *m, const struct jcur *at, struct err *err)
{
    const struct jcur merges = jcur_key(at, "merges");
    struct bpe *b = m->state;
    size_t n_marks;

    b->prefix = json_get_text(at->v, "continuing_subword_prefix");
    b->suffix = json_get_text(at->v, "end_of_word_suffix");
    n_marks = strlen(b->prefix) + strlen(b->suffix);
    if (n_marks > MAX_AFFIX)
        return jcur_fail(at, err, "the prefix or the suffix is too long");
    if (json_is_true(jcur_key(at, "byte_fallback").v))
        m->tokens_per_byte = 1 + n_marks;
    b->fuses_unknown = json_is_true(jcur_key(at, "fuse_unk").v);
    if (jcur_bool_or(at, "ignore_merges", &b->ignores_merges, err) != 0)
        return -1;
    return read_tables(m, &merges, err);
}

static void
release(struct token_model *m)
{
    struct bpe *b = m->state;

    merges_release(&b->merges);
}

/* ---- encoding ---- */

/* Returns the token of the character at *p, and moves *p behind it.  For
 * TOKEN_NONE, w->key has the character with its marks. */
static uint32_t
next_token(const struct token_model *m, const struct word *w, const char **p)
{
    const struct bpe *b = m->state;
    const char *start = *p;
    const uint32_t c = utf8_next(p);
    const char *prefix = start > w->text ? b->prefix : "";
    const char *suffix = *p == w->text + w->n ? b->suffix : "";

    if (c < SPELLING_END && !*prefix && !*suffix &&
        b->of_character[c] != TOKEN_NONE)
        return b->of_character[c];
    w->key->len = 0;
    buf_adds(w->key, prefix);
    buf_add(w->key, start, (size_t)(*p - start));
    buf_adds(w->key, suffix);
    return vocabulary_find_buf(&m->vocabulary, w->key);
}

/* As in `tokenizers`, a character that not even an unknown token stands for is
 * left out, and the tokens of bytes overtake an unknown token before them. */
static void
put_characters(const struct token_model *m, struct word *w, struct buf *to)
{
    const struct bpe *b = m->state;
    const char *p = w->text;
    bool owes_unknown = false;

    for (size_t i = 0; p < w->text + w->n && !w->key->bad; i++) {
        const uint32_t token = next_token(m, w, &p);
        const bool is_known = token != TOKEN_NONE;

        if (!is_known && m->tokens_per_byte > 0 &&
            vocabulary_put_bytes(&m->vocabulary, w->key->data, w->key->len, to))
            continue;
        if (owes_unknown && (is_known || !b->fuses_unknown))
            buf_add(to, &m->unknown, sizeof m->unknown);
        owes_unknown = !is_known && m->unknown != TOKEN_NONE;
        if (is_known)
            buf_add(to, &token, sizeof token);
        else if (!owes_unknown && w->n_lost++ == 0)
            w->first_lost = i;
    }
    if (owes_unknown)
        buf_add(to, &m->unknown, sizeof m->unknown);
}

static int
encode(const struct token_model *m, struct word *w, struct buf *to,
       struct err *err)
{
    const struct bpe *b = m->state;
    const uint32_t whole =
        b->ignores_merges ? token_model_find(m, w, w->text, w->n) : TOKEN_NONE;
    const size_t start = to->len;
    size_t n;

    if (whole != TOKEN_NONE)
        buf_add(to, &whole, sizeof whole);
    else
        put_characters(m, w, to);
    n = (to->len - start) / sizeof whole;
    if (n > 1 &&
        merges_apply(&b->merges, (void *)(to->data + start), &n, err) != 0)
        return -1;
    to->len = start + n * sizeof whole;
    return 0;
}

const struct token_model_type token_model_bpe = {
    .name = "BPE",
    .stored = "bpe",
    .state_bytes = sizeof(struct bpe),
    .read = read_model,
    .release = release,
    .encode = encode,
};
