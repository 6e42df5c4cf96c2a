/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/scale.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/sets/rules.h"

#include <math.h>
#include <string.h>

/* Longer rows have one scale for all their numbers, which keeps the encoding
 * small. */
#define MAX_PARTS 16384
/* Numbers within these limits are learned well as they are. */
#define MAX_MEAN      2.0
#define MAX_DEVIATION 4.0
#define MIN_RANGE     0.25
/* Bytes are divided by 255. If none reaches this value, they are no pixels. */
#define SMALL_BYTES 32

/* ---- measuring ----------------------------------------------------------- */

/* The sums are those of x - first, which keeps them precise. */
struct moments {
    double n, first, sum, squares, least, greatest;
};

static void
add(struct moments *m, double x)
{
    if (m->n++ == 0)
        m->first = m->least = m->greatest = x;
    m->sum += x - m->first;
    m->squares += (x - m->first) * (x - m->first);
    m->least = x < m->least ? x : m->least;
    m->greatest = x > m->greatest ? x : m->greatest;
}

static double
get_mean(const struct moments *m)
{
    return m->first + m->sum / m->n;
}

/* That of constant numbers counts as 1. */
static double
get_deviation(const struct moments *m)
{
    double variance = (m->squares - m->sum * m->sum / m->n) / m->n;

    return variance > 0 ? sqrt(variance) : 1;
}

static bool
is_off_scale(const struct moments *m)
{
    double range = m->greatest - m->least;

    return fabs(get_mean(m)) > MAX_MEAN || get_deviation(m) > MAX_DEVIATION ||
           (range > 0 && range < MIN_RANGE);
}

static bool
are_small_bytes(const struct dataset *d)
{
    const uint8_t *x = d->train.x;
    size_t n = d->train.n * shape_count(&d->shape);

    for (size_t i = 0; i < n; i++)
        if (x[i] >= SMALL_BYTES)
            return false;
    return true;
}

static float
number_at(enum data_type type, const void *x, size_t i)
{
    return type == DATA_U8 ? (float)((const uint8_t *)x)[i]
                           : ((const float *)x)[i];
}

static void
measure(const struct dataset *d, struct moments *part, size_t n_parts)
{
    size_t each = shape_count(&d->shape) / n_parts, at = 0;

    for (size_t i = 0; i < d->train.n; i++)
        for (size_t p = 0; p < n_parts; p++)
            for (size_t k = 0; k < each; k++)
                add(&part[p], (double)number_at(d->type, d->train.x, at++));
}

/* ---- the encoding -------------------------------------------------------- */

static int
write_numbers(json_t *to, const char *key, const struct moments *part, size_t n,
              double (*get)(const struct moments *m))
{
    json_t *list = json_array();
    int r = 0;

    for (size_t i = 0; i < n; i++)
        r |= json_array_append_new(list, json_real(get(&part[i])));
    return r | json_object_set_new(to, key, list);
}

static int
choose_for_samples(struct dataset *d, bool is_wanted, struct err *err)
{
    size_t n = d->shape.dim[0] <= MAX_PARTS ? (size_t)d->shape.dim[0] : 1;
    struct moments *part;
    int r = 0;

    if (d->type == DATA_U8 && !is_wanted && !are_small_bytes(d))
        return 0;
    part = mem_alloc(n, sizeof *part);
    if (!part)
        return err_nomem(err);
    measure(d, part, n);
    for (size_t i = 0; i < n; i++)
        is_wanted |= d->type == DATA_U8 || is_off_scale(&part[i]);
    if (is_wanted &&
        (write_numbers(d->encoding, "mean", part, n, get_mean) != 0 ||
         write_numbers(d->encoding, "deviation", part, n, get_deviation) != 0))
        r = err_nomem(err);
    mem_free(part);
    return r;
}

static int
choose_for_targets(struct dataset *d, bool is_wanted, struct err *err)
{
    struct moments all = {.n = 0};

    for (size_t i = 0; i < d->train.n * (size_t)d->n_targets; i++)
        add(&all, (double)d->train.target[i]);
    if (all.n == 0 || !(is_wanted || is_off_scale(&all)))
        return 0;
    if (json_object_set_new(d->encoding, "label",
                            json_pack("{s:f, s:f}", "mean", get_mean(&all),
                                      "deviation", get_deviation(&all))) != 0)
        return err_nomem(err);
    return 0;
}

int
scale_read_choice(enum scale_choice *to, const struct jcur *data,
                  struct err *err)
{
    enum data_rules rules;
    bool is_wanted = false;

