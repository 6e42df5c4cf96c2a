/* SPDX-License-Identifier: Apache-2.0 */
/* Status of a live run, and summary.json. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/json.h"
#include "base/str.h"
#include "core/job/models/models.h"
#include "core/job/outcome/setback.h"
#include "core/ledger/models.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

/* ---- status -------------------------------------------------------------- */

double
training_state_get_seconds(const struct training_state *s)
{
    if (s->start_ns == 0)
        return 0;
    return clock_seconds((s->end_ns ? s->end_ns : clock_now_ns()) -
                         s->start_ns);
}

/* Time that a worker has taken part, until now or the end of the training. */
static int64_t
present_ns(const struct coordinator *co, const struct worker_slot *w)
{
    if (w->sums.present_since_ns == 0)
        return w->sums.present_ns;
    return w->sums.present_ns +
           (co->state.end_ns ? co->state.end_ns : clock_now_ns()) -
           w->sums.present_since_ns;
}

/* Time that the policy has held a worker, until now while the run trains. */
static int64_t
held_ns(const struct coordinator *co, const struct worker_slot *w)
{
    if (co->state.phase != COORDINATOR_TRAINING ||
        policy_host_get_state(co->host, w->rank) != POLICY_HOST_HELD)
        return w->sums.held_ns;
    return w->sums.held_ns + clock_now_ns() - w->held_since_ns;
}

static double
mean_rate(const struct coordinator_status *st)
{
    return st->seconds > 0 ? (double)st->samples_session / st->seconds : 0;
}

/* Samples per second over the last updates; over the whole training at the
 * end. */
static double
recent_rate(const struct coordinator *co, const struct coordinator_status *st)
{
    double rate = rate_meter_get(&co->rate, clock_now_ns());

    if (co->state.phase != COORDINATOR_TRAINING)
        return mean_rate(st);
    if (isnan(rate)) /* the mean would include a pause */
        return co->rate.was_paused ? 0 : mean_rate(st);
    return rate;
}

/* Fills in all but what is about samples, updates and evaluations.  s: the
 * state of the run or of a model. */
static void
begin_status(const struct coordinator *co, const struct training_state *s,
             struct coordinator_status *st)
{
    struct policy_host_stats hs;
    double held = 0, present = 0;

    policy_host_get_stats(co->host, &hs);
    memset(st, 0, sizeof *st);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        held += clock_seconds(held_ns(co, &co->slot[i]));
        present += clock_seconds(present_ns(co, &co->slot[i]));
    }
    st->phase = s->phase;
    st->stopped = *s->stopped ? s->stopped : NULL;
    st->policy = co->c.policy->spec;
    st->workers_ready = coordinator_count(co, SLOT_TAKING_PART);
    st->workers = co->state.phase < COORDINATOR_ENDING
                      ? coordinator_count(co, SLOT_REMAINING)
                      : co->c.job->workers;
    st->workers_lost = co->n_lost;
    st->seconds = training_state_get_seconds(s);
    st->max_staleness = hs.max_staleness;
    st->mean_staleness =
        hs.applied ? (double)hs.sum_staleness / (double)hs.applied : 0;
    memcpy(st->note, co->note, sizeof st->note);
    st->waiting_share = present > 0 ? held / present : 0;
}

void
trained_model_get_status(const struct trained_model *m,
                         struct coordinator_status *st)
{
    begin_status(m->coordinator, m->state, st);
    st->samples = ledger_get_samples(&m->ledger);
    st->samples_total = ledger_get_total(&m->ledger);
    st->samples_session = st->samples - m->samples_before;
    st->epochs = m->coordinator->engine->get_epochs(m);
    st->epoch = ledger_epochs(&m->ledger);
    st->updates = store_get_version(m->ledger.store);
    st->rate = mean_rate(st);
    st->loss = m->loss_weight > 0 ? m->loss_sum / m->loss_weight : NAN;
    st->accuracy = m->eval.accuracy;
    st->own_accuracy = m->eval.own.accuracy;
    st->test_loss = m->eval.loss;
    st->eval_epoch = trained_model_epoch_of(m, m->eval.samples);
    st->measured = trained_model_has_validation(m) ? "validation" : "test";
    st->best_accuracy = m->eval.best_accuracy;
}

