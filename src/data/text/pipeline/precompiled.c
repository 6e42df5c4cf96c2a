/* SPDX-License-Identifier: Apache-2.0 */
/* The normalizer "Precompiled", which tokenizers from SentencePiece have, such
 * as T5's.  Its rules are bytes in base64: the size of a trie, that trie as a
 * double array of the library darts-clone, and the replacements that its
 * leaves point to, each ended by a zero byte. */
#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"
#include "data/text/pipeline/steps.h"
#include "data/text/utf8.h"

#include <openssl/evp.h>
#include <string.h>
#include <unigbrk.h>

#define KEY "precompiled_charsmap"
/* `tokenizers` looks a longer grapheme up character by character. */
#define MAX_GRAPHEME 5

struct rules {
    size_t n_units; /* of 32 bits, in the trie */
    const char *replacements;
    size_t n_replacing; /* their bytes */
    uint8_t byte[];     /* all of the rules, and a zero */
};

static uint32_t
get_word(const uint8_t *p)
{
    return p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 |
           (uint32_t)p[3] << 24;
}

/* A place outside the trie has a unit that matches no byte. */
static uint32_t
get_unit(const struct rules *r, uint32_t at)
{
    return at < r->n_units ? get_word(r->byte + 4 + 4 * (size_t)at)
                           : UINT32_MAX;
}

static uint32_t
get_offset(uint32_t unit)
{
    return unit >> 10 << (unit & 0x200 ? 8 : 0);
}

/* Returns the replacement for the shortest start of the text that has one, or
 * NULL.  `tokenizers` puts it in the place of the whole text. */
static const char *
find(const struct rules *r, const char *text, size_t n)
{
    uint32_t at = get_offset(get_unit(r, 0));

    for (size_t i = 0; i < n && text[i]; i++) {
        const uint32_t unit = get_unit(r, at ^= (uint8_t)text[i]);

        if ((unit & 0x800000ff) != (uint8_t)text[i])
            break;
        at ^= get_offset(unit);
        if (unit & 0x100) {
            at = get_unit(r, at) & 0x7fffffff;
            /* A damaged leaf must not give a part of a character. */
            return at < r->n_replacing && (r->replacements[at] & 0xc0) != 0x80
                       ? r->replacements + at
                       : NULL;
        }
    }
    return NULL;
}

/* Appends what becomes of one grapheme. */
static void
replace(struct flow *f, const char *text, size_t n)
{
    const struct rules *r = f->stage->table;
    const char *other = n <= MAX_GRAPHEME ? find(r, text, n) : NULL;

    for (size_t at = 0, length = n; at < n; at += length, other = NULL) {
        if (!other) {
            length = utf8_get_length(text[at]);
            other = find(r, text + at, length);
        }
        buf_add(&f->out, other ? other : text + at,
                other ? strlen(other) : length);
        if (f->out.len == 0)
            flow_leave_out(f);
    }
}

/* The rules for pairs of characters suffice: those that look further back
 * concern only graphemes that are too long to be looked up. */
static size_t
measure_grapheme(const char *text, size_t n)
{
    const char *at = text, *end;
    uint32_t before = utf8_next(&at);

    while ((end = at) < text + n) {
        const uint32_t c = utf8_next(&at);

        if (uc_is_grapheme_break(before, c))
            break;
        before = c;
    }
    return (size_t)(end - text);
}

static int
take(struct flow *f, struct piece p, size_t *used)
{
    while (*used < p.n) {
        const size_t n = measure_grapheme(p.text + *used, p.n - *used);

        if (*used + n == p.n && !p.is_last)
            break;
        replace(f, p.text + *used, n);
        *used += n;
    }
    return flow_give_out(f, p.is_last);
}

/* OpenSSL decodes the padding of base64 as zero bytes, which are empty
 * replacements. */
static bool
parse(struct rules *r, const char *base64)
{
    const int got = EVP_DecodeBlock(r->byte, (const unsigned char *)base64,
                                    (int)strlen(base64));
    const size_t n = got > 0 ? (size_t)got : 0;
    const size_t n_trie = n > 4 ? get_word(r->byte) : 0;

    if (n_trie == 0 || n_trie > n - 4)
        return false;
    r->n_units = n_trie / 4;
    r->replacements = (const char *)r->byte + 4 + n_trie;
    r->n_replacing = n - 4 - n_trie;
    return text_count_valid(r->replacements, r->n_replacing) == r->n_replacing;
}

int
precompiled_read(void *all, const struct jcur *at, struct err *err)
{
    const char *base64;
    struct rules *r;
    size_t longest = 0;

    if (jcur_str(at, KEY, &base64, err) != 0)
        return -1;
    if (!(r = mem_alloc(1, sizeof *r + strlen(base64) + 1)))
        return err_nomem(err);
    if (!parse(r, base64)) {
        mem_free(r);
        return jcur_fail(at, err, "its \"" KEY "\" is damaged");
    }
    for (size_t i = 0, n; i < r->n_replacing; i += n + 1)
        if ((n = strlen(r->replacements + i)) > longest)
            longest = n;
    stages_grow(all, longest);
    return stages_add(all, (struct stage){.take = take, .table = r}, at, err);
}
