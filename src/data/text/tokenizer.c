/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/tokenizer.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"
#include "data/text/kind.h"
#include "data/text/pipeline/decoder.h"
#include "data/text/pipeline/stage.h"

#include <string.h>

/* Keys of the stored form. */
#define BEGINS "begin_tokens"
#define ENDS   "end_tokens"

static const struct tokenizer_kind *const kinds[] = {&tokenizer_characters,
                                                     &tokenizer_bytes};

static const struct tokenizer_kind *
find_kind(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (!strcmp(kinds[i]->name, name))
            return kinds[i];
    return NULL;
}

/* ---- lists of tokens ---- */

int
token_list_add(struct token_list *l, const struct tokenizer *t,
               const struct jcur *at, struct err *err)
{
    const json_int_t token = json_integer_value(at->v);

    if (!json_is_integer(at->v) || token < 0 || token >= t->count)
        return jcur_fail(at, err, "expected a token below %u", t->count);
    if (l->n == TOKEN_LIST_CAP)
        return jcur_fail(at, err, "more than %d tokens", TOKEN_LIST_CAP);
    l->token[l->n++] = (uint32_t)token;
    return 0;
}

int
token_list_read(struct token_list *l, const struct tokenizer *t,
                const struct jcur *array, struct err *err)
{
    for (size_t i = 0; i < json_array_size(array->v); i++) {
        const struct jcur at = jcur_at(array, i);

        if (token_list_add(l, t, &at, err) != 0)
            return -1;
    }
    return 0;
}

json_t *
token_list_store(const struct token_list *l)
{
    json_t *array = json_array();

    for (size_t i = 0; i < l->n; i++)
        if (json_array_append_new(array, json_integer(l->token[i])) != 0) {
            json_decref(array);
            return NULL;
        }
    return array;
}

/* ---- opening and storing ---- */

static struct tokenizer *
tokenizer_new(const struct tokenizer_kind *kind, const struct jcur *stored,
              struct err *err)
{
    struct tokenizer *t = mem_alloc(1, sizeof *t);

    if (!t || !(t->state = mem_alloc(1, kind->state_bytes))) {
        mem_free(t);
        err_nomem(err);
        return NULL;
    }
    t->kind = kind;
    t->type = kind->name;
    t->usual_end = TOKEN_NONE;
    if (kind->init(t, stored, err) == 0)
        return t;
    tokenizer_free(t);
    return NULL;
}

bool
tokenizer_is_file(const char *name)
{
    return !find_kind(name);
}

struct tokenizer *
tokenizer_read(const struct json_doc *file, struct err *err)
{
    const struct jcur root = jcur_root(file);

    return tokenizer_new(tokenizer_has_characters(&root) ? &tokenizer_characters
                                                         : &tokenizer_pipeline,
                         &root, err);
}

struct tokenizer *
tokenizer_open(const char *name, struct err *err)
{
    struct tokenizer *t;
    struct json_doc file;

    if (!tokenizer_is_file(name))
        return tokenizer_new(find_kind(name), NULL, err);
    if (json_doc_load(&file, name, err) != 0)
        return NULL;
    t = tokenizer_read(&file, err);
    json_doc_release(&file);
    return t;
}

void
tokenizer_free(struct tokenizer *t)
{
    if (!t)
        return;
    if (t->kind->release)
        t->kind->release(t);
    mem_free(t->state);
    mem_free(t);
}

static int
store_list(json_t *to, const char *key, const struct token_list *l)
{
    return l->n > 0 ? json_object_set_new(to, key, token_list_store(l)) : 0;
}

json_t *
tokenizer_store(const struct tokenizer *t)
{
    json_t *stored = json_pack("{s:s}", "type", t->type);

    if (stored && (!t->kind->store || t->kind->store(t, stored) == 0) &&
        store_list(stored, BEGINS, &t->begins) == 0 &&
        store_list(stored, ENDS, &t->ends) == 0)
        return stored;
    json_decref(stored);
    return NULL;
}

