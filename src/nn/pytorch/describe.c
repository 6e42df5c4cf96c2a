/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/pytorch/describe.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "nn/outline.h"
#include "nn/pytorch/translate.h"

#define LEAST_FLOATS ((size_t)1 << 18)
#define MOST_FLOATS  ((size_t)1 << 21)

/* Nothing hides the copies of the first piece, which is the first to be needed
 * and the last to be done.  So pieces begin small, and grow. */
size_t
pytorch_end_piece(const struct segtab *t, size_t first)
{
    size_t begin = t->seg[first].offset, end = first + 1;
    size_t wanted = begin < MOST_FLOATS ? begin : MOST_FLOATS;

    if (wanted < LEAST_FLOATS)
        wanted = LEAST_FLOATS;
    while (end < t->n &&
           t->seg[end].offset + t->seg[end].count <= begin + wanted)
        end++;
    return end;
}

/* Like the functions below, it returns NULL if there is no memory. */
static json_t *
append(json_t *list, json_t *value)
{
    if (json_array_append_new(list, value) == 0)
        return list;
    json_decref(list);
    return NULL;
}

static json_t *
list_sizes(const int64_t *dim, int n)
{
    json_t *list = json_array();

    for (int i = 0; i < n; i++)
        list = append(list, json_integer(dim[i]));
    return list;
}

static json_t *
list_tensors(const struct segtab *t)
{
    json_t *list = json_array();

    for (const struct segment *s = t->seg; s < t->seg + t->n; s++)
        list =
            append(list, json_pack("{s:s, s:o, s:I, s:b, s:b}", "name", s->name,
                                   "shape", list_sizes(s->dim, s->n_dims),
                                   "offset", (json_int_t)s->offset,
                                   "is_statistic", s->kind == SEGMENT_STAT,
                                   "is_frozen", (int)s->frozen));
    return list;
}

static json_t *
list_piece_ends(const struct segtab *t)
{
    json_t *list = json_array();

    for (size_t end = 0; end < t->n;) {
        end = pytorch_end_piece(t, end);
        list = append(list, json_integer((json_int_t)end));
    }
    return list;
}

static int
write_code(struct buf *code, const struct graph *g, struct err *err)
{
    buf_adds(code, "def forward(self, t, x0):\n");
    if (pytorch_translate(code, g, PYTORCH_FOR_STEPS, err) != 0)
        return -1;
    buf_adds(code, pytorch_functions);
    return buf_ok(code, err);
}

int
pytorch_describe(struct buf *to, const struct graph *g,
                 const struct net_options *o, struct err *err)
{
    const struct segtab t = graph_get_layer_segments(g);
    const struct shape *input = graph_get_input(g);
    struct buf code = BUF_INIT(JSON_MAX_BYTES);
    json_t *v = NULL;
    int r = write_code(&code, g, err);

    if (r == 0)
        v = json_pack(
            "{s:s, s:o, s:o, s:o, s:b, s:I, s:b, s:f, s:s, s:b, s:i, s:I}",
            "code", code.data, "tensors", list_tensors(&t), "piece_ends",
            list_piece_ends(&t), "input", list_sizes(input->dim, input->n_dims),
            "reads_tokens", graph_get_tokens(g) > 0, "n_outputs",
            (json_int_t)graph_get_outputs(g), "is_mse",
            graph_get_loss(g) == LOSS_MSE, "label_smoothing",
            graph_outline(g, graph_get_layers(g) - 1).label_smoothing, "device",
            o->device.name, "has_bfloat16", (int)o->device.has_bfloat16,
            "threads", o->threads, "warm_up", (json_int_t)o->warm_up);
    if (r == 0)
        r = v ? json_dump(v, 0, to, err) : err_nomem(err);
    json_decref(v);
    buf_release(&code);
    return r;
}
