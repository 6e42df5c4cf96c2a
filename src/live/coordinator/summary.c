/* SPDX-License-Identifier: Apache-2.0 */
/* Status of a live run, and summary.json. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/json.h"
#include "live/coordinator/coordinator_impl.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

static double
seconds(int64_t ns)
{
    return (double)ns / (double)NS_PER_S;
}

static int64_t
trained_ns(const struct coordinator *co)
{
    if (co->clock.start_ns == 0)
        return 0;
    return (co->clock.end_ns ? co->clock.end_ns : clock_now_ns()) -
           co->clock.start_ns;
}

/* Time that a worker has taken part, until now or the end of the training. */
static int64_t
present_ns(const struct coordinator *co, const struct worker_slot *w)
{
    if (w->sums.present_since_ns == 0)
        return w->sums.present_ns;
    return w->sums.present_ns +
           (co->clock.end_ns ? co->clock.end_ns : clock_now_ns()) -
           w->sums.present_since_ns;
}

/* Time that the policy has held a worker, until now while the run trains. */
static int64_t
held_ns(const struct coordinator *co, const struct worker_slot *w)
{
    if (co->phase != COORDINATOR_TRAINING ||
        policy_host_get_state(co->host, w->rank) != POLICY_HOST_HELD)
        return w->sums.held_ns;
    return w->sums.held_ns + clock_now_ns() - w->held_since_ns;
}

/* Samples per second over the last ticks; over the whole training at the
 * end. */
static double
recent_rate(const struct coordinator *co, double trained, uint64_t samples)
{
    unsigned n = co->rate.n < RATE_SLOTS ? co->rate.n : RATE_SLOTS;
    unsigned last, first;
    double span;

    if (n < 2 || co->phase != COORDINATOR_TRAINING)
        return trained > 0 ? (double)samples / trained : 0;
    last = (co->rate.n - 1) % RATE_SLOTS;
    first = (co->rate.n - n) % RATE_SLOTS;
    span = seconds(co->rate.past[last].ns - co->rate.past[first].ns);
    if (co->rate.past[last].samples < co->rate.past[first].samples) /* undone */
        return 0;
    return span > 0 ? (double)(co->rate.past[last].samples -
                               co->rate.past[first].samples) /
                          span
                    : 0;
}

double
coordinator_epoch_of(const struct coordinator *co, uint64_t samples)
{
    uint64_t per_epoch = ledger_get_per_epoch(&co->ledger);

    return per_epoch ? (double)samples / (double)per_epoch : 0;
}

void
coordinator_get_status(const struct coordinator *co,
                       struct coordinator_status *st)
{
    struct policy_host_stats hs;
    double held = 0, present = 0, trained = seconds(trained_ns(co));

