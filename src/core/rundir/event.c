/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/event.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/job/models/models.h"
#include "core/rundir/event_release.h"

#include <ebsp/policy.h>

#include <math.h>
#include <string.h>

/* ---- values -------------------------------------------------------------- */

static int
get_count(const struct event *e, const char *key, int64_t *to, struct err *err)
{
    return jcur_int_or(&e->at, key, 0, INT64_MAX, to, err);
}

static int
get_u32(const struct event *e, const char *key, uint32_t min, uint32_t max,
        uint32_t *to, struct err *err)
{
    int64_t v = *to;

    if (jcur_int_or(&e->at, key, min, max, &v, err) != 0)
        return -1;
    *to = (uint32_t)v;
    return 0;
}

static int
get_seconds(const struct event *e, const char *key, double *to, struct err *err)
{
    return jcur_num_or(&e->at, key, 0, EVENT_MAX_SECONDS, to, err);
}

static int
get_measure(const struct event *e, const char *key, double *to, struct err *err)
{
    const json_t *v = json_object_get(e->at.v, key);

    *to = NAN;
    if (!v || json_is_null(v))
        return 0;
    return jcur_num(&e->at, key, -INFINITY, INFINITY, to, err);
}

static int
get_text(const struct event *e, const char *key, const char **to,
         struct err *err)
{
    *to = "";
    return jcur_str_or(&e->at, key, to, err);
}

/* ---- records ------------------------------------------------------------- */

static int
read_run(struct event *e, struct err *err)
{
    struct event_run *v = &e->run;

    return get_text(e, "name", &v->name, err) != 0 ||
           get_text(e, "build", &v->build, err) != 0 ||
           get_u32(e, "job", 1, UINT32_MAX, &v->job, err) != 0;
}

static int
read_hello(struct event *e, struct err *err)
{
    int64_t pid = 0;

    if (get_text(e, "host", &e->hello.host, err) != 0 ||
        get_text(e, "alias", &e->hello.alias, err) != 0 ||
        jcur_int_or(&e->at, "pid", 1, INT32_MAX, &pid, err) != 0)
        return -1;
    if (!*e->hello.alias)
        e->hello.alias = e->hello.host;
    e->hello.pid = (int32_t)pid;
    e->hello.has_other_build = jcur_has(&e->at, "other_build");
    return 0;
}

static int
read_policy(struct event *e, struct err *err)
{
    struct event_policy *v = &e->policy;
    int64_t workers = 0;

    if (jcur_str(&e->at, "spec", &v->spec, err) != 0 ||
        jcur_str(&e->at, "plugin_version", &v->plugin_version, err) != 0 ||
        jcur_int(&e->at, "max_workers", 1, JOB_MAX_WORKERS, &workers, err) !=
            0 ||
        jcur_int(&e->at, "clock", INT64_MIN / 4, INT64_MAX / 4, &v->clock_ns,
                 err) != 0)
        return -1;
    v->max_workers = (uint32_t)workers;
    v->has_peers = jcur_has(&e->at, "peers");
    v->is_recounted = jcur_has(&e->at, "recounted");
    v->cancels_weights = !jcur_has(&e->at, "weights_act");
    return get_u32(e, "peers", 1, JOB_MAX_WORKERS, &v->n_peers, err);
}

static int
read_start(struct event *e, struct err *err)
{
    struct event_start *v = &e->start;

    v->is_program = jcur_has(&e->at, "per_epoch");
    v->is_lockstep = jcur_has(&e->at, "lockstep");
    v->has_devices = jcur_has(&e->at, "devices");
    return get_text(e, "policy", &v->policy, err) != 0 ||
           get_text(e, "name", &v->name, err) != 0 ||
           get_count(e, "per_epoch", &v->per_epoch, err) != 0 ||
           get_count(e, "version", &v->version, err) != 0 ||
           get_count(e, "samples", &v->samples, err) != 0 ||
           get_count(e, "total", &v->total, err) != 0 ||
           get_u32(e, "workers", 0, JOB_MAX_WORKERS, &v->workers, err) != 0 ||
           get_u32(e, "stages", 1, PIPELINE_MAX_STAGES, &v->stages, err) != 0 ||
           get_u32(e, "servers", 0, JOB_MAX_SERVERS, &v->servers, err) != 0 ||
           get_u32(e, "epochs", 1, UINT32_MAX, &v->epochs, err) != 0;
}

