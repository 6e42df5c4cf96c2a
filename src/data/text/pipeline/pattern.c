/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/pattern.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>
#include <unictype.h>

#define MAX_BYTES ((size_t)1 << 20)
/* Oniguruma's \s.  That of PCRE2 has U+180E besides. */
#define SPACES "\\t-\\r\\x{85}\\p{Z}"
/* Oniguruma's \w.  That of PCRE2 lacks marks, and has all kinds of numbers. */
#define WORD                                                                   \
    "\\p{L}\\p{M}\\p{Nd}\\p{Nl}\\p{Pc}\u24b6-\u24e9\U0001f130-\U0001f149"      \
    "\U0001f150-\U0001f169\U0001f170-\U0001f189"
/* Outside of a class it also has the numbers of Latin-1. */
#define WORD_NUMBERS "\u00b2\u00b3\u00b9\u00bc-\u00be"

struct pattern {
    pcre2_code *code;
};

struct pattern_search {
    pcre2_match_data *data;
};

static void
fail(int code, struct err *err)
{
    PCRE2_UCHAR text[128];

    pcre2_get_error_message(code, text, sizeof text);
    err_set(err, code == PCRE2_ERROR_NOMEMORY ? ERR_NOMEM : ERR_CONFIG,
            "regular expression: %s", (const char *)text);
}

/* Releases the expression. */
static struct pattern *
compile(struct buf *regex, struct err *err)
{
    struct pattern *p = mem_alloc(1, sizeof *p);
    uint32_t matches_empty = 0;
    PCRE2_SIZE at;
    int code;

    if (!p)
        err_nomem(err);
    else if (buf_ok(regex, err) == 0 &&
             !(p->code =
                   pcre2_compile((PCRE2_SPTR)regex->data, regex->len,
                                 PCRE2_UTF | PCRE2_UCP, &code, &at, NULL)))
        fail(code, err);
    buf_release(regex);
    if (p && p->code) {
        /* Where this fails, PCRE2 interprets the expression instead. */
        pcre2_jit_compile(p->code, PCRE2_JIT_COMPLETE | PCRE2_JIT_PARTIAL_HARD);
        pcre2_pattern_info(p->code, PCRE2_INFO_MATCHEMPTY, &matches_empty);
        if (!matches_empty)
            return p;
        err_set(err, ERR_CONFIG, "the expression matches an empty text");
    }
    pattern_free(p);
    return NULL;
}

/* ---- from Oniguruma to PCRE2 ----
 *
 * Each function returns the length of the construct at p if both libraries give
 * it the same meaning, else 0. */

static size_t
measure_escape(const char *p)
{
    size_t n;

    if (p[1] && (strchr("dDfnrt", p[1]) || ispunct((unsigned char)p[1])))
        return 2;
    if ((p[1] != 'p' && p[1] != 'P') || p[2] != '{' || !p[3] ||
        !strchr("CLMNPSZ", p[3]))
        return 0;
    n = islower((unsigned char)p[4]) ? 5 : 4; /* a general category: L, Lu */
    return p[n] == '}' ? n + 1 : 0;
}

static size_t
measure_group(const char *p)
{
    /* Oniguruma folds case further ("ß" is "ss"), so only the contractions of
     * English may ignore it. */
    static const char *const known[] = {"(?:",
                                        "(?=",
                                        "(?!",
                                        "(?>",
                                        "(?i:'s|'t|'re|'ve|'m|'ll|'d)",
                                        "(?i:[sdmt]|ll|ve|re)"};

    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (!strncmp(p, known[i], strlen(known[i])))
            return strlen(known[i]);
    return p[1] != '?' && p[1] != '*';
}

/* "{1,3}"; with "+" or "?" behind it, Oniguruma repeats the repetition. */
static size_t
measure_count(const char *p)
{
    size_t n = 1 + strspn(p + 1, "0123456789,");

    if (!isdigit((unsigned char)p[1]) || p[n] != '}')
        return 0;
    return p[n + 1] == '+' || p[n + 1] == '?' ? 0 : n + 1;
}

