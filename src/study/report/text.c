/* SPDX-License-Identifier: Apache-2.0 */
#include "study/report/report.h"

#include "base/mem.h"
#include "base/rate.h"
#include "base/str.h"
#include "core/job/evaluate.h"
#include "core/rundir/verdict.h"

#include <math.h>
#include <string.h>

#define MIN_HOST 16
#define MAX_HOST 48
#define COLUMN   11

/* Columns of the overview.  One that no run has is left out. */
static const struct column {
    const char *name;
    size_t offset;
    double scale;
    const char *unit;
    int decimals;
    enum {
        AS_FIXED,
        AS_RATE,
        AS_ERROR
    } form; /* small rates get more decimals */
} columns[] = {
#define AT(member) offsetof(struct run_data_facts, member)
    {"best acc.", AT(best_accuracy), 100, "%", 2, AS_FIXED},
    {"accuracy", AT(accuracy), 100, "%", 2, AS_FIXED},
    {"best error", AT(best_error), 1, "", 0, AS_ERROR},
    {"error", AT(error), 1, "", 0, AS_ERROR},
    {"loss", AT(test_loss), 1, "", 4, AS_FIXED},
    {"seconds", AT(seconds), 1, "", 2, AS_FIXED},
    {"samples/s", AT(rate), 1, "", 1, AS_RATE},
    {"waiting", AT(waiting_share), 100, "%", 1, AS_FIXED},
    {"staleness", AT(mean_staleness), 1, "", 2, AS_FIXED},
    {"max", AT(max_staleness), 1, "", 0, AS_FIXED},
#undef AT
};

static void
put(FILE *f, const struct column *c, const struct run_data *a)
{
    char text[64] = "-";
    double v = run_data_get_fact(a, c->offset);

    if (isfinite(v) && c->form == AS_ERROR)
        (void)evaluation_error_text(text, v);
    else if (isfinite(v))
        (void)str_printf(text, sizeof text, "%.*f%s",
                         c->form == AS_RATE ? rate_decimals(v, c->decimals)
                                            : c->decimals,
                         v * c->scale, c->unit);
    fprintf(f, " %*s", COLUMN - 1, text);
}

static int
widest(const struct run_data *a, size_t n)
{
    size_t most = 8;

    for (size_t i = 0; i < n; i++)
        most = strlen(a[i].label) > most ? strlen(a[i].label) : most;
    return most < 40 ? (int)most : 40;
}

static void
overview(const struct run_data *a, size_t n, FILE *f)
{
    int width = widest(a, n);
    char label[160], cell[STR_SHOWN];

    fprintf(f, "%-*s %-10s", width, "run", "status");
    for (size_t k = 0; k < ARRAY_LEN(columns); k++)
        if (run_data_have_fact(a, n, columns[k].offset))
            fprintf(f, " %*s", COLUMN - 1, columns[k].name);
    fputc('\n', f);
    for (size_t i = 0; i < n; i++) {
        fprintf(f, "%s %-10.10s", str_cell(cell, a[i].label, width),
                a[i].facts.status);
        for (size_t k = 0; k < ARRAY_LEN(columns); k++)
            if (run_data_have_fact(a, n, columns[k].offset))
                put(f, &columns[k], &a[i]);
        fputc('\n', f);
    }
    for (size_t i = 0; i < n; i++) {
        const char *why = a[i].facts.why;
        const char *setback =
            json_string_value(json_object_get(a[i].summary.root, "setback"));
        char text[STR_SHOWN];

        str_escape(label, sizeof label, a[i].label, strlen(a[i].label));
        if (why)
            fprintf(f, "%s: %s\n", label,
                    str_escape_lines(text, sizeof text, why));
        if (setback)
            fprintf(f, "%s: warning: %s\n", label, str_show(text, setback));
    }
}

