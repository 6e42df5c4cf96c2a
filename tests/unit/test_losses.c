/* SPDX-License-Identifier: Apache-2.0 */
/* "distill" and "robust": their gradients against differences of the losses
 * that ebsp-job(5) describes, and the cases in which they change nothing. */
#include "network_rig.h"
#include "nn/tensors.h"

#include <unistd.h>

#define B 12 /* samples */
#define K 3  /* outputs */
#define LAYERS(units, loss)                                                    \
    "'layers': [{'type': 'dense', 'units': " #units "}, {'type': 'tanh'}, "    \
    "{'type': 'dense', 'units': 3}, {'type': '" loss "'}]"
#define JOB(units, loss)                                                       \
    "'input': [5], 'batch': 12, 'data': {'type': 'blobs', 'classes': 3, "      \
    "'features': 5, 'train': 24, 'test': 3}, " LAYERS(units, loss)
#define ENTROPY "softmax_cross_entropy"
#define PLAIN   JOB(4, ENTROPY)

/* The networks compute in float32, so a smaller step would drown in rounding.
 * A wrong term changes a slope by far more than the limit. */
#define STEP     4e-3
#define LIMIT    5e-3
#define ROUNDING 1e-5

static char teacher_file[] = "/tmp/ebsp-test-XXXXXX";

static struct net_batch
load(struct rig *r)
{
    struct net_batch b;

    if (loader_train(r->n.batches.v->loader, &(struct data_cursor){.count = B},
                     &b, NULL) != 0)
        die("no mini-batch");
    return b;
}

static double
take_step(struct rig *r, const struct net_batch *b)
{
    struct net_result result;
    struct err e = ERR_INIT;

    vec_set_scaled(r->grads, NAN, r->params, r->n_floats);
    if (objective_step(&r->n.objective, r->n.net, b, r->params, r->grads, NULL,
                       &result, &e) != 0)
        die(e.text);
    return result.loss;
}

static const float *
evaluate(struct net *net, const struct net_batch *b, const float *params)
{
    struct net_result unused;

    if (net_eval(net, b, params, &unused, NULL) != 0)
        die("no evaluation");
    return net_get_outputs(net);
}

static void
soften(double *to, const float *x, size_t n, double temperature)
{
    double sum = 0;

    for (size_t k = 0; k < n; k++)
        sum += to[k] = exp((double)x[k] / temperature);
    for (size_t k = 0; k < n; k++)
        to[k] /= sum;
}

/* The loss whose gradient a step should give; `fixed` are constants of it. */
typedef double loss_fn(struct rig *r, const struct net_batch *b,
                       const double *fixed);

/* Compares r->grads in floats first .. end - 1 with differences of the loss. */
static bool
is_gradient(struct rig *r, const struct net_batch *b, size_t first, size_t end,
            loss_fn *loss, const double *fixed)
{
    float *slope = copy(r->grads, r->n_floats);
    double error;

    for (size_t i = first; i < end; i++) {
        const float was = r->params[i];
        double above;

        r->params[i] = was + (float)STEP;
        above = loss(r, b, fixed);
        r->params[i] = was - (float)STEP;
        slope[i] = (float)((above - loss(r, b, fixed)) / (2 * STEP));
        r->params[i] = was;
    }
    error = miss(r->grads + first, slope + first, end - first);
    printf("# off by %.2g\n", error);
    mem_free(slope);
    return error < LIMIT;
}

static size_t
count_own(const struct rig *r)
{
    return graph_get_layer_segments(r->n.job.graph).n_floats;
}

/* ---- distill ---- */

static void
save_teacher(const char *keys)
{
    struct rig t;

    rig_init(&t, keys, NULL);
    if (tensors_save(teacher_file, job_get_segments(&t.n.job), t.params,
                     &(struct tensors_meta){"ebsp_job", t.text}, 1, NULL) != 0)
        die("no teacher");
    rig_release(&t);
}

