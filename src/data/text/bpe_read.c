/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a tokenizer.json as Hugging Face's `tokenizers` does, and refuses each
 * feature that would change the tokens and that bpe.c lacks.  "truncation" and
 * "padding" are ignored: they shape mini-batches, not a whole text. */
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "data/text/bpe.h"
#include "data/text/pattern.h"

#include <string.h>

/* The words of GPT-2, which "ByteLevel" has built in. */
#define GPT2_WORDS                                                             \
    "'s|'t|'re|'ve|'m|'ll|'d| ?\\p{L}+| ?\\p{N}+| ?[^\\s\\p{L}\\p{N}]+|"       \
    "\\s+(?!\\S)|\\s+"

static const char *
get_text(const struct jcur *c, const char *key)
{
    const char *text = json_string_value(json_object_get(c->v, key));

    return text ? text : "";
}

static bool
is_type(const struct jcur *c, const char *type)
{
    return !strcmp(get_text(c, "type"), type);
}

static int
refuse_type(const struct jcur *c, const char *expected, struct err *err)
{
    return jcur_fail(c, err, "\"%.40s\" is not supported, only %s",
                     *get_text(c, "type") ? get_text(c, "type") : "none",
                     expected);
}

/* The keys (the last is NULL) must be absent, null, false, 0 or "". */
static int
need_off(const struct jcur *c, const char *const *keys, struct err *err)
{
    for (; *keys; keys++) {
        struct jcur at = jcur_key(c, *keys);

        if (json_is_true(at.v) || json_string_length(at.v) > 0 ||
            json_number_value(at.v) != 0 || json_object_size(at.v) > 0)
            return jcur_fail(&at, err, "this feature is not supported");
    }
    return 0;
}

/* ---- vocabulary and merges ---- */

static uint32_t
find_token(const struct bpe *b, const char *spelling)
{
    const json_t *token = spelling ? json_object_get(b->vocab, spelling) : NULL;

    return token ? (uint32_t)json_integer_value(token) : BPE_NO_TOKEN;
}

/* Leaves room for n_added further tokens. */
static int
read_vocab(struct bpe *b, const struct jcur *model, size_t n_added,
           struct err *err)
{
    struct jcur vocab = jcur_key(model, "vocab");
    struct buf spelling = BUF_INIT(8);
    const char *key;
    json_t *v;
    int r;

    b->vocab = vocab.v;
    b->count = (uint32_t)json_object_size(vocab.v);
    if (b->count == 0)
        return jcur_fail(&vocab, err, "expected an object with the tokens");
    b->token = mem_alloc(b->count + n_added, sizeof *b->token);
    if (!b->token)
        return err_nomem(err);
    json_object_foreach(vocab.v, key, v)
    {
        int64_t token;

        if (jcur_int(&vocab, key, 0, b->count - 1, &token, err) != 0)
            return -1;
        if (b->token[token].text)
            return jcur_fail(&vocab, err, "two tokens have the number %lld",
                             (long long)token);
        b->token[token].text = key;
    }
    for (int byte = 0; byte < 256; byte++) {
        buf_clear(&spelling);
        text_put(&spelling, bpe_spell_byte((uint8_t)byte));
        b->of_byte[byte] = find_token(b, spelling.data);
    }
    r = buf_ok(&spelling, err);
    buf_release(&spelling);
    return r;
}

/* A merge is ["a", "b"], or "a b" in older files.  `text` is scratch. */
static int
read_merge(struct bpe *b, const struct jcur *at, struct buf *text,
           struct err *err)
{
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
    first = find_token(b, text->data);
    second = find_token(b, right);
    buf_adds(text, right);
    both = find_token(b, text->data);
    if (buf_ok(text, err) != 0)
        return -1;
    if (first == BPE_NO_TOKEN || second == BPE_NO_TOKEN || both == BPE_NO_TOKEN)
        return jcur_fail(at, err, "a part or the result is not in \"vocab\"");
    merges_add(&b->merges, first, second, both);
    return 0;
}

