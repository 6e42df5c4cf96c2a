/* SPDX-License-Identifier: Apache-2.0 */
/* Language models: the loss against a reference in double precision, gradients
 * against finite differences of that reference, and what is special to them.
 * tests/bats/torch.bats compares with PyTorch. */
#include "net_fixture.h"
#include "ref_sequences.h"

#define EMBED(tokens, units)                                                   \
    "{'type': 'embedding', 'name': 'e', 'tokens': " #tokens                    \
    ", 'units': " #units "},"
#define DENSE(units)     "{'type': 'dense', 'init': 'lecun', 'units': " #units "},"
#define ATTENTION(heads) "{'type': 'attention', 'heads': " #heads "},"
#define NORM             "{'type': 'layernorm'},"
#define TIED             "{'type': 'unembedding'},"
#define LOSS             "{'type': 'softmax_cross_entropy'}"
#define GPT                                                                    \
    EMBED(11, 6)                                                               \
    NORM DENSE(18) ATTENTION(                                                  \
        2) "{'type': 'dense', 'units': 6, 'name': 'o'}, {'type': "             \
           "'add', 'name': 'a', 'input': ['e', 'o']}," NORM DENSE(             \
               9) "{'type': 'gelu', 'approximate': 'tanh'}, "                  \
                  "{'type': 'dense', 'units': 6, 'name': 'd'}, "               \
                  "{'type': 'add', 'input': ['a', 'd']}," NORM TIED LOSS

static const struct network {
    const char *name, *input, *layers;
    size_t n;
    double smoothing;
} networks[] = {
    {"a GPT", "[7]", GPT, 3, 0},
    {"one position", "[1]", GPT, 1, 0},
    {"several blocks of queries", "[101]",
     EMBED(5, 12) ATTENTION(2) DENSE(5) LOSS, 1, 0},
    {"another scale", "[40]",
     EMBED(5, 12) "{'type': 'attention', 'heads': 2, 'scale': 0.3}," DENSE(5)
         LOSS,
     2, 0},
    {"heads of several registers", "[5]",
     EMBED(4, 123) ATTENTION(1) DENSE(4) LOSS, 2, 0},
    {"several stretches, shared table", "[9]", EMBED(19, 5) NORM TIED LOSS, 57,
     0},
    {"several stretches, own weights", "[9]", EMBED(19, 5) DENSE(19) LOSS, 30,
     0},
    {"transposed weights, relu, exact gelu", "[4]",
     "{'type': 'embedding', 'tokens': 7, 'units': 5, 'positions': 9}, {'type': "
     "'dense', 'units': 21, 'transposed': true}, {'type': 'relu'}, {'type': "
     "'dense', 'units': 3, 'bias': false}, {'type': 'gelu'}, {'type': 'dense', "
     "'units': 7, 'transposed': true}," LOSS,
     3, 0},
    {"learned activations, several blocks of their sums", "[9]",
     EMBED(5, 3) DENSE(31) "{'type': 'xielu'}," DENSE(
         5) "{'type': 'prelu'}," DENSE(5) LOSS,
     9, 0},
    {"an unembedding before the end", "[4]", EMBED(5, 5) TIED TIED LOSS, 2, 0},
    {"label smoothing", "[4]",
     EMBED(21, 3) TIED
     "{'type': 'softmax_cross_entropy', 'label_smoothing': 0.25}",
     2, 0.25},
};

/* test_gradients.c gives the reasons for both. */
#define STEP  1e-7
#define LIMIT 2e-4

static double *
widen(const struct fixture *f)
{
    double *v = mem_alloc(f->t->n_floats, sizeof *v);

    if (!v)
        die("memory");
    for (size_t i = 0; i < f->t->n_floats; i++)
        v[i] = (double)f->params[i];
    return v;
}

/* The reference's loss at a distance along d, in one segment. */
static double
loss_at(const struct fixture *f, const struct network *w,
        const struct segment *s, const double *d, double h)
{
    double *params = widen(f), loss;

    for (size_t i = 0; i < s->count; i++)
        params[s->offset + i] += h * d[i];
    loss = ref_loss(f->graph, params, f->token, f->label, w->n, w->smoothing);
    mem_free(params);
    return loss;
}