static double
distilled(struct rig *r, const struct net_batch *b, const double *fixed)
{
    const struct objective *o = &r->n.objective;
    const double a = r->n.job.distill.weight, T = r->n.job.distill.temperature;
    const float *t = evaluate(o->teacher_net, b, o->teacher.params);
    const float *z = evaluate(r->n.net, b, r->params);
    double sum = 0, p[K], q[K];

    (void)fixed;
    for (size_t i = 0; i < B; i++, z += K, t += K) {
        sum += (1 - a) * net_get_losses(r->n.net)[i];
        soften(p, t, K, T);
        soften(q, z, K, T);
        for (size_t k = 0; k < K; k++)
            sum += graph_get_loss(r->n.job.graph) == LOSS_MSE
                       ? a * pow((double)(z[k] - t[k]), 2) / K
                       : a * T * T * p[k] * log(p[k] / q[k]);
    }
    return sum / B;
}

#define TAUGHT ", 'distill': {'teacher': 'x', 'weight': 0.7, 'temperature': 2}"

static void
test_distill(const char *name, const char *teacher, const char *student)
{
    struct net_batch b;
    struct rig r;

    save_teacher(teacher);
    rig_init(&r, student, teacher_file);
    b = load(&r);
    (void)take_step(&r, &b);
    ok(is_gradient(&r, &b, 0, r.n_floats, distilled, NULL),
       "distill: the gradient under %s", name);
    rig_release(&r);
}

static void
test_own_teacher(void)
{
    struct net_batch b;
    struct rig r;

    save_teacher(PLAIN);
    rig_init(&r, PLAIN ", 'distill': {'teacher': 'x', 'weight': 1}",
             teacher_file);
    b = load(&r);
    ok(take_step(&r, &b) > 0.1 && vec_sumsq(r.grads, r.n_floats) < 1e-14,
       "distill: a network learns nothing from itself, and tells its own loss");
    rig_release(&r);
}

/* ---- robust ---- */

static double
weighted(struct rig *r, const struct net_batch *b, const double *weight)
{
    double sum = 0;

    (void)evaluate(r->n.net, b, r->params);
    for (size_t i = 0; i < B; i++)
        sum += weight[i] * net_get_losses(r->n.net)[i];
    return sum;
}

static void
get_losses(struct rig *r, const struct net_batch *b, double loss[B])
{
    (void)evaluate(r->n.net, b, r->params);
    memcpy(loss, net_get_losses(r->n.net), B * sizeof *loss);
}

static void
test_kl(void)
{
    double loss[B], weight[B];
    float rounded[B];
    struct net_batch b;
    struct rig r;

    rig_init(&r, PLAIN ", 'robust': {'type': 'kl', 'temperature': 0.5}", NULL);
    b = load(&r);
    get_losses(&r, &b, loss);
    for (size_t i = 0; i < B; i++)
        rounded[i] = (float)loss[i];
    soften(weight, rounded, B, 0.5);
    (void)take_step(&r, &b);
    ok(is_gradient(&r, &b, 0, r.n_floats, weighted, weight),
       "kl: samples count by the softmax of their losses");
    rig_release(&r);
}

static void
ask_adversary(struct rig *r, const struct net_batch *b, double weight[B])
{
    const float *output =
        evaluate(r->n.objective.weights.adversary, b, r->params + count_own(r));
    float score[B];

    for (size_t i = 0; i < B; i++)
        score[i] = output[i * K + (size_t)b->label[i]];
    soften(weight, score, B, 1);
}

static double
adversary_loss(struct rig *r, const struct net_batch *b, const double *loss)
{
    const struct robust *c = &r->n.job.robust;
    double weight[B], sum = 0;

    ask_adversary(r, b, weight);
    for (size_t i = 0; i < B; i++)
        sum += weight[i] * (loss[i] - c->temperature * log(B * weight[i]));
    return -c->rate * sum;
}

