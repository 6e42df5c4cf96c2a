/* SPDX-License-Identifier: Apache-2.0 */
#include "base/hint.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/synonym.h"

#include <string.h>

#define MORE       ", ...)"
#define MAX_PLACES 3 /* named in one message */

/* Appends both, or returns false if that would leave no room for MORE. */
static bool
append(char to[HINT_CAP], const char *before, const char *text)
{
    size_t n = strlen(to);

    if (n + strlen(before) + strlen(text) + sizeof MORE > HINT_CAP)
        return false;
    return str_printf(to + n, HINT_CAP - n, "%s%s", before, text);
}

const char *
hint_find(const char *word, const char *const *names)
{
    for (const char *const *n = names; *n; n++)
        if (synonym_means(word, *n))
            return *n;
    return str_nearest(word, names);
}

const char *
hint_places(char to[HINT_CAP], const char *word, const char *own,
            const char *const *paths)
{
    int found = 0;

    to[0] = '\0';
    for (int nested = 0; nested <= 1 && !found; nested++)
        for (const char *const *p = paths; p && *p; p++) {
            const char *dot = strrchr(*p, '.');

            if ((dot != NULL) == nested && strcmp(own, *p) != 0 &&
                synonym_means(word, dot ? dot + 1 : *p) &&
                ++found <= MAX_PLACES)
                append(to, *to ? "\" or \"" : ", did you mean \"", *p);
        }
    if (found)
        append(to, "\"?", "");
    return to;
}

const char *
hint(char to[HINT_CAP], const char *word, const char *what,
     const char *const *names)
{
    const char *near = hint_find(word, names);

    to[0] = '\0';
    if (near && append(to, ", did you mean \"", near))
        append(to, "\"?", "");
    if (!names[0] || !append(to, " (", what) || !append(to, ": ", names[0]))
        return to;
    while (*++names)
        if (!append(to, ", ", *names)) {
            (void)str_printf(to + strlen(to), sizeof MORE, MORE);
            return to;
        }
    (void)str_printf(to + strlen(to), 2, ")");
    return to;
}

static const char *const *
row_at(const void *rows, size_t i, size_t size)
{
    return (const void *)((const char *)rows + i * size);
}

const void *
hint_find_row(const char *word, const char *what, const void *rows, size_t n,
              size_t size, struct err *err)
{
    char known[HINT_CAP], plural[40];
    const char **names;

    for (size_t i = 0; i < n; i++)
        if (strcmp(*row_at(rows, i, size), word) == 0)
            return row_at(rows, i, size);
    names = mem_alloc(n + 1, sizeof *names);
    for (size_t i = 0; names && i < n; i++)
        names[i] = *row_at(rows, i, size);
    (void)str_printf(plural, sizeof plural, "%ss", what);
    err_set(err, ERR_USAGE, "unknown %s \"%.100s\"%s", what, word,
            names ? hint(known, word, plural, names) : "");
    mem_free(names);
    return NULL;
}
