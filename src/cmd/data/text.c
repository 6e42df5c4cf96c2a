/* SPDX-License-Identifier: Apache-2.0 */
/* What `ebsp data show` prints of a text. */
#include "base/buf.h"
#include "base/err.h"
#include "cmd/data/show.h"
#include "cmd/print_json.h"
#include "data/sets/windows.h"
#include "data/text/tokenizer.h"

#include <stdio.h>

#define TOKENS 12 /* the first so many are shown */

/* A list of the first tokens, each with its number and its text. */
static json_t *
list_tokens(const struct dataset *d, const struct tokenizer *t)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    struct token_rest rest = {0};
    json_t *all = json_array();

    for (size_t i = 0; i < TOKENS && i < d->n_tokens[0]; i++) {
        const uint32_t token = windows_get_token(d, &d->train, i);

        buf_clear(&text);
        tokenizer_decode(t, token, &rest, &text);
        (void)json_array_append_new(
            all, json_pack("{s:I, s:o}", "token", (json_int_t)token, "text",
                           json_text(text.len ? text.data : "")));
    }
    tokenizer_decode_end(&rest, &text);
    buf_release(&text);
    return all;
}

static void
print_lines(const struct dataset *d, const char *tokenizer, const json_t *first)
{
    char shown[STR_SHOWN];
    const json_t *one;
    size_t i;

    printf("%-11s %s (%s)\n", "data", str_show(shown, d->source), d->kind);
    printf("%-11s %zu for training, %zu for testing\n", "tokens",
           d->n_tokens[0], d->n_tokens[1]);
    printf("%-11s %s, %lld different tokens\n", "tokenizer", tokenizer,
           (long long)d->n_classes);
    if (*d->note)
        printf("%-11s %s\n", "note", d->note);
    printf("\nthe first tokens\n");
    json_array_foreach(first, i, one)
    {
        printf(
            "  %6lld \"%s\"\n",
            (long long)json_integer_value(json_object_get(one, "token")),
            str_show(shown, json_string_value(json_object_get(one, "text"))));
    }
}

int
shown_print_tokens(const struct dataset *d, bool as_json, struct err *err)
{
    const struct json_doc doc = {.name = d->source, .root = d->encoding};
    const struct jcur root = jcur_root(&doc),
                      stored = jcur_key(&root, "tokenizer");
    const char *type = json_string_value(json_object_get(stored.v, "type"));
    struct tokenizer *t = tokenizer_restore(&stored, err);
    json_t *first;

    if (!t)
        return -1;
    first = list_tokens(d, t);
    tokenizer_free(t);
    if (as_json)
        return print_json(
            json_pack("{s:o, s:s, s:I, s:I, s:s, s:I, s:o, s:o}", "data",
                      json_text(d->source), "type", d->kind, "training",
                      (json_int_t)d->n_tokens[0], "test",
                      (json_int_t)d->n_tokens[1], "tokenizer", type, "tokens",
                      (json_int_t)d->n_classes, "note", json_text(d->note),
                      "samples", first),
            2, err);
    print_lines(d, type, first);
    json_decref(first);
    return 0;
}