static void
list_ledgers(const struct coordinator *co, struct ledger *to[MODELS_MAX])
{
    for (uint32_t m = 0; m < co->n_models; m++)
        to[m] = &co->model[m].ledger;
}

/* Samples and updates of several models add up; their epochs and evaluations
 * do not. */
static void
add_up_status(const struct coordinator *co, struct coordinator_status *st)
{
    struct ledger *ledgers[MODELS_MAX];

    list_ledgers(co, ledgers);
    begin_status(co, &co->state, st);
    st->samples = st->samples_session = coordinator_count_samples(co);
    for (uint32_t m = 0; m < co->n_models; m++)
        st->samples_session -= co->model[m].samples_before;
    st->samples_total = ledger_models_count_total(ledgers, co->n_models);
    st->updates = coordinator_count_updates(co);
    st->loss = st->test_loss = NAN;
    st->accuracy = st->own_accuracy = st->best_accuracy = NAN;
    st->measured = "test";
}

void
coordinator_get_status(const struct coordinator *co,
                       struct coordinator_status *st)
{
    const struct trained_model *only = coordinator_get_only_model(co);

    if (only)
        trained_model_get_status(only, st);
    else
        add_up_status(co, st);
    st->rate = recent_rate(co, st);
}

double
coordinator_get_score(const struct coordinator_status *st)
{
    return isnan(st->accuracy) ? st->test_loss : st->accuracy;
}

uint64_t
coordinator_hash_params(const struct coordinator *co)
{
    struct ledger *ledgers[MODELS_MAX];

    list_ledgers(co, ledgers);
    return ledger_models_hash(ledgers, co->n_models);
}

/* ---- summary.json -------------------------------------------------------- */

static json_t *
number(double v)
{
    return isfinite(v) ? json_real(v) : json_null();
}

/* The worker's own account of its time if it sent BYE, so that the parts sum up
 * to its wall time; "other" is the rest. */
static json_t *
worker_json(const struct worker_slot *w)
{
    const struct work_times *t = &w->bye.times;
    int64_t wall = w->bye.wall_ns;
    int64_t parts =
        t->compute_ns + t->data_ns + t->push_ns + t->wait_ns + t->pull_ns;
    const struct trained_model *only =
        coordinator_get_only_model(w->coordinator);
    double suspicion =
        only ? suspicion_get_mean(&only->ledger.suspicion, w->rank) : NAN;
    json_t *sec = NULL;

    if (w->has_bye)
        sec = json_pack(
            "{s:f, s:f, s:f, s:f, s:f, s:f, s:f, s:f, s:f}", "wall",
            clock_seconds(wall), "compute", clock_seconds(t->compute_ns),
            "data", clock_seconds(t->data_ns), "push",
            clock_seconds(t->push_ns), "wait", clock_seconds(t->wait_ns),
            "pull", clock_seconds(t->pull_ns), "other",
            clock_seconds(wall - parts), "push_hidden",
            clock_seconds(t->push_hidden_ns), "pull_hidden",
            clock_seconds(t->pull_hidden_ns));
    return json_pack(
        "{s:I, s:s, s:I, s:I, s:o, s:f, s:f, s:I, s:I, s:i, s:i, s:i, s:o*, "
        "s:o*, s:s*}",
        "rank", (json_int_t)w->rank, "host", w->hostname, "iterations",
        (json_int_t)w->sums.iterations, "samples", (json_int_t)w->sums.samples,
        "seconds", sec ? sec : json_null(), "setup_seconds",
        clock_seconds(w->sums.setup_ns), "present_seconds",
        clock_seconds(present_ns(w->coordinator, w)), "bytes_pushed",
        (json_int_t)(w->sums.bytes_pushed - w->sums.bytes_echoed),
        "bytes_pulled",
        (json_int_t)(w->sums.bytes_pulled - w->sums.bytes_probed), "restarts",
        (int)w->restarts, "rejoins", (int)w->rejoins, "bad_pushes",
        (int)w->trust.bad_pushes, "suspicion",
        isnan(suspicion) ? NULL : json_real(suspicion), "left_out",
        *w->left_out ? json_text(w->left_out) : NULL, "remedy", w->remedy);
}

