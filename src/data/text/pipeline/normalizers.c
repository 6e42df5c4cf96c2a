/* SPDX-License-Identifier: Apache-2.0 */
/* The "normalizer" of a tokenizer.json: the steps that change a text before it
 * is cut into words. */
#include "base/mem.h"
#include "base/text.h"
#include "data/text/pipeline/reader.h"
#include "data/text/pipeline/steps.h"
#include "data/text/utf8.h"

#include <stdlib.h>
#include <string.h>
#include <unicase.h>
#include <unictype.h>
#include <uninorm.h>

#define DOTTED_I  0x130 /* the only capital that becomes two characters */
#define DOT_ABOVE 0x307

/* Appends a stage that maps characters as Unicode says.  `growth` is its
 * largest factor in UTF-8, rounded up (UAX #15). */
static int
add_mapping(struct stages *all, struct stage s, unsigned growth,
            const struct jcur *at, struct err *err)
{
    if (growth > all->unicode_growth) {
        all->growth = all->growth / all->unicode_growth * growth;
        all->unicode_growth = growth;
    }
    return stages_add(all, s, at, err);
}

/* ---- Unicode's normal forms ---- */

static bool
is_ascii(char c)
{
    return (uint8_t)c < 0x80;
}

static void
put_in_form(uninorm_t form, const char *text, size_t n, struct buf *to)
{
    uint8_t *changed = u8_normalize(form, (const uint8_t *)text, n, NULL, &n);

    to->bad |= !changed;
    buf_add(to, changed, n);
    free(changed);
}

/* No form lets an ASCII character act on the text before it, so the text is
 * normalized in runs that begin with one. */
static int
take_form(struct flow *f, struct piece p, size_t *used)
{
    for (size_t end = 1; end <= p.n; *used = end++) {
        while (end < p.n && !is_ascii(p.text[end]))
            end++;
        if (end == p.n && !p.is_last)
            break;
        if (end - *used == 1)
            buf_u8(&f->out, (uint8_t)p.text[*used]);
        else
            put_in_form(f->stage->data, p.text + *used, end - *used, &f->out);
    }
    return flow_give_out(f, p.is_last);
}

static int
add_form(struct stages *all, uninorm_t form, const struct jcur *at,
         struct err *err)
{
    return add_mapping(all, (struct stage){.take = take_form, .data = form},
                       uninorm_is_compat_decomposing(form) ? 11 : 3, at, err);
}

static int
read_form(void *all, const struct jcur *at, struct err *err)
{
    const char *type = json_get_text(at->v, "type");

    if (strchr(type, 'K'))
        return add_form(all, strchr(type, 'C') ? UNINORM_NFKC : UNINORM_NFKD,
                        at, err);
    return add_form(all, strchr(type, 'C') ? UNINORM_NFC : UNINORM_NFD, at,
                    err);
}

/* ---- steps that look at one character at a time ---- */

static struct stage
each(void (*change)(uint32_t c, const struct stage *s, struct buf *to),
     unsigned options)
{
    return (struct stage){
        .take = rewrite_characters, .change = change, .options = options};
}

static void
lower_case(uint32_t c, const struct stage *s, struct buf *to)
{
    (void)s;
    text_put(to, uc_tolower(c));
    if (c == DOTTED_I)
        text_put(to, DOT_ABOVE);
}

static int
read_lowercase(void *all, const struct jcur *at, struct err *err)
{
    return add_mapping(all, each(lower_case, 0), 2, at, err);
}

/* The options are the general categories that are left out. */
static void
drop_categories(uint32_t c, const struct stage *s, struct buf *to)
{
    if (!uc_is_general_category_withtable(c, s->options))
        text_put(to, c);
}

static int
read_strip_accents(void *all, const struct jcur *at, struct err *err)
{
    return stages_add(all, each(drop_categories, UC_CATEGORY_MASK_M), at, err);
}

/* The rules of SentencePiece for neural machine translation. */
static void
clean_for_nmt(uint32_t c, const struct stage *s, struct buf *to)
{
    const bool is_space = c == '\t' || c == '\n' || c == '\f' || c == '\r' ||
                          c == 0x1680 || (c >= 0x200b && c <= 0x200f) ||
                          c == 0x2028 || c == 0x2029 || c == 0x2581 ||
                          c == 0xfeff || c == UTF8_REPLACEMENT;

    (void)s;
    if (is_space)
        buf_u8(to, ' ');
    else if (c == 0 || (c >= ' ' && c != 0x7f && c != 0x8f && c != 0x9f))
        text_put(to, c);
}

static int
read_nmt(void *all, const struct jcur *at, struct err *err)
{
    return stages_add(all, each(clean_for_nmt, 0), at, err);
}

