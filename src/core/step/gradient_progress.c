/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/gradient_progress.h"

#include "base/err.h"
#include "base/mem.h"

#include <string.h>

int
gradient_progress_init(struct gradient_progress *m, const struct segtab *t,
                       struct err *err)
{
    m->t = t;
    m->next = t->n;
    m->final = mem_alloc(t->n, sizeof *m->final);
    return m->final ? 0 : err_nomem(err);
}

void
gradient_progress_release(struct gradient_progress *m)
{
    mem_free(m->final);
    m->final = NULL;
}

void
gradient_progress_clear(struct gradient_progress *m)
{
    for (size_t i = 0; i < m->t->n; i++)
        m->final[i] = m->t->seg[i].frozen;
    m->next = m->t->n;
}

/* The gap behind a segment is always zero, so it is final with the segment. */
size_t
gradient_progress_rise(struct gradient_progress *m, size_t segment)
{
    m->final[segment] = true;
    while (m->next > 0 && m->final[m->next - 1])
        m->next--;
    return m->next == m->t->n ? 0 : m->t->n_floats - m->t->seg[m->next].offset;
}
