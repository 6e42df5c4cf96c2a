/* SPDX-License-Identifier: Apache-2.0 */
/* Tokenizers: their numbers, texts in pieces, decoding, and the stored form. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/text/tokenizer.h"
#include "tap.h"

#define BAD "\xef\xbf\xbd" /* U+FFFD */

static const char mixed[] =
    "It's a naïve café,\n\n  if (x)  {\t中文 🙂👍🏽 42 }  ";

/* The tokens as "1 2 3", or the error.  The text arrives `step` bytes at a
 * time. */
static const char *
encoded(const struct tokenizer *t, const char *text, size_t step)
{
    static char shown[4096];
    struct buf tokens = BUF_INIT(1 << 20), list = BUF_INIT(sizeof shown);
    struct err err = ERR_INIT;
    struct token_stream stream = {0};
    size_t n = strlen(text), at = 0, end = 0, used;

    do {
        end = n - end > step ? end + step : n;
        tokenizer_encode(t, &stream, text + at, end - at, end == n, &used,
                         &tokens, &err);
        at += used;
    } while (end < n && !err.code);
    buf_adds(&list, "");
    for (size_t i = 0; i < tokens.len / 4; i++)
        buf_addf(&list, i ? " %u" : "%u", ((uint32_t *)tokens.data)[i]);
    snprintf(shown, sizeof shown, "%s", err.code ? err.text : list.data);
    buf_release(&tokens);
    buf_release(&list);
    return shown;
}

/* The text of "1 2 3", with `between` behind that of each token. */
static const char *
decoded(const struct tokenizer *t, const char *tokens, const char *between)
{
    static char shown[4096];
    struct buf text = BUF_INIT(sizeof shown);
    struct token_rest rest = {0};

    for (char *end; *tokens; tokens = end) {
        tokenizer_decode(t, (uint32_t)strtoul(tokens, &end, 10), &rest, &text);
        buf_adds(&text, between);
    }
    tokenizer_decode_end(&rest, &text);
    snprintf(shown, sizeof shown, "%s", text.data);
    buf_release(&text);
    return shown;
}

static struct tokenizer *
restored(const char *stored, struct err *err)
{
    struct tokenizer *t = NULL;
    struct json_doc doc;

    if (json_doc_parse(&doc, "model", stored, strlen(stored), err) == 0) {
        struct jcur root = jcur_root(&doc);

        t = tokenizer_restore(&root, err);
        json_doc_release(&doc);
    }
    return t;
}

/* What holds for every kind. */
static void
test_round_trip(const struct tokenizer *t, const char *text, const char *name,
                bool keeps_text)
{
    char *whole = mem_strdup(encoded(t, text, SIZE_MAX));
    struct buf dump = BUF_INIT(1 << 20);
    json_t *stored = tokenizer_store(t);
    struct tokenizer *again;
    bool same = true;

    if (keeps_text)
        ok(!strcmp(decoded(t, whole, ""), text), "%s: decoding gives the text",
           name);
    for (size_t step = 1; step < strlen(text); step++)
        same &= !strcmp(encoded(t, text, step), whole);
    ok(same, "%s: pieces of any size give the same tokens", name);
    json_dump(stored, 0, &dump, NULL);
    again = restored(dump.data, NULL);
    ok(again && !tokenizer_learns(again) &&
           tokenizer_get_count(again) == tokenizer_get_count(t) &&
           !strcmp(encoded(again, text, SIZE_MAX), whole),
       "%s: the restored tokenizer gives the same tokens", name);
    tokenizer_free(again);
    json_decref(stored);
    buf_release(&dump);
    mem_free(whole);
}

static void
test_bytes(void)
{
    struct tokenizer *t = tokenizer_open("bytes", NULL);

    is_int(tokenizer_get_count(t), 256, "there are 256 bytes");
    is_str(encoded(t, "aé", 9), "97 195 169", "a token is a byte of UTF-8");
    is_str(encoded(t, "a\xc3", 9), "the text is not UTF-8: byte 0xc3",
           "a text must not end within a character");
    is_str(encoded(t, "\xed\xa0\x80 ", 1), "the text is not UTF-8: byte 0xed",
           "a surrogate is refused");
    is_str(decoded(t, "97 240 159 153 130", "|"), "a||||🙂|",
           "a character is decoded with its last byte");
    is_str(decoded(t, "240 159 97 128 224 128 195 195 169 999 226 130", ""),
           BAD "a" BAD BAD BAD BAD "é" BAD,
           "bytes that are not UTF-8 are replaced as in Python");
    test_round_trip(t, mixed, "bytes", true);
    tokenizer_free(t);
}