struct tokenizer *
tokenizer_restore(const struct jcur *stored, struct err *err)
{
    const struct jcur begins = jcur_key(stored, BEGINS);
    const struct jcur ends = jcur_key(stored, ENDS);
    const struct tokenizer_kind *kind;
    struct tokenizer *t;
    const char *type;

    if (jcur_str(stored, "type", &type, err) != 0)
        return NULL;
    kind = find_kind(type);
    if (!kind && jcur_has(stored, "model"))
        kind = &tokenizer_pipeline;
    if (!kind) {
        jcur_fail(stored, err, "unknown type of tokenizer \"%s\"", type);
        return NULL;
    }
    t = tokenizer_new(kind, stored, err);
    if (t && token_list_read(&t->begins, t, &begins, err) == 0 &&
        token_list_read(&t->ends, t, &ends, err) == 0)
        return t;
    tokenizer_free(t);
    return NULL;
}

struct tokenizer *
tokenizer_of_encoding(const char *encoding, const char *name, struct err *err)
{
    struct tokenizer *t = NULL;
    struct json_doc doc;

    if (!encoding) {
        err_set(err, ERR_CONFIG, "%s has no tokenizer", name);
    } else if (json_doc_parse(&doc, name, encoding, strlen(encoding), err) ==
               0) {
        const struct jcur root = jcur_root(&doc);
        const struct jcur stored = jcur_key(&root, "tokenizer");

        t = tokenizer_restore(&stored, err);
        json_doc_release(&doc);
    }
    return t;
}

json_t *
tokenizer_describe(const struct tokenizer *t)
{
    static const char *const of_stored_form[] = {
        "type",          BEGINS,         ENDS,
        TOKENIZER_ROLES, TOKENIZER_CHAT, TOKENIZER_REPLACED};
    json_t *file = t->kind->describe(t);

    for (size_t i = 0; i < ARRAY_LEN(of_stored_form); i++)
        (void)json_object_del(file, of_stored_form[i]);
    return file;
}

json_t *
tokenizer_describe_model(const struct tokenizer *t,
                         uint32_t (*character)(const struct tokenizer *t,
                                               uint32_t token))
{
    struct buf key = BUF_INIT(8);
    json_t *vocab = json_object();

    for (uint32_t token = 0; vocab && token < t->count; token++) {
        buf_clear(&key);
        text_put(&key, character(t, token));
        if (json_object_set_new(vocab, key.data, json_integer(token)) != 0) {
            json_decref(vocab);
            vocab = NULL;
        }
    }
    buf_release(&key);
    return json_pack("{s:s, s:o, s:[]}", "type", "BPE", "vocab", vocab,
                     "merges");
}

/* ---- tokens ---- */

uint32_t
tokenizer_get_count(const struct tokenizer *t)
{
    return t->count;
}

bool
tokenizer_find_end(const struct tokenizer *t, uint32_t *token)
{
    *token = t->ends.n > 0 ? t->ends.token[0] : t->usual_end;
    return *token != TOKEN_NONE;
}

bool
tokenizer_is_end(const struct tokenizer *t, uint32_t token)
{
    for (size_t i = 0; i < t->ends.n; i++)
        if (token == t->ends.token[i])
            return true;
    return t->ends.n == 0 && token == t->usual_end;
}

bool
tokenizer_find_begin(const struct tokenizer *t, uint32_t *token)
{
    *token = t->begins.token[0];
    return t->begins.n > 0 || tokenizer_find_end(t, token);
}

bool
tokenizer_find_separator(const struct tokenizer *t, uint32_t *token)
{
    return tokenizer_find_end(t, token) &&
           !(t->behind.n > 0 &&
             tokenizer_is_end(t, t->behind.token[t->behind.n - 1]));
}

/* Writes the bytes of a token to `key`, as a string that JSON can hold. */
static void
make_key(const struct tokenizer *t, uint32_t token, struct buf *key)
{
    struct buf bytes = BUF_INIT(SIZE_MAX);

    t->kind->spell(t, token, &bytes);
    buf_clear(key);
    buf_adds(key, "");
    for (size_t i = 0; i < bytes.len; i++)
        text_put(key, 0x100U + (uint8_t)bytes.data[i]);
    key->bad |= bytes.bad;
    buf_release(&bytes);
}

/* An added token may have the bytes of an ordinary one, so a token keeps its
 * own number if that fits. */
