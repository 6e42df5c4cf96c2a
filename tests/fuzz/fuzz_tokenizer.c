/* SPDX-License-Identifier: Apache-2.0 */
/* A stored tokenizer, a zero byte, and a text.  The tokens must exist, and be
 * the same when the text arrives byte by byte. */
#include "base/buf.h"
#include "base/err.h"
#include "base/text.h"
#include "data/text/tokenizer.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static void
expect(bool holds)
{
    if (!holds)
        abort();
}

static void
try_text(const struct tokenizer *t, const char *text, size_t n)
{
    struct buf whole = BUF_INIT(SIZE_MAX), pieces = BUF_INIT(SIZE_MAX);
    struct buf again = BUF_INIT(SIZE_MAX);
    struct token_stream stream = {0};
    struct token_rest rest = {0};
    size_t at = 0, used;
    int r = tokenizer_encode(t, &stream, text, n, true, &used, &whole, NULL);

    expect(r != 0 || used == n);
    expect(whole.len / sizeof(uint32_t) <= tokenizer_bound(t, n, 1));
    for (size_t end = 1; r == 0 && end <= n; end++, at += used)
        r = tokenizer_encode(t, &stream, text + at, end - at, end == n, &used,
                             &pieces, NULL);
    if (r == 0 && n > 0) {
        expect(at == n && pieces.len == whole.len &&
               (whole.len == 0 || !memcmp(pieces.data, whole.data, whole.len)));
        for (size_t i = 0; i < whole.len / sizeof(uint32_t); i++)
            expect(((uint32_t *)whole.data)[i] < tokenizer_get_count(t));
    }
    for (uint32_t token = 0; token <= tokenizer_get_count(t); token++)
        tokenizer_decode(t, token, &rest, &again);
    tokenizer_decode_end(&rest, &again);
    expect(again.bad || text_count_valid(again.data, again.len) == again.len);
    buf_release(&whole);
    buf_release(&pieces);
    buf_release(&again);
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    const char *all = (const char *)data;
    size_t n_json = n > 0 ? strnlen(all, n) : 0;
    struct err err = ERR_INIT;
    struct tokenizer *t;
    struct json_doc doc;
    struct jcur root;

    if (n_json == n || json_doc_parse(&doc, "stored", all, n_json, NULL) != 0)
        return 0;
    root = jcur_root(&doc);
    t = tokenizer_restore(&root, &err);
    json_doc_release(&doc);
    expect(!t == (err.code != ERR_OK));
    if (t)
        try_text(t, all + n_json + 1, n - n_json - 1);
    tokenizer_free(t);
    return 0;
}