static int
read_join(struct event *e, struct err *err)
{
    struct event_join *v = &e->join;

    v->is_routed = jcur_has(&e->at, "routed");
    return get_count(e, "rate", &v->rate, err) != 0 ||
           get_seconds(e, "latency", &v->latency_s, err) != 0 ||
           get_count(e, "values", &v->values, err) != 0 ||
           get_count(e, "bytes", &v->bytes, err) != 0;
}

static int
read_release(struct event *e, struct err *err)
{
    struct event_release *v = &e->release;
    struct data_cursor *c = &v->first;
    int64_t first = 0;

    v->steps = 1;
    if (get_count(e, "iteration", &v->iteration, err) != 0 ||
        get_count(e, "version", &v->version, err) != 0 ||
        get_seconds(e, "held", &v->held_s, err) != 0 ||
        event_release_read(&v->how, &e->at, err) != 0 ||
        get_u32(e, "of", 0, UINT32_MAX, &v->of, err) != 0 ||
        get_u32(e, "steps", v->how.keep ? 0 : 1, EVENT_MAX_STEPS, &v->steps,
                err) != 0 ||
        get_u32(e, "epoch", 0, UINT32_MAX, &c->epoch, err) != 0 ||
        get_count(e, "first", &first, err) != 0 ||
        get_u32(e, "count", 1, UINT32_MAX, &c->count, err) != 0 ||
        get_u32(e, "shard", 0, UINT32_MAX, &c->shard, err) != 0)
        return -1;
    if (v->steps > 0)
        v->how.steps = v->steps;
    c->first = (uint64_t)first;
    return 0;
}

const struct event_flag event_share_flags[] = {
    {"untimed", EBSP_SHARE_UNTIMED},
    {"leads", EBSP_SHARE_LEADS},
    {"whole", EBSP_SHARE_WHOLE},
    {"may_lead", EBSP_SHARE_MAY_LEAD},
    {"stays", EBSP_SHARE_STAYS},
    {"trial", EBSP_SHARE_TRIAL},
    {"unsettled", EBSP_SHARE_UNSETTLED},
    {"planned", EBSP_SHARE_PLANNED},
    {"wants_solos", EBSP_SHARE_WANTS_SOLOS},
    {NULL, 0},
};

static int
read_route(const struct event *e, struct policy_host_route *v, struct err *err)
{
    int64_t rate = 0, bytes = 0, exact = 0;
    double detour_s = 0, round_trip_s = 0;

    if (get_u32(e, "machine", 1, JOB_MAX_WORKERS, &v->machine, err) != 0 ||
        get_count(e, "sum_rate", &rate, err) != 0 ||
        get_seconds(e, "detour", &detour_s, err) != 0 ||
        get_seconds(e, "round_trip", &round_trip_s, err) != 0 ||
        get_count(e, "sum_bytes", &bytes, err) != 0 ||
        get_count(e, "exact_bytes", &exact, err) != 0)
        return -1;
    v->sum_rate = (uint64_t)rate;
    v->detour_ns = llround(detour_s * 1e9);
    v->round_trip_ns = llround(round_trip_s * 1e9);
    v->sum_bytes = (uint64_t)bytes;
    v->exact_bytes = (uint64_t)exact;
    return 0;
}

static int
read_share(struct event *e, struct err *err)
{
    struct event_push *v = &e->push;

    v->share_flags = 0;
    for (const struct event_flag *f = event_share_flags; f->key; f++)
        v->share_flags |= jcur_has(&e->at, f->key) ? f->bit : 0;
    return get_u32(e, "total", 1, INT32_MAX, &v->total, err) != 0 ||
           get_u32(e, "least", 0, INT32_MAX, &v->least, err) != 0 ||
           get_u32(e, "most", 0, UINT32_MAX, &v->most, err) != 0 ||
           jcur_num_or(&e->at, "work", 0, INT32_MAX, &v->work, err) != 0 ||
           read_route(e, &v->route, err) != 0;
}