    policy_host_get_stats(co->host, &hs);
    memset(st, 0, sizeof *st);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        held += seconds(held_ns(co, &co->slot[i]));
        present += seconds(present_ns(co, &co->slot[i]));
    }
    st->phase = co->phase;
    st->stopped = *co->stopped ? co->stopped : NULL;
    st->policy = co->c.policy->spec;
    st->workers_ready = coordinator_count(co, SLOT_READY, SLOT_IDLE);
    st->workers = co->phase < COORDINATOR_ENDING
                      ? coordinator_count_remaining(co)
                      : co->c.job->workers;
    st->workers_lost = co->n_lost;
    st->samples = ledger_get_samples(&co->ledger);
    st->samples_total = ledger_get_total(&co->ledger);
    st->samples_session = st->samples - co->samples_before;
    st->epochs = co->engine->get_epochs(co);
    st->epoch = ledger_epochs(&co->ledger);
    st->updates = store_get_version(co->ledger.store);
    st->seconds = trained;
    st->rate = recent_rate(co, trained, st->samples_session);
    st->loss = co->loss_weight > 0 ? co->loss_sum / co->loss_weight : NAN;
    st->accuracy = co->eval.accuracy;
    st->own_accuracy = co->eval.own.accuracy;
    st->test_loss = co->eval.loss;
    st->eval_epoch = coordinator_epoch_of(co, co->eval.samples);
    st->measured = coordinator_has_validation(co) ? "validation" : "test";
    st->best_accuracy = co->eval.best_accuracy;
    st->max_staleness = hs.max_staleness;
    st->mean_staleness =
        hs.applied ? (double)hs.sum_staleness / (double)hs.applied : 0;
    memcpy(st->note, co->note, sizeof st->note);
    st->waiting_share = present > 0 ? held / present : 0;
}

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
    double suspicion =
        suspicion_get_mean(&w->coordinator->ledger.suspicion, w->rank);
    json_t *sec = NULL;

    if (w->has_bye)
        sec = json_pack(
            "{s:f, s:f, s:f, s:f, s:f, s:f, s:f, s:f, s:f}", "wall",
            seconds(wall), "compute", seconds(t->compute_ns), "data",
            seconds(t->data_ns), "push", seconds(t->push_ns), "wait",
            seconds(t->wait_ns), "pull", seconds(t->pull_ns), "other",
            seconds(wall - parts), "push_hidden", seconds(t->push_hidden_ns),
            "pull_hidden", seconds(t->pull_hidden_ns));
    return json_pack(
        "{s:I, s:s, s:I, s:o, s:f, s:f, s:I, s:I, s:i, s:i, s:i, s:o*}", "rank",
        (json_int_t)w->rank, "host", w->host, "iterations",
        (json_int_t)w->sums.iterations, "seconds", sec ? sec : json_null(),
        "setup_seconds", seconds(w->sums.setup_ns), "present_seconds",
        seconds(present_ns(w->coordinator, w)), "bytes_pushed",
        (json_int_t)w->sums.bytes_pushed, "bytes_pulled",
        (json_int_t)w->sums.bytes_pulled, "restarts", (int)w->restarts,
        "rejoins", (int)w->rejoins, "bad_pushes", (int)w->trust.bad_pushes,
        "suspicion", isnan(suspicion) ? NULL : json_real(suspicion));
}

