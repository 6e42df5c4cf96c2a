/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the status of a run as tables. */
#include "base/mem.h"
#include "base/rate.h"
#include "base/str.h"
#include "cmd/ctl/ctl.h"
#include "core/job/evaluate.h"
#include "live/run/progress.h"

#include <math.h>
#include <string.h>

#define CELL 64

/* ---- values, which the answer may lack ----------------------------------- */

static unsigned long long
count(const json_t *v, const char *key)
{
    return (unsigned long long)json_integer_value(json_object_get(v, key));
}

/* Escapes the text for a terminal: it may come from a file or a host's name. */
static const char *
text(char to[CELL], const json_t *v, const char *key)
{
    const char *s = json_string_value(json_object_get(v, key));

    str_escape(to, CELL, s && *s ? s : "-", s && *s ? strlen(s) : 1);
    return to;
}

/* Prints `before` and the whole text; nothing when there is none. */
static void
print_text(FILE *to, const char *before, const json_t *v, const char *key)
{
    const char *s = json_string_value(json_object_get(v, key));
    char safe[1024];

    if (!s)
        return;
    str_escape(safe, sizeof safe, s, strlen(s));
    fprintf(to, "%s%s\n", before, safe);
}

/* factor times the number with its unit, or "-". */
static const char *
decimal(char to[CELL], const json_t *v, const char *key, int digits,
        double factor, const char *unit)
{
    double x = json_get_number(v, key) * factor;

    if (isnan(x))
        (void)str_printf(to, CELL, "-");
    else
        (void)str_printf(to, CELL, "%.*f%s", digits, x, unit);
    return to;
}

static const char *
duration(char to[CELL], const json_t *v, const char *key)
{
    double x = json_get_number(v, key);

    if (isnan(x))
        return "-";
    return str_duration(to, x);
}

/* ---- the run ------------------------------------------------------------- */

static void
print_evaluation(FILE *to, const json_t *v)
{
    char a[CELL], b[CELL], c[CELL], d[CELL], e[CELL];
    bool has_error = json_object_get(v, "test_error");

    fprintf(
        to, "%-11s %s %s after epoch %s, best %s, loss %s\n",
        json_object_get(v, "measured") ? text(e, v, "measured") : "test",
        has_error ? "error" : "accuracy",
        has_error ? evaluation_error_text(a, json_get_number(v, "test_error"))
                  : decimal(a, v, "test_accuracy", 2, 100, "%"),
        decimal(b, v, "test_epoch", 2, 1, ""),
        has_error ? evaluation_error_text(c, json_get_number(v, "best_error"))
                  : decimal(c, v, "best_accuracy", 2, 100, "%"),
        decimal(d, v, "test_loss", 4, 1, ""));
}

static void
print_model(FILE *to, const json_t *v)
{
    char a[CELL], b[CELL], c[CELL], d[CELL], e[CELL];

    fprintf(to, "model       %s: %s, epoch %s%s, loss %s\n", text(a, v, "name"),
            text(b, v, "phase"), decimal(c, v, "epoch", 2, 1, ""),
            progress_of(d, count(v, "epochs")),
            decimal(e, v, "train_loss", 4, 1, ""));
    print_evaluation(to, v);
}

static void
print_run(FILE *to, const json_t *v)
{
    const json_t *models = json_object_get(v, "models");
    const json_t *waits = json_object_get(v, "waits");
    double rate = json_get_number(v, "samples_per_second");
    char a[CELL], b[CELL], c[CELL], d[CELL];

    print_text(to, "run         ", v, "run");
    fprintf(to, "coordinator pid %llu, up %s\n", count(v, "pid"),
            duration(a, v, "uptime"));
    fprintf(to, "phase       %s, policy %s\n", text(a, v, "phase"),
            text(b, v, "policy"));
    print_text(to, "stopped     ", v, "stopped");
    print_text(to, "failure     ", v, "failure");
    fprintf(to,
            "progress    epoch %s%s, %llu%s samples, %s "
            "samples/s, version %llu\n",
            models ? "-" : decimal(a, v, "epoch", 2, 1, ""),
            progress_of(c, count(v, "epochs")), count(v, "samples"),
            progress_of(d, count(v, "samples_total")),
            rate_text(b, rate > 0 ? rate : NAN), count(v, "version"));
    fprintf(to,
            "training    loss %s, waiting %s, staleness %llu at most, %s "
            "on average\n",
            decimal(a, v, "train_loss", 4, 1, ""),
            decimal(b, v, "waiting_share", 1, 100, "%"),
            count(v, "max_staleness"),
            decimal(c, v, "mean_staleness", 2, 1, ""));
    if (!models)
        print_evaluation(to, v);
    for (size_t m = 0; m < json_array_size(models); m++)
        print_model(to, json_array_get(models, m));
    for (size_t i = 0; i < json_array_size(waits); i++)
        print_text(to, "wait        ", json_array_get(waits, i), "text");
    print_text(to, "note        ", v, "note");
    print_text(to, "checkpoint  ", v, "checkpoint");
}