    if (data_rules_read(data, &rules, err) != 0 ||
        jcur_bool_or(data, "standardize", &is_wanted, err) != 0)
        return -1;
    if (json_object_get(data->v, "standardize"))
        *to = is_wanted ? SCALE_ALWAYS : SCALE_NEVER;
    else
        *to = rules == DATA_RULES_FIRST ? SCALE_NEVER : SCALE_IF_NEEDED;
    return 0;
}

int
scale_choose(struct dataset *d, enum scale_choice choice, struct err *err)
{
    if (choice == SCALE_NEVER)
        return 0;
    if (choose_for_samples(d, choice == SCALE_ALWAYS, err) != 0)
        return -1;
    return choose_for_targets(d, choice == SCALE_ALWAYS, err);
}

int
scale_adopt(struct dataset *d, const json_t *learned, struct err *err)
{
    static const char *const keys[] = {"mean", "deviation", "label"};

    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        json_t *v = json_object_get(learned, keys[i]);

        if (v && json_object_set(d->encoding, keys[i], v) != 0)
            return err_nomem(err);
    }
    return 0;
}

int
scale_read(struct scale *s, const json_t *encoding, size_t count,
           struct err *err)
{
    const json_t *mean = json_object_get(encoding, "mean");
    const json_t *deviation = json_object_get(encoding, "deviation");
    size_t n = json_array_size(mean);

    *s = (struct scale){.n = 0};
    if (n == 0)
        return 0;
    if (count % n != 0)
        return err_set(
            err, ERR_CONFIG,
            "the model has %zu means, which do not fit samples of %zu numbers",
            n, count);
    s->mean = mem_alloc(n, 2 * sizeof *s->mean);
    if (!s->mean)
        return err_nomem(err);
    s->deviation = s->mean + n;
    for (; s->n < n; s->n++) {
        s->mean[s->n] = json_number_value(json_array_get(mean, s->n));
        s->deviation[s->n] = json_number_value(json_array_get(deviation, s->n));
        if (s->deviation[s->n] <= 0) {
            scale_release(s);
            return err_set(err, ERR_CONFIG,
                           "an encoding of arrays that is damaged");
        }
    }
    return 0;
}

void
scale_read_target(const json_t *encoding, double *mean, double *deviation)
{
    const json_t *label = json_object_get(encoding, "label");
    double said = json_number_value(json_object_get(label, "deviation"));

    *mean = json_number_value(json_object_get(label, "mean"));
    *deviation = said > 0 ? said : 1;
}

void
scale_release(struct scale *s)
{
    mem_free(s->mean);
    *s = (struct scale){.n = 0};
}

/* ---- applying ------------------------------------------------------------ */

void
scale_sample(const struct scale *s, float *x, size_t count)
{
    for (size_t p = 0; p < s->n; p++)
        for (size_t k = 0; k < count / s->n; k++, x++)
            *x = (float)(((double)*x - s->mean[p]) / s->deviation[p]);
}

/* Moves a data set of bytes to new memory with floats. */
static int
widen(struct dataset *d, struct data_room to[2], struct err *err)
{
    const struct data_split from[2] = {d->train, d->test};
    size_t count = shape_count(&d->shape);
    void *bytes = d->memory;

    d->type = DATA_F32;
    if (data_alloc(d, from[0].n, from[1].n, to, err) != 0)
        return -1;
    for (int k = 0; k < 2; k++) {
        for (size_t i = 0; i < from[k].n * count; i++)
            ((float *)to[k].x)[i] = number_at(DATA_U8, from[k].x, i);
        if (from[k].label)
            memcpy(to[k].label, from[k].label, from[k].n * sizeof *to[k].label);
        if (from[k].target)
            memcpy(to[k].target, from[k].target,
                   from[k].n * (size_t)d->n_targets * sizeof *to[k].target);
    }
    mem_free(bytes);
    return 0;
}

int
scale_data(struct dataset *d, const struct data_room room[2], struct err *err)
{
    const size_t n[2] = {d->train.n, d->test.n}, count = shape_count(&d->shape);
    struct data_room to[2] = {room[0], room[1]};
    double mean, deviation;
    struct scale s, target = {1, &mean, &deviation};
    int r = scale_read(&s, d->encoding, count, err);

    scale_read_target(d->encoding, &mean, &deviation);
    if (r == 0 && s.n > 0 && d->type == DATA_U8)
        r = widen(d, to, err);
    for (int k = 0; r == 0 && k < 2; k++) {
        for (size_t i = 0; s.n > 0 && i < n[k]; i++)
            scale_sample(&s, (float *)to[k].x + i * count, count);
        scale_sample(&target, to[k].target, n[k] * (size_t)d->n_targets);
    }
    scale_release(&s);
    return r;
}
