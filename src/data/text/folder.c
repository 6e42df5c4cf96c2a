/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/folder.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json/python.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/text/chat_template.h"
#include "data/text/gpt2_class.h"
#include "data/text/keys.h"
#include "data/text/kind.h"
#include "data/text/older_forms.h"
#include "data/text/pipeline/vocabulary.h"

#include <string.h>

#define CLASS    "tokenizer_class"
#define GPT2_END 50256 /* the number of "<|endoftext|>" in GPT-2 */

enum { GENERATION, MODEL, TOKENIZER, SPECIALS, ADDED, N_SETTINGS };

static const char *const settings_names[N_SETTINGS] = {
    [GENERATION] = "generation_config.json",
    [MODEL] = "config.json",
    [TOKENIZER] = "tokenizer_config.json",
    [SPECIALS] = "special_tokens_map.json",
    [ADDED] = "added_tokens.json",
};

/* The settings that name a token, and that an export keeps as they are. */
static const char *const roles[] = {"bos_token", "eos_token", "unk_token",
                                    "sep_token", "pad_token", "cls_token",
                                    "mask_token"};

struct folder {
    const char *dir;
    struct json_doc settings[N_SETTINGS]; /* an absent file has no root */
    json_t *options; /* the keys of the tokenizer's two files of settings */
    struct json_doc file; /* the tokenizer.json, as these complete it */
    json_t *vocab;        /* text -> token, for the tokens of its model */
    json_t *added;        /* text -> token, for the added tokens of `file` */
    json_int_t count;     /* of its tokens */
};

static int
load(const char *dir, const char *name, struct json_doc *doc, struct err *err)
{
    char *path = fs_join(dir, name);
    int r = path ? json_python_load(doc, path, err) : err_nomem(err);

    mem_free(path);
    return r;
}

static json_t *
get_setting(const struct folder *f, const char *key)
{
    return json_object_get(f->options, key);
}

/* Returns the name of the tokenizer's class in `transformers`, or "". */
static const char *
get_class(const struct folder *f)
{
    return json_get_text(f->options, CLASS);
}

/* ---- what the settings change in the file ---- */

/* Makes it an added token, unless it is one.  -1: out of memory. */
static int
add_token(struct folder *f, json_t *token, bool is_special)
{
    const char *text = keys_get_content(token);
    const json_t *known = text ? json_object_get(f->vocab, text) : NULL;
    json_t *entry;

    if (!text || !*text || json_object_get(f->added, text))
        return 0;
    entry = json_pack("{s:I, s:s, s:b, s:b, s:b, s:b, s:b}", "id",
                      known ? json_integer_value(known) : f->count++, "content",
                      text, "single_word", false, "lstrip", false, "rstrip",
                      false, "normalized", !is_special, "special", is_special);
    if (json_is_object(token))
        (void)json_object_update_existing(entry, token);
    return json_object_set(f->added, text, json_object_get(entry, "id")) |
           json_array_append_new(json_object_get(f->file.root, "added_tokens"),
                                 entry);
}

/* Adds the tokens that have numbers, in the order of these. */
static int
add_numbered(struct folder *f)
{
    json_t *numbered = json_object(), *token;
    const char *key;
    char number[32];
    int r = numbered ? 0 : -1;

    json_object_foreach(f->settings[ADDED].root, key, token)
    {
        str_printf(number, sizeof number, "%lld", json_integer_value(token));
        r |= json_object_set_new(numbered, number, json_string(key));
    }
    (void)json_object_update(numbered, get_setting(f, "added_tokens_decoder"));
    json_object_foreach(numbered, key, token)
    {
        if (keys_get_content(token) &&
            json_object_get(f->vocab, keys_get_content(token)))
            r |= add_token(f, token, false);
    }
    for (json_int_t next = f->count; r == 0 && next == f->count; next++) {
        str_printf(number, sizeof number, "%lld", next);
        r = add_token(f, json_object_get(numbered, number), false);
    }
    json_decref(numbered);
    return r;
}

