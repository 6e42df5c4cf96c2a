/* SPDX-License-Identifier: Apache-2.0 */
/* "freeze" of a job: the layers whose parameters stay as they are.  A number
 * counts layers with parameters, as a slice in Python does: 3 are the first
 * three, -1 all but the last.  Names may be patterns. */
#include "base/err.h"
#include "base/hint.h"
#include "base/json.h"
#include "base/mem.h"
#include "nn/layer.h"

#include <fnmatch.h>
#include <string.h>

static void
freeze_layer(struct graph *g, struct layer *l)
{
    l->frozen = l->n_seg > 0;
    for (size_t i = l->seg; i < l->seg + l->n_seg; i++)
        g->segments.seg[i].frozen = true;
}

static int
freeze_number(struct graph *g, const struct jcur *at, struct err *err)
{
    json_int_t wanted = json_get_whole(at->v), n = 0;

    for (size_t i = 0; i < g->n; i++)
        n += g->layer[i].n_seg > 0;
    if (wanted >= n || wanted <= -n)
        return jcur_fail(at, err,
                         "expected a number from %lld to %lld, got %lld: %lld "
                         "layers have parameters, and one must be trained",
                         (long long)(1 - n), (long long)(n - 1),
                         (long long)wanted, (long long)n);
    if (wanted < 0)
        wanted += n;
    for (size_t i = 0; i < g->n && wanted > 0; i++)
        if (g->layer[i].n_seg > 0) {
            freeze_layer(g, &g->layer[i]);
            wanted--;
        }
    return 0;
}

static int
refuse_name(const struct graph *g, const struct jcur *at, const char *name,
            struct err *err)
{
    const char *names[64] = {NULL};
    char known[HINT_CAP];
    size_t n = 0;

    for (size_t i = 0; i < g->n && n + 1 < ARRAY_LEN(names); i++)
        if (g->layer[i].n_seg > 0)
            names[n++] = g->layer[i].name;
    return jcur_fail(at, err, "no layer is called \"%.64s\"%s", name,
                     hint(known, name, "layers with parameters", names));
}

static int
freeze_name(struct graph *g, const struct jcur *at, struct err *err)
{
    const char *name = json_string_value(at->v);
    bool found = false;

    if (!name)
        return jcur_fail(at, err, "expected the name of a layer");
    for (size_t i = 0; i < g->n; i++)
        if (fnmatch(name, g->layer[i].name, 0) == 0) {
            freeze_layer(g, &g->layer[i]);
            found = true;
        }
    return found ? 0 : refuse_name(g, at, name, err);
}

int
graph_freeze(struct graph *g, const struct jcur *job, struct err *err)
{
    struct jcur at = jcur_key(job, "freeze");
    size_t n = 0;

    if (!at.v)
        return 0;
    if (json_is_whole(at.v))
        return freeze_number(g, &at, err);
    if (json_is_string(at.v)) {
        if (freeze_name(g, &at, err) != 0)
            return -1;
    } else if (jcur_array(&at, 0, &n, err) != 0) {
        return -1;
    }
    for (size_t i = 0; i < n; i++) {
        struct jcur name = jcur_at(&at, i);

        if (freeze_name(g, &name, err) != 0)
            return -1;
    }
    for (size_t i = 0; i < g->segments.n; i++)
        if (!g->segments.seg[i].frozen)
            return 0;
    return jcur_fail(&at, err, "no layer is left to train");
}
