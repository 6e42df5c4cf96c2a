/* SPDX-License-Identifier: Apache-2.0 */
/* Tables: names of runs, their results and their settings. */
#include "study/report/figures.h"

#include "base/mem.h"
#include "core/job/evaluate.h"
#include "core/rundir/verdict.h"

#include <math.h>
#include <string.h>

bool
figures_rank(const struct run_data *a, size_t k, size_t *rank)
{
    size_t shown = a->n_used < FIGURE_WORKERS ? a->n_used : FIGURE_WORKERS;
    size_t want, seen = 0;

    if (k >= shown)
        return false;
    want = shown > 1 ? k * (a->n_used - 1) / (shown - 1) : 0;
    for (size_t r = 0; r < a->n_workers; r++)
        if (a->worker[r].is_used && seen++ == want) {
            *rank = r;
            return true;
        }
    return false;
}

void
figures_legend(struct page *p, const struct run_data *a, size_t n)
{
    if (n < 2)
        return;
    html_legend(p);
    for (size_t i = 0; i < n; i++) {
        fputs("<li>", p->f);
        html_swatch(p, i);
        html_text(p, a[i].label);
        fputs("</li>", p->f);
    }
    html_legend_end(p);
}

void
figures_parts(struct page *p)
{
    static const char *const class[N_PARTS] = {"f32", "f33", "f34",
                                               "f35", "f36", "f37"};

    html_legend(p);
    for (int k = 0; k < N_PARTS; k++)
        html_legend_item(p, class[k], part_names[k]);
    html_legend_end(p);
}

/* ---- results ------------------------------------------------------------- */

#define TABLE_FACTS 8 /* so many fit side by side in a window */

typedef const char *show_fn(char *to, double v);

static const char *
show_error(char *to, double v)
{
    return isfinite(v) ? evaluation_error_text(to, v) : html_fixed(to, v);
}

/* A number of a run.  better: 1 if the greatest is best, -1 if the least is, 0
 * if neither. */
static const struct fact {
    const char *name;
    size_t offset;
    show_fn *show;
    int better;
} facts[] = {
#define FACT(name, member, show, better)                                       \
    {                                                                          \
        name, offsetof(struct run_data_facts, member), show, better            \
    }
    FACT("best accuracy", best_accuracy, html_percent, 1),
    FACT("final accuracy", accuracy, html_percent, 1),
    FACT("best error", best_error, show_error, -1),
    FACT("final error", error, show_error, -1),
    FACT("test loss", test_loss, html_fixed, -1),
    FACT("time", seconds, html_seconds, 0),
    FACT("samples/s", rate, html_count, 1),
    FACT("waiting", waiting_share, html_percent, -1),
    FACT("staleness, mean", mean_staleness, html_fixed, -1),
    FACT("staleness, max", max_staleness, html_count, -1),
    FACT("epochs", epochs, html_fixed, 0),
    FACT("updates", updates, html_count, 0),
    FACT("pushes", pushes, html_count, 0),
    FACT("link", link_share, html_percent, -1),
    FACT("sent", bytes_pulled, html_bytes, 0),
    FACT("received", bytes_pushed, html_bytes, 0),
    FACT("between workers", bytes_exchanged, html_bytes, 0),
#undef FACT
};

/* Lists the facts that any of the runs has, and returns their number.  The last
 * one is only of decentralized runs. */
static size_t
choose_facts(const struct run_data *a, size_t n, struct fact *to)
{
    size_t n_chosen = 0;

    for (size_t k = 0; k < ARRAY_LEN(facts) - !run_data_have_peers(a, n); k++)
        if (run_data_have_fact(a, n, facts[k].offset))
            to[n_chosen++] = facts[k];
    return n_chosen;
}

static double
best_of(const struct run_data *a, size_t n, const struct fact *f)
{
    double best = NAN;

    for (size_t i = 0; i < n; i++)
        best = f->better > 0 ? fmax(best, run_data_get_fact(&a[i], f->offset))
                             : fmin(best, run_data_get_fact(&a[i], f->offset));
    return f->better ? best : NAN;
}