static size_t
measure(const char *p, bool is_in_class)
{
    if (*p == '\\')
        return measure_escape(p);
    if (is_in_class) /* Oniguruma nests and intersects classes */
        return *p != '[' && strncmp(p, "&&", 2) != 0;
    if (*p == '[')
        return p[1 + (p[1] == '^')] != ']';
    if (*p == '(')
        return measure_group(p);
    return *p == '{' ? measure_count(p) : *p != '^' && *p != '$';
}

/* Can the members of this class within a class simply join those around it? */
static bool
is_plain_class(const char *p)
{
    size_t n = 1;

    if (p[-1] == '-' || strchr("^:]-", p[1]))
        return false;
    while (p[n] && p[n] != '[' && p[n] != ']')
        n += p[n] == '\\' && p[n + 1] ? 2 : 1;
    return p[n] == ']' && p[n - 1] != '-' && p[n + 1] != '-';
}

/* ---- constructs that PCRE2 spells in another way ----
 *
 * Each function appends the construct at p and returns its length, or 0. */

static size_t
put_synonym(const char *p, bool is_in_class, struct buf *to)
{
    static const struct {
        const char *theirs, *outside, *inside; /* of a class; NULL: none */
    } synonyms[] = {
        {"\\s", "[" SPACES "]", SPACES},
        {"\\S", "[^" SPACES "]", NULL},
        {"\\w", "[" WORD_NUMBERS WORD "]", WORD},
        {"\\W", "[^" WORD_NUMBERS WORD "]", NULL},
        {"\\v", "\\x{b}", "\\x{b}"},
        {"\\z", "\\z", NULL},
        {"$", "(?=\\n|\\z)", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(synonyms); i++) {
        const size_t n = strlen(synonyms[i].theirs);
        const char *ours =
            is_in_class ? synonyms[i].inside : synonyms[i].outside;

        if (ours && !strncmp(p, synonyms[i].theirs, n)) {
            buf_adds(to, ours);
            return n;
        }
    }
    return 0;
}

/* "\u4e00", "\x{4e00}", and "\x7f".  Oniguruma takes "\x80" for a byte. */
static size_t
put_code(const char *p, struct buf *to)
{
    const char *digits;
    size_t n;

    if (p[0] != '\\' || (p[1] != 'u' && p[1] != 'x'))
        return 0;
    digits = p + (p[2] == '{' ? 3 : 2);
    n = strspn(digits, "0123456789abcdefABCDEF");
    if (p[1] == 'u' && p[2] != '{' && n >= 4)
        n = 4;
    else if (p[1] == 'x' && p[2] != '{' && n >= 2 && *digits < '8')
        n = 2;
    else if (p[1] == 'u' || p[2] != '{' || digits[n] != '}')
        return 0;
    buf_addf(to, "\\x{%.*s}", (int)n, digits);
    return (size_t)(digits - p) + n + (p[2] == '{');
}

/* "\p{Han}".  Without "sc:", PCRE2 adds the characters that a script shares
 * with others, such as its punctuation. */
static size_t
put_script(const char *p, struct buf *to)
{
    char name[32];
    size_t n;

    if (strncmp(p, "\\p{", 3) != 0 && strncmp(p, "\\P{", 3) != 0)
        return 0;
    n = strcspn(p + 3, "}");
    if (!p[3 + n] || !str_printf(name, sizeof name, "%.*s", (int)n, p + 3) ||
        !uc_script_byname(name))
        return 0;
    buf_addf(to, "%.3ssc:%s}", p, name);
    return n + 4;
}

/* "{1,3}+" is no possessive repetition to Oniguruma, but a repeated one. */
static size_t
put_repeated_count(const char *p, struct buf *to)
{
    size_t n = strlen("{1,");

    if (strncmp(p, "{1,", n) != 0 || p[n] == '0')
        return 0;
    n += strspn(p + n, "0123456789");
    if (strncmp(p + n, "}+", 2) != 0 || (p[n + 2] && strchr("+?*{", p[n + 2])))
        return 0;
    buf_adds(to, "+");
    return n + 2;
}

static size_t
put_construct(const char *p, bool is_in_class, struct buf *to)
{
    size_t n = put_synonym(p, is_in_class, to);

    if (n == 0)
        n = put_code(p, to);
    if (n == 0)
        n = put_script(p, to);
    if (n == 0 && !is_in_class)
        n = put_repeated_count(p, to);
    if (n == 0)
        buf_add(to, p, n = measure(p, is_in_class));
    return n;
}

struct pattern *
pattern_new(const char *regex, struct err *err)
{
    struct buf to = BUF_INIT(MAX_BYTES);
    unsigned depth = 0; /* of classes */
    char shown[64];
    size_t n;

    buf_adds(&to, "(*LF)");
    for (const char *p = regex; *p; p += n) {
        const bool is_inner = (depth == 1 && *p == '[' && is_plain_class(p)) ||
                              (depth == 2 && *p == ']');

        n = is_inner ? 1 : put_construct(p, depth > 0, &to);
        if (n == 0) {
            err_set(err, ERR_CONFIG,
                    "the regular expression is not supported from \"%s\" on",
                    str_escape(shown, sizeof shown, p, strnlen(p, 12)));
            buf_release(&to);
            return NULL;
        }
        depth += *p == '[';
        depth -= *p == ']' && depth > 0;
    }
    return compile(&to, err);
}

static int
longer_first(const void *a, const void *b)
{
    size_t n = strlen(*(const char *const *)a);
    size_t m = strlen(*(const char *const *)b);

    return (n < m) - (n > m);
}

struct pattern *
pattern_new_literals(const char *const *literal, size_t n, struct err *err)
{
    const char **sorted = mem_alloc(n, sizeof *sorted);
    struct buf to = BUF_INIT(MAX_BYTES);

    if (!sorted) {
        err_nomem(err);
        return NULL;
    }
    memcpy(sorted, literal, n * sizeof *sorted);
    qsort(sorted, n, sizeof *sorted, longer_first);
    for (size_t i = 0; i < n; i++) {
        buf_adds(&to, i ? "|" : "");
        for (const char *p = sorted[i]; *p; p++)
            buf_addf(&to, "%s%c", ispunct((unsigned char)*p) ? "\\" : "", *p);
    }
    mem_free(sorted);
    return compile(&to, err);
}

void
pattern_free(struct pattern *p)
{
    if (p)
        pcre2_code_free(p->code);
    mem_free(p);
}

/* ---- searching ---- */

struct pattern_search *
pattern_search_new(void)
{
    struct pattern_search *s = mem_alloc(1, sizeof *s);

    if (s && (s->data = pcre2_match_data_create(1, NULL)))
        return s;
    mem_free(s);
    return NULL;
}

void
pattern_search_free(struct pattern_search *s)
{
    if (s)
        pcre2_match_data_free(s->data);
    mem_free(s);
}

int
pattern_find(const struct pattern *p, struct pattern_search *s,
             const char *text, size_t n, bool is_last,
             struct pattern_match *match, struct err *err)
{
    int r = pcre2_match(p->code, (PCRE2_SPTR)text, n, 0,
                        PCRE2_NO_UTF_CHECK | (is_last ? 0 : PCRE2_PARTIAL_HARD),
                        s->data, NULL);
    const PCRE2_SIZE *found = pcre2_get_ovector_pointer(s->data);

    if (r >= 0) {
        *match = (struct pattern_match){found[0], found[1]};
    } else if (r == PCRE2_ERROR_PARTIAL) {
        *match = (struct pattern_match){found[0], found[0]};
    } else if (r == PCRE2_ERROR_NOMATCH) {
        *match = (struct pattern_match){n, n};
    } else {
        fail(r, err);
        return -1;
    }
    return 0;
}