/* The share of their own time in which the workers did nothing but transfer. */
static double
get_link_share(const struct coordinator *co)
{
    double link = 0, wall = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        link += seconds(w->bye.times.push_ns + w->bye.times.pull_ns);
        wall += seconds(w->bye.wall_ns);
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
best_json(const struct coordinator *co)
{
    const struct score *s = &co->kept.score;
    json_t *v;

    if (!co->kept.best || (isnan(s->accuracy) && isnan(s->loss)))
        return json_null();
    v = json_pack("{s:f, s:I, s:s}", "epoch",
                  coordinator_epoch_of(co, s->samples), "samples",
                  (json_int_t)s->samples, "of",
                  coordinator_has_validation(co) ? "validation" : "test");
    json_object_set_new(v, "accuracy", number(s->accuracy));
    if (!isnan(s->worst))
        json_object_set_new(v, "worst", number(s->worst));
    json_object_set_new(v, "loss", number(s->loss));
    return v;
}

static int
fill(const struct coordinator *co, json_t *v)
{
    struct coordinator_status st;
    struct checkpoint_state sums;
    json_t *workers = json_array();
    char hash[20];
    struct score test = SCORE_NONE;
    int r = 0;

    coordinator_get_status(co, &st);
    coordinator_get_sums(co, &sums);
    if (co->kept.best)
        test = co->kept.test;
    else if (co->eval.version == st.updates) /* the saved model was evaluated */
        test = (struct score){st.accuracy, st.test_loss, co->eval.samples,
                              co->eval.worst};
    for (uint32_t i = 0; i < co->n_slots; i++) {
        if (co->slot[i].used)
            json_array_append_new(workers, worker_json(&co->slot[i]));
    }
    snprintf(hash, sizeof hash, "%016llx",
             (unsigned long long)ledger_params_hash(&co->ledger));
#define PUT(key, value) r |= json_object_set_new(v, key, value)
#define INT(value)      json_integer((json_int_t)(value))
    PUT("name", json_string(co->c.job->name));
    PUT("status", json_string(co->failure.code ? "failed"
                              : *co->stopped   ? "stopped"
                                               : "done"));
    if (co->failure.code)
        PUT("failure",
            json_pack("{s:i, s:o}", "exit_status", (int)co->failure.code,
                      "text", json_text(co->failure.text)));
    if (*co->stopped)
        PUT("stopped", json_text(co->stopped));
    PUT("policy", json_text(co->c.policy->spec));
    PUT("workers", INT(co->c.job->workers));
    PUT("threads", INT(co->c.job->threads));
    PUT("seed", INT(co->c.job->seed));
    PUT("batch", INT(co->c.job->batch));
    PUT("lr_scaling", json_string(lr_scaling_names[co->c.job->lr_scaling]));
    PUT("epochs", number(ledger_epochs(&co->ledger)));
    PUT("samples", INT(st.samples));
    PUT("updates", INT(st.updates));
    PUT("pushes", INT(sums.pushes));
    PUT("dropped_pushes", INT(sums.dropped));
    PUT("rejected_pushes", INT(co->n_rejected));
    PUT("workers_lost", INT(co->n_lost));
    if (coordinator_faults(co)->verify > 0)
        PUT("workers_caught", INT(co->liars.n_caught));
    PUT("first_loss",
        co->first_loss.code ? json_text(co->first_loss.text) : json_null());
    PUT("wall_seconds", number(sums.wall_seconds));
    PUT("samples_per_second",
        number(sums.wall_seconds > 0 ? (double)st.samples / sums.wall_seconds
                                     : 0));
    PUT("train_loss", number(st.loss));
    PUT("test_loss", number(test.loss));
    PUT("test_accuracy", number(test.accuracy));
    if (!isnan(test.worst))
        PUT("test_worst", number(test.worst));
    if (!isnan(co->eval.own.accuracy))
        PUT("own_accuracy", number(co->eval.own.accuracy));
    PUT("best_accuracy", number(sums.best_accuracy));
    if (co->kept.best)
        PUT("best_model", best_json(co));
    PUT("eval_seconds", number(seconds(co->eval.ns)));
    PUT("max_staleness", INT(sums.max_staleness));
    PUT("mean_staleness",
        number(sums.applied ? (double)sums.sum_staleness / (double)sums.applied
                            : 0));
    PUT("staleness_histogram", histogram_json(sums.histogram));
    PUT("max_gap", INT(sums.max_gap));
    PUT("waiting_share", number(st.waiting_share));
    PUT("link_share", number(get_link_share(co)));
    PUT("bytes_pushed", INT(sums.bytes_pushed));
    PUT("bytes_pulled", INT(sums.bytes_pulled));
    PUT("bytes_exchanged", INT(sums.bytes_exchanged));
    PUT("cut_edges", INT(co->n_cut_edges));
    PUT("servers", co->placement->describe_servers
                       ? co->placement->describe_servers(co)
                       : json_null());
    PUT("params_hash", json_string(hash));
    PUT("resumed", co->c.resume ? json_true() : json_false());
    PUT("checkpoint", co->saved.path ? json_text(co->saved.path) : json_null());
    PUT("failed_checkpoints", INT(sums.failed_checkpoints));
    PUT("per_worker", workers);
#undef PUT
#undef INT
    return r | ASK_OPTIONAL(co->placement->amend_summary, co, v);
}

json_t *
coordinator_describe(const struct coordinator *co)
{
    json_t *v = json_object();

    if (v && fill(co, v) == 0)
        return v;
    json_decref(v);
    return NULL;
}

int
coordinator_summary(const struct coordinator *co, struct buf *to,
                    struct err *err)
{
    json_t *v = coordinator_describe(co);
    int r = v ? json_dump(v, 2, to, err) : err_nomem(err);

    json_decref(v);
    buf_adds(to, "\n");
    return r == 0 ? buf_ok(to, err) : -1;
}
