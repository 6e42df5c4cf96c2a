/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/live_curve.h"

#include "base/err.h"
#include "study/experiment/experiment.h"

#include <ebsp/policy.h>

int
live_curve_init(struct live_curve *c, struct err *err)
{
    *c = (struct live_curve){
        .points = json_array(), .distances = json_array(), .own = json_array()};
    return c->points && c->distances && c->own ? 0 : err_nomem(err);
}

void
live_curve_release(struct live_curve *c)
{
    json_decref(c->points);
    json_decref(c->distances);
    json_decref(c->own);
}

static int
add_own(struct live_curve *c, const struct event *e)
{
    while (json_array_size(c->own) <= e->rank)
        if (json_array_append_new(c->own, json_null()) != 0)
            return -1;
    return json_array_set_new(c->own, e->rank, result_number(e->eval.accuracy));
}

static int
add_point(struct live_curve *c, const struct event_eval *v)
{
    json_t *point =
        result_point(v->at_s, (uint64_t)v->samples, v->loss, v->accuracy);
    int r = 0;

    if (json_array_size(c->distances) > 0) {
        r |=
            json_object_set(point, "distance", json_array_get(c->distances, 0));
        r |= json_array_remove(c->distances, 0);
    }
    if (json_array_size(c->own) > 0) {
        r |= json_object_set_new(point, "own", json_copy(c->own));
        r |= json_object_set_new(point, "own_accuracy",
                                 result_number(v->own_accuracy));
        r |= json_array_clear(c->own);
    }
    return r | json_array_append_new(c->points, point);
}

static bool
is_to_server(const struct event *mix)
{
    struct ebsp_edge first;

    return event_get_edge(mix, 0, &first, NULL) == 0 && first.to == EBSP_SERVER;
}

int
live_curve_take(struct live_curve *c, const struct event *e, struct err *err)
{
    int r = 0;

    if (e->kind == EVENT_POLICY)
        c->has_peers = e->policy.has_peers;
    else if (e->kind == EVENT_MIX && is_to_server(e))
        c->distance = e->mix.distance;
    else if (e->kind == EVENT_SNAPSHOT && c->has_peers &&
             !e->snapshot.is_checkpoint)
        r = json_array_append_new(c->distances, result_number(c->distance));
    else if (e->kind == EVENT_OWN_EVAL)
        r = add_own(c, e);
    else if (e->kind == EVENT_EVAL)
        r = add_point(c, &e->eval);
    return r == 0 ? 0 : err_nomem(err);
}
