/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/words.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/text/spelling.h"
#include "data/text/utf8.h"

#include <string.h>

#define MAX_SEEN 65536

struct seen_word {
    size_t text, n;     /* its place among the texts, and its length */
    size_t at, n_bytes; /* of its tokens in the output */
};

int
word_sink_init(struct word_sink *w, size_t n, struct err *err)
{
    w->texts = w->key = (struct buf)BUF_INIT(SIZE_MAX);
    while (w->mask + 1 < MAX_SEEN && w->mask < n / 16)
        w->mask = 2 * w->mask + 1;
    w->seen = mem_alloc(w->mask + 1, sizeof *w->seen);
    return w->seen ? 0 : err_nomem(err);
}

void
word_sink_release(struct word_sink *w)
{
    mem_free(w->seen);
    buf_release(&w->texts);
    buf_release(&w->key);
}

/* `p` is the word as the text has it. */
static void
count_lost(const struct word_sink *w, const struct word *word, struct piece p)
{
    const char *at = p.text;

    if (w->spells)
        at += utf8_step_back(p.text, word->first_lost + 1);
    for (size_t i = 0; !w->spells && i < word->first_lost; i++)
        utf8_next(&at);
    if (w->lost->n == 0)
        w->lost->first = utf8_next(&at);
    w->lost->n += word->n_lost;
}

static int
encode(struct flow *f, struct piece p)
{
    struct word_sink *w = f->passage->sink;
    struct word word = {.text = p.text, .n = p.n, .key = &w->key};
    struct err *err = f->passage->err;

    if (w->spells) {
        buf_clear(&f->out);
        spelling_write(p.text, p.n, &f->out);
        word.text = f->out.data;
        word.n = f->out.len;
    }
    if (buf_ok(&f->out, err) != 0 ||
        w->model->type->encode(w->model, &word, f->passage->to, err) != 0)
        return -1;
    if (word.n_lost > 0)
        count_lost(w, &word, p);
    return buf_ok(&w->key, err) == 0 ? buf_ok(f->passage->to, err) : -1;
}

static int
take(struct flow *f, struct piece p, size_t *used)
{
    struct word_sink *w = f->passage->sink;
    struct buf *to = f->passage->to;
    const uint64_t n_lost = w->lost->n;
    const size_t start = to->len;
    uint32_t hash = 0x811c9dc5; /* FNV-1a */
    struct seen_word *s;

    if (!p.is_last)
        return 0;
    *used = p.n;
    for (size_t i = 0; i < p.n; i++)
        hash = (hash ^ (uint8_t)p.text[i]) * 0x01000193;
    s = &w->seen[hash & w->mask];
    if (s->n == p.n && !memcmp(w->texts.data + s->text, p.text, p.n)) {
        char *copy = buf_grow(to, s->n_bytes);

        if (copy)
            memcpy(copy, to->data + s->at, s->n_bytes);
        return buf_ok(to, f->passage->err);
    }
    if (encode(f, p) != 0)
        return -1;
    if (w->lost->n > n_lost) /* it must be counted again next time */
        return 0;
    *s = (struct seen_word){w->texts.len, p.n, start, to->len - start};
    buf_add(&w->texts, p.text, p.n);
    return buf_ok(&w->texts, f->passage->err);
}

const struct stage word_sink_stage = {.take = take};