static int
read_push(struct event *e, struct err *err)
{
    struct event_push *v = &e->push;

    v->base = -1;
    v->steps = 1;
    return get_count(e, "iteration", &v->iteration, err) != 0 ||
           jcur_num_or(&e->at, "spread", 0, INFINITY, &v->spread, err) != 0 ||
           get_count(e, "base", &v->base, err) != 0 ||
           get_count(e, "samples", &v->samples, err) != 0 ||
           get_measure(e, "loss", &v->loss, err) != 0 ||
           get_measure(e, "norm", &v->norm, err) != 0 ||
           get_measure(e, "distance", &v->distance, err) != 0 ||
           jcur_num_or(&e->at, "begin", 0, 1, &v->begin, err) != 0 ||
           get_u32(e, "steps", 0, EVENT_MAX_STEPS, &v->steps, err) != 0 ||
           get_seconds(e, "away", &v->away_s, err) != 0 ||
           get_seconds(e, "waited", &v->waited_s, err) != 0 ||
           get_seconds(e, "data", &v->data_s, err) != 0 ||
           get_seconds(e, "compute", &v->compute_s, err) != 0 ||
           get_seconds(e, "push", &v->push_s, err) != 0 ||
           get_seconds(e, "pull", &v->pull_s, err) != 0 ||
           get_seconds(e, "push_hidden", &v->push_hidden_s, err) != 0 ||
           get_seconds(e, "pull_hidden", &v->pull_hidden_s, err) != 0 ||
           get_count(e, "bytes", &v->bytes, err) != 0 ||
           get_seconds(e, "transfer", &v->transfer_s, err) != 0 ||
           read_share(e, err) != 0;
}

static int
read_shared(const struct event *e, struct event_shared *v, struct err *err)
{
    return get_u32(e, "steps", 0, EVENT_MAX_STEPS, &v->steps, err) != 0 ||
           get_count(e, "shared", &v->first, err) != 0;
}

static int
read_add(struct event *e, struct err *err)
{
    e->add.is_local = jcur_has(&e->at, "local");
    return get_count(e, "iteration", &e->add.iteration, err) != 0 ||
           read_shared(e, &e->add.shared, err) != 0 ||
           get_measure(e, "weight", &e->add.weight, err) != 0;
}

static int
read_debias(struct event *e, struct err *err)
{
    e->debias_rounds = 1;
    return get_u32(e, "rounds", 1, UINT32_MAX, &e->debias_rounds, err);
}

static int
read_commit(struct event *e, struct err *err)
{
    struct event_commit *v = &e->commit;

    v->is_covered = jcur_has(&e->at, "covered");
    v->n_votes = json_array_size(json_object_get(e->at.v, "suspicion"));
    return get_count(e, "version", &v->version, err) != 0 ||
           get_count(e, "samples", &v->samples, err) != 0 ||
           get_u32(e, "pushes", 0, UINT32_MAX, &v->pushes, err) != 0 ||
           get_measure(e, "weight", &v->weight, err) != 0 ||
           get_measure(e, "lr", &v->lr, err) != 0;
}

static int
read_mix(struct event *e, struct err *err)
{
    struct jcur edges = jcur_key(&e->at, "edges");
    struct jcur range = jcur_key(&e->at, "range");
    struct event_mix *v = &e->mix;

    v->is_outer = json_integer_value(json_object_get(e->at.v, "outer"));
    v->is_packed = jcur_has(&e->at, "packed");
    v->keeps_mean = jcur_has(&e->at, "mean");
    v->rate = v->end = 1;
    if (range.v && json_unpack(range.v, "[FF!]", &v->begin, &v->end) != 0)
        return jcur_fail(&range, err, "expected [begin, end]");
    return get_count(e, "id", &v->id, err) != 0 ||
           read_shared(e, &v->shared, err) != 0 ||
           get_u32(e, "generation", 0, UINT32_MAX, &v->generation, err) != 0 ||
           get_count(e, "bytes", &v->bytes, err) != 0 ||
           get_measure(e, "distance", &v->distance, err) != 0 ||
           jcur_num_or(&e->at, "rate", 0, 1, &v->rate, err) != 0 ||
           jcur_num_or(&e->at, "took", 0, 1e9, &v->took_s, err) != 0 ||
           jcur_array(&edges, 0, &v->n_edges, err) != 0;
}

