/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/model.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#include <string.h>

static const struct token_model_type *const types[] = {
    &token_model_bpe, &token_model_unigram, &token_model_word_level,
    &token_model_word_piece};

/* Older files do not name the type of their model. */
static const char *
find_name(const struct jcur *at)
{
    if (jcur_has(at, "type"))
        return json_get_text(at->v, "type");
    if (jcur_has(at, "merges"))
        return "BPE";
    if (json_is_array(jcur_key(at, "vocab").v))
        return "Unigram";
    return jcur_has(at, "continuing_subword_prefix") ? "WordPiece"
                                                     : "WordLevel";
}

int
token_model_read(struct token_model *m, const struct jcur *at, size_t n_added,
                 struct err *err)
{
    const struct jcur vocab = jcur_key(at, "vocab");

    if (!json_is_object(at->v))
        return jcur_fail(at, err, "expected an object, as in a tokenizer.json");
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (!strcmp(types[i]->name, find_name(at)))
            m->type = types[i];
    if (!m->type)
        return jcur_fail(at, err,
                         "\"%.40s\" is not supported, only BPE, Unigram, "
                         "WordLevel and WordPiece",
                         find_name(at));
    if (vocabulary_read(&m->vocabulary, &vocab, n_added, err) != 0)
        return -1;
    m->unknown = vocabulary_find(
        &m->vocabulary, json_string_value(jcur_key(at, "unk_token").v));
    m->state = mem_alloc(1, m->type->state_bytes);
    if (!m->state)
        return err_nomem(err);
    return m->type->read ? m->type->read(m, at, err) : 0;
}

void
token_model_release(struct token_model *m)
{
    if (m->state && m->type->release)
        m->type->release(m);
    mem_free(m->state);
    vocabulary_release(&m->vocabulary);
}

uint32_t
token_model_find(const struct token_model *m, const struct word *w,
                 const char *text, size_t n)
{
    w->key->len = 0;
    buf_add(w->key, text, n);
    return vocabulary_find_buf(&m->vocabulary, w->key);
}

int
token_model_put_unknown(const struct token_model *m, const char *text, size_t n,
                        struct buf *to, struct err *err)
{
    char shown[64];

    if (m->unknown == TOKEN_NONE)
        return err_set(err, ERR_CONFIG,
                       "the tokenizer has no token for \"%s\", and its %s "
                       "model has no unknown token in its vocabulary",
                       str_escape(shown, sizeof shown, text, n), m->type->name);
    buf_add(to, &m->unknown, sizeof m->unknown);
    return 0;
}
