/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/caseless.h"

#include "base/err.h"
#include "base/str.h"
#include "data/table/value.h"

#include <unicase.h>

#define MAX_FOLDED 1024             /* bytes; a longer word stays as it is */
#define ROOM       (3 * MAX_FOLDED) /* Unicode at most triples a text */

/* Without a language, the folding is the same in every locale. */
static struct table_cell
fold(const struct table_cell *cell, char room[ROOM])
{
    size_t n = ROOM;

    if (cell->n > MAX_FOLDED || value_is_absent(cell, false) ||
        !u8_casefold((const uint8_t *)cell->s, cell->n, NULL, NULL,
                     (uint8_t *)room, &n))
        return *cell;
    return (struct table_cell){room, n};
}

static int
add_folded(struct caseless *c, const struct table_cell *cell, struct err *err)
{
    char room[ROOM];
    const struct table_cell key = fold(cell, room);

    return words_add(&c->folded, key.s, key.n, err) < 0 ? -1 : 0;
}

void
caseless_release(struct caseless *c)
{
    words_release(&c->folded);
}

int
caseless_index(struct caseless *c, const struct words *w, struct err *err)
{
    if (!c->is_on)
        return 0;
    words_release(&c->folded);
    for (size_t i = 0; i < w->n; i++)
        if (add_folded(c, &(struct table_cell){w->text[i], w->length[i]},
                       err) != 0)
            return -1;
    return c->folded.n == w->n
               ? 0
               : err_set(err, ERR_CONFIG,
                         "two words of a column differ only in letter case");
}

int
caseless_find(struct caseless *c, const struct words *w,
              const struct table_cell *cell)
{
    int i = words_find(w, cell->s, cell->n);
    char room[ROOM];
    struct table_cell key;

    if (i >= 0 || !c->is_on)
        return i;
    key = fold(cell, room);
    i = words_find(&c->folded, key.s, key.n);
    if (i >= 0 && !*c->cell) {
        str_escape(c->cell, sizeof c->cell, cell->s, cell->n);
        str_escape(c->word, sizeof c->word, w->text[i], w->length[i]);
    }
    return i;
}

int
caseless_add(struct caseless *c, struct words *w, const struct table_cell *cell,
             struct err *err)
{
    const int found = caseless_find(c, w, cell);

    if (found >= 0)
        return found;
    if (c->is_on && add_folded(c, cell, err) != 0)
        return -1;
    return words_add(w, cell->s, cell->n, err);
}

const char *
caseless_tell(const struct caseless *c, char to[CASELESS_NOTE_CHARS])
{
    if (!*c->cell)
        return NULL;
    (void)str_printf(to, CASELESS_NOTE_CHARS,
                     "letter case does not matter, so \"%s\" counts as \"%s\"",
                     c->cell, c->word);
    return to;
}
