/* SPDX-License-Identifier: Apache-2.0 */
#include "core/sum/node_impl.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/thread_pool.h"
#include "core/job/job.h"

/* With so many pieces the trees get their parts to within a few percent.  A
 * smaller piece would leave topk too little choice. */
#define WANTED_PIECES 512
#define LEAST_FLOATS  4096

/* ---- life ---------------------------------------------------------------- */

struct sum_node *
sum_node_new(uint32_t rank, const struct sum_node_handlers *h, void *ctx)
{
    struct sum_node *n = mem_alloc(1, sizeof *n);

    if (n)
        *n = (struct sum_node){
            .rank = rank, .h = h, .ctx = ctx, .body = BUF_INIT(FRAME_MAX_BODY)};
    return n;
}

void
sum_node_free(struct sum_node *n)
{
    if (!n)
        return;
    sum_node_close(n);
    while (n->links) {
        struct sum_link *l = n->links;

        n->links = l->next;
        buf_release(&l->bulk);
        mem_free(l);
    }
    thread_pool_free(n->pool);
    buf_release(&n->body);
    mem_free(n);
}

/* A codec with blocks gives the same numbers as for whole tensors. */
static size_t
choose_piece_size(size_t n_floats)
{
    size_t size = n_floats / WANTED_PIECES / RANGE_BLOCK * RANGE_BLOCK;

    return size < LEAST_FLOATS ? LEAST_FLOATS
           : size > PIECE_MAX  ? PIECE_MAX
                               : size;
}

static void
cut_section(struct node_model *m, struct range r, uint32_t tree)
{
    size_t end = r.first + r.count;

    for (size_t i = range_find_segment(m->t, &r);
         i < m->t->n && m->t->seg[i].offset < end; i++) {
        size_t first, n = segment_clip(&m->t->seg[i], r.first, end, &first);

        for (size_t at = 0; at < n; at += m->piece_size) {
            m->piece[m->n_pieces++] = (struct sum_piece){
                .first = first + at,
                .count = n - at < m->piece_size ? n - at : m->piece_size,
                .tensor = (uint32_t)i,
                .tree = tree,
                .section = m->n_sections,
                .packed = BUF_INIT(NODE_MAX_BULK)};
            m->first_piece[i + 1]++;
        }
    }
    m->n_sections++;
}

/* A piece lies within one tensor and one section.  The vector is one section,
 * unless servers add up: then each range has sections of PIECE_MAX floats.
 * Codecs work on pieces, so other cuts would change the results of runs. */
static void
cut_vector(struct node_model *m)
{
    if (!m->v.is_served) {
        cut_section(m, (struct range){0, m->t->n_floats}, 0);
        return;
    }
    for (uint32_t k = 0; k < job_count_ranges(m->v.job); k++) {
        for (struct range r = job_get_range(m->v.job, k); r.count > 0;) {
            size_t n = r.count < PIECE_MAX ? r.count : PIECE_MAX;

            cut_section(m, (struct range){r.first, n}, k);
            r = (struct range){r.first + n, r.count - n};
        }
    }
}

static void
cut_tensors(struct node_model *m)
{
    cut_vector(m);
    for (size_t i = 0; i < m->t->n; i++) {
        m->first_piece[i + 1] += m->first_piece[i];
        if (m->v.precision && m->v.precision[i] != CODEC_NONE)
            m->n_narrow += m->t->seg[i].count;
    }
}

int
sum_node_open(struct sum_node *n, const struct sum_vectors *v, struct err *err)
{
    const struct segtab *t = job_get_segments(v->job);
    size_t size = v->is_served ? PIECE_MAX : choose_piece_size(t->n_floats);
    size_t most = t->n + t->n_floats / size + job_count_ranges(v->job);
    struct node_model *m = &n->model;

    *m = (struct node_model){
        .v = *v,
        .t = t,
        .piece = mem_alloc(most, sizeof *m->piece),
        .first_piece = mem_alloc(t->n + 1, sizeof *m->first_piece),
        .piece_size = size,
        .scratch = mem_alloc(size, sizeof *m->scratch),
        .ready.piece = mem_alloc(most, sizeof *m->ready.piece),
        .pushed = {.job = v->job, .way = CODEC_PUSH},
        .pulled = {.job = v->job, .way = CODEC_PULL}};
    if (!m->piece || !m->first_piece || !m->scratch || !m->ready.piece ||
        prefixes_init(&m->given, t, NULL) != 0 ||
        narrow_init(&m->narrow, t, v->precision, NULL) != 0 ||
        prefixes_init(&m->summed, t, NULL) != 0) {
        sum_node_close(n);
        return err_nomem(err);
    }
    cut_tensors(m);
    if (node_open_memory(n, err) == 0)
        return 0;
    sum_node_close(n);
    return -1;
}

void
sum_node_close(struct sum_node *n)
{
    struct node_model *m = &n->model;

    sum_node_rest(n);
    for (struct sum_link *l = n->links; l; l = l->next)
        link_close(l);
    node_close_memory(n);
    narrow_release(&m->narrow);
    for (uint32_t i = 0; i < m->n_pieces; i++)
        buf_release(&m->piece[i].packed);
    mem_free(m->piece);
    mem_free(m->first_piece);
    mem_free(m->scratch);
    mem_free(m->ready.piece);
    prefixes_release(&m->given);
    prefixes_release(&m->summed);
    range_codec_release(&m->pushed);
    range_codec_release(&m->pulled);
    *m = (struct node_model){0};
    n->plan = (struct node_plan){0};
    n->now = (struct node_progress){0};
}