static int
read_note(struct event *e, struct err *err)
{
    double length_ms = NAN, predicted_ms = NAN;

    if (get_text(e, "name", &e->note.name, err) != 0)
        return -1;
    if (!strcmp(e->note.name, "superstep") &&
        (jcur_num_or(&e->at, "length_ms", 0, 1e12, &length_ms, err) != 0 ||
         jcur_num_or(&e->at, "predicted_barrier_ms", -1e12, 1e12, &predicted_ms,
                     err) != 0))
        return -1;
    e->note.length_s = length_ms / 1e3;
    e->note.predicted_s = predicted_ms / 1e3;
    return 0;
}

static int
read_snapshot(struct event *e, struct err *err)
{
    const char *of;

    if (get_text(e, "of", &of, err) != 0 ||
        get_count(e, "version", &e->snapshot.version, err) != 0)
        return -1;
    e->snapshot.is_checkpoint = !strcmp(of, "checkpoint");
    return 0;
}

static int
read_eval(struct event *e, struct err *err)
{
    struct event_eval *v = &e->eval;
    const char *of;

    if (get_text(e, "of", &of, err) != 0)
        return -1;
    v->is_validation = !strcmp(of, "validation");
    return get_count(e, "samples", &v->samples, err) != 0 ||
           get_seconds(e, "at", &v->at_s, err) != 0 ||
           get_seconds(e, "took", &v->took_s, err) != 0 ||
           get_measure(e, "loss", &v->loss, err) != 0 ||
           get_measure(e, "error", &v->error, err) != 0 ||
           get_measure(e, "own_accuracy", &v->own_accuracy, err) != 0 ||
           get_measure(e, "accuracy", &v->accuracy, err) != 0;
}

static int
read_tell(struct event *e, struct err *err)
{
    return get_text(e, "name", &e->tell.name, err) != 0 ||
           get_measure(e, "value", &e->tell.value, err) != 0 ||
           get_count(e, "samples", &e->tell.samples, err) != 0;
}

static int
read_gain(struct event *e, struct err *err)
{
    return gain_read(&e->gain, &e->at, err);
}

static int
read_checkpoint(struct event *e, struct err *err)
{
    return get_seconds(e, "took", &e->checkpoint_took_s, err);
}

static int
read_failure(struct event *e, struct err *err)
{
    return get_text(e, "text", &e->failure, err);
}

static int
read_lost(struct event *e, struct err *err)
{
    return get_text(e, "then", &e->lost_then, err);
}

static int
read_undone(struct event *e, struct err *err)
{
    return get_count(e, "undone", &e->undone, err);
}

static int
read_end(struct event *e, struct err *err)
{
    e->end.is_recalibrated = jcur_has(&e->at, "recalibrated");
    return read_undone(e, err) != 0 ||
           get_text(e, "params_hash", &e->end.params_hash, err) != 0 ||
           get_text(e, "why", &e->end.why, err) != 0;
}

/* ---- kinds --------------------------------------------------------------- */

