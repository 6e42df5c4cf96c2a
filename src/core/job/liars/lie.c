/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/liars/lie.h"

#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/number.h"
#include "core/speed/ranked.h"

#include <string.h>

#define MAX_FACTOR 1e30

static const struct form {
    const char *name;
    enum lie_kind kind;
    bool has_numbers;
} forms[] = {
    {"none", LIE_NONE, false},
    {"flip", LIE_FLIP, true},
    {"noise", LIE_NOISE, true},
    {"labels", LIE_LABELS, false},
};

/* Reads "(F)" or "(F,P)". */
static bool
parse_numbers(const char *p, size_t n, struct lie *l)
{
    const char *end, *comma;

    if (n < 2 || p[0] != '(' || p[n - 1] != ')')
        return false;
    end = p + n - 1;
    comma = memchr(p, ',', n);
    if (comma && !number_real(comma + 1, (size_t)(end - comma - 1),
                              NUMBER_SHARE, &l->share, NULL))
        return false;
    return number_real(p + 1, (size_t)((comma ? comma : end) - p - 1),
                       NUMBER_BARE, &l->factor, NULL) &&
           l->factor >= 0 && l->factor <= MAX_FACTOR && l->share >= 0 &&
           l->share <= 1;
}

static bool
parse_entry(const struct ranked *entry, struct lie *l)
{
    for (const struct form *f = forms; f < forms + ARRAY_LEN(forms); f++) {
        size_t n = strlen(f->name);

        if (entry->len < n || memcmp(entry->what, f->name, n) != 0)
            continue;
        *l = (struct lie){.kind = f->kind, .share = 1};
        return f->has_numbers
                   ? parse_numbers(entry->what + n, entry->len - n, l)
                   : entry->len == n;
    }
    return false;
}

int
lie_read(const char **text, const struct jcur *emulate, struct err *err)
{
    struct err why = ERR_INIT;
    const char *rest;
    struct ranked entry;
    struct jcur at;
    struct lie l;

    *text = NULL;
    if (emulate->v && jcur_str_or(emulate, "lie", text, err) != 0)
        return -1;
    if (!*text)
        return 0;
    rest = *text;
    at = jcur_key(emulate, "lie");
    while (ranked_next(&rest, &entry, &why) == 1)
        if (!entry.has_who || !parse_entry(&entry, &l))
            return jcur_fail(&at, err,
                             "\"%.*s\": expected RANK:flip(F,P), "
                             "RANK:noise(F,P), RANK:labels or RANK:none, with "
                             "a factor F from 0 to %g and an optional share P "
                             "from 0 to 1",
                             entry.len < 40 ? (int)entry.len : 40, entry.what,
                             MAX_FACTOR);
    return why.code == ERR_OK ? 0 : jcur_fail(&at, err, "%s", why.text);
}

struct lie
lie_find(const char *text, uint32_t rank)
{
    struct lie l = {.kind = LIE_NONE};
    struct ranked entry;

    while (text && ranked_next(&text, &entry, NULL) == 1)
        if (entry.first <= rank && rank <= entry.last)
            (void)parse_entry(&entry, &l);
    l.rank = rank;
    return l;
}

bool
lie_has_kind(const char *text, enum lie_kind kind)
{
    struct ranked entry;
    struct lie l;

    while (text && ranked_next(&text, &entry, NULL) == 1)
        if (parse_entry(&entry, &l) && l.kind == kind)
            return true;
    return false;
}
