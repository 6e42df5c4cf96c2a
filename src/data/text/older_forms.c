/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/older_forms.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json/python.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"
#include "data/text/keys.h"
#include "data/text/utf8.h"

#include <string.h>

#define END_OF_TEXT "<|endoftext|>"

/* Calls `add` for each line of a file, with the "model" of a tokenizer.json and
 * the index of the line. */
static int
read_lines(const char *dir, const char *name,
           int (*add)(json_t *model, char *line, size_t index, struct err *err),
           json_t *model, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(dir, name);
    int r = path ? text_read(path, &text, err) : err_nomem(err);

    if (r == 0 && text.len == 0)
        r = err_set(err, ERR_CONFIG, "%s: is empty", path);
    if (r == 0)
        r = text_check_utf8(text.data, text.len, path, err);
    for (size_t at = 0, n, index = 0; r == 0 && at < text.len;
         at += n + 1, index++) {
        char *line = text.data + at;

        n = strcspn(line, "\r\n");
        n += line[n] == '\r' && line[n + 1] == '\n';
        line[n] = '\0';
        if (add(model, line, index, err) != 0)
            r = err_wrap(err, "%s:%zu", path, index + 1);
    }
    buf_release(&text);
    mem_free(path);
    return r;
}

/* Takes the defaults.  -1: out of memory. */
static int
add_defaults(json_t *settings, json_t *defaults)
{
    const int r = json_object_update_missing(settings, defaults);

    json_decref(defaults);
    return r;
}

/* Returns the text of the token that a setting names, or NULL. */
static const char *
get_token(const json_t *settings, const char *key)
{
    return keys_get_content(json_object_get(settings, key));
}

static json_t *
make_sequence(const char *id, int type)
{
    return json_pack("{s:{s:s, s:i}}", "Sequence", "id", id, "type_id", type);
}

/* Appends a token to the template of a post-processor, if it is an added one.
 */
static int
add_to_template(json_t *post, const char *text, const json_t *added)
{
    json_t *id = text ? json_object_get(added, text) : NULL;

    if (!id)
        return 0;
    return json_array_append_new(json_object_get(post, "single"),
                                 json_pack("{s:{s:s, s:i}}", "SpecialToken",
                                           "id", text, "type_id", 0)) |
           json_object_set_new(json_object_get(post, "special_tokens"), text,
                               json_pack("{s:s, s:[O], s:[s]}", "id", text,
                                         "ids", id, "tokens", text));
}

/* Puts two tokens around each text; either may be NULL. */
static int
set_template(json_t *file, const char *before, const char *behind,
             const json_t *added)
{
    json_t *post = json_pack(
        "{s:s, s:[], s:[o, o], s:{}}", "type", "TemplateProcessing", "single",
        "pair", make_sequence("A", 0), make_sequence("B", 1), "special_tokens");
    json_t *single = json_object_get(post, "single");
    int r = add_to_template(post, before, added);

    r |= json_array_append_new(single, make_sequence("A", 0));
    r |= add_to_template(post, behind, added);
    if (json_array_size(single) > 1)
        r |= json_object_set(file, "post_processor", post);
    json_decref(post);
    return r;
}

/* ---- GPT2Tokenizer: vocab.json and merges.txt ---- */

/* The tokenizer's reader checks the merges, too, but knows no lines. */
static int
add_merge(json_t *model, char *line, size_t index, struct err *err)
{
    const json_t *vocab = json_object_get(model, "vocab");
    char *rest;
    const char *left = strtok_r(line, " \t\r", &rest);
    const char *right = strtok_r(NULL, " \t\r", &rest);
    const bool has_more = strspn(rest, " \t\r") < strlen(rest);

    (void)index;
    if (!left || !strncmp(left, "#version", strlen("#version")))
        return 0;
    if (!right || has_more || !json_object_get(vocab, left) ||
        !json_object_get(vocab, right))
        return err_set(err, ERR_CONFIG, "expected two tokens of vocab.json");
    return json_array_append_new(json_object_get(model, "merges"),
                                 json_sprintf("%s %s", left, right)) == 0
               ? 0
               : err_nomem(err);
}

static bool
is_on(const json_t *settings, const char *key)
{
    return json_is_true(json_object_get(settings, key));
}

static int
load_gpt2(const char *dir, json_t *settings, struct json_doc *file,
          struct err *err)
{
    char *path = fs_join(dir, "vocab.json");
    const int r = path ? json_python_load(file, path, err) : err_nomem(err);
    const char *begin = is_on(settings, "add_bos_token") ? END_OF_TEXT : NULL;
    json_t *root;

    mem_free(path);
    if (r != 0)
        return -1;
    root = json_pack("{s:s, s:[], s:{s:s, s:b, s:b, s:b}, s:{s:s, s:O, s:[]}}",
                     "version", "1.0", "added_tokens", "pre_tokenizer", "type",
                     "ByteLevel", "add_prefix_space",
                     is_on(settings, "add_prefix_space"), "trim_offsets", true,
                     "use_regex", true, "model", "type", "BPE", "vocab",
                     file->root, "merges");
    json_decref(file->root);
    file->root = root;
    if (json_object_set(root, "decoder",
                        json_object_get(root, "pre_tokenizer")) != 0 ||
        add_defaults(settings, json_pack("{s:s, s:s, s:s*}", "tokenizer_class",
                                         "GPT2Tokenizer", "eos_token",
                                         END_OF_TEXT, "bos_token", begin)) != 0)
        return err_nomem(err);
    return read_lines(dir, "merges.txt", add_merge,
                      json_object_get(root, "model"), err);
}