static int
add_named(struct folder *f)
{
    static const char *const keys[] = {
        "bos_token",           "eos_token",
        "unk_token",           "sep_token",
        "pad_token",           "cls_token",
        "mask_token",          "additional_special_tokens",
        "extra_special_tokens"};
    int r = 0;

    for (size_t k = 0; k < ARRAY_LEN(keys); k++) {
        json_t *v = get_setting(f, keys[k]);

        r |= add_token(f, v, true);
        for (size_t i = 0; i < json_array_size(v); i++)
            r |= add_token(f, json_array_get(v, i), true);
    }
    return r;
}

static int
add_tokens(struct folder *f)
{
    const json_t *list = json_object_get(f->file.root, "added_tokens");
    json_t *vocab =
        json_object_get(json_object_get(f->file.root, "model"), "vocab");
    int r = (f->added = json_object()) ? 0 : -1;

    f->vocab = vocabulary_number(vocab);
    f->count = (json_int_t)vocabulary_count(vocab);
    for (size_t i = 0; r == 0 && i < json_array_size(list); i++) {
        const json_t *token = json_array_get(list, i);
        json_t *id = json_object_get(token, "id");

        if (!keys_get_content(token) || !id)
            continue; /* the reader of the file refuses it */
        if (!json_object_get(f->vocab, keys_get_content(token)) ||
            json_integer_value(id) == f->count)
            f->count++;
        r = json_object_set(f->added, keys_get_content(token), id);
    }
    if (r != 0 || !json_is_array(list))
        return r;
    return add_numbered(f) == 0 ? add_named(f) : -1;
}

static int
keep_roles(struct folder *f)
{
    json_t *named = json_object();
    int r = named ? 0 : -1;

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(roles); i++) {
        const char *text = keys_get_content(get_setting(f, roles[i]));

        if (text && json_object_get(f->added, text))
            r = json_object_set_new(named, roles[i], json_string(text));
    }
    if (r == 0 && json_object_size(named) > 0)
        r = json_object_set(f->file.root, TOKENIZER_ROLES, named);
    json_decref(named);
    return r;
}

/* Does `transformers` load this folder with the class GPT2Tokenizer? */
static bool
has_gpt2_class(const struct folder *f)
{
    const json_t *model = f->settings[MODEL].root;
    const char *class = get_class(f);

    return *class ? strstr(class, "GPT2Tokenizer") != NULL
                  : !strcmp(json_get_text(model, "model_type"), "gpt2");
}

/* In every version, that class takes the space before a text from its settings,
 * whatever the file says.  In all else the file counts, because the model was
 * trained with it. */
static int
follow_gpt2_class(struct folder *f)
{
    json_t *cutter = json_object_get(f->file.root, "pre_tokenizer");
    const char *part = gpt2_class_find_replaced(f->file.root);

    if (part && json_object_set_new(f->file.root, TOKENIZER_REPLACED,
                                    json_string(part)) != 0)
        return -1;
    if (!json_object_get(cutter, "add_prefix_space"))
        return 0;
    return json_object_set_new(
        cutter, "add_prefix_space",
        json_boolean(json_is_true(get_setting(f, "add_prefix_space"))));
}

/* ---- the beginning and the end of a document ---- */

/* Returns the text of an added token, or NULL.  Any other token must not be
 * named in the settings, because that would make it an added one. */
static const char *
find_added(const json_t *file, uint32_t token)
{
    const json_t *list = json_object_get(file, "added_tokens");

    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_integer_value(
                json_object_get(json_array_get(list, i), "id")) == token)
            return keys_get_content(json_array_get(list, i));
    return NULL;
}

/* Numbers that are no tokens are passed over: GPT-2's own 50256 is the default
 * of `transformers`, and so stands in the settings of many a smaller model. */
static void
collect(const struct tokenizer *t, json_t *v, struct token_list *to)
{
    const json_int_t token = json_integer_value(v);

    for (size_t i = 0; i < json_array_size(v); i++)
        collect(t, json_array_get(v, i), to);
    if (json_is_integer(v) && token >= 0 && token < t->count &&
        to->n < TOKEN_LIST_CAP)
        to->token[to->n++] = (uint32_t)token;
}