/* The share of their own time in which the workers did nothing but transfer. */
static double
get_link_share(const struct coordinator *co)
{
    double link = 0, wall = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        link += clock_seconds(w->bye.times.push_ns + w->bye.times.pull_ns);
        wall += clock_seconds(w->bye.wall_ns);
    }
    return wall > 0 ? link / wall : NAN;
}

static json_t *
histogram_json(const uint64_t bins[POLICY_HOST_HISTOGRAM])
{
    json_t *v = json_array();
    int last = POLICY_HOST_HISTOGRAM - 1;

    while (last > 0 && bins[last] == 0)
        last--;
    for (int i = 0; i <= last; i++)
        json_array_append_new(v, json_integer((json_int_t)bins[i]));
    return v;
}

/* null: the last model counts, or none is kept yet. */
static json_t *
best_json(const struct trained_model *m)
{
    const struct score *s = &m->kept.score;
    json_t *v;

    if (!m->kept.best || (isnan(s->accuracy) && isnan(s->loss)))
        return json_null();
    v = json_pack("{s:f, s:I, s:s}", "epoch",
                  trained_model_epoch_of(m, s->samples), "samples",
                  (json_int_t)s->samples, "of",
                  trained_model_has_validation(m) ? "validation" : "test");
    json_object_set_new(v, "accuracy", number(s->accuracy));
    if (!isnan(s->worst))
        json_object_set_new(v, "worst", number(s->worst));
    json_object_set_new(v, "loss", number(s->loss));
    return v;
}

static json_t *
workers_json(const struct coordinator *co)
{
    json_t *v = json_array();

    for (uint32_t i = 0; i < co->n_slots; i++)
        if (co->slot[i].used)
            json_array_append_new(v, worker_json(&co->slot[i]));
    return v;
}

/* What a summary is about.  That of an ordinary run has the keys of both
 * pointers.  With "models" the run's has those of the first, and each model's
 * those of the second. */
struct summary {
    const struct coordinator *run;     /* NULL: nothing about workers */
    const struct trained_model *model; /* NULL: nothing about one model */

    const struct job *job;
    const struct training_state *state;
    struct coordinator_status st;
    struct checkpoint_state sums;
    uint64_t params_hash;
    bool is_resumed;
    const char *checkpoint; /* NULL: none */
};

/* The functions below return what is not 0 if memory runs out. */
#define PUT(key, value) r |= json_object_set_new(v, key, value)
#define INT(value)      json_integer((json_int_t)(value))

static int
put_head(json_t *v, const struct summary *s)
{
    const struct err *failure = &s->state->failure;
    int r = 0;

    PUT("name", json_string(s->job->name));
    PUT("status", json_string(failure->code   ? "failed"
                              : s->st.stopped ? "stopped"
                                              : "done"));
    if (failure->code)
        PUT("failure",
            json_pack("{s:i, s:o}", "exit_status", (int)failure->code, "text",
                      json_text(failure->text)));
    if (s->st.stopped)
        PUT("stopped", json_text(s->st.stopped));
    PUT("policy", json_text(s->st.policy));
    PUT("workers", INT(s->job->workers));
    PUT("threads", INT(s->job->threads));
    PUT("seed", INT(s->job->seed));
    if (s->model) {
        PUT("batch", INT(s->job->batch));
        PUT("lr_scaling", json_string(lr_scaling_names[s->job->lr_scaling]));
        PUT("epochs", number(s->st.epoch));
    }
    PUT("samples", INT(s->st.samples));
    PUT("updates", INT(s->st.updates));
    return r;
}

