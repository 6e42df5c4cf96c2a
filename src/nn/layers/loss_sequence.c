/* SPDX-License-Identifier: Apache-2.0 */
/* softmax_cross_entropy (loss.c) with a label at each position: the mean over
 * all positions of the mini-batch.
 *
 * With 50,000 tokens the scores of a mini-batch would be larger than the rest
 * of the network.  So the last layer, the loss and the gradients of both are
 * computed for one stretch of positions after the other (dense.h), unless the
 * plan is open. */
#include "base/json.h"
#include "nn/cpu/kernels.h"
#include "nn/cpu/par.h"
#include "nn/layers/dense.h"
#include "nn/layers/types.h"

#include <math.h>

static int
read_loss(const struct layer_reader *r, struct layer *l, struct err *err)
{
    const struct layer *last = &r->graph->layer[l->in[0] - 1];
    struct loss_options *o = l->opt;

    if (last->type->forward != dense_sequence_forward)
        return jcur_fail(r->at, err,
                         "expected dense or unembedding before the loss of a "
                         "sequence, got %s",
                         last->type->name);
    if (last->out.dim[1] != r->graph->n_tokens)
        return jcur_fail(r->at, err,
                         "expected a score for each of the embedding's %lld "
                         "tokens, got %lld",
                         (long long)r->graph->n_tokens,
                         (long long)last->out.dim[1]);
    l->out = (struct shape){1, {1}};
    l->flop = 4.0 * (double)shape_count(r->in[0]);
    return jcur_num_or(r->at, "label_smoothing", 0.0, 1.0, &o->label_smoothing,
                       err);
}

/* The constants of an operation: it has rows first .. first + n - 1. */
struct stretch {
    size_t first, n, width;
    size_t offset; /* of their scores in the place; floats */
    double smoothing;
};

struct stretch_job {
    const struct plan *p;
    const struct stretch *s;
    float *x; /* the scores (n, width); their gradients replace them */
    double loss[DENSE_STRETCH];
    bool is_correct[DENSE_STRETCH];
};

/* Among equal scores the first one counts. */
static bool
is_first_largest(const float *x, size_t label, float largest)
{
    size_t k = 0;

    while (x[label] == largest && x[k] != largest)
        k++;
    return x[label] == largest && k == label;
}

static void
score_rows(void *ctx, size_t begin, size_t end)
{
    struct stretch_job *j = ctx;
    const struct simd *simd = j->p->simd;
    const size_t width = j->s->width;
    const double e = j->s->smoothing, share = 1 / (double)j->p->rows;

    for (size_t i = begin; i < end; i++) {
        float *x = j->x + i * width;
        const size_t label = (size_t)j->p->batch->label[j->s->first + i];
        const float largest = simd->largest(x, width);
        double wanted = (1 - e) * (double)x[label];

        if (e > 0)
            wanted += e * kernel_total(x, width) / (double)width;
        j->is_correct[i] = is_first_largest(x, label, largest);
        j->loss[i] =
            log((double)simd->softmax(x, width, largest, 1, (float)share)) +
            (double)largest - wanted;
        x[label] -= (float)((1 - e) * share);
        for (size_t k = 0; e > 0 && k < width; k++)
            x[k] -= (float)(e * share / (double)width);
    }
}

static void
run_loss(const struct plan *p, const struct op *o)
{
    struct stretch_job j = {.p = p, .s = o->ctx, .x = plan_at(p, o->place[0])};

    j.x += j.s->offset;
    par_for(j.s->n, 1, score_rows, &j);
    for (size_t i = 0; i < j.s->n; i++) {
        p->losses[(j.s->first + i) / p->positions] +=
            j.loss[i] / (double)p->positions;
        p->result->loss += j.loss[i] / (double)p->rows;
        p->result->correct += j.is_correct[i];
    }
}

/* Appends the loss of rows first .. first + n - 1, whose scores begin in row
 * `at` of `scores`. */
static int
append_loss(struct plan *p, const struct layer *l, const struct tensor *scores,
            size_t at, size_t first, size_t n, struct err *err)
{
    const struct loss_options *options = l->opt;
    const size_t width = (size_t)scores->layout->dim[1];
    struct op *o = plan_kernel(p, l, "loss", p->simd->name, run_loss, &scores,
                               1, sizeof(struct stretch), err);

    if (!o)
        return -1;
    *(struct stretch *)o->ctx =
        (struct stretch){first, n, width, at * width, options->label_smoothing};
    return 0;
}

static int
append_stretch(struct plan *p, const struct layer *l, size_t first, size_t n,
               struct err *err)
{
    const struct value *in = plan_in(p, l, 0);

    if (p->is_open)
        return append_loss(p, l, &p->output_gradient, first, first, n, err);
    if (dense_stretch_forward(p, in->producer, first, n, err) != 0 ||
        append_loss(p, l, &in->data, 0, first, n, err) != 0)
        return -1;
    return in->wants_grad
               ? dense_stretch_backward(p, in->producer, first, n, err)
               : 0;
}

/* The caller of an open plan reads the scores, so the gradient replaces a copy.
 */
static int
keep_scores(struct plan *p, const struct layer *l, struct err *err)
{
    const struct tensor *scores = &p->outputs;

    p->outputs = plan_in(p, l, 0)->data;
    if (plan_new_tensor(p, scores->layout, &p->output_gradient, err) != 0)
        return -1;
    return plan_sum(p, l, "loss", &p->output_gradient, &scores, 1, RECT_NONE, 0,
                    NULL, err);
}

/* A plan that generates has no loss, and needs only the last scores. */
static int
forward_loss(struct plan *p, const struct layer *l, struct err *err)
{
    const struct value *in = plan_in(p, l, 0);

    if (p->generating) {
        p->outputs = in->data;
        return dense_stretch_forward(p, in->producer, p->rows - 1, 1, err);
    }
    if (p->is_open && keep_scores(p, l, err) != 0)
        return -1;
    for (size_t first = 0, n; first < p->rows; first += n) {
        n = p->rows - first < DENSE_STRETCH ? p->rows - first : DENSE_STRETCH;
        if (append_stretch(p, l, first, n, err) != 0)
            return -1;
    }
    return 0;
}

/* Unless the plan is open, the forward pass has passed the gradients on. */
static int
backward_loss(struct plan *p, const struct layer *l, struct err *err)
{
    return p->is_open ? plan_grad_add(p, l, plan_in(p, l, 0),
                                      &p->output_gradient, false, err)
                      : 0;
}

const struct layer_type layer_sequence_loss = {
    .name = "softmax_cross_entropy",
    .prefix = "loss",
    .is_loss = true,
    .loss = LOSS_SOFTMAX_CROSS_ENTROPY,
    .opt_size = sizeof(struct loss_options),
    .read = read_loss,
    .outline = loss_outline,
    .forward = forward_loss,
    .backward = backward_loss,
};