/* ---- codecs -------------------------------------------------------------- */

static uint64_t
get_key(const struct sum_node *n, const struct range_codec *c, uint32_t sender,
        const struct sum_piece *p)
{
    if (c->way == CODEC_PULL)
        return job_codec_key(c->job, 1, 0, n->round.n_sums);
    return job_codec_key(c->job, 0, sender,
                         n->round.n_sums * n->model.n_sections + p->section);
}

int
node_encode(struct sum_node *n, struct range_codec *c,
            const struct sum_piece *p, const float *v, struct buf *to,
            struct err *err)
{
    size_t before = to->len;
    void *bytes = buf_grow(to, codec_bound(c->codec, p->first, p->count));

    if (buf_ok(to, err) != 0 ||
        range_codec_begin(c, n->now.has_moves, err) != 0)
        return -1;
    to->len =
        before + codec_encode(c->codec, c->remainder, get_key(n, c, n->rank, p),
                              p->first, p->count, v, bytes);
    n->now.has_remainder |= codec_memory_get_residual(c->remainder) != NULL;
    return 0;
}

int
node_decode(const struct sum_node *n, const struct range_codec *c,
            uint32_t sender, const struct sum_piece *p, const void *bytes,
            size_t n_bytes, float *v, struct err *err)
{
    if (!c->codec)
        return err_set(err, ERR_PROTO, "PIECES: the round has no codec");
    return codec_decode(c->codec, get_key(n, c, sender, p), p->first, p->count,
                        bytes, n_bytes, v, err);
}

/* ---- rounds -------------------------------------------------------------- */

int
sum_node_begin(struct sum_node *n, const struct msg_round *r, struct err *err)
{
    struct node_model *m = &n->model;

    if (!n->plan.is_set || r->id <= n->round.id)
        return err_set(err, ERR_PROTO, "a round is old, or has no plan");
    if (range_codec_choose(&m->pushed, r->bits, err) != 0 ||
        range_codec_choose(&m->pulled, r->bits, err) != 0)
        return -1;
    n->round = *r;
    n->now = (struct node_progress){
        .is_open = true,
        .offset = r->is_second ? msg_get_second_vector(m->t->n_floats) : 0};
    for (uint32_t i = 0; i < m->n_pieces; i++)
        m->piece[i].now = (struct piece_progress){0};
    prefixes_clear(&m->given);
    prefixes_clear(&m->summed);
    n->memory.has_second |= r->is_second;
    if (r->is_second)
        node_free_inbox(n);
    for (uint32_t k = 0; k < n->plan.n_links; k++)
        link_open_queue(n->plan.link[k]);
    for (struct sum_link *l = n->links; l; l = l->next) {
        l->n_terms = 0;
        link_offer_memory(l);
        link_take_kept(l);
    }
    return 0;
}

/* A program skips a step whose sum is not finite, and a sum that does not stand
 * is made again.  So what the codecs have left out of either is owed no more.
 */
void
sum_node_end(struct sum_node *n, bool stands)
{
    if (!n->now.is_open)
        return;
    n->now.is_open = false;
    if (stands)
        node_forget_earlier_sums(n);
    n->now.lender = NULL;
    node_empty_inbox(n);
    if (n->now.has_remainder && (!stands || n->now.is_infinite)) {
        range_codec_forget(&n->model.pushed);
        range_codec_forget(&n->model.pulled);
    }
    piece_list_clear(&n->model.ready);
    for (struct sum_link *l = n->links; l; l = l->next) {
        piece_list_clear(&l->terms);
        if (!stands && l->of_sums.round == n->round.id)
            piece_list_clear(&l->sums);
    }
}

void
sum_node_advance(struct sum_node *n)
{
    struct err err = ERR_INIT;
    int r = node_add_ready(n, &err);

    for (struct sum_link *l = n->links; l && r == 0; l = l->next)
        r = link_send(l, &err);
    node_renew_memory(n);
    if (r != 0) {
        sum_node_end(n, false);
        n->h->on_failure(n->ctx, &err);
    } else if (n->h->on_progress) {
        n->h->on_progress(n->ctx);
    }
}

static bool
awaits_receipt(const struct sum_link *l)
{
    const struct sum_node *n = l->node;

    return n->model.v.is_served && l->edge.above && n->now.is_open &&
           n->now.has_given && l->receipt != n->round.id;
}

struct sum_status
sum_node_get_status(const struct sum_node *n)
{
    struct sum_status s = {
        .round = n->round,
        .is_open = n->now.is_open,
        .has_given = n->now.has_given,
        .is_whole = n->now.is_open && n->now.n_summed == n->plan.n_pieces,
        .is_cut_off = n->now.is_cut_off,
        .compresses = n->model.pushed.codec || n->model.pulled.codec,
        .summed = &n->model.summed,
        .place = node_get_place(n),
        .n_inbox = n->inbox.n_bytes};

    for (uint32_t i = 0; n->plan.is_leaf && i < n->plan.n_links; i++)
        s.is_sending |=
            link_find_terms(n->plan.link[i]) || awaits_receipt(n->plan.link[i]);
    return s;
}