/* How far the gradient is from the slope of the loss, as a share of its length.
 * The direction is the gradient's own, which shows a wrong length, plus as much
 * of a random one, which shows a wrong direction. */
static double
slope_error(const struct fixture *f, const struct network *w,
            const struct segment *s, struct rng *rng)
{
    const float *g = f->grads + s->offset;
    double *d = mem_alloc(s->count, sizeof *d), length = 1e-3, slope = 0;

    if (!d)
        die("memory");
    for (size_t i = 0; i < s->count; i++)
        length = hypot(length, (double)g[i]);
    for (size_t i = 0; i < s->count; i++) {
        d[i] = (double)g[i] / length + rng_normal(rng) / sqrt((double)s->count);
        slope += d[i] * (double)g[i];
    }
    slope -=
        (loss_at(f, w, s, d, STEP) - loss_at(f, w, s, d, -STEP)) / (2 * STEP);
    mem_free(d);
    return fabs(slope) / length;
}

static void
test_gradients(const struct network *w)
{
    struct fixture f = fixture(w->input, w->layers, w->n, 1);
    struct fixture threads = fixture(w->input, w->layers, w->n, 3);
    double *params = widen(&f), worst = 0;
    const double want =
        ref_loss(f.graph, params, f.token, f.label, w->n, w->smoothing);
    struct rng rng;

    memset(f.grads, 0xff, f.t->n_floats * sizeof *f.grads); /* NaN */
    ok(fabs(eval(&f).loss - want) < 1e-5 && fabs(step(&f).loss - want) < 1e-5,
       "%s: the loss", w->name);
    rng_init(&rng, 1);
    for (size_t i = 0; i < f.t->n; i++) {
        double error = slope_error(&f, w, &f.t->seg[i], &rng);

        worst = error <= worst || isnan(worst) ? worst : error;
    }
    ok(worst < LIMIT, "%s: gradients are off by %.1e", w->name, worst);
    step(&threads);
    ok(!memcmp(f.grads, threads.grads, f.t->n_floats * sizeof *f.grads),
       "%s: three threads give the same bits", w->name);
    mem_free(params);
    release(&threads);
    release(&f);
}

/* Shows the net the first sample in pieces of these lengths, up to a 0. */
static double
continue_error(struct fixture *f, const double *want, const size_t *piece)
{
    const size_t width = (size_t)graph_get_outputs(f->graph);
    struct err e = ERR_INIT;
    double error = 0;

    for (size_t at = 0; *piece > 0; piece++) {
        if (net_continue(f->net, f->token + at, at, *piece, f->params, &e) != 0)
            die(e.text);
        at += *piece;
        for (size_t k = 0; k < width; k++)
            error += fabs((double)net_get_outputs(f->net)[k] -
                          want[(at - 1) * width + k]);
    }
    return error;
}

static void
test_continue(void)
{
    struct fixture f = fixture("[300]", GPT, 1, 2);
    double *params = widen(&f), *want = ref_scores(f.graph, params, f.token);
    struct err e = ERR_INIT;

    ok(continue_error(&f, want, (size_t[]){1, 1, 60, 1, 2, 234, 1, 0}) < 1e-3,
       "a text in pieces has the scores of the whole");
    ok(continue_error(&f, want, (size_t[]){300, 0}) < 1e-4,
       "it can begin anew");
    ok(net_continue(f.net, f.token, 300, 1, f.params, &e) != 0 &&
           !net_get_outputs(f.net),
       "no position is beyond the context");
    f.token[0] = 11;
    e = (struct err)ERR_INIT;
    (void)net_continue(f.net, f.token, 0, 1, f.params, &e);
    is_str(e.text, "token 11 of sample 0, expected 0 to 10",
           "a token beyond the table is refused");
    mem_free(want);
    mem_free(params);
    release(&f);
}

static size_t
memory_of(const char *input, const char *layers, size_t n)
{
    struct fixture f = fixture(input, layers, n, 1);
    size_t bytes;

    step(&f);
    bytes = net_get_memory(f.net);
    release(&f);
    return bytes;
}

