/* SPDX-License-Identifier: Apache-2.0 */
#include "core/sum/prefixes.h"

#include "base/err.h"
#include "base/mem.h"

#include <string.h>

int
prefixes_init(struct prefixes *p, const struct segtab *t, struct err *err)
{
    *p = (struct prefixes){.t = t, .count = mem_alloc(t->n, sizeof *p->count)};
    return p->count ? 0 : err_nomem(err);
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
        memset(p->count, 0, p->t->n * sizeof *p->count);
    p->has_any = false;
}

struct range
prefixes_raise(struct prefixes *p, size_t tensor, uint64_t count)
{
    const struct segment *seg = &p->t->seg[tensor];
    size_t old = p->count[tensor];
    size_t end = count < seg->count ? (size_t)count : seg->count;

    if (end <= old)
        return (struct range){0};
    p->count[tensor] = end;
    p->has_any = true;
    if (end == seg->count)
        end = segtab_get_span(p->t, tensor);
    return (struct range){seg->offset + old, end - old};
}
