/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/init_match.h"

#include "base/err.h"
#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

#define MAX_PREFIXES 32 /* more are not counted */

/* The segments in the order of their names. */
struct sorted {
    const struct segment **seg;
    size_t n;
    const struct segment *first; /* in the order of the network */
};

static int
by_name(const void *a, const void *b)
{
    const struct segment *const *x = a, *const *y = b;

    return strcmp((*x)->name, (*y)->name);
}

static int
compare_name(const void *name, const void *seg)
{
    const struct segment *const *s = seg;

    return strcmp(name, (*s)->name);
}

static const struct segment *
find(const struct sorted *s, const char *name)
{
    const struct segment **found =
        bsearch(name, s->seg, s->n, sizeof *s->seg, compare_name);

    return found ? *found : NULL;
}

struct prefix {
    const char *text;
    size_t len;
    size_t n;         /* names of segments that follow it */
    size_t n_fitting; /* those of them that have the right shape, too */
    bool has_first;   /* the first segment is one of these */
};

/* Counts the tensor x, whose name is `len` bytes and then that of `seg`. */
static void
count(struct prefix known[MAX_PREFIXES], size_t *n,
      const struct stored_tensor *x, size_t len, const struct segment *seg,
      bool is_first)
{
    bool fits = init_match_shape(seg, x);
    const char *text = x->name;
    size_t i = 0;

    while (i < *n &&
           (known[i].len != len || memcmp(known[i].text, text, len) != 0))
        i++;
    if (i == MAX_PREFIXES)
        return;
    if (i == *n)
        known[(*n)++] = (struct prefix){.text = text, .len = len};
    known[i].n++;
    known[i].n_fitting += fits;
    known[i].has_first |= fits && is_first;
}

/* A prefix that only some names have may be that of a block within another
 * network, whose layers are called like ours by chance. It counts only if the
 * beginning of our network or most of it is found behind it. */
static bool
is_credible(const struct prefix *p, size_t n_segments,
            const struct stored_tensor *file, size_t n)
{
    size_t i = 0;

    while (i < n && strncmp(file[i].name, p->text, p->len) == 0)
        i++;
    return i == n || p->has_first || 2 * p->n_fitting > n_segments;
}

/* Returns the prefix with which most names match; on a tie the shortest. */
static struct prefix
choose_prefix(const struct sorted *s, const struct stored_tensor *file,
              size_t n)
{
    struct prefix known[MAX_PREFIXES], best = {.text = ""};
    size_t n_known = 0;

    for (size_t i = 0; i < n; i++) {
        const char *rest = file[i].name;

        do {
            const char *dot = strchr(rest, '.');
            const struct segment *seg = find(s, rest);

            if (seg)
                count(known, &n_known, &file[i], (size_t)(rest - file[i].name),
                      seg, seg == s->first);
            rest = dot ? dot + 1 : NULL;
        } while (rest);
    }
    for (size_t i = 0; i < n_known; i++)
        if (is_credible(&known[i], s->n, file, n) &&
            (known[i].n > best.n ||
             (known[i].n == best.n && known[i].len < best.len)))
            best = known[i];
    return best;
}

int
init_match(const struct segtab *t, const struct stored_tensor *file, size_t n,
           const struct stored_tensor **of, struct err *err)
{
    struct sorted s = {mem_alloc(t->n, sizeof *s.seg), t->n, t->seg};
    struct prefix prefix;

    if (!s.seg)
        return err_nomem(err);
    for (size_t i = 0; i < t->n; i++) {
        s.seg[i] = &t->seg[i];
        of[i] = NULL;
    }
    qsort(s.seg, s.n, sizeof *s.seg, by_name);
    prefix = choose_prefix(&s, file, n);
    for (size_t i = 0; i < n; i++) {
        const struct segment *found;

        if (strncmp(file[i].name, prefix.text, prefix.len) != 0)
            continue;
        found = find(&s, file[i].name + prefix.len);
        if (found)
            of[found - t->seg] = &file[i];
    }
    mem_free(s.seg);
    return 0;
}

bool
init_match_shape(const struct segment *s, const struct stored_tensor *x)
{
    return x->n_dims == s->n_dims &&
           memcmp(x->dim, s->dim, (size_t)s->n_dims * sizeof *s->dim) == 0;
}

static size_t
layer_length(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot ? (size_t)(dot - name) : strlen(name);
}

size_t
init_match_layer(const struct segtab *t, size_t i, size_t *len)
{
    const char *name = t->seg[i].name;

    *len = layer_length(name);
    do
        i++;
    while (i < t->n && layer_length(t->seg[i].name) == *len &&
           memcmp(t->seg[i].name, name, *len) == 0);
    return i;
}
