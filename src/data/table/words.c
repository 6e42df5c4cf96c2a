/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/words.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#include <stdlib.h>
#include <string.h>

/* FNV-1a */
uint64_t
words_hash(const char *s, size_t n)
{
    uint64_t h = UINT64_C(0xcbf29ce484222325);

    for (size_t i = 0; i < n; i++)
        h = (h ^ (unsigned char)s[i]) * UINT64_C(0x100000001b3);
    return h ^ h >> 32;
}

void
words_release(struct words *w)
{
    for (size_t i = 0; i < w->n; i++)
        mem_free(w->text[i]);
    mem_free(w->text);
    mem_free(w->length);
    mem_free(w->slot);
    *w = (struct words){.n = 0};
}

/* Where the word is or belongs; there is a free slot. */
static uint32_t *
find_slot(const struct words *w, const char *s, size_t n)
{
    for (size_t i = (size_t)words_hash(s, n);; i++) {
        uint32_t *slot = &w->slot[i & (w->n_slots - 1)];

        if (*slot == 0 ||
            (w->length[*slot - 1] == n && !memcmp(w->text[*slot - 1], s, n)))
            return slot;
    }
}

int
words_find(const struct words *w, const char *s, size_t n)
{
    return w->n_slots ? (int)*find_slot(w, s, n) - 1 : -1;
}

static void
fill_slots(struct words *w)
{
    memset(w->slot, 0, w->n_slots * sizeof *w->slot);
    for (size_t i = 0; i < w->n; i++)
        w->length[i] = (uint32_t)strlen(w->text[i]);
    for (size_t i = 0; i < w->n; i++)
        *find_slot(w, w->text[i], w->length[i]) = (uint32_t)i + 1;
}

static int
grow(struct words *w, struct err *err)
{
    size_t cap = w->cap ? 2 * w->cap : 16;
    char **text = mem_resize(w->text, w->cap, cap, sizeof *text);
    uint32_t *slot, *length;

    if (!text)
        return err_nomem(err);
    w->text = text;
    length = mem_resize(w->length, w->cap, cap, sizeof *length);
    if (!length)
        return err_nomem(err);
    w->length = length;
    w->cap = cap;
    slot = mem_alloc(2 * cap, sizeof *slot);
    if (!slot)
        return err_nomem(err);
    mem_free(w->slot);
    w->slot = slot;
    w->n_slots = 2 * cap;
    fill_slots(w);
    return 0;
}

int
words_add(struct words *w, const char *s, size_t n, struct err *err)
{
    int found = words_find(w, s, n);

    if (found >= 0)
        return found;
    if (w->n == w->cap && grow(w, err) != 0)
        return -1;
    w->text[w->n] = mem_printf("%.*s", (int)n, s);
    if (!w->text[w->n])
        return err_nomem(err);
    w->length[w->n] = (uint32_t)n;
    *find_slot(w, s, n) = (uint32_t)++w->n;
    return (int)w->n - 1;
}

static int
compare_bytes(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static int
compare_values(const void *a, const void *b)
{
    int64_t x, y;

    if (!str_i64(*(char *const *)a, &x) || !str_i64(*(char *const *)b, &y))
        return compare_bytes(a, b);
    return x < y ? -1 : x > y;
}

void
words_sort(struct words *w, int by_value)
{
    if (w->n == 0)
        return;
    qsort(w->text, w->n, sizeof *w->text,
          by_value ? compare_values : compare_bytes);
    fill_slots(w);
}
