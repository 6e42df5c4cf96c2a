/* SPDX-License-Identifier: Apache-2.0 */
/* Shared samples: which they are, what the coordinator computes on them, and
 * what a policy may ask for. */
#include "core/step/shared/samples.h"
#include "core/step/shared/trainer.h"
#include "network_rig.h"
#include "script.h"

#define DATA                                                                   \
    "'input': [5], 'data': {'type': 'blobs', 'classes': 3, 'features': 5, "    \
    "'train': 300, 'test': 3}, "
#define LINEAR                                                                 \
    DATA "'layers': [{'type': 'dense', 'units': 3, 'bias': false}, "           \
         "{'type': 'mse'}], "
#define N_WEIGHTS 15
#define ROUNDING  1e-5

/* ---- samples ---- */

/* Counts the classes of one pass, and returns the sum of its first inputs. */
static double
count_pass(struct shared_samples *s, uint64_t pass, size_t n[3], float *first)
{
    double sum = 0;

    for (uint64_t k = 0; k < 3; k++) {
        struct net_batch b;

        if (shared_samples_load(s, 3 * pass + k, &b, NULL) != 0)
            die("no mini-batch");
        if (k == 0)
            *first = b.x[0];
        for (size_t i = 0; i < b.n; i++) {
            n[b.label[i]]++;
            sum += (double)b.x[5 * i];
        }
    }
    return sum;
}

static void
test_samples(void)
{
    struct shared_samples s;
    struct dataset skewed;
    int32_t label[300];
    size_t n[3] = {0};
    float first[2];
    struct rig r;
    double sum;

    rig_init(&r, LINEAR "'batch': 8, 'shared': {'samples': 21}", NULL);
    if (shared_samples_init(&s, &r.n.job, r.n.data, NULL) != 0)
        die("no samples");
    sum = count_pass(&s, 0, n, &first[0]);
    ok(n[0] == 7 && n[1] == 7 && n[2] == 7, "each class has equally many");
    ok(fabs(count_pass(&s, 1, n, &first[1]) - sum) < 1e-9 &&
           first[0] != first[1],
       "the next pass has the same ones in another order");
    shared_samples_release(&s);

    for (int32_t i = 0; i < 300; i++)
        label[i] = i < 2 ? 1 : 2 * (i % 2);
    skewed = *r.n.data;
    skewed.train.label = label;
    memset(n, 0, sizeof n);
    if (shared_samples_init(&s, &r.n.job, &skewed, NULL) != 0)
        die("no samples");
    (void)count_pass(&s, 0, n, &first[0]);
    ok(n[0] == 10 && n[1] == 2 && n[2] == 9,
       "the others make up for a class that has too few");
    shared_samples_release(&s);
    rig_release(&r);
}

/* ---- steps ---- */

/* The result is in r->grads, which has the model if the work corrects. */
static void
compute(struct rig *r, struct shared_work w)
{
    struct err e = ERR_INIT;

    w.params = w.params ? w.params : r->params;
    w.vector = &r->grads;
    w.n = 1;
    w.lr = 0.05;
    if (network_run_shared(&r->n, &w, &e) != 0)
        die(e.text);
}

static void
test_delta(void)
{
    struct rig r;
    float *model;

    rig_init(&r, LINEAR "'batch': 8, 'shared': {'samples': 21}", NULL);
    model = copy(r.params, r.n_floats);
    for (uint64_t k = 2; k < 6; k++) {
        compute(&r, (struct shared_work){.params = model, .first = k});
        vec_axpy(model, -0.05f, r.grads, r.n_floats);
    }
    vec_axpy(model, -1, r.params, r.n_floats);
    compute(&r, (struct shared_work){.first = 2, .steps = 4});
    ok(miss(r.grads, model, r.n_floats) < ROUNDING,
       "a delta is plain SGD on the next mini-batches");
    mem_free(model);
    rig_release(&r);
}

/* How far one corrected step moves a model that equals the server's. */
static double
measure_correction(struct rig *r, uint64_t version)
{
    memcpy(r->grads, r->params, r->n_floats * sizeof(float));
    compute(r, (struct shared_work){
                   .steps = 1, .corrects = true, .version = version});
    return sqrt(vec_square_distance(r->grads, r->params, r->n_floats));
}

/* Such a model learns nothing from its teacher, only from the labels. */
static void
test_correction(void)
{
    struct rig r;
    double plain;

    rig_init(&r, LINEAR "'batch': 8, 'shared': {'samples': 21}", NULL);
    compute(&r, (struct shared_work){.steps = 1});
    plain = sqrt(vec_sumsq(r.grads, r.n_floats));
    ok(fabs(measure_correction(&r, 0) / plain - 0.8) < ROUNDING &&
           fabs(measure_correction(&r, 500) / plain - 0.6) < ROUNDING &&
           fabs(measure_correction(&r, 9000) / plain - 0.4) < ROUNDING,
       "the teacher's weight rises from 0.2 to 0.6 in 1000 updates");
    rig_release(&r);
}

