/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "study/experiment/experiment.h"

#include <math.h>
#include <string.h>

json_t *
result_number(double v)
{
    return isfinite(v) ? json_real(v) : json_null();
}

json_t *
result_point(double seconds, uint64_t samples, double loss, double accuracy)
{
    return json_pack("{s:o, s:I, s:o, s:o}", "seconds", result_number(seconds),
                     "samples", (json_int_t)samples, "loss",
                     result_number(loss), "accuracy", result_number(accuracy));
}

bool
result_is(const json_t *result, const char *status)
{
    return !strcmp(json_get_text(result, "status"), status);
}

int
result_take_curve(json_t *result, json_t *curve)
{
    double best = NAN, last = NAN, loss = NAN;
    size_t i;
    json_t *point;
    int r = 0;

    json_array_foreach(curve, i, point)
    {
        double accuracy = json_get_number(point, "accuracy");

        best = fmax(best, accuracy); /* ignores a NAN */
        last = accuracy;
        loss = json_get_number(point, "loss");
    }
    r |= json_object_set_new(result, "final_accuracy", result_number(last));
    r |= json_object_set_new(result, "final_loss", result_number(loss));
    r |= json_object_set_new(result, "best_accuracy", result_number(best));
    r |= json_object_set_new(result, RESULT_EVALUATIONS, curve);
    return r;
}

json_t *
result_failed(const struct err *why, json_t *curve)
{
    json_t *v = json_pack("{s:s, s:o}", "status",
                          why->code == ERR_DIVERGED ? "diverged" : "failed",
                          "failure", json_text(why->text));

    if (!v) {
        json_decref(curve);
        return NULL;
    }
    /* the final values are unknown */
    if (result_take_curve(v, curve ? curve : json_array()) == 0 &&
        json_object_set_new(v, "final_accuracy", json_null()) == 0 &&
        json_object_set_new(v, "final_loss", json_null()) == 0)
        return v;
    json_decref(v);
    return NULL;
}

/* sign: 1 for a figure that is to rise, -1 for one that is to fall. */
static double
time_to(const json_t *curve, const char *key, double sign, double target)
{
    double before = NAN, at = NAN; /* of the previous evaluation */
    size_t i;
    json_t *point;

    if (!(target > 0))
        return NAN;
    target *= sign;
    json_array_foreach(curve, i, point)
    {
        double a = sign * json_get_number(point, key);
        double t = json_get_number(point, "seconds");

        if (a >= target)
            return before < target
                       ? at + (t - at) * (target - before) / (a - before)
                       : t;
        before = a;
        at = t;
    }
    return NAN;
}

double
result_time_to(const json_t *result, double accuracy)
{
    return time_to(json_object_get(result, RESULT_EVALUATIONS), "accuracy", 1,
                   accuracy);
}

double
result_time_to_loss(const json_t *result, const char *curve, double loss)
{
    return time_to(json_object_get(result, curve), "loss", -1, loss);
}

double
result_get_best_loss(const json_t *result, const char *curve)
{
    const json_t *points = json_object_get(result, curve);
    double best = NAN;

    for (size_t i = 0; i < json_array_size(points); i++)
        best = fmin(best, json_get_number(json_array_get(points, i), "loss"));
    return best;
}

double
result_get_final(const json_t *result, const char *curve, const char *key)
{
    const json_t *points = json_object_get(result, curve);
    size_t n = json_array_size(points);

    if (n == 0 || result_is(result, "diverged"))
        return NAN;
    return json_get_number(json_array_get(points, n - 1), key);
}
