/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/header.h"

#include "base/err.h"
#include "base/mem.h"
#include "data/table/value.h"
#include "data/table/words.h"

#include <math.h>

#define MIN_CELLS  4 /* fewer cells say nothing about their column */
#define MIN_SERIES 4 /* fewer numbers are often in order by chance */
#define REPEATS    4 /* how often a word comes in a column of few words */

/* The cells of a column below the first row. */
struct below {
    uint32_t n_numbers, n_whole, n_texts;
    double least, greatest;
    struct words texts;
};

/* How the first row differs from those below. */
struct signs {
    size_t n_numbers; /* numbers above columns of numbers */
    size_t n_odd;     /* those of them that do not fit into their column */
    size_t n_rising, n_falling, n_even; /* steps from one to the next */
    double last, step;
    bool has_date;      /* above a column of numbers */
    bool has_lone_word; /* above a column that repeats a few other words */
};

static bool
read_number(const struct table_cell *c, double *v)
{
    return value_read(c, VALUE_NUMBER, '.', v) ||
           value_read(c, VALUE_NUMBER, ',', v);
}

static int
add_cell(struct below *b, const struct table_cell *c, struct err *err)
{
    double v;

    if (value_is_absent(c, true))
        return 0;
    if (!read_number(c, &v)) {
        b->n_texts++;
        return words_add(&b->texts, c->s, c->n, err) < 0 ? -1 : 0;
    }
    b->least = b->n_numbers ? fmin(b->least, v) : v;
    b->greatest = b->n_numbers ? fmax(b->greatest, v) : v;
    b->n_numbers++;
    b->n_whole += v == floor(v);
    return 0;
}

/* True for a number far from all others, or a whole one above fractions. */
static bool
is_odd(const struct below *b, double v)
{
    double span = b->greatest - b->least;

    return v < b->least - span || v > b->greatest + span ||
           (v == floor(v) && 20 * b->n_whole < b->n_numbers);
}

static void
add_number(struct signs *s, const struct below *b, double v)
{
    double step = v - s->last;

    s->n_odd += is_odd(b, v);
    if (s->n_numbers == 1)
        s->step = step;
    if (s->n_numbers++ > 0) {
        s->n_rising += step > 0;
        s->n_falling += step < 0;
        s->n_even += fabs(step - s->step) < 1e-6 * fabs(s->step);
    }
    s->last = v;
}

static void
compare(struct signs *s, const struct below *b, const struct table_cell *top)
{
    double v;

    if (value_is_absent(top, true))
        return;
    if (b->n_numbers >= MIN_CELLS && b->n_numbers > b->n_texts) {
        if (read_number(top, &v))
            add_number(s, b, v);
        else
            s->has_date |= value_is_any(top);
    } else if (b->n_texts >= MIN_CELLS && b->n_texts >= REPEATS * b->texts.n) {
        s->has_lone_word |= words_find(&b->texts, top->s, top->n) < 0;
    }
}

/* Any one sign occurs in rows of data, too, so it takes two. */
static enum header_odds
judge(const struct signs *s)
{
    size_t n = s->n_numbers;
    bool is_ordered = n > 1 && (s->n_rising == n - 1 || s->n_falling == n - 1);
    bool is_even = n > 2 && s->n_even == n - 1;
    bool is_odd = n > 0 && 2 * s->n_odd >= n;

    if (s->has_date || (is_odd && (is_ordered || s->has_lone_word)) ||
        (n >= MIN_SERIES && is_ordered && s->has_lone_word) ||
        (n > MIN_SERIES && is_even && s->n_odd > 0))
        return HEADER_LIKELY;
    return s->has_lone_word || is_even || (n > 1 && s->n_odd == n)
               ? HEADER_POSSIBLE
               : HEADER_UNLIKELY;
}

int
header_weigh(const struct scan *first, size_t width, enum header_odds *odds,
             struct err *err)
{
    struct below *below = mem_alloc(width, sizeof *below);
    struct signs signs = {.n_numbers = 0};
    struct scan rest = scan_fork(first);
    int r;

    if (!below)
        return err_nomem(err);
    while ((r = scan_next(&rest, err)) == 1) {
        for (size_t i = 0; r == 1 && i < width && i < rest.row.n; i++)
            r = add_cell(&below[i], &rest.row.cell[i], err) == 0 ? 1 : -1;
        if (r < 0)
            break;
    }
    for (size_t i = 0; i < width; i++) {
        if (i < first->row.n)
            compare(&signs, &below[i], &first->row.cell[i]);
        words_release(&below[i].texts);
    }
    *odds = judge(&signs);
    scan_release(&rest);
    mem_free(below);
    return r;
}
