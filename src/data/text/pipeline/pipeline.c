/* SPDX-License-Identifier: Apache-2.0 */
/* The tokenizer that a tokenizer.json describes, as Hugging Face's `tokenizers`
 * reads it.  A text passes through these stages (stage.h):
 *
 *   added tokens, normalizers, normalized added tokens, splitters, the model
 *
 * "truncation" and "padding" are ignored: they shape mini-batches, not a whole
 * text. */
#include "base/err.h"
#include "base/mem.h"
#include "data/text/kind.h"
#include "data/text/pipeline/added.h"
#include "data/text/pipeline/decoder.h"
#include "data/text/pipeline/steps.h"
#include "data/text/pipeline/words.h"
#include "data/text/spelling.h"

#include <string.h>

struct pipeline {
    json_t *file; /* all of the tokenizer.json */
    struct token_model model;
    json_t *added;           /* text -> token */
    struct added_set set[2]; /* before and behind the normalizer */
    struct stages stages;
    bool is_byte_level; /* a splitter spells bytes */
    /* That would be the last stage.  It is left to words.c, which skips it for
     * the words that it has seen. */
    bool spells_words;
    struct decoder decoder;
};

static int
read_stages(struct pipeline *p, const struct jcur *file, struct err *err)
{
    const struct jcur list = jcur_key(file, "added_tokens");
    const struct jcur normalizer = jcur_key(file, "normalizer");
    const struct jcur splitter = jcur_key(file, "pre_tokenizer");
    struct vocabulary *v = &p->model.vocabulary;
    struct stages *all = &p->stages;
    size_t first;

    *all = (struct stages)STAGES_INIT;
    if (added_add_stage(&p->set[0], all, 0, v, &list, false, err) != 0)
        return -1;
    first = all->n;
    if (normalizers_read(all, &normalizer, err) != 0 ||
        added_add_stage(&p->set[1], all, first, v, &list, true, err) != 0)
        return -1;
    first = all->n;
    if (splitters_read(all, &splitter, err) != 0)
        return -1;
    for (size_t i = first; i < all->n; i++) {
        p->spells_words = all->stage[i].take == rewrite_bytes;
        p->is_byte_level |= p->spells_words;
    }
    all->n -= p->spells_words;
    return 0;
}

static int
read_parts(struct pipeline *p, const struct jcur *file, struct err *err)
{
    const struct jcur model = jcur_key(file, "model");
    const struct jcur list = jcur_key(file, "added_tokens");
    const struct jcur decoder = jcur_key(file, "decoder");

    p->file = json_incref(file->v);
    p->added = json_object();
    if (!p->added)
        return err_nomem(err);
    if (token_model_read(&p->model, &model, json_array_size(list.v), err) !=
            0 ||
        added_read(&p->model.vocabulary, p->added, &list,
                   vocabulary_count(jcur_key(&model, "vocab").v), err) != 0 ||
        read_stages(p, file, err) != 0)
        return -1;
    return decoder_read(&p->decoder, &decoder, p->is_byte_level, err);
}

static int
init(struct tokenizer *t, const struct jcur *stored, struct err *err)
{
    static const char *const ends[] = {"<|endoftext|>", "<|end_of_text|>",
                                       "</s>"};
    const struct jcur post = jcur_key(stored, "post_processor");
    struct pipeline *p = t->state;

    if (read_parts(p, stored, err) != 0)
        return -1;
    t->type = p->model.type->stored;
    t->count = p->model.vocabulary.count;
    for (size_t i = 0; t->usual_end == TOKEN_NONE && i < ARRAY_LEN(ends); i++) {
        const json_t *token = json_object_get(p->added, ends[i]);

        if (token)
            t->usual_end = (uint32_t)json_integer_value(token);
    }
    return post_processor_read(t, &post, err);
}

static void
release(struct tokenizer *t)
{
    struct pipeline *p = t->state;

    decoder_release(&p->decoder);
    stages_release(&p->stages);
    added_release(&p->set[0]);
    added_release(&p->set[1]);
    token_model_release(&p->model);
    json_decref(p->added);
    json_decref(p->file);
}

static int
store(const struct tokenizer *t, json_t *to)
{
    const struct pipeline *p = t->state;

    return json_object_update_missing(to, p->file);
}

static json_t *
describe(const struct tokenizer *t)
{
    const struct pipeline *p = t->state;

    return json_copy(p->file);
}

static int
encode(const struct tokenizer *t, struct token_stream *stream, const char *text,
       size_t n, bool is_last, size_t *used, struct buf *to, struct err *err)
{
    const struct pipeline *p = t->state;
    struct word_sink words = {
        .model = &p->model, .spells = p->spells_words, .lost = &stream->lost};
    int r;

    *used = n;
    if (!stream->passage &&
        !(stream->passage =
              passage_new(p->stages.stage, p->stages.n, &word_sink_stage)))
        return err_nomem(err);
    stream->passage->sink = &words;
    stream->passage->to = to;
    stream->passage->err = err;
    r = word_sink_init(&words, n, err) == 0
            ? passage_take(stream->passage, (struct piece){text, n, is_last})
            : -1;
    stream->passage->sink = NULL;
    word_sink_release(&words);
    return r;
}

static uint64_t
get_growth(const struct tokenizer *t)
{
    const struct pipeline *p = t->state;
    const uint64_t per_byte = p->model.tokens_per_byte;

    return p->stages.growth * (per_byte ? p->stages.width * per_byte : 1);
}

static void
spell(const struct tokenizer *t, uint32_t token, struct buf *to)
{
    const struct pipeline *p = t->state;
    const struct vocabulary_entry *e = &p->model.vocabulary.entry[token];
    const char *text = e->text ? e->text : "", *mark = p->decoder.space, *space;

    if (p->is_byte_level && !e->is_added) {
        spelling_read(text, strlen(text), to);
        return;
    }
    while (mark && (space = strstr(text, mark))) {
        buf_add(to, text, (size_t)(space - text));
        buf_adds(to, " ");
        text = space + strlen(mark);
    }
    buf_adds(to, text);
}

static void
decode(const struct tokenizer *t, uint32_t token, struct token_rest *rest,
       struct buf *to)
{
    const struct pipeline *p = t->state;
    const struct vocabulary_entry *e = &p->model.vocabulary.entry[token];

    if (!rest->decoding && !(rest->decoding = decoding_new(&p->decoder)))
        to->bad = true;
    else if (e->text)
        decoding_take(
            rest->decoding,
            (struct token_text){e->text, strlen(e->text), e->is_added}, to);
}

const struct tokenizer_kind tokenizer_pipeline = {
    .state_bytes = sizeof(struct pipeline),
    .init = init,
    .release = release,
    .store = store,
    .describe = describe,
    .encode = encode,
    .get_growth = get_growth,
    .spell = spell,
    .decode = decode,
};
