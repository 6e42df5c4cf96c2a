/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/stage.h"

#include "base/err.h"
#include "base/mem.h"

#include <string.h>

/* The longest word, or other text that a stage must see as a whole. */
#define MAX_HELD ((size_t)64 << 20)

int
stages_add(struct stages *all, struct stage s, const struct jcur *at,
           struct err *err)
{
    if (all->n < STAGES_MAX && all->growth * all->width <= STAGES_MAX_GROWTH) {
        all->stage[all->n++] = s;
        return 0;
    }
    pattern_free(s.pattern);
    mem_free(s.table);
    return jcur_fail(at, err, "%s",
                     all->n == STAGES_MAX
                         ? "the tokenizer has too many steps"
                         : "the steps up to here can make a text far too long");
}

void
stages_grow(struct stages *all, size_t factor)
{
    all->growth *= factor > 0 ? factor : 1;
}

void
stages_release(struct stages *all)
{
    for (size_t i = 0; i < all->n; i++) {
        pattern_free(all->stage[i].pattern);
        mem_free(all->stage[i].table);
    }
}

struct passage *
passage_new(const struct stage *stage, size_t n, const struct stage *last)
{
    struct passage *w = mem_alloc(1, sizeof *w);

    if (!w || !(w->flow = mem_alloc(n + 1, sizeof *w->flow)) ||
        !(w->search = pattern_search_new())) {
        passage_free(w);
        return NULL;
    }
    w->n_flows = n + 1;
    for (size_t i = 0; i <= n; i++)
        w->flow[i] = (struct flow){.stage = i < n ? &stage[i] : last,
                                   .passage = w,
                                   .held = BUF_INIT(SIZE_MAX),
                                   .out = BUF_INIT(SIZE_MAX)};
    return w;
}

void
passage_free(struct passage *w)
{
    if (!w)
        return;
    for (size_t i = 0; i < w->n_flows; i++) {
        buf_release(&w->flow[i].held);
        buf_release(&w->flow[i].out);
    }
    pattern_search_free(w->search);
    mem_free(w->flow);
    mem_free(w);
}

/* Keeps the bytes of a piece from `used` on.  The piece may be f->held. */
static int
hold(struct flow *f, struct piece p, size_t used)
{
    f->n_tried = p.n - used;
    if (f->n_tried > MAX_HELD)
        return err_set(f->passage->err, ERR_CONFIG,
                       "the text has a word of more than %zu MiB",
                       MAX_HELD >> 20);
    if (f->held.len == 0) {
        buf_add(&f->held, p.text + used, f->n_tried);
        return buf_ok(&f->held, f->passage->err);
    }
    memmove(f->held.data, p.text + used, f->n_tried);
    f->held.len = f->n_tried;
    return 0;
}

/* A stage sees the same text again only when that has doubled, so the time is
 * linear however long a word is. */
static int
take(struct flow *f, struct piece p)
{
    size_t used = 0;

    if (p.n == 0 && !(p.is_last && f->is_open))
        return 0;
    if (f->held.len > 0) {
        buf_add(&f->held, p.text, p.n);
        if (buf_ok(&f->held, f->passage->err) != 0)
            return -1;
        if (!p.is_last && f->held.len < 2 * f->n_tried)
            return 0;
        p = (struct piece){f->held.data, f->held.len, p.is_last};
    }
    if (f->stage->take(f, p, &used) != 0)
        return -1;
    f->is_open = !p.is_last;
    if (!p.is_last)
        return hold(f, p, used);
    f->held.len = 0;
    f->memory = (struct flow_memory){0};
    return 0;
}

int
passage_take(struct passage *w, struct piece p)
{
    return take(w->flow, p);
}

int
flow_give(struct flow *f, struct piece p)
{
    f->has_given |= p.n > 0;
    return take(f + 1, p);
}

int
flow_give_out(struct flow *f, bool is_last)
{
    const struct piece p = {f->out.len ? f->out.data : "", f->out.len, is_last};

    f->out.len = 0;
    return buf_ok(&f->out, f->passage->err) == 0 ? flow_give(f, p) : -1;
}

int
flow_cut(struct flow *f)
{
    return take(f + 1, (struct piece){"", 0, true});
}

void
flow_leave_out(struct flow *f)
{
    f->passage->lacks_start |= !f->has_given && f->out.len == 0;
}

static int
collect(struct flow *f, struct piece p, size_t *used)
{
    *used = p.n;
    buf_add(f->passage->to, p.text, p.n);
    return 0;
}

int
stages_apply(const struct stage *stage, size_t n, const char *text,
             struct buf *to, struct err *err)
{
    static const struct stage last = {.take = collect};
    struct passage *w = passage_new(stage, n, &last);
    int r;

    if (!w)
        return err_nomem(err);
    w->to = to;
    w->err = err;
    buf_adds(to, "");
    r = passage_take(w, (struct piece){text, strlen(text), true});
    passage_free(w);
    return r == 0 ? buf_ok(to, err) : -1;
}
