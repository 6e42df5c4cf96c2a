/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/merge.h"

#include "base/err.h"
#include "base/mem.h"

#define NONE UINT32_MAX

struct merge {
    uint32_t left, right, result;
    uint32_t rank; /* from 1; 0: the slot is free */
};

/* A merge that applied at a position of the word when it was found. */
struct candidate {
    uint64_t order; /* rank << 32 | position: of equal ranks the left wins */
    uint32_t result;
};

struct word {
    const struct merges *merges;
    uint32_t *token; /* NONE: merged into a token to its left */
    struct {
        uint32_t before, next; /* positions, or NONE */
    } * link;
    struct candidate *heap;
    size_t n_candidates;
};

int
merges_init(struct merges *m, size_t n, struct err *err)
{
    size_t n_slots = 2;

    while (n_slots < 2 * n)
        n_slots *= 2;
    *m = (struct merges){mem_alloc(n_slots, sizeof *m->slot), n_slots - 1, 0};
    return m->slot ? 0 : err_nomem(err);
}

void
merges_release(struct merges *m)
{
    mem_free(m->slot);
}

/* The slot of the pair, or the free one where it belongs. */
static struct merge *
find(const struct merges *m, uint32_t left, uint32_t right)
{
    uint64_t hash = ((uint64_t)left << 32 | right) * 0x9e3779b97f4a7c15U;
    size_t i = (hash >> 32) & m->mask;

    while (m->slot[i].rank &&
           (m->slot[i].left != left || m->slot[i].right != right))
        i = (i + 1) & m->mask;
    return &m->slot[i];
}

void
merges_add(struct merges *m, uint32_t left, uint32_t right, uint32_t result)
{
    *find(m, left, right) = (struct merge){left, right, result, ++m->rank};
}

/* The merge of the token at a position with the next one, or NULL. */
static const struct merge *
find_at(const struct word *w, uint32_t at)
{
    const struct merge *m;

    if (at == NONE || w->token[at] == NONE || w->link[at].next == NONE)
        return NULL;
    m = find(w->merges, w->token[at], w->token[w->link[at].next]);
    return m->rank ? m : NULL;
}

static void
consider(struct word *w, uint32_t at)
{
    const struct merge *m = find_at(w, at);
    struct candidate c;
    size_t i;

    if (!m)
        return;
    c = (struct candidate){(uint64_t)m->rank << 32 | at, m->result};
    for (i = w->n_candidates++; i > 0 && w->heap[(i - 1) / 2].order > c.order;
         i = (i - 1) / 2)
        w->heap[i] = w->heap[(i - 1) / 2];
    w->heap[i] = c;
}

static struct candidate
take_best(struct word *w)
{
    struct candidate best = w->heap[0], last = w->heap[--w->n_candidates];
    size_t i = 0;

    for (size_t k = 1; k < w->n_candidates; i = k, k = 2 * k + 1) {
        k += k + 1 < w->n_candidates && w->heap[k + 1].order < w->heap[k].order;
        if (last.order <= w->heap[k].order)
            break;
        w->heap[i] = w->heap[k];
    }
    w->heap[i] = last;
    return best;
}

static void
merge_all(struct word *w, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        w->link[i].before = i > 0 ? i - 1 : NONE;
        w->link[i].next = i + 1 < n ? i + 1 : NONE;
        consider(w, i);
    }
    while (w->n_candidates > 0) {
        struct candidate c = take_best(w);
        uint32_t at = (uint32_t)c.order, gone = w->link[at].next;
        const struct merge *m = find_at(w, at);

        if (!m || m->result != c.result)
            continue; /* one of its tokens was merged meanwhile */
        w->token[at] = c.result;
        w->token[gone] = NONE;
        w->link[at].next = w->link[gone].next;
        if (w->link[at].next != NONE)
            w->link[w->link[at].next].before = at;
        consider(w, w->link[at].before);
        consider(w, at);
    }
}

int
merges_apply(const struct merges *m, uint32_t *token, size_t *n,
             struct err *err)
{
    struct word w = {.merges = m, .token = token};
    size_t kept = 0;
    bool has_room;

    if (*n >= NONE)
        return err_set(err, ERR_CONFIG, "the text has a word of 4 GiB");
    /* A merge takes one candidate and adds at most two. */
    w.heap = mem_alloc(2 * *n, sizeof *w.heap);
    w.link = mem_alloc(*n, sizeof *w.link);
    has_room = w.heap && w.link;
    if (has_room)
        merge_all(&w, (uint32_t)*n);
    mem_free(w.heap);
    mem_free(w.link);
    for (size_t i = 0; i < *n; i++)
        if (token[i] != NONE)
            token[kept++] = token[i];
    *n = kept;
    return has_room ? 0 : err_nomem(err);
}
