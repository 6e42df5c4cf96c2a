/* SPDX-License-Identifier: Apache-2.0 */
/* Splits the line as the user typed it.  The words of bash itself do not
 * help: bash also splits at ':' and '=', and leaves quotes in. */
#include "base/mem.h"
#include "cmd/complete/complete.h"

#include <string.h>

static bool
is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\n';
}

/* Appends an empty word with room for `cap` bytes. */
static char *
add_word(struct complete_line *l, size_t cap)
{
    char **v = mem_resize(l->word, l->n, l->n + 1, sizeof *v);

    if (!v)
        return NULL;
    l->word = v;
    v[l->n] = mem_alloc(cap, 1);
    return v[l->n] ? v[l->n++] : NULL;
}

/* True if the backslash at `at` escapes nothing. */
static bool
is_plain(const char *at, char quote)
{
    return !at[1] || quote == '\'' ||
           (quote == '"' && !strchr("$`\"\\", at[1]));
}

/* Copies a word without its quotes and returns its end.  *head: how many
 * bytes of it come from before `mark`. */
static const char *
read_word(const char *at, const char *mark, char *to, size_t *head)
{
    size_t n = 0;
    char quote = '\0';

    for (*head = 0; *at && (quote || !is_space(*at)); at++) {
        if (at == mark)
            *head = n;
        if (*at == quote) {
            quote = '\0';
        } else if (!quote && (*at == '"' || *at == '\'')) {
            quote = *at;
        } else {
            if (*at == '\\' && !is_plain(at, quote))
                at++;
            to[n++] = *at;
        }
    }
    if (at == mark)
        *head = n;
    return at;
}

bool
complete_line_read(struct complete_line *l, const char *line, const char *text)
{
    size_t n = strlen(line), tail = strlen(text);
    const char *mark = line + (tail < n ? n - tail : 0), *at = line;
    bool more = true;

    *l = (struct complete_line){0};
    while (more) {
        char *word;

        while (is_space(*at))
            at++;
        word = add_word(l, n + 1);
        if (!word) {
            complete_line_release(l);
            return false;
        }
        at = read_word(at, mark, word, &l->head);
        more = *at != '\0'; /* a space: a word follows, perhaps an empty one */
    }
    return true;
}

void
complete_line_release(struct complete_line *l)
{
    for (size_t i = 0; i < l->n; i++)
        mem_free(l->word[i]);
    mem_free(l->word);
    *l = (struct complete_line){0};
}
