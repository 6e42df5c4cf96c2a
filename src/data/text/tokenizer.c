/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/tokenizer.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "data/text/kind.h"
#include "data/text/utf8.h"

#include <string.h>

#define REPLACEMENT 0xfffd

static const struct tokenizer_kind *const kinds[] = {
    &tokenizer_characters, &tokenizer_bytes, &tokenizer_bpe};

static const struct tokenizer_kind *
find_kind(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (!strcmp(kinds[i]->name, name))
            return kinds[i];
    return NULL;
}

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
    if (kind->init(t, stored, err) == 0)
        return t;
    tokenizer_free(t);
    return NULL;
}

bool
tokenizer_is_file(const char *name)
{
    return !find_kind(name) || find_kind(name) == &tokenizer_bpe;
}

struct tokenizer *
tokenizer_open(const char *name, struct err *err)
{
    struct tokenizer *t;
    struct json_doc file;
    struct jcur root;

    if (!tokenizer_is_file(name))
        return tokenizer_new(find_kind(name), NULL, err);
    if (json_doc_load(&file, name, err) != 0)
        return NULL;
    root = jcur_root(&file);
    t = tokenizer_new(&tokenizer_bpe, &root, err);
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

json_t *
tokenizer_store(const struct tokenizer *t)
{
    json_t *stored = json_pack("{s:s}", "type", t->kind->name);

    if (stored && (!t->kind->store || t->kind->store(t, stored) == 0))
        return stored;
    json_decref(stored);
    return NULL;
}

struct tokenizer *
tokenizer_restore(const struct jcur *stored, struct err *err)
{
    const char *type;

    if (jcur_str(stored, "type", &type, err) != 0)
        return NULL;
    if (find_kind(type))
        return tokenizer_new(find_kind(type), stored, err);
    jcur_fail(stored, err, "unknown type of tokenizer \"%s\"", type);
    return NULL;
}

json_t *
tokenizer_describe(const struct tokenizer *t)
{
    return t->kind->describe(t);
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

uint32_t
tokenizer_get_count(const struct tokenizer *t)
{
    return t->count;
}

bool
tokenizer_find_end(const struct tokenizer *t, uint32_t *token)
{
    *token = t->end;
    return t->has_end;
}

/* Shortens *n to whole characters, unless the text ends here. */
static int
take_characters(const char *text, size_t *n, bool is_last, struct err *err)
{
    size_t valid = utf8_count_valid(text, *n);

    if (valid < *n &&
        (is_last || !utf8_is_incomplete(text + valid, *n - valid)))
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

int
tokenizer_encode(const struct tokenizer *t, const char *text, size_t n,
                 bool is_last, size_t *used, struct buf *to, struct err *err)
{
    *used = 0;
    if (take_characters(text, &n, is_last, err) != 0 ||
        (n > 0 && t->kind->encode(t, text, n, is_last, used, to, err) != 0))
        return -1;
    return buf_ok(to, err);
}

/* One U+FFFD replaces the longest start of a character, or else a single byte,
 * as Unicode recommends (section 3.9, "maximal subparts"). */
static void
decode_byte(char byte, struct token_rest *rest, struct buf *to)
{
    size_t n = rest->n + 1;

    rest->byte[n - 1] = byte;
    rest->n = 0;
    if (utf8_is_incomplete(rest->byte, n)) {
        rest->n = n;
    } else if (utf8_count_valid(rest->byte, n) == n) {
        buf_add(to, rest->byte, n);
    } else {
        text_put(to, REPLACEMENT);
        if (n > 1)
            decode_byte(byte, rest, to);
    }
}

void
tokenizer_decode(const struct tokenizer *t, uint32_t token,
                 struct token_rest *rest, struct buf *to)
{
    struct buf bytes = BUF_INIT(to->max);

    if (token < t->count)
        t->kind->spell(t, token, &bytes);
    for (size_t i = 0; i < bytes.len; i++)
        decode_byte(bytes.data[i], rest, to);
    to->bad |= bytes.bad;
    buf_release(&bytes);
}

void
tokenizer_decode_end(struct token_rest *rest, struct buf *to)
{
    if (rest->n > 0)
        text_put(to, REPLACEMENT);
    rest->n = 0;
}
