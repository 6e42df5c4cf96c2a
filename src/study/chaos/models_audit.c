/* SPDX-License-Identifier: Apache-2.0 */
/* The audit of a run with several models: each one is checked like a run of its
 * own, by its events and its folder. */
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "study/chaos/chaos_impl.h"
#include "study/chaos/sample_audit_impl.h"

#include <string.h>

/* The models begin in the order of their numbers. */
static int
add_model(struct sample_audit *o, const struct event *e, struct err *err)
{
    struct sample_audit *model;

    if (e->task < o->n_models)
        return 0;
    if (e->task > o->n_models)
        return jcur_fail(&e->at, err, "model %u begins before model %u",
                         e->task, o->n_models);
    model = o->model[o->n_models] = sample_audit_new(err);
    if (!model)
        return -1;
    o->n_models++;
    rundir_safe_name(e->start.name, model->name, sizeof model->name);
    return 0;
}

int
models_audit_take(struct sample_audit *o, const struct event *e,
                  struct err *err)
{
    if (e->kind == EVENT_MODEL_START && add_model(o, e, err) != 0)
        return -1;
    for (uint32_t m = 0; m < o->n_models; m++) {
        struct event own = *e;

        if (event_narrow(&own, m) &&
            sample_audit_take_one(o->model[m], &own, err) != 0)
            return err_wrap(err, "model %s", o->model[m]->name);
    }
    return 0;
}

static void
check_model(struct chaos_result *r, const char *run, struct sample_audit *model)
{
    char *dir = rundir_model(run, model->name);
    struct err why = ERR_INIT;
    struct chaos_summary s;

    if ((dir ? chaos_read_summary(dir, &s, &why) : err_nomem(&why)) == 0)
        chaos_check_one(r, dir, model, &why, &s);
    else
        chaos_judge(r, CHAOS_CHECK_SAMPLES, CHAOS_FAILED, "%s", why.text);
    mem_free(dir);
}

bool
models_audit_check(struct chaos_result *r, const char *run,
                   struct sample_audit *o)
{
    struct chaos_check *c = &r->check[CHAOS_CHECK_SAMPLES];
    char text[sizeof c->text] = "";

    for (uint32_t m = 0; m < o->n_models; m++) {
        size_t len;

        check_model(r, run, o->model[m]);
        len = c->verdict == CHAOS_FAILED ? 0 : strlen(text);
        (void)str_printf(text + len, sizeof text - len, "%s%s: %s",
                         len ? "; " : "", o->model[m]->name, c->text);
        memcpy(c->text, text, sizeof text);
        if (c->verdict == CHAOS_FAILED)
            break;
    }
    return o->n_models > 0;
}