static int
read_model(struct bpe *b, const struct jcur *file, struct err *err)
{
    static const char *const off[] = {"dropout", "continuing_subword_prefix",
                                      "end_of_word_suffix", "byte_fallback",
                                      NULL};
    struct jcur model = jcur_key(file, "model");
    struct jcur merges = jcur_key(&model, "merges");
    size_t n, n_added = json_array_size(jcur_key(file, "added_tokens").v);
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r = 0;

    if (!json_is_object(model.v))
        return jcur_fail(&model, err,
                         "expected an object, as in a tokenizer.json");
    if (jcur_has(&model, "type") ? !is_type(&model, "BPE") : !merges.v)
        return refuse_type(&model, "BPE", err);
    if (need_off(&model, off, err) != 0 ||
        jcur_bool_or(&model, "ignore_merges", &b->ignores_merges, err) != 0 ||
        read_vocab(b, &model, n_added, err) != 0 ||
        jcur_array(&merges, 0, &n, err) != 0 ||
        merges_init(&b->merges, n, err) != 0)
        return -1;
    for (size_t i = 0; r == 0 && i < n; i++) {
        struct jcur at = jcur_at(&merges, i);

        r = read_merge(b, &at, &text, err);
    }
    buf_release(&text);
    return r;
}

/* ---- stages ---- */

/* Takes the pattern; if it is NULL, `why` has the reason. */
static int
add_stage(struct bpe *b, struct bpe_stage stage, const struct err *why,
          const struct jcur *at, struct err *err)
{
    if (!stage.pattern)
        return why->code == ERR_NOMEM ? err_nomem(err)
                                      : jcur_fail(at, err, "%s", why->text);
    if (b->n_stages == BPE_MAX_STAGES) {
        pattern_free(stage.pattern);
        return jcur_fail(at, err, "the text is split too many times");
    }
    b->stage[b->n_stages++] = stage;
    return 0;
}

static int
add_split(struct bpe *b, const char *regex, const struct jcur *at,
          struct err *err)
{
    struct err why = ERR_INIT;

    return add_stage(b, (struct bpe_stage){pattern_new(regex, &why), false},
                     &why, at, err);
}

/* `tokenizers` numbers added tokens itself, whatever their "id" says. */
static int
read_added_token(struct bpe *b, const struct jcur *at, struct err *err)
{
    static const char *const off[] = {"single_word", "lstrip", "rstrip", NULL};
    const char *text = get_text(at, "content");
    uint32_t token = find_token(b, text);
    int64_t id;

    if (!*text || json_object_get(b->added, text))
        return jcur_fail(at, err, "expected a \"content\" of its own");
    if (token == BPE_NO_TOKEN)
        token = b->count++;
    if (need_off(at, off, err) != 0 ||
        jcur_int(at, "id", token, token, &id, err) != 0)
        return -1;
    b->token[token] = (struct bpe_token){text, true};
    return json_object_set_new(b->added, text, json_integer(token)) == 0
               ? 0
               : err_nomem(err);
}

/* Adds the stage of the added tokens that are "normalized", or of the others.
 */
static int
add_added(struct bpe *b, const struct jcur *list, bool normalized,
          struct err *err)
{
    const char **text = mem_alloc(json_array_size(list->v), sizeof *text);
    struct bpe_stage stage = {.finds_added = true};
    struct err why = ERR_INIT;
    size_t n = 0;

    if (!text)
        return err_nomem(err);
    for (size_t i = 0; i < json_array_size(list->v); i++) {
        struct jcur at = jcur_at(list, i);

        if (json_is_true(jcur_key(&at, "normalized").v) == normalized)
            text[n++] = get_text(&at, "content");
    }
    if (n > 0)
        stage.pattern = pattern_new_literals(text, n, &why);
    mem_free(text);
    return n > 0 ? add_stage(b, stage, &why, list, err) : 0;
}

