/* SPDX-License-Identifier: Apache-2.0 */
#include "core/sum/narrow.h"

#include "base/err.h"
#include "base/mem.h"

enum codec_kind
narrow_get_type(const struct narrow_push *p, size_t tensor)
{
    return p->precision ? p->precision[tensor] : CODEC_NONE;
}

size_t
narrow_locate(const struct narrow_push *p, size_t tensor, size_t first)
{
    return p->at[tensor] +
           precision_count_bytes(narrow_get_type(p, tensor),
                                 first - p->t->seg[tensor].offset);
}

int
narrow_init(struct narrow_push *p, const struct segtab *t,
            const uint8_t *precision, struct err *err)
{
    *p = (struct narrow_push){t, precision, mem_alloc(t->n, sizeof *p->at)};
    if (!p->at)
        return err_nomem(err);
    for (size_t i = 1; i < t->n; i++)
        p->at[i] = narrow_locate(p, i - 1, t->seg[i].offset);
    return 0;
}

void
narrow_release(struct narrow_push *p)
{
    mem_free(p->at);
    p->at = NULL;
}
