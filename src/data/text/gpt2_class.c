/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/gpt2_class.h"

#include "base/buf.h"
#include "data/text/spelling.h"

static bool
has_all_bytes(const json_t *vocab)
{
    struct buf key = BUF_INIT(8);
    bool has_all = true;

    for (int i = 0; has_all && i <= UINT8_MAX; i++) {
        buf_clear(&key);
        spelling_write(&(char){(char)i}, 1, &key);
        has_all = json_object_get(vocab, key.data);
    }
    buf_release(&key);
    return has_all;
}

static bool
is_plain_bpe(const json_t *model)
{
    const bool replaces_unknown =
        *json_get_text(model, "unk_token") ||
        json_is_true(json_object_get(model, "byte_fallback"));

    return json_object_get(model, "merges") &&
           !*json_get_text(model, "continuing_subword_prefix") &&
           !*json_get_text(model, "end_of_word_suffix") &&
           !json_is_true(json_object_get(model, "ignore_merges")) &&
           (!replaces_unknown ||
            has_all_bytes(json_object_get(model, "vocab")));
}

const char *
gpt2_class_find_replaced(const json_t *file)
{
    const json_t *normalizer = json_object_get(file, "normalizer");
    const json_t *splitter = json_object_get(file, "pre_tokenizer");
    const json_t *decoder = json_object_get(file, "decoder");

    if (!is_plain_bpe(json_object_get(file, "model")))
        return "model";
    if (!json_is_type(splitter, "ByteLevel") ||
        json_is_false(json_object_get(splitter, "use_regex")))
        return "pre_tokenizer";
    if (json_is_type(normalizer, "Sequence")
            ? json_array_size(json_object_get(normalizer, "normalizers")) > 0
            : json_is_object(normalizer))
        return "normalizer";
    return json_is_object(decoder) && !json_is_type(decoder, "ByteLevel")
               ? "decoder"
               : NULL;
}
