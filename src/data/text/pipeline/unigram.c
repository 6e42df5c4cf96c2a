/* SPDX-License-Identifier: Apache-2.0 */
/* Unigram (Kudo 2018): of all ways to write a word as tokens, the one with the
 * highest sum of scores, by Viterbi's algorithm. */
#include "base/err.h"
#include "base/json/python.h"
#include "base/mem.h"
#include "data/text/pipeline/model.h"
#include "data/text/utf8.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* An unknown character scores so much less than the worst token. */
#define UNKNOWN_PENALTY 10

struct unigram {
    double *score; /* of each token */
    double unknown_score;
};

/* The best way to a place in the word. */
struct way {
    double score;
    uint32_t token;  /* its last */
    uint32_t length; /* of that token in bytes; 0: no way is known */
};

/* `tokenizers` reads a number as an integer and a power of ten, and so rounds
 * twice.  The last bit decides between the same tokens in another order, as in
 * "..." or "000". */
static double
reread(double score)
{
    char text[JSON_PYTHON_REAL], *p = text;
    int exponent = 0;
    uint64_t digits = 0;

    json_python_real(text, fabs(score));
    for (bool is_fraction = false; *p && *p != 'e'; p++) {
        exponent -= is_fraction;
        is_fraction |= *p == '.';
        digits = *p == '.' ? digits : 10 * digits + (uint64_t)(*p - '0');
    }
    exponent += *p ? (int)strtol(p + 1, NULL, 10) : 0;
    return exponent < 0 && exponent > -100
               ? copysign((double)digits / pow(10, -exponent), score)
               : score;
}

static int
read_model(struct token_model *m, const struct jcur *at, struct err *err)
{
    const struct jcur vocab = jcur_key(at, "vocab");
    struct unigram *u = m->state;
    int64_t unknown = TOKEN_NONE;
    bool falls_back = false;
    size_t n;

    if (jcur_array(&vocab, 1, &n, err) != 0 ||
        jcur_bool_or(at, "byte_fallback", &falls_back, err) != 0 ||
        (!json_is_null(jcur_key(at, "unk_id").v) &&
         jcur_int_or(at, "unk_id", 0, (int64_t)n - 1, &unknown, err) != 0))
        return -1;
    m->unknown = (uint32_t)unknown;
    m->tokens_per_byte = falls_back;
    u->score = mem_alloc(n, sizeof *u->score);
    if (!u->score)
        return err_nomem(err);
    u->unknown_score = INFINITY;
    for (size_t i = 0; i < n; i++) {
        const struct jcur pair = jcur_at(&vocab, i), score = jcur_at(&pair, 1);

        if (!json_is_number(score.v))
            return jcur_fail(&pair, err, "expected a text and its score");
        u->score[i] = reread(json_number_value(score.v));
        u->unknown_score =
            fmin(u->unknown_score, u->score[i] - UNKNOWN_PENALTY);
    }
    return vocabulary_sort(&m->vocabulary, err);
}

static void
release(struct token_model *m)
{
    struct unigram *u = m->state;

    mem_free(u->score);
}

/* Offers a further token behind the way at `from`.  Of equal ways the first
 * stays. */
static void
offer(struct way *from, size_t length, uint32_t token, double score)
{
    struct way *to = from + length;

    if (to->length == 0 || score + from->score > to->score)
        *to = (struct way){score + from->score, token, (uint32_t)length};
}

/* Offers all tokens that n bytes begin with.  Returns the length of the first
 * character. */
static size_t
offer_all(const struct token_model *m, const char *text, size_t n,
          struct way *from)
{
    const struct unigram *u = m->state;
    const size_t first = utf8_get_length(*text);
    struct prefix p = prefix_empty(&m->vocabulary);
    bool is_known = false;

    while (p.n < n && prefix_extend(&p, &m->vocabulary, text[p.n])) {
        const uint32_t token = prefix_find_token(p, &m->vocabulary);

        if (token == TOKEN_NONE)
            continue;
        offer(from, p.n, token, u->score[token]);
        is_known |= p.n == first;
    }
    if (!is_known)
        offer(from, first, m->unknown, u->unknown_score);
    return first;
}

/* Moves each token of the best way from the place where it ends to the place
 * where it begins. */
static void
turn_around(struct way *way, size_t n)
{
    for (struct way last = way[n]; n > 0;) {
        const struct way before = way[n - last.length];

        n -= last.length;
        way[n] = last;
        last = before;
    }
}

/* Appends the tokens for n bytes of unknown characters in a row. */
static int
put_unknown(const struct token_model *m, struct word *w, const char *text,
            size_t n, struct buf *to, struct err *err)
{
    const uint32_t token = token_model_find(m, w, text, n);

    if (token != TOKEN_NONE)
        buf_add(to, &token, sizeof token);
    else if (m->tokens_per_byte == 0 ||
             !vocabulary_put_bytes(&m->vocabulary, text, n, to))
        return token_model_put_unknown(m, text, n, to, err);
    return 0;
}

static int
encode(const struct token_model *m, struct word *w, struct buf *to,
       struct err *err)
{
    struct way *way = mem_alloc(w->n + 1, sizeof *way);
    int r = 0;

    if (!way)
        return err_nomem(err);
    for (size_t at = 0; at < w->n;)
        at += offer_all(m, w->text + at, w->n - at, way + at);
    turn_around(way, w->n);
    for (size_t at = 0, end = 0; r == 0 && at < w->n; at = end) {
        while (end < w->n && way[end].token == m->unknown)
            end += way[end].length;
        if (end > at) {
            r = put_unknown(m, w, w->text + at, end - at, to, err);
        } else {
            buf_add(to, &way[at].token, sizeof way[at].token);
            end += way[at].length;
        }
    }
    mem_free(way);
    return r;
}

const struct token_model_type token_model_unigram = {
    .name = "Unigram",
    .stored = "unigram",
    .state_bytes = sizeof(struct unigram),
    .read = read_model,
    .release = release,
    .encode = encode,
};
