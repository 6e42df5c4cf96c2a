/* SPDX-License-Identifier: Apache-2.0 */
/* The stages that cut a text; see steps.h. */
#include "data/text/pipeline/steps.h"
#include "data/text/utf8.h"

#include <string.h>
#include <unictype.h>

/* ---- at the matches of a pattern ---- */

static bool
joins(unsigned options, bool first_is_match, bool second_is_match)
{
    return options & (unsigned)SPLIT_JOINS_GAP_GAP
                         << (2 * first_is_match + second_is_match);
}

/* Passes on a match, or a gap.  p.is_last tells that the gap is complete. */
static int
pass_on(struct flow *f, struct piece p, bool is_found)
{
    const unsigned options = f->stage->options;
    const bool is_match = is_found != !!(options & SPLIT_INVERTS);
    const bool goes_on = !is_found && f->memory.is_in_gap;

    if (p.n == 0)
        return 0;
    if (!goes_on && !joins(options, f->memory.follows_match, is_match) &&
        flow_cut(f) != 0)
        return -1;
    f->memory.follows_match = is_match;
    f->memory.is_in_gap = !is_found;
    if (is_match && options & SPLIT_REMOVES) {
        flow_leave_out(f);
        return 0;
    }
    /* A part that is known to end here need not be copied. */
    p.is_last &=
        !joins(options, is_match, false) && !joins(options, is_match, true);
    return flow_give(f, p);
}

int
split_at_matches(struct flow *f, struct piece p, size_t *used)
{
    for (bool is_found = true; is_found && *used < p.n;) {
        const char *text = p.text + *used;
        struct pattern_match m;

        if (pattern_find(f->stage->pattern, f->passage->search, text,
                         p.n - *used, p.is_last, &m, f->passage->err) != 0)
            return -1;
        is_found = m.end > m.start;
        if (pass_on(f, (struct piece){text, m.start, is_found || p.is_last},
                    false) != 0 ||
            pass_on(f, (struct piece){text + m.start, m.end - m.start, true},
                    true) != 0)
            return -1;
        *used += m.end;
    }
    return p.is_last ? flow_cut(f) : 0;
}

/* ---- between scripts ---- */

#define LONG_VOWEL 0x30fc /* of both kinds of kana */
#define IDEOGRAPH  0x4e00

/* As in SentencePiece, Japanese is one script.  NULL: the character goes with
 * any script. */
static const uc_script_t *
find_script(uint32_t c)
{
    const uc_script_t *script = c == ' ' ? NULL : uc_script(c);

    return script && (c == LONG_VOWEL || !strcmp(script->name, "Hiragana") ||
                      !strcmp(script->name, "Katakana"))
               ? uc_script(IDEOGRAPH)
               : script;
}

/* As in `tokenizers`, what comes before the first script is left out. */
int
split_at_scripts(struct flow *f, struct piece p, size_t *used)
{
    const char *start = p.text, *end = p.text + p.n;

    for (const char *at = start, *next = at; at < end; at = next) {
        const uc_script_t *script = find_script(utf8_next(&next));

        if (!script && !f->memory.script) {
            flow_leave_out(f);
            start = next;
        } else if (script && script != f->memory.script) {
            const struct piece word = {start, (size_t)(at - start), true};

            if (flow_give(f, word) != 0)
                return -1;
            f->memory.script = script;
            start = at;
        }
    }
    *used = p.n;
    return flow_give(f,
                     (struct piece){start, (size_t)(end - start), p.is_last});
}