int
tokenizer_match(const struct tokenizer *t, const struct tokenizer *other,
                uint32_t *same, struct err *err)
{
    struct buf key = BUF_INIT(SIZE_MAX), own = BUF_INIT(SIZE_MAX);
    json_t *known = json_object();
    bool is_ok = known;

    for (uint32_t i = 0; is_ok && i < other->count; i++) {
        make_key(other, i, &key);
        is_ok = !key.bad &&
                json_object_set_new(known, key.data, json_integer(i)) == 0;
    }
    for (uint32_t i = 0; is_ok && i < t->count; i++) {
        const json_t *found;

        make_key(t, i, &key);
        if (i < other->count)
            make_key(other, i, &own);
        is_ok = !key.bad && !own.bad;
        found = is_ok ? json_object_get(known, key.data) : NULL;
        same[i] = found ? (uint32_t)json_integer_value(found) : TOKEN_NONE;
        if (found && i < other->count && !strcmp(key.data, own.data))
            same[i] = i;
    }
    json_decref(known);
    buf_release(&key);
    buf_release(&own);
    return is_ok ? 0 : err_nomem(err);
}

static struct token_list
translate(const struct token_list *l, const uint32_t *same)
{
    struct token_list found = {.n = 0};

    for (size_t i = 0; i < l->n; i++)
        if (same[l->token[i]] != TOKEN_NONE)
            found.token[found.n++] = same[l->token[i]];
    return found;
}

/* The tokenizer gets only what differs from its defaults, so that it equals the
 * one that its tokenizer.json alone gives. */
void
tokenizer_mark_documents(struct tokenizer *t, const struct token_list *begins,
                         const struct token_list *ends)
{
    uint32_t token;

    if (ends->n > 1 || !tokenizer_find_end(t, &token) ||
        token != ends->token[0])
        t->ends = *ends;
    if (!tokenizer_find_begin(t, &token) || token != begins->token[0])
        t->begins = *begins;
    t->has_named_end = ends->n > 0;
}

int
tokenizer_adopt_ends(struct tokenizer *t, const struct tokenizer *model,
                     struct err *err)
{
    struct token_list begins, ends = model->ends;
    uint32_t *same;
    int r;

    if (ends.n == 0)
        ends.n = tokenizer_find_end(model, &ends.token[0]);
    if (t->has_named_end || ends.n == 0)
        return 0;
    same = mem_alloc(model->count, sizeof *same);
    if (!same)
        return err_nomem(err);
    r = tokenizer_match(model, t, same, err);
    if (r == 0) {
        begins = translate(&model->begins, same);
        ends = translate(&ends, same);
        tokenizer_mark_documents(t, &begins, &ends);
    }
    mem_free(same);
    return r;
}

static bool
is_part_of(json_t *stored, const json_t *other)
{
    const char *key;
    json_t *v;

    json_object_foreach(stored, key, v)
    {
        if (strcmp(key, TOKENIZER_ROLES) != 0 &&
            strcmp(key, TOKENIZER_CHAT) != 0 &&
            strcmp(key, TOKENIZER_REPLACED) != 0 &&
            !json_equal(v, json_object_get(other, key)))
            return false;
    }
    return true;
}

bool
tokenizer_is_same(json_t *a, json_t *b)
{
    return is_part_of(a, b) && is_part_of(b, a);
}

/* ---- encoding ---- */

void
token_losses_describe(const struct token_losses *lost, struct buf *to)
{
    struct buf character = BUF_INIT(8);
    char shown[32];

    if (lost->n == 0)
        return;
    text_put(&character, lost->first);
    buf_addf(
        to, "the tokenizer has no token for \"%s\" (U+%04X), and leaves it out",
        str_escape(shown, sizeof shown, character.data, character.len),
        lost->first);
    if (lost->n > 1)
        buf_addf(to, "; %llu bytes or characters are lost in all",
                 (unsigned long long)lost->n);
    buf_release(&character);
}

/* Shortens *n to whole characters, unless the text ends here. */
static int
take_characters(const char *text, size_t *n, bool is_last, struct err *err)
{
    size_t valid = text_count_valid(text, *n);

    if (valid < *n &&
        (is_last || !text_is_incomplete(text + valid, *n - valid)))
        return err_set(err, ERR_CONFIG, "the text is not UTF-8: byte 0x%02x",
                       (uint8_t)text[valid]);
    *n = valid;
    return 0;
}

bool
tokenizer_learns(const struct tokenizer *t)
{
    return t->learns;
}