static const struct kind {
    const char *name;
    bool has_rank;
    int (*read)(struct event *e, struct err *err); /* returns 0, or an error */
} kinds[EVENT_KINDS] = {
    [EVENT_OTHER] = {"", false, NULL},
    [EVENT_ADD] = {"add", true, read_add},
    [EVENT_CAUGHT] = {"caught", true, NULL},
    [EVENT_CHECKPOINT] = {"checkpoint", false, read_checkpoint},
    [EVENT_CHECKPOINT_FAILED] = {"checkpoint_failed", false, NULL},
    [EVENT_COMMIT] = {"commit", false, read_commit},
    [EVENT_DEBIAS] = {"debias", false, read_debias},
    [EVENT_DROP] = {"drop", true, NULL},
    [EVENT_EMULATE] = {"emulate", false, NULL},
    [EVENT_END] = {"end", false, read_end},
    [EVENT_EVAL] = {"eval", false, read_eval},
    [EVENT_FAILURE] = {"failure", false, read_failure},
    [EVENT_GAIN] = {"gain", false, read_gain},
    [EVENT_GATHER] = {"gather", false, NULL},
    [EVENT_HELLO] = {"hello", true, read_hello},
    [EVENT_IDLE] = {"idle", true, NULL},
    [EVENT_JOIN] = {"join", true, read_join},
    [EVENT_LEAVE] = {"leave", true, read_undone},
    [EVENT_LOST] = {"lost", true, read_lost},
    [EVENT_MIX] = {"mix", false, read_mix},
    [EVENT_NOTE] = {"note", false, read_note},
    [EVENT_OVER] = {"over", false, NULL},
    [EVENT_OWN_EVAL] = {"eval", true, read_eval},
    [EVENT_PASSED] = {"passed", true, read_push},
    [EVENT_PLAN] = {"plan", false, NULL},
    [EVENT_POLICY] = {"policy", false, read_policy},
    [EVENT_PUSH] = {"push", true, read_push},
    [EVENT_READY] = {"ready", true, read_hello},
    [EVENT_RECOVER] = {"recover", false, read_undone},
    [EVENT_REJECT] = {"reject", true, NULL},
    [EVENT_RELEASE] = {"release", true, read_release},
    [EVENT_RETAIN] = {"retain", true, read_add},
    [EVENT_RETRY] = {"retry", true, NULL},
    [EVENT_REUSE] = {"reuse", true, read_add},
    [EVENT_RUN] = {"run", false, read_run},
    [EVENT_SHARED_ADD] = {"add", false, read_add},
    [EVENT_SKIP] = {"skip", true, NULL},
    [EVENT_SNAPSHOT] = {"snapshot", false, read_snapshot},
    [EVENT_SPAWN] = {"spawn", true, NULL},
    [EVENT_START] = {"start", false, read_start},
    [EVENT_TELL] = {"tell", true, read_tell},
    [EVENT_WAKE] = {"wake", false, NULL},
    [EVENT_MODEL_END] = {"end", false, read_end},
    [EVENT_MODEL_EVAL] = {"eval", false, read_eval},
    [EVENT_MODEL_START] = {"start", false, read_start},
};

static const struct {
    enum event_kind of_run, of_model;
} twins[] = {
    {EVENT_END, EVENT_MODEL_END},
    {EVENT_EVAL, EVENT_MODEL_EVAL},
    {EVENT_START, EVENT_MODEL_START},
};

/* The values of a note are the policy's, and may have any name. */
static int
read_task(struct event *e, struct err *err)
{
    uint32_t most = UINT32_MAX;

    e->has_task = e->kind != EVENT_NOTE && e->kind != EVENT_OTHER &&
                  jcur_has(&e->at, "task");
    if (!e->has_task)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(twins); i++)
        if (e->kind == twins[i].of_run) {
            e->kind = twins[i].of_model;
            most = MODELS_MAX - 1;
        }
    return get_u32(e, "task", 0, most, &e->task, err);
}

bool
event_narrow(struct event *e, uint32_t model)
{
    bool is_own = e->has_task && e->task == model;

    for (size_t i = 0; i < ARRAY_LEN(twins); i++)
        if (e->kind == twins[i].of_run || e->kind == twins[i].of_model) {
            e->kind = twins[i].of_run;
            return is_own;
        }
    return is_own || !e->has_task;
}

enum event_kind
event_find_kind(const char *name, size_t len)
{
    for (int k = EVENT_OTHER + 1; k < EVENT_KINDS; k++)
        if (kinds[k].name[0] == name[0] && /* most differ here */
            !strncmp(kinds[k].name, name, len) && !kinds[k].name[len])
            return (enum event_kind)k;
    return EVENT_OTHER;
}

static int
read_rank(struct event *e, struct err *err)
{
    int64_t rank = 0;

    if (jcur_int(&e->at, "rank", 0, JOB_MAX_WORKERS - 1, &rank, err) != 0)
        return -1;
    e->rank = (uint32_t)rank;
    return 0;
}