/* ---- BERT ---- */

static void
clean_for_bert(uint32_t c, const struct stage *s, struct buf *to)
{
    if (c == '\t' || c == '\n' || c == '\r')
        c = ' ';
    if (c != UTF8_REPLACEMENT &&
        !uc_is_general_category_withtable(c, s->options))
        text_put(to, utf8_is_space(c) ? ' ' : c);
}

/* These are the ranges of `tokenizers`, which lack a few ideographs. */
static void
set_ideograph_apart(uint32_t c, const struct stage *s, struct buf *to)
{
    static const uint32_t range[][2] = {{0x3400, 0x4dbf},   {0x4e00, 0x9fff},
                                        {0xf900, 0xfaff},   {0x20000, 0x2a6df},
                                        {0x2a700, 0x2b81f}, {0x2b920, 0x2ceaf},
                                        {0x2f800, 0x2fa1f}};
    const char *around = "";

    (void)s;
    for (size_t i = 0; i < ARRAY_LEN(range) && c >= range[i][0]; i++)
        if (c <= range[i][1])
            around = " ";
    buf_adds(to, around);
    text_put(to, c);
    buf_adds(to, around);
}

static int
read_bert(void *all, const struct jcur *at, struct err *err)
{
    const unsigned controls =
        UC_CATEGORY_MASK_Cc | UC_CATEGORY_MASK_Cf | UC_CATEGORY_MASK_Co;
    const json_t *accents = jcur_key(at, "strip_accents").v;
    bool cleans = true, sets_apart = true, lowers = true;

    if (jcur_bool_or(at, "clean_text", &cleans, err) != 0 ||
        jcur_bool_or(at, "handle_chinese_chars", &sets_apart, err) != 0 ||
        jcur_bool_or(at, "lowercase", &lowers, err) != 0)
        return -1;
    if (cleans && stages_add(all, each(clean_for_bert, controls), at, err) != 0)
        return -1;
    stages_grow(all, sets_apart ? 2 : 1);
    if (sets_apart &&
        stages_add(all, each(set_ideograph_apart, 0), at, err) != 0)
        return -1;
    if ((json_is_boolean(accents) ? json_is_true(accents) : lowers) &&
        (add_form(all, UNINORM_NFD, at, err) != 0 ||
         stages_add(all, each(drop_categories, UC_CATEGORY_MASK_Mn), at, err) !=
             0))
        return -1;
    return lowers ? read_lowercase(all, at, err) : 0;
}

/* ---- the others ---- */

static int
read_byte_level(void *all, const struct jcur *at, struct err *err)
{
    stages_grow(all, 2);
    return stages_add(all, (struct stage){.take = rewrite_bytes}, at, err);
}

static int
read_prepend(void *all, const struct jcur *at, struct err *err)
{
    struct stage s = {.take = rewrite_start};

    if (reader_read_text(at, "prepend", &s.text, err) != 0)
        return -1;
    stages_grow(all, 1 + strlen(s.text));
    return stages_add(all, s, at, err);
}

static int
read_replace(void *all, const struct jcur *at, struct err *err)
{
    struct stage s = {.take = rewrite_matches};

    if (reader_read_text(at, "content", &s.text, err) != 0 ||
        !(s.pattern = reader_read_pattern(at, err)))
        return -1;
    stages_grow(all, strlen(s.text));
    return stages_add(all, s, at, err);
}

static int
read_strip(void *all, const struct jcur *at, struct err *err)
{
    struct stage s = {.take = rewrite_ends};
    bool left = true, right = true;

    if (jcur_bool_or(at, "strip_left", &left, err) != 0 ||
        jcur_bool_or(at, "strip_right", &right, err) != 0)
        return -1;
    s.options = (left ? ENDS_LEFT : 0) | (right ? ENDS_RIGHT : 0);
    return stages_add(all, s, at, err);
}

static const struct step_reader normalizers[] = {
    {"BertNormalizer", read_bert},
    {"ByteLevel", read_byte_level},
    {"Lowercase", read_lowercase},
    {"NFC", read_form},
    {"NFD", read_form},
    {"NFKC", read_form},
    {"NFKD", read_form},
    {"Nmt", read_nmt},
    {"Precompiled", precompiled_read},
    {"Prepend", read_prepend},
    {"Replace", read_replace},
    {"Strip", read_strip},
    {"StripAccents", read_strip_accents},
    {NULL, NULL},
};

int
normalizers_read(struct stages *all, const struct jcur *at, struct err *err)
{
    return reader_read_steps(normalizers, "normalizers", all, at, err);
}
