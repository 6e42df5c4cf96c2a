/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/added.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/text/pipeline/reader.h"
#include "data/text/utf8.h"

/* ---- the stage ---- */

static bool
is_word_at(const char *p)
{
    return utf8_is_of_word(utf8_next(&p));
}

/* Moves a search on by n bytes of the text. */
static struct flow_memory
advance(struct flow_memory s, const char *text, size_t n)
{
    if (n > 0)
        s.follows_word = is_word_at(text + utf8_step_back(text, n));
    s.n_passed -= n < s.n_passed ? n : s.n_passed;
    return s;
}

/* Finds the first added token.  As in `tokenizers`, the search goes on behind a
 * "single word" that touches a word.  An empty match is as in pattern_find. */
static int
find(struct flow *f, struct piece p, struct pattern_match *m, uint32_t *token)
{
    const struct added_set *set = f->stage->data;
    struct flow_memory *s = &f->memory;

    for (;; s->n_passed = m->end) {
        const size_t from = s->n_passed < p.n ? s->n_passed : p.n;

        if (pattern_find(f->stage->pattern, f->passage->search, p.text + from,
                         p.n - from, p.is_last, m, f->passage->err) != 0)
            return -1;
        *m = (struct pattern_match){from + m->start, from + m->end};
        if (m->end == m->start)
            return 0;
        buf_add(&f->out, p.text + m->start, m->end - m->start);
        if (buf_ok(&f->out, f->passage->err) != 0)
            return -1;
        *token = (uint32_t)json_integer_value(
            json_object_get(set->numbers, f->out.data));
        buf_clear(&f->out);
        if (!set->vocabulary->entry[*token].is_single_word)
            return 0;
        if (m->end == p.n && !p.is_last) { /* a word may follow */
            m->end = m->start;
            return 0;
        }
        if (!advance(*s, p.text, m->start).follows_word &&
            (m->end == p.n || !is_word_at(p.text + m->end)))
            return 0;
    }
}

/* Widens a match by the spaces that its token takes.  Spaces that a later token
 * may take are held back. */
static void
take_spaces(const struct added_set *set, uint32_t token, struct piece p,
            struct pattern_match *m)
{
    const bool *strips = set->vocabulary->entry[token].strips;

    if (m->end == m->start) {
        if (set->strips_before && !p.is_last)
            m->start = m->end = utf8_skip_spaces_back(p.text, m->start);
        return;
    }
    if (strips[0])
        m->start = utf8_skip_spaces_back(p.text, m->start);
    if (strips[1]) {
        m->end = utf8_skip_spaces(p.text, m->end, p.n);
        if (m->end == p.n && !p.is_last) /* more spaces may follow */
            m->end = m->start;
    }
}

static int
take(struct flow *f, struct piece p, size_t *used)
{
    for (bool is_found = true; is_found;) {
        const struct piece rest = {p.text + *used, p.n - *used, p.is_last};
        struct pattern_match m;
        uint32_t token = 0;

        if (find(f, rest, &m, &token) != 0)
            return -1;
        take_spaces(f->stage->data, token, rest, &m);
        is_found = m.end > m.start;
        if (flow_give(f, (struct piece){rest.text, m.start,
                                        is_found || p.is_last}) != 0)
            return -1;
        f->memory = advance(f->memory, rest.text, m.end);
        *used += m.end;
        if (is_found) {
            flow_leave_out(f);
            buf_add(f->passage->to, &token, sizeof token);
        }
    }
    return 0;
}

/* ---- reading ---- */

/* `tokenizers` numbers added tokens itself, whatever their "id" says.  *next is
 * its next number. */
static int
read_token(struct vocabulary *v, json_t *numbers, const struct jcur *at,
           uint32_t *next, struct err *err)
{
    const char *text = json_get_text(at->v, "content");
    uint32_t token = vocabulary_find(v, text);
    int64_t id;

    if (!*text || json_object_get(numbers, text))
        return jcur_fail(at, err, "expected a \"content\" of its own");
    if (token == TOKEN_NONE)
        token = *next;
    if (jcur_int(at, "id", token, token, &id, err) != 0)
        return -1;
    *next = token >= *next ? token + 1 : *next;
    v->count = *next > v->count ? *next : v->count;
    v->entry[token] =
        (struct vocabulary_entry){text,
                                  true,
                                  {json_is_true(jcur_key(at, "lstrip").v),
                                   json_is_true(jcur_key(at, "rstrip").v)},
                                  json_is_true(jcur_key(at, "single_word").v)};
    return json_object_set_new(numbers, text, json_integer(token)) == 0
               ? 0
               : err_nomem(err);
}

int
added_read(struct vocabulary *v, json_t *numbers, const struct jcur *list,
           size_t first, struct err *err)
{
    uint32_t next = (uint32_t)first;

    for (size_t i = 0; i < json_array_size(list->v); i++) {
        const struct jcur at = jcur_at(list, i);

        if (read_token(v, numbers, &at, &next, err) != 0)
            return -1;
    }
    return 0;
}

/* Enters a token with the text that it is looked for by.  Of several with the
 * same text the first counts, and an empty text is never found. */
static int
enter(struct added_set *set, struct vocabulary *v, int64_t token,
      const struct buf *text)
{
    json_t *kept = json_stringn(text->data, text->len);

    if (json_array_append_new(set->texts, kept) != 0)
        return -1;
    v->entry[token].text = json_string_value(kept);
    set->strips_before |= v->entry[token].strips[0];
    if (text->len == 0 || json_object_get(set->numbers, text->data))
        return 0;
    return json_object_set_new(set->numbers, text->data, json_integer(token));
}

static int
add_stage(const struct added_set *set, struct stages *all,
          const struct jcur *list, struct err *err)
{
    const char **text = mem_alloc(json_object_size(set->numbers), sizeof *text);
    struct stage s = {.take = take, .data = set};
    size_t n = 0;

    if (!text)
        return err_nomem(err);
    for (void *i = json_object_iter(set->numbers); i;
         i = json_object_iter_next(set->numbers, i))
        text[n++] = json_object_iter_key(i);
    s.pattern = reader_compile_literals(text, n, list, err);
    mem_free(text);
    return s.pattern ? stages_add(all, s, list, err) : -1;
}

int
added_add_stage(struct added_set *set, struct stages *all, size_t normalizer,
                struct vocabulary *v, const struct jcur *list,
                bool is_normalized, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r;

    *set = (struct added_set){v, json_object(), json_array(), false};
    r = set->numbers && set->texts ? 0 : err_nomem(err);
    for (size_t i = 0; r == 0 && i < json_array_size(list->v); i++) {
        const struct jcur at = jcur_at(list, i);
        int64_t token;

        if (json_is_true(jcur_key(&at, "normalized").v) != is_normalized)
            continue;
        buf_clear(&text);
        if (jcur_int(&at, "id", 0, v->count - 1, &token, err) != 0 ||
            stages_apply(all->stage + normalizer, all->n - normalizer,
                         json_get_text(at.v, "content"), &text, err) != 0)
            r = -1;
        else if (enter(set, v, token, &text) != 0)
            r = err_nomem(err);
    }
    buf_release(&text);
    return r == 0 && json_object_size(set->numbers) > 0
               ? add_stage(set, all, list, err)
               : r;
}

void
added_release(struct added_set *set)
{
    json_decref(set->numbers);
    json_decref(set->texts);
}