static void
test_characters(void)
{
    struct tokenizer *t = tokenizer_open("characters", NULL);
    struct err err = ERR_INIT;

    tokenizer_learn(t, "céc", 4, NULL);
    tokenizer_learn(t, "ba\n", 3, NULL);
    is_int(tokenizer_get_count(t), 5, "each character counts once");
    is_str(encoded(t, "\nabcé", 9), "0 1 2 3 4",
           "characters are numbered in the order of Unicode");
    ok(strstr(encoded(t, "aü", 9), "\"ü\" (U+00FC) has no token"),
       "an unknown character is named");
    ok(tokenizer_learn(t, "a", 2, NULL) != 0, "a zero byte is refused");
    tokenizer_learn(t, mixed, strlen(mixed), NULL);
    test_round_trip(t, mixed, "characters", true);
    tokenizer_free(t);
    ok(!restored("{\"type\": \"words\"}", &err) && strstr(err.text, "words"),
       "an unknown type is named");
    err_clear(&err);
    ok(!restored("{\"type\": \"bpe\", \"model\": {\"vocab\": []}}", &err) &&
           strstr(err.text, "vocab: expected the tokens"),
       "a model needs tokens");
}

/* ---- BPE: tests/torch/tokens.json has the results of `tokenizers` ---- */

/* The tokenizer of the reference with other values for some of its keys. */
static struct tokenizer *
open_changed(const json_t *reference, json_t *change, struct err *err)
{
    json_t *file = json_deep_copy(json_object_get(reference, "file"));
    struct buf text = BUF_INIT(1 << 20);
    struct tokenizer *t;

    json_object_update_recursive(file, change);
    json_object_set_new(file, "type", json_string("bpe"));
    json_dump(file, 0, &text, NULL);
    t = restored(text.data, err);
    buf_release(&text);
    json_decref(file);
    return t;
}

static void
test_bpe_case(const json_t *reference, const json_t *c)
{
    const char *name = json_string_value(json_object_get(c, "name"));
    struct err err = ERR_INIT;
    struct tokenizer *t =
        open_changed(reference, json_object_get(c, "change"), &err);
    const json_t *text;
    char number[16];
    uint32_t end;
    size_t i;

    if (!ok(t, "%s %s", name, err.text))
        return;
    json_array_foreach(json_object_get(reference, "texts"), i, text)
    {
        is_str(
            encoded(t, json_string_value(text), SIZE_MAX),
            json_string_value(json_array_get(json_object_get(c, "tokens"), i)),
            "the tokens are those of Hugging Face");
        test_round_trip(
            t, json_string_value(text), name,
            json_is_true(json_array_get(json_object_get(c, "kept"), i)));
    }
    ok(tokenizer_find_end(t, &end) &&
           snprintf(number, sizeof number, "%u", end) > 0 &&
           !strcmp(decoded(t, number, ""), "<|endoftext|>"),
       "%s: the token between documents", name);
    tokenizer_free(t);
}

#define PRECOMPILED(rules)                                                     \
    "{'normalizer': {'type': 'Precompiled', 'precompiled_charsmap': '" rules   \
    "'}}"
#define SPLIT(regex)                                                           \
    "{'pre_tokenizer': {'type': 'Sequence', 'pretokenizers': [{'type': "       \
    "'Split', 'behavior': 'Isolated', 'pattern': {'Regex': '" regex "'}}, "    \
    "{'type': 'ByteLevel'}]}}"

