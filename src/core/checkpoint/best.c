/* SPDX-License-Identifier: Apache-2.0 */
#include "core/checkpoint/best.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/checkpoint/checkpoint_impl.h"
#include "core/rundir/rundir.h"
#include "nn/tensors.h"

#include <math.h>
#include <string.h>

#define SCORE_KEY "ebsp_score"

struct best {
    const struct checkpoint_place *place;
    char *path;
    const struct stopping *stopping;
    enum best_by by;
    bool is_over;
    struct score score;
    struct patience patience;
};

static int
read_score(struct best *b, struct err *err)
{
    char *text = tensors_load_meta(b->path, SCORE_KEY, err);
    struct json_doc doc = {0};
    int r = -1;

    if (text && json_doc_parse(&doc, b->path, text, strlen(text), err) == 0) {
        struct jcur root = jcur_root(&doc);

        r = score_read(&b->score, &root, err);
        json_doc_release(&doc);
    }
    mem_free(text);
    return r;
}

struct best *
best_new(const struct checkpoint_place *place, const struct stopping *stopping,
         bool has_classes, const struct patience *resumed, struct err *err)
{
    struct best *b = mem_alloc(1, sizeof *b);
    int r = 0;

    if (b)
        b->path = rundir_best(place->run);
    if (!b || !b->path) {
        best_free(b);
        err_nomem(err);
        return NULL;
    }
    b->place = place;
    b->stopping = stopping;
    b->by = stopping_get_measure(stopping, has_classes);
    b->score = b->patience.best = SCORE_NONE;
    if (resumed)
        b->patience = *resumed;
    if (b->patience.n >= stopping->patience)
        /* The patience had run out and ended the run, so it starts again. */
        b->patience.n = 0;
    if (!resumed)
        r = fs_remove(b->path, err);
    else if (fs_exists(b->path))
        r = read_score(b, err);
    if (r == 0)
        return b;
    best_free(b);
    return NULL;
}

int
best_remove(const char *run, struct err *err)
{
    char *path = rundir_best(run);
    int r = path ? fs_remove(path, err) : err_nomem(err);

    mem_free(path);
    return r;
}

void
best_free(struct best *b)
{
    if (b)
        mem_free(b->path);
    mem_free(b);
}

struct score
best_get_score(const struct best *b)
{
    return b->score;
}

struct patience
best_get_patience(const struct best *b)
{
    return b->patience;
}

bool
best_is_over(const struct best *b)
{
    return b->is_over;
}

static int
keep(struct best *b, const float *params, const struct score *s,
     struct err *err)
{
    struct tensors_meta meta[CHECKPOINT_META + 1];
    size_t n = checkpoint_fill_meta(b->place, meta);
    struct buf text = BUF_INIT(512);
    int r;

    buf_adds(&text, "{");
    score_write(s, &text);
    buf_adds(&text, "}");
    r = buf_ok(&text, err);
    if (r == 0) {
        meta[n++] = (struct tensors_meta){SCORE_KEY, text.data};
        r = tensors_save(b->path, b->place->t, params, meta, n, err);
    }
    buf_release(&text);
    if (r == 0)
        b->score = *s;
    return r;
}

/* Breaks a tie in accuracy by the loss. With few validation samples many models
 * have the same accuracy, and the first of them is seldom the best. */
static bool
is_surer(const struct best *b, const struct score *s)
{
    const bool is_tie = b->by == BEST_BY_WORST
                            ? s->worst == b->score.worst
                            : s->accuracy == b->score.accuracy;

    return is_tie && s->loss < b->score.loss;
}

int
best_offer(struct best *b, const float *params, const struct score *s,
           struct err *err)
{
    b->is_over = patience_take(&b->patience, b->stopping, b->by, s);
    if (!score_is_better(s, &b->score, b->by, 0) && !is_surer(b, s))
        return 0;
    return keep(b, params, s, err);
}

int
best_load(const struct best *b, float *params, struct err *err)
{
    return tensors_load(b->path, b->place->t, params, err);
}
