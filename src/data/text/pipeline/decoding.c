/* SPDX-License-Identifier: Apache-2.0 */
/* Leads tokens through the steps of a decoder; see decoder.h. */
#include "base/mem.h"
#include "data/text/pipeline/decoder.h"
#include "data/text/pipeline/pattern.h"

struct decoding {
    struct decoder_flow flow[DECODER_MAX_STEPS];
    size_t n;
    struct pattern_search *search;
    struct buf *to;
};

struct decoding *
decoding_new(const struct decoder *d)
{
    struct decoding *w = mem_alloc(1, sizeof *w);

    if (!w || !(w->search = pattern_search_new())) {
        mem_free(w);
        return NULL;
    }
    for (; w->n < d->n; w->n++)
        w->flow[w->n] = (struct decoder_flow){.step = &d->step[w->n],
                                              .decoding = w,
                                              .held = BUF_INIT(SIZE_MAX),
                                              .out = BUF_INIT(SIZE_MAX)};
    return w;
}

static void
take(struct decoding *w, struct decoder_flow *f, struct token_text t)
{
    if (f == w->flow + w->n) {
        buf_add(w->to, t.text, t.n);
        return;
    }
    f->step->take(f, t);
    f->has_begun = true;
    w->to->bad |= f->held.bad || f->out.bad;
}

void
decoding_take(struct decoding *w, struct token_text t, struct buf *to)
{
    w->to = to;
    take(w, w->flow, t);
}

void
decoding_end(struct decoding *w, struct buf *to)
{
    w->to = to;
    for (struct decoder_flow *f = w->flow; f < w->flow + w->n; f++) {
        if (f->step->end && f->has_begun)
            f->step->end(f);
        to->bad |= f->out.bad;
        buf_release(&f->held);
        buf_release(&f->out);
    }
    pattern_search_free(w->search);
    mem_free(w);
}

void
decoder_give(struct decoder_flow *f, struct token_text t)
{
    take(f->decoding, f + 1, t);
}

void
decoder_give_out(struct decoder_flow *f)
{
    const size_t n = f->out.bad ? 0 : f->out.len;

    f->out.len = 0;
    decoder_give(f, (struct token_text){n ? f->out.data : "", n, false});
}

void
decoder_replace(struct decoder_flow *f, struct token_text t)
{
    struct pattern_match m;

    for (size_t at = 0; at < t.n; at += m.end) {
        if (pattern_find(f->step->pattern, f->decoding->search, t.text + at,
                         t.n - at, true, &m, NULL) != 0) {
            f->out.bad = true;
            return;
        }
        buf_add(&f->out, t.text + at, m.start);
        buf_adds(&f->out, m.end > m.start ? f->step->text : "");
    }
}