static void
test_bpe_refusals(const json_t *reference)
{
    static const char *const cases[][2] = {
        {"{'model': {'type': 'Words'}}", "\"Words\" is not supported"},
        {"{'model': {'vocab': {'a': 0}}}", "two tokens have the number 0"},
        {"{'model': {'merges': ['a qq']}}", "merges[0]: a part or the result"},
        {"{'normalizer': {'type': 'Other'}}", "normalizer: \"Other\" is not"},
        {PRECOMPILED("BAAA?AAAAAAA"), "is damaged"},
        {PRECOMPILED("CAAAAAAAAAA="), "is damaged"}, /* the trie is cut */
        {PRECOMPILED("BAAAAAAAAAD/"), "is damaged"}, /* no UTF-8 */
        {"{'pre_tokenizer': {'type': 'Other'}}", "\"Other\" is not"},
        {"{'pre_tokenizer': {'type': 'Metaspace', 'replacement': 'ab'}}",
         "expected one character"},
        {"{'pre_tokenizer': {'type': 'Punctuation', 'behavior': 'Doubled'}}",
         "behavior: "},
        {"{'pre_tokenizer': null, 'decoder': {'type': 'Other'}}",
         "decoder: \"Other\" is not"},
        {"{'decoder': {'type': 'CTC', 'pad_token': ''}}", "expected a string"},
        {"{'post_processor': {'type': 'BertProcessing'}}", "expected a token"},
        {"{'added_tokens': [{'content': '<a>', 'id': 9999}]}", "[0].id: "},
        {SPLIT("a|(?<=b)c"), "not supported from \"(?<=b)c\" on"},
        {SPLIT("^a"), "not supported from \"^a\" on"},
        {SPLIT("\\\\p{Alnum}"), "Alnum}\" on"},
        {SPLIT("\\\\x80"), "x80\" on"},
        {SPLIT("a{2,3}+"), "not supported from \"{2,3}+\" on"},
        {SPLIT("[a[^b]]"), "not supported from \"[^b]]\" on"},
        {SPLIT("[[a]-c]"), "not supported from \"[a]-c]\" on"},
        {SPLIT("[a-z&&b]"), "not supported from \"&&b]\" on"},
        {SPLIT("a*"), "matches an empty text"},
        {SPLIT("(a"), "missing closing parenthesis"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *text = mem_strdup(cases[i][0]);
        struct err err = ERR_INIT;
        json_t *change;

        for (char *p = text; (p = strchr(p, '\''));)
            *p = '"';
        change = json_loads(text, 0, NULL);
        tokenizer_free(open_changed(reference, change, &err));
        ok(err.code == ERR_CONFIG && strstr(err.text, cases[i][1]), "%s",
           err.text);
        json_decref(change);
        mem_free(text);
    }
}

static void
test_bpe_memory(const json_t *reference)
{
    struct tokenizer *t = open_changed(reference, NULL, NULL);
    bool is_clear = true;
    int r = -1;

    for (long n = 0; r != 0; n++) {
        struct buf tokens = BUF_INIT(1 << 20);
        struct err err = ERR_INIT;
        struct token_stream stream = {0};
        size_t used;

        mem_fail_after(n);
        r = tokenizer_encode(t, &stream, mixed, strlen(mixed), true, &used,
                             &tokens, &err);
        mem_fail_after(-1);
        is_clear &= r == 0 || err.code == ERR_NOMEM;
        buf_release(&tokens);
    }
    ok(is_clear, "each allocation may fail while a text is encoded");
    tokenizer_free(t);
}

static void
test_bpe(void)
{
    const char *top = getenv("EBSP_SRCDIR");
    char *path = mem_printf("%s/tests/torch/tokens.json", top ? top : ".");
    struct err err = ERR_INIT;
    struct json_doc doc;
    const json_t *c;
    size_t i;

    if (ok(json_doc_load(&doc, path, &err) == 0, "reference %s", err.text)) {
        json_array_foreach(json_object_get(doc.root, "cases"), i, c)
        {
            test_bpe_case(doc.root, c);
        }
        test_bpe_refusals(doc.root);
        test_bpe_memory(doc.root);
    }
    ok(!tokenizer_open(path, &err) && strstr(err.text, "as in a tokenizer"),
       "another JSON file is no tokenizer");
    json_doc_release(&doc);
    mem_free(path);
}

/* ---- other models: each seed of the fuzzer has a tokenizer and a text ---- */

/* With any number of tokens as the prompt, the others give the end of the text.
 */
static bool
continues(const struct tokenizer *t, const char *tokens, const char *text)
{
    struct buf end = BUF_INIT(4096);
    uint32_t token[32];
    size_t n = 0, n_left = strlen(text);
    bool is_right = true;

    for (char *next; *tokens; tokens = next)
        token[n++] = (uint32_t)strtoul(tokens, &next, 10);
    for (size_t known = 1; known <= n; known++) {
        struct token_rest rest = {0};

        buf_clear(&end);
        buf_adds(&end, "");
        tokenizer_skip_prompt(t, token, known, &rest, NULL);
        for (size_t i = known; i < n; i++)
            tokenizer_decode(t, token[i], &rest, &end);
        tokenizer_decode_end(&rest, &end);
        is_right &= end.len <= n_left &&
                    !strcmp(end.data, text + strlen(text) - end.len);
        n_left = end.len;
    }
    buf_release(&end);
    return is_right && n_left == 0;
}

static void
test_models(void)
{
    /* The tokens and their text are those of `tokenizers`. */
    static const char *const cases[][3] = {
        {"wordpiece", "2 3 5 0 6 0 4", "cafe 中? sea?."},
        {"unigram", "1 2 4 1 3 1 0", "abc ab ?"},
        {"wordlevel", "1 0 3", "a- ? b"},
        {"suffix", "0 3 1", "aab a"},
        {"fallback", "0 1 0 1 2 3", "a aé"},
        {"expressions", "2 3 4 5 6 8 7 9 0 5 1 5 10",
         "漢字 。 1234   ,x ! é² \v ?   ab   z "},
        {"scripts", "1 2 3 4 5", "ab λ漢かーカ 1"},
        {"precompiled", "1 1 3 2 4 5 1 3 5 0 0 0", "a a   b é e a   e ? ? ?"},
    };
    const char *top = getenv("EBSP_SRCDIR");

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *path = mem_printf("%s/tests/fuzz/corpus/tokenizer/%s",
                                top ? top : ".", cases[i][0]);
        struct buf seed = BUF_INIT(4096);
        struct err err = ERR_INIT;
        struct tokenizer *t =
            fs_read(path, &seed, &err) == 0 ? restored(seed.data, &err) : NULL;

        if (ok(t, "%s %s", cases[i][0], err.text)) {
            const char *text = seed.data + strlen(seed.data) + 1;

            is_str(encoded(t, text, SIZE_MAX), cases[i][1], "its tokens");
            is_str(decoded(t, cases[i][1], ""), cases[i][2], "their text");
            ok(continues(t, cases[i][1], cases[i][2]), "a prompt is left out");
            test_round_trip(t, text, cases[i][0], false);
        }
        tokenizer_free(t);
        buf_release(&seed);
        mem_free(path);
    }
}

int
main(void)
{
    test_bytes();
    test_characters();
    test_bpe();
    test_models();
    return done();
}