static int
put_pushes(json_t *v, const struct summary *s)
{
    const struct coordinator *co = s->run;
    int r = 0;

    PUT("pushes", INT(s->sums.pushes));
    PUT("dropped_pushes", INT(s->sums.dropped));
    PUT("rejected_pushes", INT(co->n_rejected));
    PUT("workers_lost", INT(co->n_lost));
    if (coordinator_faults(co)->verify > 0)
        PUT("workers_caught", INT(co->liars.n_caught));
    PUT("first_loss",
        co->first_loss.code ? json_text(co->first_loss.text) : json_null());
    return r;
}

/* A run that keeps its best model loses nothing by a bad end. */
static int
put_setback(json_t *v, const struct trained_model *m)
{
    struct score last = {.accuracy = m->eval.accuracy, .loss = m->eval.loss};
    double epoch = trained_model_epoch_of(m, m->eval.peak.samples);
    struct setback s;
    char when[48] = "";

    if (m->kept.best || !setback_find(&s, m->c.data, &m->eval.peak, &last))
        return 0;
    if (epoch > 0)
        (void)str_printf(when, sizeof when, " at epoch %.4g", epoch);
    return json_object_set_new(
        v, "setback",
        json_sprintf("the model ends far worse than it was: its test %s is %s, "
                     "and was %s%s",
                     s.figure, s.last, s.peak, when));
}

static int
put_scores(json_t *v, const struct summary *s)
{
    const struct trained_model *m = s->model;
    struct score test = SCORE_NONE;
    int r = 0;

    if (m->kept.best)
        test = m->kept.test;
    else if (m->eval.version == s->st.updates) /* the saved one was evaluated */
        test = (struct score){m->eval.accuracy, m->eval.loss, m->eval.samples,
                              m->eval.worst};
    PUT("train_loss", number(s->st.loss));
    PUT("test_loss", number(test.loss));
    PUT("test_accuracy", number(test.accuracy));
    if (m->c.data && m->c.data->n_classes == 0)
        PUT("test_error", number(evaluation_get_error(m->c.data, test.loss)));
    if (!isnan(test.worst))
        PUT("test_worst", number(test.worst));
    if (!isnan(m->eval.own.accuracy))
        PUT("own_accuracy", number(m->eval.own.accuracy));
    PUT("best_accuracy", number(m->eval.best_accuracy));
    if (m->kept.best)
        PUT("best_model", best_json(m));
    PUT("eval_seconds", number(clock_seconds(m->eval.ns)));
    return r | put_setback(v, m);
}

static int
put_traffic(json_t *v, const struct summary *s)
{
    const struct coordinator *co = s->run;
    const struct checkpoint_state *sums = &s->sums;
    json_t *routes =
        co->placement->get_routes ? co->placement->get_routes(co) : NULL;
    int r = 0;

    PUT("max_staleness", INT(sums->max_staleness));
    PUT("mean_staleness", number(sums->applied ? (double)sums->sum_staleness /
                                                     (double)sums->applied
                                               : 0));
    PUT("staleness_histogram", histogram_json(sums->histogram));
    PUT("max_gap", INT(sums->max_gap));
    PUT("waiting_share", number(s->st.waiting_share));
    PUT("link_share", number(get_link_share(co)));
    if (co->gain.times > 0)
        PUT("gain", gain_to_json(&co->gain));
    if (co->has_split_part)
        PUT("split_part", number(co->split_part));
    if (*co->obstacle)
        PUT("obstacle", json_text(co->obstacle));
    if (sums->verdict.kind != VERDICT_NONE)
        PUT("verdict", verdict_to_json(&sums->verdict));
    if (sums->verdict.kind != VERDICT_NONE) /* only a program has one */
        PUT("trainings", INT(co->model->earlier_trainings + 1));
    PUT("bytes_pushed", INT(sums->bytes_pushed));
    PUT("bytes_pulled", INT(sums->bytes_pulled));
    PUT("bytes_exchanged", INT(sums->bytes_exchanged));
    if (routes)
        PUT("routes", json_incref(routes));
    PUT("cut_edges", INT(co->n_cut_edges));
    PUT("servers", co->placement->servers ? co->placement->servers->describe(co)
                                          : json_null());
    return r;
}