static void
test_memory(void)
{
    const size_t bytes = memory_of("[1000]", GPT, 1);

    ok(memory_of("[4000]", GPT, 1) <= 4 * bytes,
       "four times the context needs at most four times the memory");
    ok(memory_of("[64]", EMBED(2000, 4) TIED LOSS, 40) <
           sizeof(float) * 64 * 40 * 2000 / 5,
       "the scores of a mini-batch are never all there");
}

static void
test_results(void)
{
    struct fixture f = fixture("[3]", EMBED(4, 2) TIED LOSS, 100, 1);
    uint64_t n_zeros = 0;

    memset(f.params, 0, f.t->n_floats * sizeof *f.params);
    for (size_t i = 0; i < 300; i++)
        n_zeros += f.label[i] == 0;
    is_int(eval(&f).correct, n_zeros,
           "each position counts, and of equal scores the first");
    f.params[0] = NAN;
    ok(isnan(step(&f).loss), "NaN in the table is NaN in the loss");
    release(&f);
}

static void
test_refusals(void)
{
    static const char *const cases[][3] = {
        {"[4]", DENSE(4) EMBED(4, 4) LOSS, "an embedding must be the first"},
        {"[1, 4, 4]", EMBED(4, 4) TIED LOSS, "expected the number of tokens"},
        {"[4]", EMBED(4, 4) "{'type': 'batchnorm'}," TIED LOSS,
         "batchnorm cannot read a sequence"},
        {"[4]", EMBED(4, 4) TIED "{'type': 'mse'}",
         "mse cannot read a sequence"},
        {"[4]", EMBED(4, 4) "{'type': 'relu', 'input': 'input'}," LOSS,
         "the input is tokens"},
        {"[4]", EMBED(4, 4) NORM LOSS, "expected dense or unembedding"},
        {"[4]", EMBED(4, 4) DENSE(5) LOSS, "embedding's 4 tokens, got 5"},
        {"[4]", EMBED(4, 4) DENSE(5) TIED LOSS, "expected 4 numbers at each"},
        {"[4]", EMBED(4, 9) ATTENTION(2) LOSS, "expected a multiple of 6"},
        {"[6]", ATTENTION(2) LOSS, "expected a sequence"},
        {"[6]", TIED LOSS, "expected a sequence"},
        {"[1, 4, 4]", NORM LOSS, "images have groupnorm"},
        {"[4]", "{'type': 'dense', 'units': 4, 'transposed': true}," LOSS,
         "needs a sequence"},
        {"[4]",
         "{'type': 'embedding', 'tokens': 4, 'units': 4, 'positions': 3}," TIED
             LOSS,
         "at least the 4 of"},
        {"[4]",
         "{'type': 'embedding', 'tokens': 4, 'units': 4, 'positions_name': "
         "'fc1'}," DENSE(4) LOSS,
         "two tensors are called"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = ERR_INIT;
        struct graph *g = parse_graph(cases[i][0], cases[i][1], "", &e);

        if (!ok(!g && strstr(e.text, cases[i][2]), "refused: %s", cases[i][2]))
            printf("# %s\n", e.text);
        graph_free(g);
    }
}

/* The other gradients must be those of the network without "freeze". */
static void
test_frozen(const char *freeze)
{
    struct fixture all = fixture("[7]", GPT, 3, 1),
                   f = fixture("[7]", GPT, 3, 1);
    struct err e = ERR_INIT;
    bool same = true;

    net_free(f.net);
    graph_free(f.graph);
    f.graph = parse_graph("[7]", GPT, freeze, &e);
    if (!f.graph)
        die(e.text);
    f.net = new_net(f.graph, 1);
    f.t = graph_get_segments(f.graph);
    step(&all);
    step(&f);
    for (const struct segment *s = f.t->seg; s < f.t->seg + f.t->n; s++)
        for (size_t i = s->offset; i < s->offset + s->count; i++)
            same &= f.grads[i] == (s->frozen ? 0 : all.grads[i]);
    ok(same, "gradients with%s", freeze + 1);
    release(&f);
    release(&all);
}

int
main(void)
{
    for (size_t i = 0; i < ARRAY_LEN(networks); i++)
        test_gradients(&networks[i]);
    test_frozen(", 'freeze': 1");
    test_frozen(", 'freeze': -1");
    test_frozen(", 'freeze': ['o', 'ln*']");
    test_continue();
    test_memory();
    test_results();
    test_refusals();
    return done();
}
