/* SPDX-License-Identifier: Apache-2.0 */
/* Opens data and computes through the same calls as a worker, so that a probe
 * finds what a worker would find. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/str.h"
#include "base/vec.h"
#include "core/step/network.h"
#include "data/sets/prepared.h"
#include "live/worker/probe/probe_impl.h"

#include <ebsp/policy.h>

#include <inttypes.h>
#include <string.h>

#define MEASURE_NS (NS_PER_S / 2) /* least time to measure */
#define MIN_STEPS  5              /* least number of steps */
#define LIMIT_NS   (2 * NS_PER_S) /* stops even with fewer steps */
#define MAX_STEPS  4096

struct speed_probe {
    const struct join *join;
    struct network network;
    struct step_state state;
    float *params; /* initial values; NULL until it computes */
    bool opened;   /* network_release is needed */
    bool ready;
    double factor; /* mean of the emulated slow-down; 1: none */
    int64_t step_ns[MAX_STEPS];
};

struct speed_probe *
speed_probe_new(const struct join *j, struct err *err)
{
    struct speed_probe *s = mem_alloc(1, sizeof *s);

    if (!s) {
        err_nomem(err);
        return NULL;
    }
    s->join = j;
    if (!j->slow || !str_f64(j->slow, &s->factor))
        s->factor = 1;
    return s;
}

void
speed_probe_free(struct speed_probe *s)
{
    if (!s)
        return;
    step_state_release(&s->state);
    if (s->opened)
        network_release(&s->network);
    mem_free(s->params);
    mem_free(s);
}

/* ---- data ---------------------------------------------------------------- */

static int
set_up(struct speed_probe *s, const char *job, const char *blob,
       struct err *err)
{
    const struct join *j = s->join;
    struct network_setup setup = {.job = job,
                                  .job_dir = j->job_dir,
                                  .data_dir = j->data_dir,
                                  .blob = blob,
                                  .ignores_teacher = true,
                                  .data_hash = j->data_hash,
                                  .threads = (int)j->threads};
    int64_t start = clock_now_ns();

    s->opened = true;
    if (network_init(&s->network, &setup, err) != 0)
        return -1;
    s->ready = true;
    probe_print("setup_s", "%.6f", (double)(clock_now_ns() - start) / NS_PER_S);
    return 0;
}

/* Replaces the data of the job by made-up samples of the right shape, which are
 * enough to compute on. */
static int
make_up_data(const struct job *job, struct json_doc *d, struct err *err)
{
    unsigned n = job->batch * 4 > job->workers ? job->batch * 4 : job->workers;
    char data[160];

    snprintf(data, sizeof data,
             "{\"type\": \"blobs\", \"features\": %zu, \"classes\": %lld, "
             "\"train\": %u, \"test\": 1}",
             shape_count(graph_get_input(job->graph)),
             (long long)graph_get_outputs(job->graph), n);
    return json_doc_set(d, "data", data, "probe", err);
}

static int
set_up_without_data(struct speed_probe *s, struct err *err)
{
    const struct join *j = s->join;
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    struct json_doc d;
    struct job job;
    int r;

    if (json_doc_parse(&d, "job.json", j->job, strlen(j->job), err) != 0)
        return -1;
    r = job_parse(&job, "job.json", j->job_dir, j->job, strlen(j->job), err);
    if (r == 0) {
        r = make_up_data(&job, &d, err);
        job_release(&job);
    }
    if (r == 0)
        r = json_dump(d.root, 0, &text, err);
    json_doc_release(&d);
    if (r == 0)
        r = set_up(s, text.data, NULL, err);
    buf_release(&text);
    return r;
}

/* With --push-data: opens the data set if it is in the cache. */
static int
open_cached(struct speed_probe *s, struct err *err)
{
    char *dir = prepared_folder(err), *path = NULL;
    struct err why = ERR_INIT;
    int r = -1;

    if (dir)
        path = mem_printf("%s/%016" PRIx64, dir, s->join->data_hash);
    if (dir && !path)
        err_nomem(err);
    if (path && fs_exists(path)) {
        r = set_up(s, s->join->job, path, err);
        if (r == 0)
            probe_print("data_hash", "%016" PRIx64, s->network.data->hash);
    } else if (path) {
        probe_print("data_cached", "0");
        r = 0;
        /* Data with targets cannot be made up: then the speed stays unknown. */
        if (set_up_without_data(s, &why) != 0)
            probe_print("no_speed", "%.200s", why.text);
    }
    mem_free(path);
    mem_free(dir);
    return r;
}

int
speed_probe_open_data(struct speed_probe *s, struct err *err)
{
    if (s->opened)
        return err_set(err, ERR_PROTO, "asked twice");
    if (s->join->push_data)
        return open_cached(s, err);
    if (set_up(s, s->join->job, NULL, err) != 0)
        return -1;
    probe_print("data_hash", "%016" PRIx64, s->network.data->hash);
    return 0;
}

/* ---- computing ----------------------------------------------------------- */

/* Computes one step on the i-th mini-batch of the first epoch, which
 * repeats. */
static int
step(struct speed_probe *s, uint64_t i, int64_t *ns, struct err *err)
{
    struct network *c = &s->network;
    uint32_t n = c->shards.start[1], batch = c->job.batch;
    struct msg_cursor at = {.count = batch < n ? batch : n};
    struct msg_order o = {.iteration = i + 1,
                          .contribution = EBSP_PUSH_GRADIENT,
                          .lr = c->job.optim.lr,
                          .n_steps = 1,
                          .step = &at};
    const struct work_times *t = &c->order.result.times;

    at.first = i % (n / at.count) * at.count;
    if (network_run(c, &s->state, &o, 0, err) != 0)
        return -1;
    *ns = (int64_t)((double)(t->data_ns + t->compute_ns) * s->factor);
    return 0;
}

int
speed_probe_run(struct speed_probe *s, struct err *err)
{
    int64_t start, spent = 0, first, median;
    size_t n = 0;

    if (!s->ready)
        return err_set(err, ERR_PROTO, "there is nothing to compute on");
    if (vec_need(&s->params, s->network.order.tensors->n_floats, err) != 0)
        return -1;
    graph_init_params(s->network.job.graph, s->network.job.seed, s->params);
    s->state.params = s->params;
    if (step(s, 0, &first, err) != 0) /* warms up */
        return -1;
    start = clock_now_ns();
    while (n < MAX_STEPS && spent < LIMIT_NS &&
           (spent < MEASURE_NS || n < MIN_STEPS)) {
        if (step(s, n, &s->step_ns[n], err) != 0)
            return -1;
        n++;
        spent = clock_now_ns() - start;
    }
    sort_i64(s->step_ns, n);
    probe_print("steps", "%zu", n);
    median = s->step_ns[n / 2];
    probe_print("step_s", "%.9f", (double)median / NS_PER_S);
    return 0;
}
