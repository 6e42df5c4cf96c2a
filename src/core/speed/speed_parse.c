/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the text of speeds. */
#include "core/speed/speed.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/str.h"
#include "base/text.h"
#include "core/speed/ranked.h"
#include "core/speed/times.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MOST           TIMES_MOST
#define MAX_TRACE_FILE ((size_t)4 << 20)
#define MAX_STEP_CHARS 32 /* that put_steps appends at once */

struct form {
    const char *name;
    int n_args;      /* -1: one or more; -2: a file name */
    double least[4]; /* of each argument */
    double most[4];  /* 0: MOST */
};

#define TRACE (SPEED_STEPS + 1) /* becomes steps */

static const struct form forms[] = {
    [SPEED_CONSTANT] = {"constant", 1, {0}, {0}},
    [SPEED_UNIFORM] = {"uniform", 2, {0, 0}, {0}},
    [SPEED_LOGNORMAL] = {"lognormal", 2, {1e-6, 0}, {0}},
    [SPEED_EXPONENTIAL] = {"exponential", 2, {0, 0}, {0}},
    [SPEED_TWOCLASS] = {"twoclass", 3, {0, 0, 0}, {0, 0, 1}},
    [SPEED_PERIODIC] = {"periodic", 4, {0, 1e-6, 1e-6, 0}, {0, 0, 0, 1}},
    [SPEED_PAUSE] = {"pause", 3, {0, 1e-6, 0}, {0}},
    [SPEED_STEPS] = {"steps", -1, {0}, {0}},
    [TRACE] = {"trace", -2, {0}, {0}},
};

/* Current position. */
struct parser {
    const char *spec, *p, *end; /* end of the entry */
    const char *dir;            /* folder of traces */
    struct times steps;         /* those of all entries so far */
    struct err *err;
};

static int
bad(const struct parser *x, const char *at, const char *what)
{
    return err_set(x->err, ERR_USAGE, "speeds \"%.200s\": at \"%.40s\": %s",
                   x->spec, at, what);
}

/* Reads a number up to the next comma or parenthesis, and moves x->p there. */
static int
read_arg(struct parser *x, double least, double most, double *v)
{
    size_t n = strcspn(x->p, ",)");

    if (!number_real(x->p, n, NUMBER_PLAIN, v, NULL) || *v < least || *v > most)
        return bad(x, x->p, "expected a number in range");
    x->p += n;
    return 0;
}

/* ---- steps --------------------------------------------------------------- */

static bool
is_step(double v)
{
    return isfinite(v) && v >= 0 && v <= MOST;
}

/* x->p is behind '('; the name ends before the last ')' of the entry. */
static int
read_trace(struct parser *x)
{
    struct buf text = BUF_INIT(MAX_TRACE_FILE);
    const char *close = x->end - 1;
    char *name, *path;
    int r = -1;

    if (!x->dir)
        return bad(x, x->p, "no file is read here, expected steps(...)");
    if (close <= x->p || *close != ')')
        return bad(x, x->p, "expected the name of a file and ')'");
    name = mem_printf("%.*s", (int)(close - x->p), x->p);
    path = name ? fs_join(x->dir, name) : NULL;
    if (!path)
        err_nomem(x->err);
    else if (text_read(path, &text, x->err) == 0)
        r = times_parse(&x->steps, path, text.data, text.len, SPEED_MAX_STEPS,
                        x->err);
    x->p = x->end;
    buf_release(&text);
    mem_free(path);
    mem_free(name);
    return r;
}

static int
read_steps(struct parser *x)
{
    size_t first = x->steps.n;
    char sep;

    do {
        double v;

        if (x->steps.n - first == SPEED_MAX_STEPS)
            return bad(x, x->p, "too many numbers");
        if (read_arg(x, 0, MOST, &v) != 0 ||
            times_add(&x->steps, v, x->err) != 0)
            return -1;
        sep = *x->p;
        if (sep != ',' && sep != ')')
            return bad(x, x->p, "expected ',' or ')'");
        x->p++;
    } while (sep == ',');
    return 0;
}

/* ---- one speed ----------------------------------------------------------- */

static int
read_args(struct parser *x, const struct form *f, double *arg)
{
    for (int i = 0; i < f->n_args; i++) {
        double most = f->most[i] > 0 ? f->most[i] : MOST;

        if (read_arg(x, f->least[i], most, &arg[i]) != 0)
            return -1;
        if (*x->p != (i + 1 < f->n_args ? ',' : ')'))
            return bad(x, x->p, "wrong number of arguments");
        x->p++;
    }
    return 0;
}

static int
read_plain(struct parser *x, struct speed *s)
{
    const char *why;

    if (!number_real(x->p, (size_t)(x->end - x->p), NUMBER_PLAIN, &s->arg[0],
                     &why) ||
        !is_step(s->arg[0]))
        return err_set(
            x->err, ERR_USAGE,
            "speeds \"%.200s\": at \"%.40s\": expected a number or a "
            "distribution%s",
            x->spec, x->p, why);
    x->p = x->end;
    return 0;
}

static int
read_form(struct parser *x, const struct form *f, struct speed *s)
{
    size_t first = x->steps.n;
    int r;

    if (f->n_args > 0) {
        s->kind = (enum speed_kind)(f - forms);
        r = read_args(x, f, s->arg);
    } else {
        s->kind = SPEED_STEPS;
        r = f->n_args == -1 ? read_steps(x) : read_trace(x);
        s->at = first; /* an offset, as the memory may still move */
        s->n_steps = x->steps.n - first;
    }
    if (r != 0)
        return -1;
    if (s->kind == SPEED_UNIFORM && s->arg[0] > s->arg[1])
        return bad(x, x->p, "uniform(LOW,HIGH) wants LOW <= HIGH");
    if (x->p != x->end)
        return bad(x, x->p, "expected ';' or the end");
    return 0;
}