static void
test_adversary(void)
{
    double loss[B], weight[B];
    struct net_batch b;
    struct rig r;

    rig_init(&r,
             PLAIN ", 'robust': {'type': 'adversary', 'temperature': 0.3, "
                   "'rate': 2, " LAYERS(7, "mse") "}",
             NULL);
    b = load(&r);
    get_losses(&r, &b, loss);
    ask_adversary(&r, &b, weight);
    (void)take_step(&r, &b);
    ok(is_gradient(&r, &b, 0, count_own(&r), weighted, weight),
       "adversary: samples count by the softmax of its scores");
    ok(is_gradient(&r, &b, count_own(&r), r.n_floats, adversary_loss, loss),
       "adversary: the gradient of the second network");
    rig_release(&r);

    rig_init(&r, PLAIN ", 'robust': {'type': 'adversary'}", NULL);
    ok(r.n_floats == 2 * count_own(&r) &&
           miss(r.params + count_own(&r), r.params, count_own(&r)) > 0.5,
       "adversary: by default it has the job's layers, drawn anew");
    rig_release(&r);
}

static void
test_groups(void)
{
    static const int32_t group[B] = {0, 2, 2, 0, 2, 2, 2, 2, 0, 2, 2, 2};
    static const double size[K] = {3, 0, 9};
    double loss[B], weight[B], share[K], mean[K] = {0};
    struct net_batch b;
    struct rig r;
    const float *slope;

    rig_init(&r, PLAIN ", 'robust': {'type': 'group', 'rate': 3}", NULL);
    b = load(&r);
    b.group = group;
    r.params[count_own(&r)] = 1;
    soften(share, r.params + count_own(&r), K, 1);
    get_losses(&r, &b, loss);
    for (size_t i = 0; i < B; i++) {
        weight[i] = share[group[i]] / size[group[i]];
        mean[group[i]] += loss[i] / size[group[i]];
    }
    (void)take_step(&r, &b);
    slope = r.grads + count_own(&r);
    ok(is_gradient(&r, &b, 0, count_own(&r), weighted, weight),
       "group: the samples of a group share its weight");
    ok(fabs((double)slope[0] - 3 * (mean[2] - mean[0]) / 2) < ROUNDING &&
           slope[1] == 0 && fabs((double)(slope[0] + slope[2])) < ROUNDING &&
           vec_all_finite(r.grads, r.n_floats),
       "group: the weights follow the losses, and that of an absent one stays");
    rig_release(&r);
}

/* All samples are in the first group, and it is the only one. */
static void
test_no_change(const char *name, const char *keys)
{
    static const int32_t group[B] = {0};
    struct rig plain, r;
    struct net_batch b;
    double loss;

    rig_init(&plain, PLAIN, NULL);
    rig_init(&r, keys, NULL);
    b = load(&plain);
    b.group = group;
    r.n.objective.weights.n_groups = 1;
    loss = take_step(&plain, &b);
    ok(take_step(&r, &b) == loss &&
           miss(r.grads, plain.grads, plain.n_floats) < ROUNDING,
       "%s gives the plain gradient", name);
    rig_release(&plain);
    rig_release(&r);
}

int
main(void)
{
    const int fd = mkstemp(teacher_file);

    if (fd < 0)
        die("no file for the teacher");
    close(fd);
    test_distill("cross-entropy",
                 JOB(9, ENTROPY) ", 'robust': {'type': 'adversary'}",
                 PLAIN TAUGHT);
    test_distill("mse", JOB(9, "mse"), JOB(4, "mse") TAUGHT);
    test_own_teacher();
    unlink(teacher_file);
    test_kl();
    test_adversary();
    test_groups();
    test_no_change("kl at a high temperature",
                   PLAIN ", 'robust': {'type': 'kl', 'temperature': 1e9}");
    test_no_change("one group", PLAIN ", 'robust': {'type': 'group'}");
    return done();
}
