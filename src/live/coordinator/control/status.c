/* SPDX-License-Identifier: Apache-2.0 */
/* The answer to "status". */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "core/job/models/models.h"
#include "live/coordinator/control/control.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/joiners/joiners.h"
#include "live/coordinator/waits/list.h"

#include <math.h>
#include <string.h>
#include <unistd.h>

static const char *const phases[] = {
    [COORDINATOR_STARTING] = "starting",
    [COORDINATOR_TRAINING] = "training",
    [COORDINATOR_ENDING] = "ending",
    [COORDINATOR_OVER] = "over",
};

static json_t *
number(double v)
{
    return isfinite(v) ? json_real(v) : json_null();
}

static json_t *
text(const char *s)
{
    return s ? json_text(s) : json_null();
}

static json_t *
integer(uint64_t v)
{
    return json_integer((json_int_t)v);
}

static int
put_worker(json_t *to, const struct coordinator_worker *w, const char *hostname)
{
    json_t *v = json_object();
    int r = 0;

#define PUT(key, value) r |= json_object_set_new(v, key, value)
    PUT("rank", integer(w->rank));
    PUT("life", integer(w->life));
    PUT("state", text(w->state));
    PUT("host", text(hostname));
    if (strcmp(w->host, hostname) != 0)
        PUT("alias", text(w->host));
    PUT("pid", integer(w->pid));
    PUT("iterations", integer(w->iterations));
    PUT("clock", integer(w->clock));
    PUT("share", number(w->share));
    PUT("last_heard", number(w->last_heard_s));
    PUT("silence_limit", number(w->silence_limit_s));
    PUT("iteration_median", number(w->iteration_median_s));
    PUT("iteration_limit", number(w->iteration_limit_s));
    PUT("restarts", integer(w->restarts));
    PUT("bad_pushes", integer(w->bad_pushes));
    PUT("mixing", json_boolean(w->is_mixing));
    return r | json_array_append_new(to, v);
}

/* What a run with several models tells of each of them, too. */
static int
put_learning(json_t *v, const struct coordinator_status *st)
{
    int r = 0;

    PUT("phase", text(phases[st->phase]));
    PUT("stopped", text(st->stopped));
    PUT("samples", integer(st->samples));
    PUT("samples_total", integer(st->samples_total));
    PUT("epoch", number(st->epoch));
    PUT("epochs", integer(st->epochs));
    PUT("version", integer(st->updates));
    PUT("train_loss", number(st->loss));
    PUT("measured", text(st->measured));
    PUT("test_accuracy", number(st->accuracy));
    PUT("test_loss", number(st->test_loss));
    PUT("test_epoch",
        number(isnan(coordinator_get_score(st)) ? NAN : st->eval_epoch));
    PUT("best_accuracy", number(st->best_accuracy));
    return r;
}

/* Only a regression has these keys.  The model may be NULL. */
static int
put_errors(json_t *v, const struct trained_model *m)
{
    const struct dataset *d = m ? m->c.data : NULL;
    int r = 0;

    if (!d || d->n_classes > 0)
        return 0;
    PUT("test_error", number(evaluation_get_error(d, m->eval.loss)));
    PUT("best_error", number(evaluation_get_error(d, m->eval.peak.loss)));
    return r;
}

static int
put_model(json_t *to, const struct trained_model *model)
{
    json_t *v = json_object();
    struct coordinator_status st;
    int r = 0;

    trained_model_get_status(model, &st);
    PUT("name", text(model->c.job->name));
    r |= put_learning(v, &st);
    r |= put_errors(v, model);
    return r | json_array_append_new(to, v);
}

static int
put_models(json_t *v, const struct coordinator *co)
{
    json_t *models = json_array();
    int r = 0;

    for (uint32_t m = 0; m < co->n_models; m++)
        r |= put_model(models, &co->model[m]);
    PUT("models", models);
    return r;
}

/* Without memory the wait is left out. */
static void
put_wait(void *to, const struct shown_wait *s)
{
    (void)json_array_append_new(
        to, json_pack("{s:o, s:o, s:o, s:o, s:o}", "rank",
                      s->rank == WAIT_NO_RANK ? json_null() : integer(s->rank),
                      "seconds", number(s->seconds), "done", integer(s->done),
                      "total", s->total ? integer(s->total) : json_null(),
                      "text", text(s->text)));
}

static int
put_run(json_t *v, const struct coordinator *co)
{
    const char *failure = coordinator_get_failure(co)->text;
    struct coordinator_status st;
    int r = 0;

    coordinator_get_status(co, &st);
    r |= put_learning(v, &st);
    r |= put_errors(v, coordinator_get_only_model(co));
    PUT("failure", text(*failure ? failure : NULL));
    PUT("policy", text(st.policy));
    PUT("note", text(*st.note ? st.note : NULL));
    PUT("seconds", number(st.seconds));
    PUT("samples_per_second", number(st.rate));
    PUT("max_staleness", integer(st.max_staleness));
    PUT("mean_staleness", number(st.mean_staleness));
    PUT("waiting_share", number(st.waiting_share));
    PUT("waits", json_array());
    waits_list(co, put_wait, json_object_get(v, "waits"));
    return co->c.job->models ? r | put_models(v, co) : r;
}

json_t *
control_checkpoint(const struct coordinator *co, const char *run)
{
    const char *path = coordinator_get_checkpoint(co);
    const char *slash = path ? strrchr(path, '/') : NULL;
    char *full = path ? fs_join(run, slash ? slash + 1 : path) : NULL;
    json_t *v = full ? json_text(full) : path ? NULL : json_null();

    mem_free(full);
    return v;
}

int
control_status(const struct coordinator *co, const char *run, double uptime_s,
               struct buf *to, struct err *err)
{
    json_t *v = json_object(), *workers = json_array();
    int r = 0;

    PUT("ok", json_true());
    PUT("run", text(run));
    PUT("pid", integer((uint64_t)getpid()));
    PUT("uptime", number(uptime_s));
    r |= put_run(v, co);
    PUT("checkpoint", control_checkpoint(co, run));
    for (uint32_t i = 0; i < coordinator_get_worker_count(co); i++) {
        struct coordinator_worker w;

        coordinator_get_worker(co, i, &w);
        r |= put_worker(workers, &w, co->slot[i].hostname);
    }
    PUT("workers", workers);
    if (control_get_joiners(co))
        r |= joiners_put_status(control_get_joiners(co), v);
    r = r != 0 ? err_nomem(err) : json_dump(v, 0, to, err);
    json_decref(v);
    return r;
#undef PUT
}