int
tokenizer_learn(struct tokenizer *t, const char *text, size_t n,
                struct err *err)
{
    if (!t->learns || n == 0)
        return 0;
    if (take_characters(text, &n, true, err) != 0)
        return -1;
    return t->kind->learn(t, text, n, err);
}

static void
put_list(const struct token_list *l, struct buf *to)
{
    if (l->n > 0)
        buf_add(to, l->token, l->n * sizeof *l->token);
}

void
token_stream_release(struct token_stream *stream)
{
    passage_free(stream->passage);
    *stream = (struct token_stream){.lost = stream->lost};
}

static int
encode_piece(const struct tokenizer *t, struct token_stream *stream,
             const char *text, size_t n, bool is_last, size_t *used,
             struct buf *to, struct err *err)
{
    *used = 0;
    if (take_characters(text, &n, is_last, err) != 0) {
        *used = text_count_valid(text, n);
        return -1;
    }
    if (n > 0 && !stream->has_begun)
        put_list(&t->before, to);
    stream->has_begun |= n > 0;
    if (stream->has_begun &&
        t->kind->encode(t, stream, text, n, is_last, used, to, err) != 0)
        return -1;
    if (is_last && stream->has_begun)
        put_list(&t->behind, to);
    return buf_ok(to, err);
}

int
tokenizer_encode(const struct tokenizer *t, struct token_stream *stream,
                 const char *text, size_t n, bool is_last, size_t *used,
                 struct buf *to, struct err *err)
{
    const int r = encode_piece(t, stream, text, n, is_last, used, to, err);

    if (r != 0 || is_last)
        token_stream_release(stream);
    return r;
}

uint64_t
tokenizer_bound(const struct tokenizer *t, uint64_t n_bytes,
                uint64_t n_documents)
{
    const uint64_t per_byte = t->kind->get_growth ? t->kind->get_growth(t) : 1;
    const uint64_t per_document = t->before.n + t->behind.n + 1;

    if (n_bytes > UINT64_MAX / 2 / per_byte ||
        n_documents > UINT64_MAX / 2 / per_document)
        return UINT64_MAX;
    return n_bytes * per_byte + n_documents * per_document;
}

/* ---- decoding ---- */

/* Appends the bytes without those of a prompt, and releases them. */
static void
hand_over(struct buf *bytes, struct token_rest *rest, struct buf *to)
{
    size_t at = 0;

    for (; rest->n_known > 0 && at < bytes->len; rest->n_known--)
        at += utf8_get_length(bytes->data[at]);
    if (at < bytes->len)
        utf8_mend(&rest->bytes, bytes->data + at, bytes->len - at, to);
    to->bad |= bytes->bad;
    buf_release(bytes);
}

void
tokenizer_decode(const struct tokenizer *t, uint32_t token,
                 struct token_rest *rest, struct buf *to)
{
    struct buf bytes = BUF_INIT(to->max);

    if (token >= t->count)
        return;
    if (t->kind->decode)
        t->kind->decode(t, token, rest, &bytes);
    else
        t->kind->spell(t, token, &bytes);
    hand_over(&bytes, rest, to);
}

void
tokenizer_decode_end(struct token_rest *rest, struct buf *to)
{
    struct buf bytes = BUF_INIT(to->max);

    if (rest->decoding)
        decoding_end(rest->decoding, &bytes);
    hand_over(&bytes, rest, to);
    utf8_mend_end(&rest->bytes, to);
    *rest = (struct token_rest){0};
}

/* A decoder may hold back the end of the prompt.  A second decoding that is
 * ended there tells how much that is. */
int
tokenizer_skip_prompt(const struct tokenizer *t, const uint32_t *token,
                      size_t n, struct token_rest *rest, struct err *err)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    struct token_rest alone = {0};
    size_t n_given;
    int r;

    buf_adds(&text, "");
    for (size_t i = 0; i < n; i++) {
        tokenizer_decode(t, token[i], rest, &text);
        tokenizer_decode(t, token[i], &alone, &text);
    }
    n_given = text.len;
    tokenizer_decode_end(&alone, &text);
    r = buf_ok(&text, err);
    if (r == 0)
        rest->n_known =
            utf8_count_characters(text.data + n_given, text.len - n_given);
    buf_release(&text);
    return r;
}
