/* SPDX-License-Identifier: Apache-2.0 */
/* WordLevel: each word is one token. */
#include "data/text/pipeline/model.h"

static int
encode(const struct token_model *m, struct word *w, struct buf *to,
       struct err *err)
{
    const uint32_t token = token_model_find(m, w, w->text, w->n);

    if (token == TOKEN_NONE && !w->key->bad)
        return token_model_put_unknown(m, w->text, w->n, to, err);
    buf_add(to, &token, sizeof token);
    return 0;
}

const struct token_model_type token_model_word_level = {
    .name = "WordLevel",
    .stored = "wordlevel",
    .encode = encode,
};