static bool
has_added(const struct folder *f, const struct token_list *l)
{
    for (size_t i = 0; i < l->n; i++)
        if (find_added(f->file.root, l->token[i]))
            return true;
    return false;
}

/* In a larger vocabulary that default is an ordinary word.  So ordinary tokens
 * yield to one that the tokenizer names, and the default to any end of it. */
static bool
is_overruled(const struct folder *f, const struct tokenizer *t,
             const struct token_list *l, const char *named)
{
    const bool has_end = t->usual_end != TOKEN_NONE || t->behind.n > 0 ||
                         keys_get_content(get_setting(f, "eos_token"));

    return !has_added(f, l) &&
           ((named && json_object_get(f->added, named)) ||
            (l->n == 1 && l->token[0] == GPT2_END && has_end));
}

static struct token_list
find_tokens(const struct folder *f, const struct tokenizer *t,
            const char *number_key, const char *text_key)
{
    const char *text = keys_get_content(get_setting(f, text_key));
    struct token_list found = {.n = 0};

    for (int i = GENERATION; found.n == 0 && i <= MODEL; i++) {
        collect(t, json_object_get(f->settings[i].root, number_key), &found);
        if (is_overruled(f, t, &found, text))
            found = (struct token_list){.n = 0};
    }
    if (found.n == 0 && text)
        collect(t, json_object_get(f->added, text), &found);
    return found;
}

static void
mark_documents(const struct folder *f, struct tokenizer *t)
{
    const struct token_list ends =
        find_tokens(f, t, "eos_token_id", "eos_token");
    const struct token_list begins =
        find_tokens(f, t, "bos_token_id", "bos_token");

    tokenizer_mark_documents(t, &begins, &ends);
}

/* ---- reading ---- */

bool
tokenizer_is_in_folder(const char *dir)
{
    return fs_has(dir, "tokenizer.json") || older_form_find(dir, "");
}

/* The class may also be named in config.json.  -1: out of memory. */
static int
set_class(struct folder *f)
{
    json_t *class = json_object_get(f->settings[MODEL].root, CLASS);

    if (*get_class(f))
        return 0;
    (void)json_object_del(f->options, CLASS);
    return json_is_string(class) ? json_object_set(f->options, CLASS, class)
                                 : 0;
}

static int
load_settings(struct folder *f, struct err *err)
{
    for (int i = 0; i < N_SETTINGS; i++)
        if (fs_has(f->dir, settings_names[i]) &&
            load(f->dir, settings_names[i], &f->settings[i], err) != 0)
            return -1;
    f->options = json_object();
    for (int i = TOKENIZER; i <= SPECIALS; i++)
        if (json_is_object(f->settings[i].root) &&
            json_object_update_missing(f->options, f->settings[i].root) != 0)
            return err_nomem(err);
    return set_class(f) == 0 ? 0 : err_nomem(err);
}

static int
follow_class(struct folder *f)
{
    if (older_form_is_bert(get_class(f)))
        return older_form_configure_bert(f->options, f->file.root);
    return has_gpt2_class(f) ? follow_gpt2_class(f) : 0;
}

static int
load_all(struct folder *f, struct err *err)
{
    const struct older_form *older = NULL;

    if (load_settings(f, err) != 0)
        return -1;
    if (!fs_has(f->dir, "tokenizer.json") &&
        !(older = older_form_find(f->dir, get_class(f))))
        return err_set(err, ERR_CONFIG,
                       "%s has neither a tokenizer.json, nor vocab.json and "
                       "merges.txt, nor a vocab.txt",
                       f->dir);
    if ((older ? older->load(f->dir, f->options, &f->file, err)
               : load(f->dir, "tokenizer.json", &f->file, err)) != 0 ||
        chat_template_keep(f->dir, get_setting(f, TOKENIZER_CHAT), f->file.root,
                           err) != 0)
        return -1;
    return add_tokens(f) == 0 && keep_roles(f) == 0 && follow_class(f) == 0 &&
                   (!older ||
                    older->surround(f->options, f->added, f->file.root) == 0)
               ? 0
               : err_nomem(err);
}