/* ---- its workers --------------------------------------------------------- */

/* "0.2/10.0": the current value and its limit, in seconds. */
static const char *
pair(char to[CELL], const json_t *v, const char *now, const char *limit,
     int digits)
{
    char a[CELL], b[CELL];

    (void)str_printf(to, CELL, "%s/%s", decimal(a, v, now, digits, 1, ""),
                     decimal(b, v, limit, digits, 1, ""));
    return to;
}

static const char *
name_host(char to[CELL], const json_t *v)
{
    return text(to, v, json_object_get(v, "alias") ? "alias" : "host");
}

static void
print_worker(FILE *to, const json_t *v, int host_width)
{
    char host[CELL], state[CELL], heard[CELL], iteration[CELL];

    fprintf(to, "%4llu  %-8s  %-*s %8llu %10llu %8llu  %-11s %-13s %8llu %5llu",
            count(v, "rank"), text(state, v, "state"), host_width,
            name_host(host, v), count(v, "pid"), count(v, "iterations"),
            count(v, "clock"), pair(heard, v, "last_heard", "silence_limit", 1),
            pair(iteration, v, "iteration_median", "iteration_limit", 2),
            count(v, "restarts"), count(v, "bad_pushes"));
    if (!isnan(json_get_number(v, "share")))
        fprintf(to, "  share %.0f", json_get_number(v, "share"));
    fputc('\n', to);
}

/* ---- invitations and joiners --------------------------------------------- */

static void
print_invitation(FILE *to, const json_t *v)
{
    char name[CELL], state[CELL], left[CELL], of[CELL];

    fprintf(to, "%-14s %-9s  used %llu%s", text(name, v, "name"),
            text(state, v, "state"), count(v, "used"),
            progress_of(of, count(v, "uses")));
    if (count(v, "expires_in") > 0)
        fprintf(to, ", expires in %s", duration(left, v, "expires_in"));
    fputc('\n', to);
}

static void
print_joiner(FILE *to, const json_t *v)
{
    char name[CELL], state[CELL], invitation[CELL], address[CELL];

    fprintf(to, "%-14s %-9s  by %s", text(name, v, "name"),
            text(state, v, "state"), text(invitation, v, "invitation"));
    if (count(v, "seats") > 0)
        fprintf(to, ", from %s, %llu of %llu workers",
                text(address, v, "address"), count(v, "workers"),
                count(v, "seats"));
    fputc('\n', to);
}

static void
print_list(FILE *to, const json_t *list, void (*print)(FILE *, const json_t *))
{
    if (json_array_size(list) > 0)
        fputc('\n', to);
    for (size_t i = 0; i < json_array_size(list); i++)
        print(to, json_array_get(list, i));
}

void
ctl_print_status(FILE *to, const json_t *answer)
{
    const json_t *workers = json_object_get(answer, "workers");
    size_t n = json_array_size(workers);
    int width = 4;

    print_run(to, answer);
    for (size_t i = 0; i < n; i++) {
        char host[CELL];
        int w = (int)strlen(name_host(host, json_array_get(workers, i)));

        width = w > width ? w : width;
    }
    fprintf(to, "\nrank  state     %-*s %8s %10s %8s  %-11s %-13s %8s %5s\n",
            width, "host", "pid", "iterations", "clock", "heard/limit",
            "iter/limit", "restarts", "bad");
    for (size_t i = 0; i < n; i++)
        print_worker(to, json_array_get(workers, i), width);
    print_list(to, json_object_get(answer, "invitations"), print_invitation);
    print_list(to, json_object_get(answer, "joiners"), print_joiner);
}
