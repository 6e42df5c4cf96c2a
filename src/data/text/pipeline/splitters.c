/* SPDX-License-Identifier: Apache-2.0 */
/* The "pre_tokenizer" of a tokenizer.json: the steps that cut a text into
 * words. */
#include "base/str.h"
#include "base/text.h"
#include "data/text/pipeline/reader.h"
#include "data/text/pipeline/steps.h"

#include <string.h>

/* The words of GPT-2, which "ByteLevel" has built in. */
#define GPT2_WORDS                                                             \
    "'s|'t|'re|'ve|'m|'ll|'d| ?\\p{L}+| ?\\p{N}+| ?[^\\s\\p{L}\\p{N}]+|"       \
    "\\s+(?!\\S)|\\s+"

/* Unicode's \w (UTS #18) has the two joiners, which Oniguruma's lacks. */
#define WORD "[\\w\u200c\u200d]+"
/* The symbols of ASCII count as punctuation, too. */
#define PUNCTUATION "[\\p{P}$+<=>^`|~]"

#define MAX_LENGTH 1024 /* of the words of "FixedLength" */

/* Takes the pattern.  NULL: it could not be made, and `err` tells why. */
static int
add_split(struct stages *all, struct pattern *pattern, unsigned options,
          const struct jcur *at, struct err *err)
{
    const struct stage s = {
        .take = split_at_matches, .pattern = pattern, .options = options};

    return pattern ? stages_add(all, s, at, err) : -1;
}

static int
add_regex(struct stages *all, const char *regex, unsigned options,
          const struct jcur *at, struct err *err)
{
    return add_split(all, reader_compile(regex, at, err), options, at, err);
}

static int
add_literal(struct stages *all, const char *text, unsigned options,
            const struct jcur *at, struct err *err)
{
    return add_split(all, reader_compile_literals(&text, 1, at, err), options,
                     at, err);
}

/* Reads the keys "behavior" and "invert". */
static int
read_options(const struct jcur *at, unsigned *options, struct err *err)
{
    static const char *const names[] = {"Isolated",           "Removed",
                                        "MergedWithPrevious", "MergedWithNext",
                                        "Contiguous",         NULL};
    static const unsigned of_name[] = {
        0, SPLIT_REMOVES, SPLIT_JOINS_GAP_MATCH, SPLIT_JOINS_MATCH_GAP,
        SPLIT_JOINS_GAP_GAP | SPLIT_JOINS_MATCH_MATCH};
    bool inverts = false;
    int k = 0;

    if (jcur_enum_or(at, "behavior", names, &k, err) != 0 ||
        jcur_bool_or(at, "invert", &inverts, err) != 0)
        return -1;
    *options = of_name[k] | (inverts ? SPLIT_INVERTS : 0);
    return 0;
}

/* ---- steps that only cut ---- */

static int
read_split(void *all, const struct jcur *at, struct err *err)
{
    unsigned options;

    return read_options(at, &options, err) == 0
               ? add_split(all, reader_read_pattern(at, err), options, at, err)
               : -1;
}

static int
read_delimiter(void *all, const struct jcur *at, struct err *err)
{
    const char *text;

    return reader_read_character(at, "delimiter", &text, err) == 0
               ? add_literal(all, text, SPLIT_REMOVES, at, err)
               : -1;
}

static int
read_digits(void *all, const struct jcur *at, struct err *err)
{
    const bool is_each = json_is_true(jcur_key(at, "individual_digits").v);

    return add_regex(all, is_each ? "\\p{N}" : "\\p{N}+", 0, at, err);
}

static int
read_fixed_length(void *all, const struct jcur *at, struct err *err)
{
    int64_t length = 5;
    char regex[32];

    if (jcur_int_or(at, "length", 1, MAX_LENGTH, &length, err) != 0)
        return -1;
    str_printf(regex, sizeof regex, "[\\d\\D]{%d}", (int)length);
    return add_regex(all, regex, 0, at, err);
}

static int
read_punctuation(void *all, const struct jcur *at, struct err *err)
{
    unsigned options;

    return read_options(at, &options, err) == 0
               ? add_regex(all, PUNCTUATION, options, at, err)
               : -1;
}

static int
read_whitespace_split(void *all, const struct jcur *at, struct err *err)
{
    return add_regex(all, "\\s", SPLIT_REMOVES, at, err);
}

static int
read_whitespace(void *all, const struct jcur *at, struct err *err)
{
    return read_whitespace_split(all, at, err) == 0
               ? add_regex(all, WORD, 0, at, err)
               : -1;
}

static int
read_bert(void *all, const struct jcur *at, struct err *err)
{
    return read_whitespace_split(all, at, err) == 0
               ? add_regex(all, PUNCTUATION, 0, at, err)
               : -1;
}

static int
read_scripts(void *all, const struct jcur *at, struct err *err)
{
    return stages_add(all, (struct stage){.take = split_at_scripts}, at, err);
}

/* ---- steps that also change characters ---- */

/* Puts a character before each part that does not begin with it.  A part may be
 * a single byte. */
static int
add_start(struct stages *all, const char *character, unsigned options,
          const struct jcur *at, struct err *err)
{
    const struct stage s = {.take = rewrite_start,
                            .text = character,
                            .options = START_ONCE | options};

    stages_grow(all, 2);
    return stages_add(all, s, at, err);
}

static int
read_byte_level(void *all, const struct jcur *at, struct err *err)
{
    bool adds_space = false, splits = true;

    if (jcur_bool_or(at, "add_prefix_space", &adds_space, err) != 0 ||
        jcur_bool_or(at, "use_regex", &splits, err) != 0 ||
        (adds_space && add_start(all, " ", 0, at, err) != 0) ||
        (splits && add_regex(all, GPT2_WORDS, 0, at, err) != 0))
        return -1;
    return rewrite_add_bytes(all, at, err);
}

static void
mark_space(uint32_t c, const struct stage *s, struct buf *to)
{
    if (c == ' ')
        buf_adds(to, s->text);
    else
        text_put(to, c);
}

static int
read_metaspace(void *to, const struct jcur *at, struct err *err)
{
    const char *scheme = json_get_text(at->v, "prepend_scheme");
    const unsigned where = strcmp(scheme, "first") ? 0 : START_OF_TEXT;
    struct stage s = {.take = rewrite_characters, .change = mark_space};
    struct stages *all = to;
    bool splits = true;

    if (reader_read_character(at, "replacement", &s.text, err) != 0 ||
        jcur_bool_or(at, "split", &splits, err) != 0)
        return -1;
    all->width *= strlen(s.text);
    if (stages_add(all, s, at, err) != 0 ||
        (reader_prepends(at) && add_start(all, s.text, where, at, err) != 0))
        return -1;
    return splits ? add_literal(all, s.text, SPLIT_JOINS_MATCH_GAP, at, err)
                  : 0;
}

static const struct step_reader splitters[] = {
    {"BertPreTokenizer", read_bert},
    {"ByteLevel", read_byte_level},
    {"CharDelimiterSplit", read_delimiter},
    {"Digits", read_digits},
    {"FixedLength", read_fixed_length},
    {"Metaspace", read_metaspace},
    {"Punctuation", read_punctuation},
    {"Split", read_split},
    {"UnicodeScripts", read_scripts},
    {"Whitespace", read_whitespace},
    {"WhitespaceSplit", read_whitespace_split},
    {NULL, NULL},
};

int
splitters_read(struct stages *all, const struct jcur *at, struct err *err)
{
    return reader_read_steps(splitters, "pretokenizers", all, at, err);
}