struct tokenizer *
tokenizer_open_folder(const char *dir, struct err *err)
{
    struct folder f = {.dir = dir};
    struct tokenizer *t =
        load_all(&f, err) == 0 ? tokenizer_read(&f.file, err) : NULL;

    if (t)
        mark_documents(&f, t);
    for (int i = 0; i < N_SETTINGS; i++)
        json_doc_release(&f.settings[i]);
    json_doc_release(&f.file);
    json_decref(f.options);
    json_decref(f.vocab);
    json_decref(f.added);
    return t;
}

struct tokenizer *
tokenizer_open_with_settings(const char *path, struct err *err)
{
    const char *slash = strrchr(path, '/');
    struct tokenizer *t;
    char *dir;

    if (fs_is_dir(path))
        return tokenizer_open_folder(path, err);
    if (strcmp(slash ? slash + 1 : path, "tokenizer.json") != 0)
        return tokenizer_open(path, err);
    dir = slash ? mem_printf("%.*s", (int)(slash - path) + 1, path)
                : mem_strdup(".");
    if (!dir)
        err_nomem(err);
    t = dir ? tokenizer_open_folder(dir, err) : NULL;
    mem_free(dir);
    return t;
}

void
tokenizer_describe_difference(const json_t *stored, struct buf *to)
{
    const char *part = json_get_text(stored, TOKENIZER_REPLACED);
    const json_t *model = json_object_get(stored, "model");
    const bool drops = json_number_value(json_object_get(model, "dropout")) > 0;

    if (drops)
        buf_adds(to, "the tokenizer's \"dropout\" is ignored, so a text always "
                     "gets the same tokens");
    if (*part)
        buf_addf(to,
                 "%sebsp follows the \"%.20s\" of tokenizer.json, which "
                 "transformers 5 ignores unless tokenizer_config.json has "
                 "\"tokenizer_class\": \"PreTrainedTokenizerFast\"",
                 drops ? "; " : "", part);
}

/* ---- writing ---- */

/* Adds what only `transformers` has a use for. */
static int
add_kept(const struct tokenizer *t, json_t *config)
{
    json_t *stored = tokenizer_store(t);
    const json_t *named = json_object_get(stored, TOKENIZER_ROLES);
    int r = stored ? 0 : -1;

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(roles); i++)
        if (json_is_string(json_object_get(named, roles[i])))
            r = json_object_set(config, roles[i],
                                json_object_get(named, roles[i]));
    if (r == 0 && json_object_get(stored, TOKENIZER_CHAT))
        r = json_object_set(config, TOKENIZER_CHAT,
                            json_object_get(stored, TOKENIZER_CHAT));
    json_decref(stored);
    return r;
}

json_t *
tokenizer_describe_config(const struct tokenizer *t)
{
    json_t *file = tokenizer_describe(t), *config;
    const json_t *cutter = json_object_get(file, "pre_tokenizer");
    uint32_t begin, end;

    if (!file)
        return NULL;
    config = json_pack(
        "{s:s, s:b, s:O*, s:s*, s:s*}", "tokenizer_class",
        "PreTrainedTokenizerFast", "clean_up_tokenization_spaces", false,
        "add_prefix_space", json_object_get(cutter, "add_prefix_space"),
        "bos_token",
        tokenizer_find_begin(t, &begin) ? find_added(file, begin) : NULL,
        "eos_token",
        tokenizer_find_end(t, &end) ? find_added(file, end) : NULL);
    json_decref(file);
    if (add_kept(t, config) == 0)
        return config;
    json_decref(config);
    return NULL;
}

json_t *
tokenizer_describe_ids(const struct tokenizer *t)
{
    uint32_t begin, end;

    return json_pack("{s:o, s:o}", "bos_token_id",
                     tokenizer_find_begin(t, &begin) ? json_integer(begin)
                                                     : json_null(),
                     "eos_token_id",
                     t->ends.n > 1                 ? token_list_store(&t->ends)
                     : tokenizer_find_end(t, &end) ? json_integer(end)
                                                   : json_null());
}