int
event_read(struct event *e, const struct json_doc *line, struct err *err)
{
    const struct kind *kind;

    memset(e, 0, sizeof *e); /* all members of the union */
    e->rank = EVENT_NO_RANK;
    e->at = jcur_root(line);
    if (!json_is_object(line->root))
        return jcur_fail(&e->at, err, "expected an object");
    if (jcur_str(&e->at, "event", &e->name, err) != 0 ||
        jcur_num_or(&e->at, "t", 0, EVENT_MAX_SECONDS, &e->t_s, err) != 0)
        return -1; /* a trace made by other programs may have no times */
    e->kind = event_find_kind(e->name, strlen(e->name));
    if (e->kind == EVENT_EVAL && jcur_has(&e->at, "rank"))
        e->kind = EVENT_OWN_EVAL;
    if (e->kind == EVENT_ADD && jcur_has(&e->at, "shared"))
        e->kind = EVENT_SHARED_ADD;
    if (read_task(e, err) != 0)
        return -1;
    kind = &kinds[e->kind];
    if (kind->has_rank && read_rank(e, err) != 0)
        return -1;
    if (e->kind == EVENT_OTHER && jcur_has(&e->at, "rank"))
        (void)read_rank(e, NULL); /* an unknown event may mean anything */
    return kind->read && kind->read(e, err) != 0 ? -1 : 0;
}

uint64_t
event_undo(const struct event *e, uint64_t samples)
{
    return samples > (uint64_t)e->undone ? samples - (uint64_t)e->undone : 0;
}

/* "rest": [[epoch, first, count, shard], ...] */
int
event_get_batch(const struct event *e, uint32_t i, struct data_cursor *to,
                struct err *err)
{
    struct jcur rest = jcur_key(&e->at, "rest"), at;
    int64_t x[4];

    if (i == 0) {
        *to = e->release.first;
        return 0;
    }
    at = jcur_at(&rest, i - 1);
    for (size_t k = 0; k < ARRAY_LEN(x); k++) {
        const json_t *v = json_array_get(at.v, k);

        x[k] = json_integer_value(v);
        if (!json_is_integer(v) || x[k] < 0 || (k != 1 && x[k] > UINT32_MAX))
            return jcur_fail(&at, err, "expected [epoch, first, count, shard]");
    }
    *to = (struct data_cursor){.epoch = (uint32_t)x[0],
                               .first = (uint64_t)x[1],
                               .count = (uint32_t)x[2],
                               .shard = (uint32_t)x[3]};
    return 0;
}

size_t
event_count_dealt(const struct event *e)
{
    return json_array_size(json_object_get(e->at.v, "batches"));
}

int
event_get_dealt(const struct event *e, size_t i, struct data_cursor *to,
                struct err *err)
{
    struct jcur all = jcur_key(&e->at, "batches"), at = jcur_at(&all, i);
    json_int_t epoch, index;

    if (json_unpack(at.v, "[II!]", &epoch, &index) != 0 || epoch < 0 ||
        epoch > UINT32_MAX || index < 0)
        return jcur_fail(&at, err, "expected [epoch, number]");
    *to = (struct data_cursor){
        .epoch = (uint32_t)epoch, .first = (uint64_t)index, .count = 1};
    return 0;
}

int
event_get_edge(const struct event *e, size_t i, struct ebsp_edge *to,
               struct err *err)
{
    struct jcur all = jcur_key(&e->at, "edges"), at = jcur_at(&all, i);
    json_int_t a, b;

    if (json_unpack(at.v, "[IIF!]", &a, &b, &to->weight) != 0 || a < -2 ||
        a >= JOB_MAX_WORKERS || b < -1 || b >= JOB_MAX_WORKERS)
        return jcur_fail(&at, err, "expected [to, from, weight]");
    to->to = a == -2 ? EBSP_GROUP : a < 0 ? EBSP_SERVER : (uint32_t)a;
    to->from = b < 0 ? EBSP_SERVER : (uint32_t)b;
    return 0;
}

int
event_get_vote(const struct event *e, size_t i, uint32_t *rank,
               double *suspicion, struct err *err)
{
    struct jcur all = jcur_key(&e->at, "suspicion"), at = jcur_at(&all, i);
    json_int_t r;

    if (json_unpack(at.v, "[IF!]", &r, suspicion) != 0 || r < 0 ||
        r >= JOB_MAX_WORKERS)
        return jcur_fail(&at, err, "expected [rank, suspicion]");
    *rank = (uint32_t)r;
    return 0;
}

bool
event_lists(const struct event *e, const char *key, uint32_t rank)
{
    const json_t *list = json_object_get(e->at.v, key);

    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_integer_value(json_array_get(list, i)) == rank)
            return true;
    return false;
}
