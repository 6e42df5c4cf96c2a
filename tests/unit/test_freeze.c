/* SPDX-License-Identifier: Apache-2.0 */
/* Layers that are not trained: no gradient, no update, less to compute. */
#include "core/step/gradient_progress.h"
#include "core/store/store.h"
#include "net_fixture.h"

#include <ebsp/policy.h>

/* The fixture closes the last list, so "freeze" follows the layers. */
#define FREEZE "], 'freeze': ["

#define LENET                                                                  \
    "{'type': 'conv2d', 'filters': 6, 'kernel': 3}, {'type': 'relu'},"         \
    "{'type': 'maxpool', 'kernel': 2},"                                        \
    "{'type': 'conv2d', 'filters': 10, 'kernel': 3}, {'type': 'groupnorm',"    \
    " 'groups': 2}, {'type': 'relu'},"                                         \
    "{'type': 'dense', 'units': 20}, {'type': 'relu'}, {'type': 'dropout'},"   \
    "{'type': 'dense', 'units': 5}, {'type': 'softmax_cross_entropy'}"
#define NORMED                                                                 \
    "{'type': 'conv2d', 'filters': 16, 'kernel': 3}, {'type': 'batchnorm'},"   \
    "{'type': 'relu'}, {'type': 'conv2d', 'filters': 16, 'kernel': 3,"         \
    " 'padding': 1}, {'type': 'batchnorm'},"                                   \
    "{'type': 'add', 'input': ['bn2', 'relu1']}, {'type': 'relu'},"            \
    "{'type': 'global_avgpool'},"                                              \
    "{'type': 'dense', 'units': 5}, {'type': 'softmax_cross_entropy'}"

static bool
is_zero(const float *v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (v[i] != 0.0f)
            return false;
    return true;
}

/* How much of the gradient's end is final. */
struct seen {
    struct gradient_progress progress;
    size_t end;
};

static void
on_segment(void *ctx, size_t index)
{
    struct seen *s = ctx;

    s->end = gradient_progress_rise(&s->progress, index);
}

static bool
step_has_all(struct fixture *f)
{
    struct seen s = {.end = 0};
    struct net_progress progress = {.segment = on_segment, .ctx = &s};
    struct net_result r;
    bool all;

    memset(f->grads, 0xff, f->t->n_floats * sizeof *f->grads);
    if (gradient_progress_init(&s.progress, f->t, NULL) != 0)
        die("memory");
    gradient_progress_clear(&s.progress);
    all = net_step(f->net, &f->batch, f->params, f->grads, &progress, &r,
                   NULL) == 0 &&
          s.end == f->t->n_floats;
    gradient_progress_release(&s.progress);
    return all;
}

/* Every choice of layers but none and all. */
static void
others_learn_as_before(void)
{
    static const char *const names[] = {"conv1", "conv2", "gn1", "fc1", "fc2"};
    struct fixture whole = fixture("[3, 14, 14]", LENET, 9, 1);

    step(&whole);
    for (unsigned set = 1; set < 31; set++) {
        char layers[2048] = LENET FREEZE;
        bool same = true, zero = true, all;
        struct fixture f;

        for (size_t i = 0; i < ARRAY_LEN(names); i++)
            if (set >> i & 1)
                snprintf(layers + strlen(layers),
                         sizeof layers - strlen(layers), "%s'%s'",
                         layers[strlen(layers) - 1] == '[' ? "" : ",",
                         names[i]);
        f = fixture("[3, 14, 14]", layers, 9, 1);
        all = step_has_all(&f);
        for (size_t i = 0; i < f.t->n; i++) {
            const struct segment *s = &f.t->seg[i];

            if (s->frozen)
                zero &= is_zero(f.grads + s->offset, s->count);
            else
                same &= !memcmp(f.grads + s->offset, whole.grads + s->offset,
                                s->count * sizeof *f.grads);
        }
        ok(same && zero && all, "%s: gradients of the others, else zeros",
           strstr(layers, "'freeze'"));
        release(&f);
    }
    release(&whole);
}

/* Training must see what evaluation sees, and its gradient must lead there: the
 * loss along the gradient rises by the norm of the gradient. */
static void
frozen_statistics(const char *what, const char *layers)
{
    const double h = 1e-2;
    struct fixture f = fixture("[3, 14, 14]", layers, 24, 1);
    size_t n = f.t->n_floats;
    float *at = copy(f.params, n);
    double loss = step(&f).loss, norm = 0, rise = 0;

    ok(!memcmp(at, f.params, n * sizeof *at) &&
           fabs(loss - eval(&f).loss) < 1e-5,
       "%s: the loss of an evaluation", what);
    for (size_t i = 0; i < n; i++)
        norm += (double)f.grads[i] * (double)f.grads[i];
    norm = sqrt(norm);
    for (int side = -1; side <= 1; side += 2) {
        for (size_t i = 0; i < n; i++)
            f.params[i] = at[i] + (float)(side * h / norm * (double)f.grads[i]);
        rise += side * eval(&f).loss / (2 * h);
    }
    ok(fabs(rise / norm - 1) < 0.01, "%s: slope %g, gradient %g", what, rise,
       norm);
    mem_free(at);
    release(&f);
}

/* ---- updates ------------------------------------------------------------- */