#define SEEDS 200

static void
test_coded(double noise)
{
    double sum[N_WEIGHTS] = {0}, squares[N_WEIGHTS] = {0}, worst = 0;
    struct net_result unused;
    struct net_batch all;
    struct rig r;

    rig_init(&r, LINEAR "'batch': 200, 'shared': {'coded': 200}", NULL);
    r.n.job.shared.noise = noise;
    for (r.n.job.seed = 1; r.n.job.seed <= SEEDS; r.n.job.seed++) {
        compute(&r, (struct shared_work){0});
        shared_trainer_free(r.n.shared);
        r.n.shared = NULL;
        for (size_t i = 0; i < N_WEIGHTS; i++) {
            sum[i] += (double)r.grads[i];
            squares[i] += pow((double)r.grads[i], 2);
        }
    }
    if (loader_plain(r.n.batches.v->loader, &r.n.data->train, 0, 300, &all,
                     NULL) != 0 ||
        net_step(r.n.net, &all, r.params, r.grads, NULL, &unused, NULL) != 0)
        die("no gradient");
    for (size_t i = 0; i < N_WEIGHTS; i++) {
        const double mean = sum[i] / SEEDS;
        const double error =
            sqrt((squares[i] / SEEDS - mean * mean) / (SEEDS - 1));

        worst = fmax(worst, fabs(mean - (double)r.grads[i]) / error);
    }
    ok(worst < 4,
       "with the noise %g the mean coded gradient is the full one, within "
       "%.1f standard errors",
       noise, worst);
    rig_release(&r);
}

/* ---- the host ---- */

static int
add_shared(void *ctx, double weight, uint32_t steps, bool *waits,
           struct err *err)
{
    struct script *s = ctx;

    (void)err;
    *waits = s->n++ == 0;
    if (!*waits)
        script_log(s, "+S*%g(%u) ", weight, steps);
    return 0;
}

/* What the policy does at a push. */
static struct ebsp_action todo[4];

static int32_t
do_todo(struct script *s, const struct ebsp_event *e)
{
    if (e->kind == EBSP_EVENT_START)
        return ACT(s, RELEASE, .worker = 0);
    for (size_t i = 0; e->kind == EBSP_EVENT_PUSH && i < ARRAY_LEN(todo); i++)
        if (todo[i].kind && script_act(s, todo[i]) != 0)
            return -1;
    return 0;
}

static int
push(struct script *s, uint64_t lacks, struct ebsp_action first,
     struct ebsp_action second)
{
    todo[0] = first;
    todo[1] = second;
    todo[2] = (struct ebsp_action){.kind = EBSP_ACTION_COMMIT, .weight = 1};
    todo[3] = (struct ebsp_action){.kind = EBSP_ACTION_RELEASE};
    script_init(s, 1, do_todo);
    s->driver.add_shared = add_shared;
    s->config.lacks = lacks;
    if (script_start(s, 1) != 0)
        die(s->err.text);
    *s->log = '\0';
    return script_push(s, 1, 0);
}

static void
test_host(void)
{
    static const struct ebsp_edge pull = {0, EBSP_SERVER, 1};
    const struct ebsp_action add = {.kind = EBSP_ACTION_ADD, .weight = 1};
    const struct ebsp_action own = {.kind = EBSP_ACTION_ADD,
                                    .worker = EBSP_SERVER,
                                    .weight = 2,
                                    .steps = 3};
    const struct ebsp_action mix = {.kind = EBSP_ACTION_MIX,
                                    .edges = &pull,
                                    .n_edges = 1,
                                    .edge_stride = sizeof pull,
                                    .steps = 1};
    const struct {
        uint64_t lacks;
        struct ebsp_action first, second;
        const char *why;
    } refused[] = {
        {EBSP_CAN_SHARED, add, own, "the job has no shared samples"},
        {EBSP_CAN_SHARED, add, mix, "the job has no shared samples"},
        {0, own, add, "it must follow the ADD of a push"},
        {0, add, mix, "steps, but no model for the server"},
        {0, {.kind = EBSP_ACTION_ADD, .steps = 1}, own, "value in \"steps\""},
    };
    struct script s;

    ok(push(&s, 0, add, own) == 0 && policy_host_is_waiting(s.host) &&
           !strcmp(s.log, "P0 +0*1 "),
       "the update waits for the coordinator's steps");
    ok(policy_host_resume(s.host, &s.err) == 0 &&
           strstr(s.log, "+S*2(3) C1(1,10) ") &&
           !policy_host_is_waiting(s.host),
       "which then count as no push");
    script_close(&s);
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        ok(push(&s, refused[i].lacks, refused[i].first, refused[i].second) !=
                   0 &&
               strstr(s.err.text, refused[i].why),
           "refused: %s", refused[i].why);
        script_close(&s);
    }
}

int
main(void)
{
    test_samples();
    test_delta();
    test_correction();
    test_coded(0);
    test_coded(1);
    test_host();
    return done();
}