static int
put_all(json_t *v, const struct summary *s)
{
    double wall = s->sums.wall_seconds;
    char hash[20];
    int r = put_head(v, s);

    if (s->run)
        r |= put_pushes(v, s);
    PUT("wall_seconds", number(wall));
    PUT("samples_per_second",
        number(wall > 0 ? (double)s->st.samples / wall : 0));
    if (s->model)
        r |= put_scores(v, s);
    if (s->run)
        r |= put_traffic(v, s);
    snprintf(hash, sizeof hash, "%016llx", (unsigned long long)s->params_hash);
    PUT("params_hash", json_string(hash));
    PUT("resumed", json_boolean(s->is_resumed));
    PUT("checkpoint", s->checkpoint ? json_text(s->checkpoint) : json_null());
    PUT("failed_checkpoints", INT(s->sums.failed_checkpoints));
    if (s->run)
        PUT("per_worker", workers_json(s->run));
    return r;
}

/* run: as in struct summary. */
static int
put_model(json_t *v, const struct trained_model *m,
          const struct coordinator *run)
{
    struct summary s = {.run = run,
                        .model = m,
                        .job = m->c.job,
                        .state = m->state,
                        .params_hash = ledger_params_hash(&m->ledger),
                        .is_resumed = m->c.resume != NULL,
                        .checkpoint = m->saved.path};

    trained_model_get_status(m, &s.st);
    trained_model_get_sums(m, &s.sums);
    return put_all(v, &s);
}

/* The summary of a job with "models" ends with a list of theirs. */
static int
put_models(json_t *v, const struct coordinator *co)
{
    struct summary s = {.run = co,
                        .job = co->c.job,
                        .state = &co->state,
                        .params_hash = coordinator_hash_params(co),
                        .checkpoint = coordinator_get_checkpoint(co)};
    json_t *list = json_array();
    int r = 0;

    for (uint32_t m = 0; m < co->n_models; m++) {
        json_t *one = json_object();

        r |= put_model(one, &co->model[m], NULL);
        r |= json_array_append_new(list, one);
        s.is_resumed |= co->model[m].c.resume != NULL;
    }
    coordinator_get_status(co, &s.st);
    coordinator_get_sums(co, &s.sums);
    r |= put_all(v, &s);
    PUT("models", list);
    return r;
}

#undef PUT
#undef INT

/* Takes over v.  has_failed: memory ran out while it was filled. */
static int
dump(json_t *v, bool has_failed, struct buf *to, struct err *err)
{
    int r = has_failed ? err_nomem(err) : json_dump(v, 2, to, err);

    json_decref(v);
    buf_adds(to, "\n");
    return r == 0 ? buf_ok(to, err) : -1;
}

int
coordinator_summary(const struct coordinator *co, struct buf *to,
                    struct err *err)
{
    const struct trained_model *only = coordinator_get_only_model(co);
    json_t *v = json_object();
    int r = only ? put_model(v, only, co) : put_models(v, co);

    return dump(v, r != 0, to, err);
}

int
trained_model_summary(const struct trained_model *m, struct buf *to,
                      struct err *err)
{
    json_t *v = json_object();

    return dump(v, put_model(v, m, NULL) != 0, to, err);
}
