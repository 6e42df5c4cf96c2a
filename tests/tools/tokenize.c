/* SPDX-License-Identifier: Apache-2.0 */
/* tokenize TOKENIZER BYTES: reads standard input that many bytes at a time, and
 * writes its tokens as numbers of 32 bits.
 * tokenize TOKENIZER decode: reads such tokens, and writes their text. */
#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"
#include "data/text/tokenizer.h"

#include <stdio.h>
#include <string.h>

static void
convert(const struct tokenizer *t, size_t step, struct err *err)
{
    struct buf text = BUF_INIT(SIZE_MAX), tokens = BUF_INIT(SIZE_MAX);
    struct token_stream stream = {0};
    size_t used;

    while (!feof(stdin) && !ferror(stdin) && buf_grow(&text, step)) {
        text.len -= step - fread(text.data + text.len - step, 1, step, stdin);
        buf_clear(&tokens);
        if (tokenizer_encode(t, &stream, text.data, text.len, feof(stdin),
                             &used, &tokens, err) != 0)
            break;
        if (tokens.len > 0)
            fwrite(tokens.data, 1, tokens.len, stdout);
        text.len -= used;
        memmove(text.data, text.data + used, text.len);
    }
    buf_ok(&text, err);
    token_stream_release(&stream);
    buf_release(&text);
    buf_release(&tokens);
}

static void
decode(const struct tokenizer *t, struct err *err)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    struct token_rest rest = {0};
    uint32_t token;

    while (fread(&token, sizeof token, 1, stdin) == 1)
        tokenizer_decode(t, token, &rest, &text);
    tokenizer_decode_end(&rest, &text);
    if (buf_ok(&text, err) == 0 && text.len > 0)
        fwrite(text.data, 1, text.len, stdout);
    buf_release(&text);
}

int
main(int argc, char **argv)
{
    struct err err = ERR_INIT;
    struct tokenizer *t;
    uint64_t step = 0;

    if (argc != 3 || (strcmp(argv[2], "decode") != 0 &&
                      (!str_u64(argv[2], &step) || step == 0))) {
        fputs("usage: tokenize TOKENIZER BYTES|decode\n", stderr);
        return ERR_USAGE;
    }
    t = tokenizer_open(argv[1], &err);
    if (t && step > 0)
        convert(t, step, &err);
    else if (t)
        decode(t, &err);
    tokenizer_free(t);
    if (err.code != ERR_OK)
        fprintf(stderr, "tokenize: %s\n", err.text);
    return (int)err.code;
}
