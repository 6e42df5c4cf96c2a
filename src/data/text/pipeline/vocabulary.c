/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/vocabulary.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

/* The trainer of WordLevel leaves out a number for each special token that also
 * is a word of its text. */
#define MAX_UNUSED 65536

struct vocabulary_word {
    const char *text;
    uint32_t token;
};

static const char *
get_listed(const json_t *list, size_t i)
{
    return json_string_value(json_array_get(json_array_get(list, i), 0));
}

json_t *
vocabulary_number(json_t *vocab)
{
    json_t *numbers = json_is_array(vocab) ? json_object() : NULL;

    if (json_is_object(vocab))
        return json_incref(vocab);
    for (size_t i = 0; numbers && i < json_array_size(vocab); i++)
        if (json_object_set_new(numbers, get_listed(vocab, i),
                                json_integer((json_int_t)i)) != 0) {
            json_decref(numbers);
            numbers = NULL;
        }
    return numbers;
}

size_t
vocabulary_count(const json_t *vocab)
{
    return json_object_size(vocab) + json_array_size(vocab);
}

static int
count_numbers(struct vocabulary *v, const struct jcur *vocab, struct err *err)
{
    const int64_t max = (int64_t)v->count + MAX_UNUSED;
    const char *text;
    json_t *number;
    int64_t token;

    json_object_foreach(vocab->v, text, number)
    {
        if (jcur_int(vocab, text, 0, max, &token, err) != 0)
            return -1;
        if (token >= v->count)
            v->count = (uint32_t)token + 1;
    }
    return 0;
}

static int
enter_texts(struct vocabulary *v, const struct jcur *vocab, struct err *err)
{
    const char *text;
    json_t *number;

    json_object_foreach(vocab->v, text, number)
    {
        const json_int_t token = json_integer_value(number);

        if (!json_is_integer(number))
            return jcur_fail(vocab, err, "expected integers");
        if (v->entry[token].text)
            return jcur_fail(vocab, err, "two tokens have the number %lld",
                             token);
        v->entry[token].text = text;
    }
    for (size_t i = 0; i < json_array_size(vocab->v); i++) {
        const struct jcur at = jcur_at(vocab, i);

        if (!(v->entry[i].text = get_listed(vocab->v, i)))
            return jcur_fail(&at, err, "expected a text and its score");
    }
    return 0;
}

int
vocabulary_read(struct vocabulary *v, const struct jcur *vocab, size_t n_added,
                struct err *err)
{
    v->count = (uint32_t)vocabulary_count(vocab->v);
    if (v->count == 0)
        return jcur_fail(vocab, err, "expected the tokens");
    if (count_numbers(v, vocab, err) != 0)
        return -1;
    v->entry = mem_alloc(v->count + n_added, sizeof *v->entry);
    if (!v->entry)
        return err_nomem(err);
    if (enter_texts(v, vocab, err) != 0)
        return -1;
    v->numbers = vocabulary_number(vocab->v);
    return v->numbers ? 0 : err_nomem(err);
}

void
vocabulary_release(struct vocabulary *v)
{
    mem_free(v->entry);
    mem_free(v->sorted);
    json_decref(v->numbers);
}

uint32_t
vocabulary_find(const struct vocabulary *v, const char *text)
{
    const json_t *token = text ? json_object_get(v->numbers, text) : NULL;

    return token ? (uint32_t)json_integer_value(token) : TOKEN_NONE;
}

uint32_t
vocabulary_find_buf(const struct vocabulary *v, const struct buf *text)
{
    return text->bad || strlen(text->data) != text->len
               ? TOKEN_NONE
               : vocabulary_find(v, text->data);
}

bool
vocabulary_put_bytes(const struct vocabulary *v, const char *bytes, size_t n,
                     struct buf *to)
{
    static const char digits[] = "0123456789ABCDEF";
    const size_t start = to->len;
    char name[] = "<0x..>";

    for (size_t i = 0; i < n; i++) {
        uint32_t token;

        name[3] = digits[(uint8_t)bytes[i] >> 4];
        name[4] = digits[(uint8_t)bytes[i] & 15];
        token = vocabulary_find(v, name);
        if (token == TOKEN_NONE) {
            to->len = start;
            return false;
        }
        buf_add(to, &token, sizeof token);
    }
    return true;
}

/* ---- the tokens that a text begins with ---- */

static int
compare_words(const void *a, const void *b)
{
    return strcmp(((const struct vocabulary_word *)a)->text,
                  ((const struct vocabulary_word *)b)->text);
}

int
vocabulary_sort(struct vocabulary *v, struct err *err)
{
    const char *text;
    json_t *number;

    v->sorted = mem_alloc(json_object_size(v->numbers), sizeof *v->sorted);
    if (!v->sorted)
        return err_nomem(err);
    json_object_foreach(v->numbers, text, number)
    {
        v->sorted[v->n_sorted++] = (struct vocabulary_word){
            text, (uint32_t)json_integer_value(number)};
    }
    qsort(v->sorted, v->n_sorted, sizeof *v->sorted, compare_words);
    return 0;
}

struct prefix
prefix_empty(const struct vocabulary *v)
{
    return (struct prefix){.end = v->n_sorted};
}

/* The first token of the prefix whose next byte is not below `byte`. */
static size_t
bisect(struct prefix p, const struct vocabulary *v, unsigned byte)
{
    while (p.first < p.end) {
        const size_t middle = p.first + (p.end - p.first) / 2;

        if ((uint8_t)v->sorted[middle].text[p.n] < byte)
            p.first = middle + 1;
        else
            p.end = middle;
    }
    return p.first;
}

bool
prefix_extend(struct prefix *p, const struct vocabulary *v, char byte)
{
    /* A zero byte would match the end of a token. */
    p->first = byte ? bisect(*p, v, (uint8_t)byte) : p->end;
    p->end = bisect(*p, v, (uint8_t)byte + 1U);
    p->n++;
    return p->first < p->end;
}

uint32_t
prefix_find_token(struct prefix p, const struct vocabulary *v)
{
    return p.first < p.end && !v->sorted[p.first].text[p.n]
               ? v->sorted[p.first].token
               : TOKEN_NONE;
}