static void
tiles(struct page *p, const struct run_data *a, const struct fact *f,
      size_t n_facts)
{
    char text[HTML_NUMBER];

    fputs("<dl class=\"tiles wide\">\n<div><dt>status</dt><dd>", p->f);
    html_text(p, a->facts.status);
    fputs("</dd></div>\n", p->f);
    for (size_t k = 0; k < n_facts; k++)
        fprintf(p->f, "<div><dt>%s</dt><dd>%s</dd></div>\n", f[k].name,
                f[k].show(text, run_data_get_fact(a, f[k].offset)));
    fputs("</dl>\n", p->f);
}

/* The first table also says what the runs are. */
static void
comparison(struct page *p, const struct run_data *a, size_t n,
           const struct fact *f, size_t n_facts, bool is_first)
{
    const char *heads[ARRAY_LEN(facts) + 4] = {"run", "workers", "status"};
    size_t n_heads = is_first ? 3 : 1;
    char text[HTML_NUMBER];

    for (size_t k = 0; k < n_facts; k++)
        heads[n_heads++] = f[k].name;
    heads[n_heads] = NULL;
    fputs("<div class=\"wide results\">", p->f);
    html_table(p, heads);
    for (size_t i = 0; i < n; i++) {
        html_row(p);
        fputs("<th scope=\"row\">", p->f);
        html_swatch(p, i);
        html_text(p, a[i].label);
        fputs("</th>", p->f);
        if (is_first) {
            html_cell(p, html_count(text, a[i].facts.workers));
            html_cell(p, a[i].facts.status);
        }
        for (size_t k = 0; k < n_facts; k++) {
            double v = run_data_get_fact(&a[i], f[k].offset);

            fprintf(p->f, "<td%s>%s</td>",
                    v == best_of(a, n, &f[k]) ? " class=\"best\"" : "",
                    f[k].show(text, v));
        }
    }
    html_table_end(p);
    fputs("</div>\n", p->f);
}

/* label: of the run that the text is about, or NULL if there is only one. */
static void
note(struct page *p, const char *label, const char *text)
{
    fputs("<p class=\"note wide\">", p->f);
    if (label) {
        html_text(p, label);
        fputs(": ", p->f);
    }
    html_text(p, text);
    fputs("</p>\n", p->f);
}

/* Writes why runs ended early, what they gained, and their verdicts. */
static void
outcomes(struct page *p, const struct run_data *a, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const char *label = n > 1 ? a[i].label : NULL;
        struct gain_text gain = gain_describe(&a[i].gain);
        struct verdict_text verdict = verdict_describe(a[i].summary.root);

        if (a[i].facts.why)
            note(p, label, a[i].facts.why);
        for (unsigned k = 0; k < gain.n; k++)
            note(p, label, gain.line[k]);
        for (unsigned k = 0; k < verdict.n; k++)
            note(p, label, verdict.line[k]);
    }
}

void
figures_overview(struct page *p, const struct run_data *a, size_t n)
{
    struct fact f[ARRAY_LEN(facts)];
    size_t n_facts = choose_facts(a, n, f);

    html_section(p, "overview", "Overview");
    if (n == 1)
        tiles(p, a, f, n_facts);
    else
        for (size_t k = 0; k < n_facts; k += TABLE_FACTS)
            comparison(p, a, n, f + k,
                       n_facts - k < TABLE_FACTS ? n_facts - k : TABLE_FACTS,
                       k == 0);
    if (run_data_have_peers(a, n))
        fputs("<p class=\"note wide\">In a decentralized run, updates are "
              "mixes. Bytes count only what went over connections, not models "
              "in shared memory, which workers on one machine use.</p>\n",
              p->f);
    outcomes(p, a, n);
    html_section_end(p);
}

/* ---- settings ------------------------------------------------------------ */

/* Members of all jobs, by their path, in order of appearance. */
struct keys {
    char **path;
    size_t n, cap;
};

static bool
add_key(struct keys *k, const char *path)
{
    for (size_t i = 0; i < k->n; i++)
        if (!strcmp(k->path[i], path))
            return true;
    if (k->n == k->cap) {
        size_t cap = k->cap ? k->cap * 2 : 64;
        char **more = mem_resize(k->path, k->cap, cap, sizeof *more);

        if (!more)
            return false;
        k->path = more;
        k->cap = cap;
    }
    k->path[k->n] = mem_strdup(path);
    return k->path[k->n] && ++k->n;
}