/* `transformers` follows these settings only where there is no tokenizer.json.
 */
static int
surround_gpt2(const json_t *settings, const json_t *added, json_t *file)
{
    const char *begin = get_token(settings, "bos_token");
    const char *end = get_token(settings, "eos_token");

    return set_template(file, is_on(settings, "add_bos_token") ? begin : NULL,
                        is_on(settings, "add_eos_token") ? end : NULL, added);
}

/* ---- BertTokenizer: vocab.txt ---- */

bool
older_form_is_bert(const char *class)
{
    static const char *const classes[] = {
        "BertTokenizer", "DistilBertTokenizer", "ElectraTokenizer"};

    for (size_t i = 0; i < ARRAY_LEN(classes); i++)
        if (!strncmp(class, classes[i], strlen(classes[i])))
            return true;
    return false;
}

int
older_form_configure_bert(const json_t *settings, json_t *file)
{
    json_t *normalizer = json_object_get(file, "normalizer");
    json_t *accents = json_object_get(settings, "strip_accents");
    const json_t *lowers = json_object_get(settings, "do_lower_case");
    const json_t *chinese = json_object_get(settings, "tokenize_chinese_chars");

    if (!json_is_type(normalizer, "BertNormalizer"))
        return 0;
    return json_object_update_new(
        normalizer, json_pack("{s:b, s:O?, s:b}", "handle_chinese_chars",
                              !json_is_false(chinese), "strip_accents", accents,
                              "lowercase", !json_is_false(lowers)));
}

/* As in `tokenizers`, a token has no white space at its end, and the last of
 * several equal lines counts. */
static int
add_word(json_t *model, char *line, size_t index, struct err *err)
{
    line[utf8_skip_spaces_back(line, strlen(line))] = '\0';
    return json_object_set_new(json_object_get(model, "vocab"), line,
                               json_integer((json_int_t)index)) == 0
               ? 0
               : err_nomem(err);
}

static json_t *
make_bert(const char *unknown)
{
    return json_pack(
        "{s:s, s:[], s:{s:s, s:b}, s:{s:s}, s:{s:s, s:s, s:b}, s:o}", "version",
        "1.0", "added_tokens", "normalizer", "type", "BertNormalizer",
        "clean_text", true, "pre_tokenizer", "type", "BertPreTokenizer",
        "decoder", "type", "WordPiece", "prefix", "##", "cleanup", true,
        "model",
        json_pack("{s:s, s:s, s:s, s:i, s:{}}", "type", "WordPiece",
                  "unk_token", unknown ? unknown : "[UNK]",
                  "continuing_subword_prefix", "##", "max_input_chars_per_word",
                  100, "vocab"));
}

/* Other classes have a vocab.txt, too, but find their words in other ways. */
static int
load_bert(const char *dir, json_t *settings, struct json_doc *file,
          struct err *err)
{
    const char *class;
    char shown[STR_SHOWN];

    if (add_defaults(settings,
                     json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}",
                               "tokenizer_class", "BertTokenizer", "unk_token",
                               "[UNK]", "sep_token", "[SEP]", "pad_token",
                               "[PAD]", "cls_token", "[CLS]", "mask_token",
                               "[MASK]")) != 0)
        return err_nomem(err);
    class = json_get_text(settings, "tokenizer_class");
    if (!older_form_is_bert(class))
        return err_set(err, ERR_CONFIG,
                       "%s: the \"tokenizer_class\" is \"%s\", but a vocab.txt "
                       "is supported only for BertTokenizer",
                       dir, str_show(shown, class));
    *file =
        (struct json_doc){.name = fs_join(dir, "vocab.txt"),
                          .text = mem_strdup(""),
                          .root = make_bert(get_token(settings, "unk_token"))};
    if (!file->name || !file->text || !file->root)
        return err_nomem(err);
    return read_lines(dir, "vocab.txt", add_word,
                      json_object_get(file->root, "model"), err);
}

static int
surround_bert(const json_t *settings, const json_t *added, json_t *file)
{
    return set_template(file, get_token(settings, "cls_token"),
                        get_token(settings, "sep_token"), added);
}

/* ---- both ---- */

const struct older_form *
older_form_find(const char *dir, const char *class)
{
    static const struct older_form gpt2 = {load_gpt2, surround_gpt2};
    static const struct older_form bert = {load_bert, surround_bert};
    const bool has_gpt2 =
        fs_has(dir, "vocab.json") && fs_has(dir, "merges.txt");

    if (fs_has(dir, "vocab.txt") && (!has_gpt2 || older_form_is_bert(class)))
        return &bert;
    return has_gpt2 ? &gpt2 : NULL;
}
