/* SPDX-License-Identifier: Apache-2.0 */
/* Each byte of UTF-8 is a token. */
#include "base/buf.h"
#include "data/text/kind.h"
#include "data/text/spelling.h"

static int
init(struct tokenizer *t, const struct jcur *stored, struct err *err)
{
    (void)stored;
    (void)err;
    t->count = 256;
    return 0;
}

static int
encode(const struct tokenizer *t, struct token_stream *stream, const char *text,
       size_t n, bool is_last, size_t *used, struct buf *to, struct err *err)
{
    uint32_t *token = buf_grow(to, n * sizeof *token);

    (void)t;
    (void)stream;
    (void)is_last;
    if (!token)
        return buf_ok(to, err);
    for (size_t i = 0; i < n; i++)
        token[i] = (uint8_t)text[i];
    *used = n;
    return 0;
}

static void
spell(const struct tokenizer *t, uint32_t token, struct buf *to)
{
    (void)t;
    buf_u8(to, (uint8_t)token);
}

static uint32_t
get_character(const struct tokenizer *t, uint32_t token)
{
    (void)t;
    return spelling_of_byte((uint8_t)token);
}

static json_t *
describe(const struct tokenizer *t)
{
    json_t *level = json_pack("{s:s, s:b, s:b, s:b}", "type", "ByteLevel",
                              "add_prefix_space", false, "trim_offsets", false,
                              "use_regex", false);

    return json_pack("{s:s, s:[], s:O, s:o, s:o}", "version", "1.0",
                     "added_tokens", "pre_tokenizer", level, "decoder", level,
                     "model", tokenizer_describe_model(t, get_character));
}

const struct tokenizer_kind tokenizer_bytes = {
    .name = "bytes",
    .init = init,
    .describe = describe,
    .encode = encode,
    .spell = spell,
};
