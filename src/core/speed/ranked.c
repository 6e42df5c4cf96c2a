/* SPDX-License-Identifier: Apache-2.0 */
#include "core/speed/ranked.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#include <string.h>

#define MAX_TEXT ((size_t)16 << 20)

/* Bytes before the first of `ends` outside parentheses, or before the end. */
static size_t
span(const char *p, const char *ends)
{
    size_t n = 0, depth = 0;

    for (; p[n]; n++) {
        if (depth == 0 && strchr(ends, p[n]))
            break;
        if (p[n] == '(')
            depth++;
        else if (p[n] == ')' && depth > 0)
            depth--;
    }
    return n;
}

/* Reads a rank in decimal digits. */
static bool
read_rank(const char *p, size_t n, uint32_t *rank)
{
    char digits[12];
    uint64_t v;

    if (!str_printf(digits, sizeof digits, "%.*s", (int)(n < 12 ? n : 12), p) ||
        !str_u64(digits, &v) || v >= UINT32_MAX)
        return false;
    *rank = (uint32_t)v;
    return true;
}

static bool
read_who(const char *p, size_t n, struct ranked *entry)
{
    const char *dash = memchr(p, '-', n);
    size_t left = dash ? (size_t)(dash - p) : n;

    if (n == 3 && !memcmp(p, "all", 3))
        return true;
    if (!read_rank(p, left, &entry->first))
        return false;
    entry->last = entry->first;
    return !dash || (read_rank(dash + 1, n - left - 1, &entry->last) &&
                     entry->first <= entry->last);
}

int
ranked_next(const char **at, struct ranked *entry, struct err *err)
{
    const char *p = *at;
    size_t n;

    if (!*p)
        return 0;
    n = span(p, ":;");
    *entry = (struct ranked){.has_who = p[n] == ':', .last = UINT32_MAX};
    if (entry->has_who) {
        if (!read_who(p, n, entry))
            return err_set(err, ERR_USAGE,
                           "at \"%.40s\": expected \"all\", a worker or a "
                           "range of workers before ':'",
                           p);
        p += n + 1;
    }
    entry->what = p;
    entry->len = span(p, ";");
    p += entry->len;
    *at = *p ? p + 1 : p;
    return 1;
}

int
ranked_check(const char *spec, uint32_t n, struct err *err)
{
    struct ranked r;

    while (spec && ranked_next(&spec, &r, NULL) == 1)
        if (r.last != UINT32_MAX && r.last >= n)
            return err_set(err, ERR_USAGE, "no worker %u among %u", r.last, n);
    return 0;
}

/* ---- choosing entries ---------------------------------------------------- */

/* An entry with its WHO, and its position in the new text. */
struct found {
    uint32_t first, last;
    const char *begin;
    size_t len;
    bool used;
    uint32_t at;
};

struct list {
    struct found *v;
    size_t n, cap;
};

struct ranked_index {
    uint32_t n;    /* ranks; at[n] is for all higher ones */
    uint32_t at[]; /* [n + 1]: position of the entry, plus 1; 0: none */
};

static int
add_entries(struct list *l, const char *spec, struct err *err)
{
    const char *begin = spec;
    struct ranked r;

    while (spec && ranked_next(&spec, &r, NULL) == 1) {
        if (l->n == l->cap) {
            size_t cap = l->cap ? 2 * l->cap : 16;
            struct found *v = mem_resize(l->v, l->cap, cap, sizeof *v);

            if (!v)
                return err_nomem(err);
            l->v = v;
            l->cap = cap;
        }
        l->v[l->n++] = (struct found){.first = r.first,
                                      .last = r.last,
                                      .begin = begin,
                                      .len = (size_t)(r.what + r.len - begin)};
        begin = spec;
    }
    return 0;
}

/* One more than the highest rank named, up to the limit of workers. */
static uint32_t
count_ranks(const struct list *l)
{
    uint32_t n = 0;

    for (size_t i = 0; i < l->n; i++)
        if (l->v[i].last < RANKED_MAX_WORKERS && l->v[i].last >= n)
            n = l->v[i].last + 1;
    return n;
}

/* The first rank, from r on, without an entry. */
static uint32_t
next_free(uint32_t *next, uint32_t r)
{
    while (next[r] != r)
        r = next[r] = next[next[r]];
    return r;
}

/* Assigns ranks to entries, from the last entry to the first: each gets its
 * ranks that are still free, so the time does not depend on the length of
 * ranges.  next: [x->n + 2], initially next[i] = i. */
static void
deal(const struct list *l, struct ranked_index *x, uint32_t *next)
{
    for (size_t i = l->n; i-- > 0;) {
        struct found *e = &l->v[i];
        bool is_open = e->last == UINT32_MAX;
        uint32_t last = is_open ? x->n : e->last;

        if (!is_open && e->last >= RANKED_MAX_WORKERS) {
            e->used = true; /* kept for the error: no such worker */
            continue;
        }
        for (uint32_t r = next_free(next, e->first); r <= last;
             r = next_free(next, r)) {
            x->at[r] = (uint32_t)i + 1;
            next[r] = r + 1;
            e->used = true;
        }
    }
}

static void
put_used(const struct list *l, struct buf *to)
{
    for (size_t i = 0; i < l->n; i++) {
        struct found *e = &l->v[i];

        if (!e->used)
            continue;
        if (to->len)
            buf_adds(to, ";");
        e->at = (uint32_t)to->len + 1;
        buf_add(to, e->begin, e->len);
    }
}

int
ranked_join(const char *old, const char *spec, char **text,
            struct ranked_index **index, struct err *err)
{
    struct buf b = BUF_INIT(MAX_TEXT);
    struct list l = {.v = NULL};
    struct ranked_index *x = NULL;
    uint32_t n = 0, *next = NULL;
    int r = -1;

    if (add_entries(&l, old, err) == 0 && add_entries(&l, spec, err) == 0) {
        n = count_ranks(&l);
        x = mem_alloc(1, sizeof *x + (n + 1) * sizeof *x->at);
        next = mem_alloc((size_t)n + 2, sizeof *next);
        if (!x || !next)
            err_nomem(err);
    }
    if (x && next) {
        x->n = n;
        for (uint32_t i = 0; i < n + 2; i++)
            next[i] = i;
        deal(&l, x, next);
        put_used(&l, &b);
        r = buf_ok(&b, err);
    }
    if (r == 0) {
        for (uint32_t i = 0; l.v && i <= n; i++)
            x->at[i] = x->at[i] ? l.v[x->at[i] - 1].at : 0;
        *text = buf_take(&b, NULL);
        *index = x;
        x = NULL;
    }
    buf_release(&b);
    mem_free(x);
    mem_free(next);
    mem_free(l.v);
    return r;
}

void
ranked_index_free(struct ranked_index *x)
{
    mem_free(x);
}

char *
ranked_find(const struct ranked_index *x, const char *text, uint32_t rank,
            struct err *err)
{
    uint32_t at = x ? x->at[rank < x->n ? rank : x->n] : 0;
    struct ranked r;
    char *what;

    if (at == 0)
        return NULL;
    text += at - 1;
    if (ranked_next(&text, &r, err) != 1)
        return NULL;
    what = mem_alloc(r.len + 1, 1);
    if (what)
        memcpy(what, r.what, r.len);
    else
        err_nomem(err);
    return what;
}