static int
read_speed(struct parser *x, const struct ranked *entry, struct speed *s)
{
    const char *names[ARRAY_LEN(forms) + 1] = {NULL};
    char word[32], known[HINT_CAP];
    size_t len;

    *s = (struct speed){.kind = SPEED_CONSTANT};
    x->p = entry->what;
    x->end = entry->what + entry->len;
    len = strcspn(x->p, "(;");
    if (x->p[len] != '(')
        return read_plain(x, s);
    snprintf(word, sizeof word, "%.*s", (int)(len < 32 ? len : 31), x->p);
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        names[i] = forms[i].name;
        if (!strcmp(word, forms[i].name)) {
            x->p += len + 1;
            return read_form(x, &forms[i], s);
        }
    }
    return err_set(x->err, ERR_USAGE,
                   "speeds \"%.100s\": unknown distribution \"%s\"%s", x->spec,
                   word, hint(known, word, "distributions", names));
}

/* ---- all ----------------------------------------------------------------- */

static int
next_entry(struct parser *x, const char **at, struct ranked *entry)
{
    struct err why = ERR_INIT;
    int r = ranked_next(at, entry, &why);

    if (r < 0)
        err_set(x->err, why.code, "speeds \"%.200s\": %s", x->spec, why.text);
    return r;
}

static int
parse_entries(struct parser *x, struct speeds *s, bool *set)
{
    const char *at = x->spec;
    struct ranked entry;
    struct speed one;
    int r;

    while ((r = next_entry(x, &at, &entry)) == 1) {
        uint32_t last = entry.last < UINT32_MAX ? entry.last : s->n - 1;

        /* "100;200" is meant for two workers, not twice for all */
        if (!entry.has_who && entry.what > x->spec + strspn(x->spec, " "))
            return bad(x, entry.what, "expected RANK: in front of it");
        if (last >= s->n)
            return bad(x, entry.what, "no such worker");
        if (read_speed(x, &entry, &one) != 0)
            return -1;
        for (uint32_t i = entry.first; i <= last; i++) {
            s->worker[i] = one;
            s->worker[i].worker = i;
            set[i] = true;
        }
    }
    if (r < 0)
        return -1;
    for (uint32_t i = 0; i < s->n; i++)
        if (!set[i])
            return err_set(x->err, ERR_USAGE,
                           "speeds \"%.200s\": none for worker %u", x->spec, i);
    return 0;
}

/* dir: the folder of traces; NULL refuses them. */
static int
parse_speeds(struct speeds *s, uint32_t n, const char *spec, const char *dir,
             uint64_t seed, struct err *err)
{
    struct parser x = {.spec = spec, .dir = dir, .err = err};
    bool *set = mem_alloc(n, sizeof *set);
    int r;

    *s = (struct speeds){.n = n, .worker = mem_alloc(n, sizeof *s->worker)};
    r = set && s->worker ? parse_entries(&x, s, set) : err_nomem(err);
    mem_free(set);
    s->step = x.steps.v;
    s->n_steps = x.steps.n;
    if (r != 0) {
        speeds_release(s);
        return -1;
    }
    for (uint32_t i = 0; i < n; i++)
        if (s->worker[i].kind == SPEED_STEPS)
            s->worker[i].step = s->step + s->worker[i].at;
    speeds_rewind(s, seed);
    return 0;
}

int
speeds_parse(struct speeds *s, uint32_t n, const char *spec, uint64_t seed,
             struct err *err)
{
    return parse_speeds(s, n, spec, "", seed, err);
}

/* A worker gets this text from its coordinator, which must not be able to make
 * it read a file.  So trace(FILE) is refused; speeds_inline has replaced it. */
int
speeds_parse_one(struct speeds *s, uint32_t worker, const char *speed,
                 uint64_t seed, struct err *err)
{
    if (parse_speeds(s, 1, speed, NULL, seed, err) != 0)
        return -1;
    s->worker[0].worker = worker;
    speeds_rewind(s, seed); /* seed again, now with its rank */
    return 0;
}

static void
put_steps(struct buf *to, const double *v, size_t n)
{
    for (size_t i = 0; v && i < n; i++)
        buf_addf(to, "%s%.9g", i ? "," : "steps(", v[i]);
    buf_adds(to, ")");
}

int
speeds_inline(struct buf *to, const char *spec, const char *dir,
              struct err *err)
{
    struct parser x = {.spec = spec, .dir = dir, .err = err};
    const char *at = spec, *begin = spec;
    struct ranked entry;
    struct speed one;
    int r = 0;

    while (!to->bad && (r = next_entry(&x, &at, &entry)) == 1) {
        r = read_speed(&x, &entry, &one);
        if (r != 0)
            break;
        buf_addf(to, "%s%.*s", begin == spec ? "" : ";",
                 (int)(entry.what - begin), begin);
        if (!strncmp(entry.what, "trace(", 6))
            put_steps(to, x.steps.v + one.at, one.n_steps);
        else
            buf_add(to, entry.what, entry.len);
        begin = at;
        times_release(&x.steps);
    }
    times_release(&x.steps);
    if (to->bad && to->max - to->len < strlen(spec) + MAX_STEP_CHARS)
        return err_set(err, ERR_CONFIG,
                       "more than %zu bytes with the numbers of its traces: "
                       "shorten them, or give one to a range of workers",
                       to->max);
    return r < 0 ? -1 : buf_ok(to, err);
}