static void
traffic(const struct run_data_facts *s, FILE *f)
{
    char up[32], down[32], across[32];

    if (isfinite(s->bytes_pushed) && isfinite(s->bytes_pulled))
        fprintf(f, "workers sent %s and received %s%s%s\n",
                str_bytes(up, s->bytes_pushed),
                str_bytes(down, s->bytes_pulled),
                s->bytes_exchanged > 0 ? "; between them: " : "",
                s->bytes_exchanged > 0 ? str_bytes(across, s->bytes_exchanged)
                                       : "");
    if (isfinite(s->link_share))
        fprintf(f, "pushing and pulling took %.1f %% of their time\n",
                100 * s->link_share);
}

static void
gain(const struct run_data *a, FILE *f)
{
    struct gain_text t = gain_describe(&a->gain);

    for (unsigned i = 0; i < t.n; i++)
        fprintf(f, "%s\n", t.line[i]);
}

static void
verdict(const struct run_data *a, FILE *f)
{
    struct verdict_text t = verdict_describe(a->summary.root);

    for (unsigned i = 0; i < t.n; i++)
        fprintf(f, "%s\n", t.line[i]);
}

static void
hidden(const struct run_data *a, FILE *f)
{
    double hidden_s, all_s = run_data_transfer(a, &hidden_s);

    if (hidden_s > 0)
        fprintf(f, "transfer hidden behind computing: %.3f s, %.1f %%\n",
                hidden_s, 100 * hidden_s / all_s);
}

static double
get_last(const struct curve *c)
{
    return curve_mean(&c->point[c->n - 1]);
}

static void
consensus(const struct run_data_peers *p, FILE *f)
{
    if (p->distance.n > 0)
        fprintf(f, "consensus distance at the end: %.4g\n",
                get_last(&p->distance));
    if (p->own.n > 0)
        fprintf(f, "accuracy of own models at the end: %.2f%% (%.2f to %.2f)\n",
                100 * get_last(&p->own), 100 * get_last(&p->worst),
                100 * get_last(&p->best));
    if (p->n_cut > 0)
        fprintf(f, "edges that broken links took out of mixes: %zu\n",
                p->n_cut);
}

static int
get_host_width(const struct run_data *a)
{
    size_t most = MIN_HOST;

    for (size_t r = 0; r < a->n_workers; r++)
        if (a->worker[r].host && strlen(a->worker[r].host) > most)
            most = strlen(a->worker[r].host);
    return most < MAX_HOST ? (int)most : MAX_HOST;
}

static void
workers(const struct run_data *a, FILE *f)
{
    char label[160], host[STR_SHOWN];
    int width = get_host_width(a);

    str_escape(label, sizeof label, a->label, strlen(a->label));
    fprintf(f, "\n%s: seconds of the workers%s\n%-7s %-*s %10s", label,
            json_is_true(json_object_get(a->summary.root, "resumed"))
                ? " since the run was resumed"
                : "",
            "worker", width, "host", "iterations");
    for (int k = 0; k < N_PARTS; k++)
        fprintf(f, " %*s", COLUMN - 1, part_names[k]);
    fputc('\n', f);
    for (size_t r = 0; r < a->n_workers; r++) {
        const struct run_data_worker *w = &a->worker[r];

        if (!w->is_used)
            continue;
        fprintf(f, "%-7zu %s %10llu", r,
                str_cell(host, w->host ? w->host : "", width),
                (unsigned long long)w->iterations);
        for (int k = 0; k < N_PARTS; k++)
            fprintf(f, " %*.3f", COLUMN - 1, w->part_s[k]);
        fputc('\n', f);
    }
    gain(a, f);
    verdict(a, f);
    traffic(&a->facts, f);
    hidden(a, f);
    consensus(&a->peers, f);
    if (a->superstep.n) {
        double sum = 0, count = 0;

        for (size_t k = 0; k < a->superstep.n; k++) {
            sum += a->superstep.point[k].sum;
            count += (double)a->superstep.point[k].n;
        }
        fprintf(f, "%.0f supersteps of %.4g s on average\n", count,
                sum / count);
    }
}

void
report_write_text(const struct run_data *a, size_t n, FILE *f)
{
    overview(a, n, f);
    for (size_t i = 0; i < n; i++)
        workers(&a[i], f);
}
