/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/eval/classes.h"

#include "base/str.h"

#include <stdio.h>

#define MAX_COLUMNS 20 /* most classes in a printed table */
#define NAME_WIDTH  20 /* at least */
#define MISTAKES    3  /* mistakes named if there are more classes */

struct class_sum {
    const uint64_t *taken_for;
    uint64_t samples;
    double accuracy;
};

static struct class_sum
sum_up(const struct model_signature *m, const uint64_t *table, int64_t class)
{
    struct class_sum s = {.taken_for = table + class * m->n_outputs};

    for (int64_t i = 0; i < m->n_outputs; i++)
        s.samples += s.taken_for[i];
    if (s.samples > 0)
        s.accuracy = (double)s.taken_for[class] / (double)s.samples;
    return s;
}

/* ---- for people ---------------------------------------------------------- */

static void
print_name(const struct model_signature *m, int64_t class, int width)
{
    char shown[STR_SHOWN], number[32];

    snprintf(number, sizeof number, "%lld", (long long)class);
    printf("%s", str_cell(shown, m->class ? m->class[class] : number, width));
}

/* Prints the classes that `class` is most often mistaken for. On a tie the
 * lower class comes first. */
static void
print_mistakes(const struct model_signature *m, const struct class_sum *s,
               int64_t class)
{
    uint64_t below = UINT64_MAX;

    for (int left = MISTAKES; left > 0;) {
        uint64_t most = 0;

        for (int64_t i = 0; i < m->n_outputs; i++)
            if (i != class && s->taken_for[i] < below && s->taken_for[i] > most)
                most = s->taken_for[i];
        if (most == 0)
            return;
        for (int64_t i = 0; i < m->n_outputs && left > 0; i++)
            if (i != class && s->taken_for[i] == most) {
                char shown[STR_SHOWN], number[32];

                snprintf(number, sizeof number, "%lld", (long long)i);
                printf("%s%s %llu", left == MISTAKES ? "  " : ", ",
                       str_show(shown, m->class ? m->class[i] : number),
                       (unsigned long long)most);
                left--;
            }
        below = most;
    }
}

void
eval_print_classes(const struct model_signature *m, const uint64_t *table)
{
    bool has_columns = m->n_outputs <= MAX_COLUMNS;
    int width = NAME_WIDTH;

    for (int64_t i = 0; m->class && i < m->n_outputs; i++)
        width = str_widen(width, m->class[i]);
    printf("\n%4s %-*s %8s %9s  taken for", "", width, "class", "samples",
           "accuracy");
    for (int64_t i = 0; has_columns && i < m->n_outputs; i++)
        printf(" %5lld", (long long)i);
    printf("\n");
    for (int64_t class = 0; class < m->n_outputs; class ++) {
        struct class_sum s = sum_up(m, table, class);

        printf("%4lld ", (long long)class);
        print_name(m, class, width);
        printf(" %8llu ", (unsigned long long)s.samples);
        if (s.samples > 0)
            printf("%8.2f%%", 100 * s.accuracy);
        else
            printf("%9s", "-");
        if (has_columns)
            printf("%11s", "");
        for (int64_t i = 0; has_columns && i < m->n_outputs; i++)
            printf(" %5llu", (unsigned long long)s.taken_for[i]);
        if (!has_columns)
            print_mistakes(m, &s, class);
        printf("\n");
    }
}

/* ---- JSON ---------------------------------------------------------------- */

json_t *
eval_classes_json(const struct model_signature *m, const uint64_t *table)
{
    json_t *all = json_array();

    for (int64_t class = 0; class < m->n_outputs; class ++) {
        struct class_sum s = sum_up(m, table, class);
        json_t *name = m->class ? json_text(m->class[class])
                                : json_integer((json_int_t) class);
        json_t *taken_for = json_array();

        for (int64_t i = 0; i < m->n_outputs; i++)
            (void)json_array_append_new(
                taken_for, json_integer((json_int_t)s.taken_for[i]));
        if (json_array_append_new(
                all, json_pack("{s:o, s:I, s:o, s:o}", "class", name, "samples",
                               (json_int_t)s.samples, "accuracy",
                               s.samples ? json_real(s.accuracy) : json_null(),
                               "taken_for", taken_for)) != 0) {
            json_decref(all);
            return NULL;
        }
    }
    return all;
}