static struct segment segs[] = {
    {.name = "a", .kind = SEGMENT_WEIGHT, .count = 5000, .frozen = true},
    {.name = "b", .kind = SEGMENT_WEIGHT, .offset = 5008, .count = 16},
    {.name = "s",
     .kind = SEGMENT_STAT,
     .offset = 5024,
     .count = 16,
     .momentum = 0.1,
     .frozen = true},
};
static const struct segtab table = {segs, 3, 5040, 5016};

/* What rounding or a sum with +0 would change. */
static void
fill(float *v)
{
    for (size_t i = 0; i < table.n_floats; i++)
        v[i] = i % 7 ? 1.0f / (float)(i + 3) : -0.0f;
}

static void
updates_leave_it(const char *what, uint32_t kind, const struct optim_config *o,
                 bool held)
{
    static const struct store_options one = {.threads = 1};
    struct store *s = store_new(&table, o, &one, NULL);
    float *push = mem_alloc_aligned(table.n_floats * sizeof *push);
    float *begin = mem_alloc_aligned(table.n_floats * sizeof *begin);
    bool same = true;

    fill(store_edit(s));
    fill(begin);
    fill(push);
    for (int i = 0; i < 3; i++) {
        struct params *now = held ? store_ref(s) : NULL;

        for (int k = 0; k < 3; k++)
            store_add(s, push, kind, 1.0 / 3.0, NULL);
        store_commit(s, 1, 0.1, NULL);
        if (now)
            store_unref(now);
        for (size_t k = 0; k < table.n; k++)
            same &= segs[k].frozen == !memcmp(store_peek(s) + segs[k].offset,
                                              begin + segs[k].offset,
                                              segs[k].count * sizeof *begin);
    }
    ok(same, "%s%s: only the others change", what, held ? ", held" : "");
    store_free(s);
    mem_free(push);
    mem_free(begin);
}

static void
updates(void)
{
    static const struct optim_config sgd = {
        .kind = OPTIM_SGD, .momentum = 0.9, .weight_decay = 0.1};
    static const struct optim_config adamw = {.kind = OPTIM_ADAMW,
                                              .beta1 = 0.9,
                                              .beta2 = 0.99,
                                              .epsilon = 1e-8,
                                              .weight_decay = 0.1,
                                              .clip_norm = 0.5};

    for (int held = 0; held < 2; held++) {
        updates_leave_it("sgd", EBSP_PUSH_GRADIENT, &sgd, held);
        updates_leave_it("adamw", EBSP_PUSH_GRADIENT, &adamw, held);
        updates_leave_it("deltas", EBSP_PUSH_DELTA, &sgd, held);
        updates_leave_it("models", EBSP_PUSH_MODEL, &sgd, held);
    }
}

/* ---- "freeze" ------------------------------------------------------------ */

/* "1010": which layers with parameters are frozen; or the error. */
static const char *
frozen(const char *freeze)
{
    static char text[1024];
    char job[2048];
    struct err e = ERR_INIT;
    struct layer_info info;
    struct json_doc d;
    struct jcur root;
    struct graph *g;
    size_t n = 0;

    snprintf(job, sizeof job,
             "{'input': [3, 14, 14], 'layers': [" NORMED "], 'freeze': %s}",
             freeze);
    for (char *c = job; *c; c++)
        if (*c == '\'')
            *c = '"';
    if (json_doc_parse(&d, "j", job, strlen(job), &e) != 0)
        die(e.text);
    root = jcur_root(&d);
    g = graph_new(&root, &e);
    for (size_t i = 0; g && i < graph_get_layers(g); i++) {
        graph_get_layer(g, i, &info);
        if (info.n_params)
            text[n++] = info.frozen ? '1' : '0';
    }
    text[n] = '\0';
    if (!g)
        snprintf(text, sizeof text, "%s", e.text);
    graph_free(g);
    json_doc_release(&d);
    return text;
}

static void
words(void)
{
    static const char *const good[][2] = {
        {"3", "11100"},       {"-1", "11110"},      {"-4", "10000"},
        {"0", "00000"},       {"'conv*'", "10100"}, {"['bn1', 'c*2']", "01100"},
        {"'relu1'", "00000"}, {"[]", "00000"},      {"'[bc]*'", "11110"},
    };
    static const char *const bad[][2] = {
        {"5", "expected a number from -4 to 4, got 5"},
        {"-5", "expected a number from -4 to 4, got -5"},
        {"'*'", "no layer is left to train"},
        {"['conv1', 'cnv2']", "freeze[1]: no layer is called \"cnv2\", did you "
                              "mean \"conv2\"?"},
        {"[1]", "expected the name of a layer"},
        {"true", "expected an array"},
    };

    for (size_t i = 0; i < ARRAY_LEN(good); i++)
        is_str(frozen(good[i][0]), good[i][1], good[i][0]);
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        ok(strstr(frozen(bad[i][0]), bad[i][1]) != NULL, "%s: %s", bad[i][0],
           frozen(bad[i][0]));
}

int
main(void)
{
    others_learn_as_before();
    frozen_statistics("batchnorm", NORMED FREEZE "'bn*'");
    frozen_statistics("all but the last", NORMED FREEZE "'[bc]*'");
    updates();
    words();
    return done();
}