/* Skips layers, which ebsp inspect prints, and the origins of values. */
static bool
collect(struct keys *k, const char *prefix, const json_t *object)
{
    const char *key;
    json_t *v;
    bool fine = true;

    json_object_foreach((json_t *)(uintptr_t)object, key, v)
    {
        char *path;

        if (!*prefix && (!strcmp(key, "layers") || !strcmp(key, "origin")))
            continue;
        path = mem_printf("%s%s%s", prefix, *prefix ? "." : "", key);
        fine = path && fine &&
               (json_is_object(v) ? collect(k, path, v) : add_key(k, path));
        mem_free(path);
    }
    return fine;
}

static void
keys_release(struct keys *k)
{
    for (size_t i = 0; i < k->n; i++)
        mem_free(k->path[i]);
    mem_free(k->path);
}

static const json_t *
find(const json_t *v, const char *path)
{
    char key[128];

    while (v && *path) {
        size_t n = strcspn(path, ".");

        if (n >= sizeof key)
            return NULL;
        memcpy(key, path, n);
        key[n] = '\0';
        v = json_object_get(v, key);
        path += n + (path[n] == '.');
    }
    return v;
}

/* True if all runs have the same value for a key. */
static bool
is_same(const struct run_data *a, size_t n, const char *path)
{
    const json_t *first = find(a->job.root, path);

    for (size_t i = 1; i < n; i++) {
        const json_t *v = find(a[i].job.root, path);

        if ((!v) != (!first) || (v && !json_equal((json_t *)(uintptr_t)v,
                                                  (json_t *)(uintptr_t)first)))
            return false;
    }
    return true;
}

static void
put_value(struct page *p, const json_t *v)
{
    struct buf b = BUF_INIT((size_t)1 << 20);
    char text[HTML_NUMBER];

    fputs("<td>", p->f);
    if (json_is_string(v)) {
        html_text(p, json_string_value(v));
    } else if (json_is_real(v)) {
        snprintf(text, sizeof text, "%g", json_real_value(v));
        fputs(text, p->f);
    } else if (v && json_dump(v, 0, &b, NULL) == 0) {
        html_text(p, b.data);
    } else {
        fputs("\xe2\x80\x93", p->f);
    }
    fputs("</td>", p->f);
    buf_release(&b);
}

/* True for conditions of the run, as opposed to what is trained. */
static bool
is_scenario(const char *path)
{
    static const char *const begins[] = {"workers", "hosts",  "threads",
                                         "emulate", "faults", "policy"};

    for (size_t i = 0; i < ARRAY_LEN(begins); i++) {
        size_t n = strlen(begins[i]);

        if (!strncmp(path, begins[i], n) && (!path[n] || path[n] == '.'))
            return true;
    }
    return false;
}

static void
settings(struct page *p, const struct run_data *a, size_t n,
         const struct keys *k, bool scenario)
{
    fprintf(p->f,
            "<figure%s>\n<figcaption>%s</figcaption>\n"
            "<div class=\"scroll\"><table class=\"text full\">\n"
            "<thead><tr><th scope=\"col\">key</th>",
            n > 2 ? " class=\"wide\"" : "", scenario ? "Scenario" : "Settings");
    for (size_t i = 0; i < n; i++) {
        fputs("<th scope=\"col\">", p->f);
        if (n > 1) {
            html_swatch(p, i);
            html_text(p, a[i].label);
        } else {
            fputs("value", p->f);
        }
        fputs("</th>", p->f);
    }
    fputs("</tr></thead>\n<tbody>", p->f);
    for (size_t i = 0; i < k->n; i++) {
        if (is_scenario(k->path[i]) != scenario)
            continue;
        fprintf(p->f, "\n<tr%s>",
                is_same(a, n, k->path[i]) ? "" : " class=\"differs\"");
        html_name(p, k->path[i]);
        for (size_t r = 0; r < n; r++)
            put_value(p, find(a[r].job.root, k->path[i]));
        fputs("</tr>", p->f);
    }
    fputs("\n</tbody></table></div>\n</figure>\n", p->f);
}

void
figures_settings(struct page *p, const struct run_data *a, size_t n)
{
    struct keys k = {.n = 0};

    html_section(p, "settings", "Scenario and settings");
    for (size_t i = 0; i < n; i++)
        if (!collect(&k, "", a[i].job.root))
            err_nomem(&p->why);
    settings(p, a, n, &k, true);
    settings(p, a, n, &k, false);
    keys_release(&k);
    html_section_end(p);
}
