/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/alike.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/number.h"

#include <string.h>

#define MAX_KEY    1024 /* a longer word is its own key */
#define MAX_DIGITS 15   /* a double tells numbers of this length apart */

/* The key of a number has its bits as capital letters, which the keys of other
 * words do not contain. */
static struct table_cell
make_number_key(double v, char room[MAX_KEY])
{
    uint64_t bits = 0;

    if (v != 0) /* -0 is 0 */
        memcpy(&bits, &v, sizeof bits);
    for (int i = 0; i < 16; i++, bits >>= 4)
        room[i] = (char)('A' + (bits & 15));
    return (struct table_cell){room, 16};
}

/* True for the last byte of a capital letter of ASCII or Latin-1 in UTF-8. */
static bool
is_capital(const unsigned char *s, size_t i)
{
    return (s[i] >= 'A' && s[i] <= 'Z') ||
           (i > 0 && s[i - 1] == 0xc3 && s[i] < 0x9f && s[i] != 0x97);
}

static struct table_cell
make_key(const struct table_cell *c, char room[MAX_KEY])
{
    const unsigned char *s = (const unsigned char *)c->s;
    double v;

    if (c->n > MAX_KEY)
        return *c;
    if (c->n <= MAX_DIGITS && (number_quick(c->s, c->n, '.', &v) ||
                               number_quick(c->s, c->n, ',', &v)))
        return make_number_key(v, room);
    for (size_t i = 0; i < c->n; i++)
        room[i] = (char)(is_capital(s, i) ? s[i] | 0x20 : s[i]);
    return (struct table_cell){room, c->n};
}

int
alike_init(struct alike *a, const struct words *w, struct err *err)
{
    *a = (struct alike){.word = NULL};
    if (w->n == 0)
        return 0;
    a->word = mem_alloc(w->n, sizeof *a->word);
    if (!a->word)
        return err_nomem(err);
    for (size_t i = 0; i < w->n; i++) {
        struct table_cell word = {w->text[i], w->length[i]};
        char room[MAX_KEY];
        struct table_cell key = make_key(&word, room);
        size_t n_before = a->keys.n;
        int k = words_add(&a->keys, key.s, key.n, err);

        if (k < 0)
            return -1;
        a->word[k] = a->keys.n > n_before ? (int)i : ALIKE_SEVERAL;
    }
    return 0;
}

void
alike_release(struct alike *a)
{
    words_release(&a->keys);
    mem_free(a->word);
    a->word = NULL;
}

int
alike_find(const struct alike *a, const struct table_cell *c)
{
    char room[MAX_KEY];
    struct table_cell key = make_key(c, room);
    int k = words_find(&a->keys, key.s, key.n);

    return k < 0 ? ALIKE_NONE : a->word[k];
}
