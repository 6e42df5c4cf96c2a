/* SPDX-License-Identifier: Apache-2.0 */
/* The byte-level BPE of a tokenizer.json; private to text/.
 *
 * A text passes through stages.  Each cuts it before and behind the matches of
 * its pattern and hands the parts to the next stage.  What leaves the last one
 * is a word, whose bytes are merged into tokens. */
#ifndef EBSP_DATA_TEXT_BPE_H
#define EBSP_DATA_TEXT_BPE_H

#include "base/json.h"
#include "data/text/merge.h"

#define BPE_MAX_STAGES 16
#define BPE_NO_TOKEN   UINT32_MAX

struct bpe_stage {
    struct pattern *pattern;
    bool finds_added; /* a match is an added token, which is not cut further */
};

struct bpe {
    json_t *file;  /* all of the tokenizer.json */
    json_t *vocab; /* in `file`: spelling (see below) -> token */
    json_t *added; /* text -> token, for those like "<|endoftext|>" */
    struct bpe_token {
        const char *text; /* in `file` */
        bool is_added;    /* else `text` is a spelling */
    } * token;
    uint32_t count;
    uint32_t of_byte[256]; /* or BPE_NO_TOKEN */
    struct merges merges;
    bool ignores_merges; /* for a word that is a token as a whole */
    struct bpe_stage stage[BPE_MAX_STAGES];
    size_t n_stages;
};

/* `b` is all zeros before, and must be released after an error, too. */
int bpe_read(struct bpe *b, const struct jcur *file, struct err *err);
void bpe_release(struct bpe *b);

/* The vocabulary spells each byte as a printable character: as in Latin-1 where
 * that is one, and the other bytes in their order from U+0100 on. */
static inline uint32_t
bpe_spell_byte(uint8_t byte)
{
    if (byte <= 0x20)
        return 0x100U + byte;
    if (byte >= 0x7f && byte <= 0xa0)
        return 0x121U + byte - 0x7f;
    return byte == 0xad ? 0x143 : byte;
}

/* The byte that a character spells, or -1. */
static inline int
bpe_read_byte(uint32_t c)
{
    uint32_t byte = c < 0x100   ? c
                    : c < 0x121 ? c - 0x100
                    : c < 0x143 ? c - 0x121 + 0x7f
                                : 0xad;

    return bpe_spell_byte((uint8_t)byte) == c ? (int)byte : -1;
}

#endif
