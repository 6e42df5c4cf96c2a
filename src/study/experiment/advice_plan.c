/* SPDX-License-Identifier: Apache-2.0 */
/* What the policy auto would choose for the machines of a profile. */
#include "base/err.h"
#include "base/mem.h"
#include "core/job/codec_bytes.h"
#include "study/experiment/advice.h"

#include <math.h>

/* The defaults of the policy's options. */
#define GAIN       0.05
#define MOST_STEPS 64

static double
get_byte_ns(double bytes_per_s)
{
    return bytes_per_s > 0 ? 1e9 / bytes_per_s : 0;
}

/* Like the policy, this takes the fastest measured link for the coordinator's.
 */
static double
get_shared_ns(const struct profile *p)
{
    double rate = p->net.bytes_per_s;

    for (uint32_t i = 0; p->is_measured && i < p->n; i++)
        rate = fmax(rate, p->path[i].bytes_per_s);
    return get_byte_ns(rate);
}

static struct plan_machine
get_machine(const struct job *j, const struct profile *p, uint32_t i)
{
    struct sim_path path = p->path ? p->path[i] : (struct sim_path){0, 0};
    double ns = profile_get_ms(p, i) * 1e6;

    return (struct plan_machine){
        .worker = i,
        .fixed_ns = p->fixed * ns,
        .each_ns = fmax((1 - p->fixed) * ns / j->batch, 1),
        .link = {.latency_ns =
                     (double)path.latency_ns + (double)p->net.latency_ns,
                 .own_ns = get_byte_ns(path.bytes_per_s) +
                           get_byte_ns(p->net.bytes_per_s)},
        .must_stay = job_is_program(j) && i == 0};
}

/* The run may have had other codecs than the job.  Without any, a gradient has
 * at least 16 bits.  The lead can move to the host with the best link. */
static void
add_routes(struct plan_problem *problem, const struct profile_routes *r)
{
    problem->has_routes = true;
    problem->exposure = r->exposure;
    problem->exact_bytes = r->exact_bytes;
    if (problem->codec_bytes > 0)
        problem->exact_bytes = problem->codec_bytes / 2;
    else if (r->exact_bytes < 2 * problem->values)
        problem->exact_bytes = sizeof(float) * problem->values;
    for (uint32_t i = 0; i < problem->n; i++) {
        problem->machine[i].route = r->route[i];
        problem->machine[i].must_stay = r->route[i].host == 1;
    }
}

/* As balance does, this lets hosts rest whose links cost more than they bring.
 */
static double
time_exact_step(struct plan_problem problem)
{
    problem.fewest_bits = PLAN_EXACT_BITS;
    problem.most_steps = 1;
    return plan_choose(&problem).step_ns;
}

int
advice_make_plan(struct advice *a, const struct job *j, const struct profile *p,
                 struct err *err)
{
    double shared_ns = get_shared_ns(p);
    struct plan_problem problem = {
        .machine = mem_alloc(p->n, sizeof *problem.machine),
        .n = p->n,
        .samples = (double)j->batch * (job_is_program(j) ? 1 : p->n),
        .values = (double)job_get_segments(j)->n_params,
        .is_lockstep = job_is_program(j),
        .may_overlap = true,
        .fewest_bits = PLAN_FEWEST_BITS,
        .most_steps = MOST_STEPS,
        .gain = GAIN};
    uint64_t codec_bytes;

    if (!problem.machine)
        return err_nomem(err);
    if (job_count_codec_bytes(j, &codec_bytes, err) != 0) {
        mem_free(problem.machine);
        return -1;
    }
    problem.codec_bytes = (double)codec_bytes;
    for (uint32_t i = 0; i < p->n; i++) {
        problem.machine[i] = get_machine(j, p, i);
        if (plan_has_link(&problem.machine[i].link))
            problem.machine[i].link.shared_ns = shared_ns;
    }
    if (problem.is_lockstep && p->routes.route) {
        add_routes(&problem, &p->routes);
        a->routed_rate = 1e9 * problem.samples / time_exact_step(problem);
    }
    a->plan = plan_choose(&problem);
    plan_explain(&problem, &a->plan, "", a->plan_text, sizeof a->plan_text);
    mem_free(problem.machine);
    return 0;
}
