/* SPDX-License-Identifier: Apache-2.0 */
#include "core/sum/prefixes.h"

#include "base/err.h"
#include "base/mem.h"

#include <string.h>

#define GROUP 256 /* tensors */

/* The totals lie behind the counts. */
static size_t
count_words(const struct segtab *t)
{
    return t->n + t->n / GROUP + 1;
}

int
prefixes_init(struct prefixes *p, const struct segtab *t, struct err *err)
{
    *p = (struct prefixes){
        .t = t, .count = mem_alloc(count_words(t), sizeof *p->count)};
    if (!p->count)
        return err_nomem(err);
    p->total = p->count + t->n;
    return 0;
}

void
prefixes_release(struct prefixes *p)
{
    mem_free(p->count);
}

void
prefixes_clear(struct prefixes *p)
{
    if (p->has_any)
        memset(p->count, 0, count_words(p->t) * sizeof *p->count);
    p->has_any = false;
}

void
prefixes_raise(struct prefixes *p, size_t tensor, uint64_t count)
{
    const struct segment *seg = &p->t->seg[tensor];
    size_t old = p->count[tensor];
    size_t end = count < seg->count ? (size_t)count : seg->count;

    if (end <= old)
        return;
    p->count[tensor] = end;
    p->total[tensor / GROUP] += end - old;
    p->has_any = true;
}

size_t
prefixes_find_ahead(const struct prefixes *p, const struct prefixes *behind,
                    size_t from)
{
    while (from < p->t->n && p->count[from] <= behind->count[from])
        from += p->total[from / GROUP] == behind->total[from / GROUP]
                    ? GROUP - from % GROUP
                    : 1;
    return from < p->t->n ? from : p->t->n;
}