static int
read_added(struct bpe *b, const struct jcur *file, struct err *err)
{
    struct jcur list = jcur_key(file, "added_tokens");

    b->added = json_object();
    if (!b->added)
        return err_nomem(err);
    for (size_t i = 0; i < json_array_size(list.v); i++) {
        struct jcur at = jcur_at(&list, i);

        if (read_added_token(b, &at, err) != 0)
            return -1;
    }
    return add_added(b, &list, false, err) == 0 ? add_added(b, &list, true, err)
                                                : -1;
}

static int
read_split(struct bpe *b, const struct jcur *at, struct err *err)
{
    static const char *const off[] = {"invert", NULL};
    struct jcur pattern = jcur_key(at, "pattern");
    struct jcur behavior = jcur_key(at, "behavior");
    const char *regex;

    if (is_type(at, "Digits"))
        return add_split(b,
                         json_is_true(jcur_key(at, "individual_digits").v)
                             ? "\\p{N}"
                             : "\\p{N}+",
                         at, err);
    if (!is_type(at, "Split"))
        return refuse_type(at, "Split and Digits before ByteLevel", err);
    if (strcmp(get_text(at, "behavior"), "Isolated") != 0)
        return jcur_fail(&behavior, err, "only \"Isolated\" is supported");
    if (need_off(at, off, err) != 0 ||
        jcur_str(&pattern, "Regex", &regex, err) != 0)
        return -1;
    return add_split(b, regex, &pattern, err);
}

static int
read_byte_level(struct bpe *b, const struct jcur *at, struct err *err)
{
    static const char *const off[] = {"add_prefix_space", NULL};
    bool splits = true;

    if (!is_type(at, "ByteLevel"))
        return refuse_type(at, "ByteLevel as the last step", err);
    if (need_off(at, off, err) != 0 ||
        jcur_bool_or(at, "use_regex", &splits, err) != 0)
        return -1;
    return splits ? add_split(b, GPT2_WORDS, at, err) : 0;
}

static int
read_pre_tokenizer(struct bpe *b, const struct jcur *file, struct err *err)
{
    struct jcur all = jcur_key(file, "pre_tokenizer");
    struct jcur list = jcur_key(&all, "pretokenizers");
    size_t n;

    if (!is_type(&all, "Sequence"))
        return read_byte_level(b, &all, err);
    if (jcur_array(&list, 1, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++) {
        struct jcur at = jcur_at(&list, i);

        if ((i + 1 < n ? read_split : read_byte_level)(b, &at, err) != 0)
            return -1;
    }
    return 0;
}

/* Accepts the post-processors that leave the tokens as they are. */
static int
check_post_processor(const struct jcur *c, struct err *err)
{
    struct jcur list = jcur_key(c, "processors");
    const json_t *single = json_object_get(c->v, "single");

    for (size_t i = 0; i < json_array_size(list.v); i++) {
        struct jcur at = jcur_at(&list, i);

        if (check_post_processor(&at, err) != 0)
            return -1;
    }
    if (!json_is_object(c->v) || is_type(c, "Sequence") ||
        is_type(c, "ByteLevel") ||
        (json_array_size(single) == 1 &&
         json_object_get(json_array_get(single, 0), "Sequence")))
        return 0;
    return refuse_type(c, "one that adds no tokens to a text", err);
}

int
bpe_read(struct bpe *b, const struct jcur *file, struct err *err)
{
    struct jcur normalizer = jcur_key(file, "normalizer");
    struct jcur post = jcur_key(file, "post_processor");

    b->file = json_incref(file->v);
    if (read_model(b, file, err) != 0)
        return -1;
    if (json_is_object(normalizer.v))
        return refuse_type(&normalizer, "null", err);
    if (check_post_processor(&post, err) != 0 || read_added(b, file, err) != 0)
        return -1;
    return read_pre_tokenizer(b, file, err);
}

void
bpe_release(struct bpe *b)
{
    for (size_t i = 0; i < b->n_stages; i++)
        pattern_free(b->stage[i].pattern);
    merges_release(&b->merges);
    mem_free(b->token);
    json_decref(b->added);
    json_decref(b->file);
}
