/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/bench.h"

#include "base/clock.h"
#include "base/err.h"
#include "study/experiment/pool.h"
#include "study/experiment/subject.h"

static int
publish(const struct bench *b, json_t **bench, struct err *err)
{
    json_decref(*bench);
    *bench = experiment_tabulate(&b->experiment, err);
    return *bench ? folder_publish(&b->folder, *bench, err) : -1;
}

/* Puts the name of the cell in front of the error. */
static int
wrap_error(const struct bench *b, const struct cell *c, const struct err *why,
           struct err *err)
{
    char what[300];

    experiment_describe_cell(&b->experiment, c, what, sizeof what);
    return err_set(err, why->code, "%s: %s", what, why->text);
}

static void
begin_cell(const struct bench *b, struct cell *c)
{
    c->begin_ns = clock_now_ns();
    if (b->handlers->on_begin)
        b->handlers->on_begin(b->ctx, c);
}

static int
end_cell(const struct bench *b, const struct cell *c, json_t **bench,
         struct err *err)
{
    if (b->handlers->on_end)
        b->handlers->on_end(b->ctx, c);
    return folder_keep(&b->folder, c, err) == 0 ? publish(b, bench, err) : -1;
}

static int
run_live(struct bench *b, json_t **bench, struct err *err)
{
    struct experiment *s = &b->experiment;
    int r = 0;

    for (size_t i = 0; r == 0 && i < s->n_cells && !b->stopped; i++) {
        struct cell *c = &s->cell[i];
        struct err why = ERR_INIT;

        if (c->result)
            continue;
        begin_cell(b, c);
        if (bench_live(b, c, &c->result, &why) != 0)
            return wrap_error(b, c, &why, err);
        if (!c->result) /* interrupted */
            break;
        r = end_cell(b, c, bench, err);
        if (b->cannot_start)
            break;
    }
    return r;
}

/* Stores the error as the result of its cell, as other cells may still
 * succeed.  False for errors of this machine, which end the benchmark. */
static bool
fail(struct cell *c, const struct err *why)
{
    if (why->code != ERR_NOMEM && why->code != ERR_SYS)
        c->result = result_failed(why, NULL);
    return c->result;
}

static bool
is_missing(const struct experiment *s)
{
    for (size_t i = 0; i < s->n_cells; i++)
        if (!s->cell[i].result)
            return true;
    return false;
}

static int
run_virtual(struct bench *b, json_t **bench, struct err *err)
{
    struct experiment *s = &b->experiment;
    struct pool *pool = pool_new(s, b->jobs, err);
    size_t next = 0;
    int r = pool ? 0 : -1;

    while (r == 0) {
        struct err why = ERR_INIT;
        struct cell *c;

        if (next < s->n_cells && s->cell[next].result) {
            next++;
        } else if (next < s->n_cells && pool_has_room(pool)) {
            begin_cell(b, &s->cell[next]);
            r = pool_start(pool, &s->cell[next++], err);
        } else if (pool_is_idle(pool)) {
            break;
        } else if (pool_wait(pool, &c, &why) == 0 || (c && fail(c, &why))) {
            r = end_cell(b, c, bench, err);
        } else {
            r = c ? wrap_error(b, c, &why, err)
                  : err_set(err, why.code, "%s", why.text);
        }
    }
    pool_free(pool);
    return r;
}

int
bench_run(struct bench *b, const struct bench_handlers *h, void *ctx,
          json_t **bench, struct err *err)
{
    int r;

    b->handlers = h;
    b->ctx = ctx;
    *bench = NULL;
    r = subject_get(&b->experiment)->has_network && is_missing(&b->experiment)
            ? pool_prepare(&b->experiment, &b->tuning, err)
            : 0;
    if (r == 0)
        r = b->experiment.is_virtual ? run_virtual(b, bench, err)
                                     : run_live(b, bench, err);
    if (r == 0 && !b->stopped)
        r = publish(b, bench, err); /* the target may have changed */
    b->handlers = NULL;
    b->ctx = NULL;
    return r;
}
