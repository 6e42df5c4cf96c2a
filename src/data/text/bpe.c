/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes with a byte-level BPE; see bpe.h. */
#include "data/text/bpe.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "data/text/kind.h"
#include "data/text/pattern.h"
#include "data/text/utf8.h"

#include <string.h>

#define MAX_SEEN 65536

/* A word that this call has encoded before: most words are. */
struct seen {
    const char *text;
    size_t n;
    size_t at, n_bytes; /* of its tokens in the output */
};

struct encoder {
    const struct bpe *bpe;
    struct pattern_search *search;
    struct seen *seen; /* by hash; a newer word replaces an older one */
    size_t mask;       /* the number of these - 1 */
    struct buf key;    /* scratch */
    struct buf *to;
    struct err *err;
};

static int
init(struct tokenizer *t, const struct jcur *stored, struct err *err)
{
    static const char *const ends[] = {"<|endoftext|>", "<|end_of_text|>",
                                       "</s>"};
    struct bpe *b = t->state;

    if (bpe_read(b, stored, err) != 0)
        return -1;
    t->count = b->count;
    for (size_t i = 0; !t->has_end && i < ARRAY_LEN(ends); i++) {
        const json_t *token = json_object_get(b->added, ends[i]);

        t->has_end = token != NULL;
        t->end = (uint32_t)json_integer_value(token);
    }
    return 0;
}

static void
release(struct tokenizer *t)
{
    bpe_release(t->state);
}

static int
store(const struct tokenizer *t, json_t *to)
{
    const struct bpe *b = t->state;

    return json_object_update_missing(to, b->file);
}

/* Appends the token that e->key has in a table, if it has one. */
static bool
add_known(struct encoder *e, const json_t *table)
{
    const json_t *v = e->key.bad ? NULL : json_object_get(table, e->key.data);
    uint32_t token = (uint32_t)json_integer_value(v);

    if (v)
        buf_add(e->to, &token, sizeof token);
    return v != NULL;
}

static int
merge_word(struct encoder *e, const char *text, size_t n)
{
    size_t start = e->to->len;
    uint32_t *token;

    if (e->bpe->ignores_merges) {
        buf_clear(&e->key);
        for (size_t i = 0; i < n; i++)
            text_put(&e->key, bpe_spell_byte((uint8_t)text[i]));
        if (add_known(e, e->bpe->vocab) || e->key.bad)
            return buf_ok(&e->key, e->err);
    }
    token = buf_grow(e->to, n * sizeof *token);
    if (!token)
        return buf_ok(e->to, e->err);
    for (size_t i = 0; i < n; i++) {
        token[i] = e->bpe->of_byte[(uint8_t)text[i]];
        if (token[i] == BPE_NO_TOKEN)
            return err_set(e->err, ERR_CONFIG,
                           "the tokenizer has no token for the byte 0x%02x",
                           (uint8_t)text[i]);
    }
    if (merges_apply(&e->bpe->merges, token, &n, e->err) != 0)
        return -1;
    e->to->len = start + n * sizeof *token;
    e->to->data[e->to->len] = '\0';
    return 0;
}

static int
add_word(struct encoder *e, const char *text, size_t n)
{
    size_t start = e->to->len;
    uint32_t hash = 0x811c9dc5; /* FNV-1a */
    struct seen *s;

    for (size_t i = 0; i < n; i++)
        hash = (hash ^ (uint8_t)text[i]) * 0x01000193;
    s = &e->seen[hash & e->mask];
    if (s->n == n && !memcmp(s->text, text, n)) {
        char *copy = buf_grow(e->to, s->n_bytes);

        if (copy)
            memcpy(copy, e->to->data + s->at, s->n_bytes);
        return buf_ok(e->to, e->err);
    }
    if (merge_word(e, text, n) != 0)
        return -1;
    *s = (struct seen){text, n, start, e->to->len - start};
    return 0;
}

static int
add_added(struct encoder *e, const char *text, size_t n)
{
    buf_clear(&e->key);
    buf_add(&e->key, text, n);
    add_known(e, e->bpe->added);
    return buf_ok(&e->key, e->err);
}

/* Sends text through the stages from `first` on.  Unless `is_last`, the text is
 * only the beginning of a part, and *used tells how much of it was certain. */
static int
cut(struct encoder *e, size_t first, const char *text, size_t n, bool is_last,
    size_t *used)
{
    const struct bpe_stage *stage = &e->bpe->stage[first];
    size_t part;

    *used = 0;
    if (first == e->bpe->n_stages) {
        *used = is_last ? n : 0;
        return *used > 0 ? add_word(e, text, n) : 0;
    }
    while (*used < n) {
        const char *rest = text + *used;
        struct pattern_match m;

        if (pattern_find(stage->pattern, e->search, rest, n - *used, is_last,
                         &m, e->err) != 0 ||
            cut(e, first + 1, rest, m.start, is_last || m.end > m.start,
                &part) != 0)
            return -1;
        if (m.end == m.start) {
            *used += part;
            break;
        }
        if ((stage->finds_added ? add_added(e, rest + m.start, m.end - m.start)
                                : cut(e, first + 1, rest + m.start,
                                      m.end - m.start, true, &part)) != 0)
            return -1;
        *used += m.end;
    }
    return 0;
}

static int
encode(const struct tokenizer *t, const char *text, size_t n, bool is_last,
       size_t *used, struct buf *to, struct err *err)
{
    struct encoder e = {
        .bpe = t->state, .key = BUF_INIT(SIZE_MAX), .to = to, .err = err};
    int r;

    while (e.mask + 1 < MAX_SEEN && e.mask < n / 16)
        e.mask = 2 * e.mask + 1;
    e.seen = mem_alloc(e.mask + 1, sizeof *e.seen);
    e.search = pattern_search_new();
    r = e.seen && e.search ? cut(&e, 0, text, n, is_last, used)
                           : err_nomem(err);
    pattern_search_free(e.search);
    mem_free(e.seen);
    buf_release(&e.key);
    return r;
}

/* A token with a character that spells no byte stands for its own text. */
static void
spell(const struct tokenizer *t, uint32_t token, struct buf *to)
{
    const struct bpe *b = t->state;
    const char *text = b->token[token].text;
    bool is_spelling = !b->token[token].is_added;

    for (const char *p = text; is_spelling && *p;)
        is_spelling = bpe_read_byte(utf8_next(&p)) >= 0;
    if (!is_spelling)
        buf_adds(to, text);
    for (const char *p = text; is_spelling && *p;)
        buf_u8(to, (uint8_t)bpe_read_byte(utf8_next(&p)));
}

static json_t *
describe(const struct tokenizer *t)
{
    const struct bpe *b = t->state;
    json_t *file = json_copy(b->file);

    (void)json_object_del(file, "type"); /* of the stored form */
    return file;
}

const struct tokenizer_kind tokenizer_bpe = {
    .name = "bpe",
    .state_bytes = sizeof(struct bpe),
    .init = init,
    .release = release,
    .store = store,
    .describe = describe,
    .encode = encode,
    .spell = spell,
};
