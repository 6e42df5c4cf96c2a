/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp data show DATA */
#include "cmd/data/show.h"

#include "apply/predict/cifar_names.h"
#include "base/err.h"
#include "base/mem.h"
#include "cmd/data/data.h"
#include "cmd/print_json.h"
#include "core/rundir/outputs.h"
#include "data/sets/contact_sheet.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define MAX_LINES  20   /* most classes printed as text */
#define NAME_WIDTH 20   /* least width of the names of classes */
#define SAMPLES    5    /* samples that are printed */
#define NUMBERS    8    /* numbers printed for each sample */
#define LOOKED_AT  1000 /* samples read to find the range of values */

/* ---- counting ------------------------------------------------------------ */

const char *
shown_class(const struct shown *s, int64_t class, char room[STR_SHOWN])
{
    const struct dataset *d = s->data.set;
    const char *name = json_string_value(json_array_get(
        json_object_get(d->encoding, "classes"), (size_t) class));

    if (!name && !strcmp(d->kind, "cifar10"))
        name = cifar10_names[class];
    if (!name && !strcmp(d->kind, "cifar100"))
        name = cifar100_names[class];
    if (name)
        return str_show(room, name);
    (void)str_printf(room, STR_SHOWN, "%lld", (long long)class);
    return room;
}

static int
count(struct shown *s, struct err *err)
{
    const struct dataset *d = s->data.set;
    const struct data_split *split[] = {&d->train, &d->test};
    size_t n = (size_t)d->n_classes;

    s->n_of_class = mem_alloc(n ? 2 * n : 1, sizeof *s->n_of_class);
    if (!s->n_of_class)
        return err_nomem(err);
    s->n_classes = d->encoding ? d->n_classes : 0;
    for (size_t k = 0; k < 2; k++)
        for (size_t i = 0; split[k]->label && i < split[k]->n; i++) {
            int32_t class = split[k]->label[i];

            s->n_of_class[k * n + (size_t) class]++;
            if (class >= s->n_classes)
                s->n_classes = class + 1;
        }
    s->is_table = !strcmp(d->kind, "csv");
    return s->is_table ? row_code_read(&s->code, d->encoding, err) : 0;
}

/* ---- numbers of samples -------------------------------------------------- */

static double
number_at(const struct dataset *d, size_t i)
{
    return d->type == DATA_U8 ? (double)((const uint8_t *)d->train.x)[i]
                              : (double)((const float *)d->train.x)[i];
}

struct range {
    double least, greatest, mean, deviation;
};

static struct range
find_range(const struct dataset *d)
{
    size_t n = shape_count(&d->shape) *
               (d->train.n < LOOKED_AT ? d->train.n : LOOKED_AT);
    struct range r = {INFINITY, -INFINITY, 0, 0};
    double sum = 0, squares = 0;

    for (size_t i = 0; i < n; i++) {
        double v = number_at(d, i);

        r.least = fmin(r.least, v);
        r.greatest = fmax(r.greatest, v);
        sum += v;
        squares += v * v;
    }
    r.mean = sum / (double)n;
    r.deviation = sqrt(fmax(squares / (double)n - r.mean * r.mean, 0));
    return r;
}

/* ---- for people ---------------------------------------------------------- */

static void
print_classes(const struct shown *s)
{
    const uint64_t *n = s->n_of_class;
    char name[STR_SHOWN], cell[STR_SHOWN];
    int width = NAME_WIDTH;

    for (int64_t i = 0; i < s->n_classes && i < MAX_LINES; i++)
        width = str_widen(width, shown_class(s, i, name));
    printf("\n%-*s %10s %10s\n", width, "class", "training", "test");
    for (int64_t i = 0; i < s->n_classes; i++) {
        if (i == MAX_LINES) {
            printf("... %lld more classes; --json has all\n",
                   (long long)(s->n_classes - i));
            return;
        }
        printf("%s %10llu %10llu\n",
               str_cell(cell, shown_class(s, i, name), width),
               (unsigned long long)n[i],
               (unsigned long long)n[s->data.set->n_classes + i]);
    }
}

static void
print_numbers(const struct dataset *d, size_t sample)
{
    size_t n = shape_count(&d->shape);

    for (size_t i = 0; i < n && i < NUMBERS; i++)
        printf("%s%.6g", i ? ", " : "", number_at(d, sample * n + i));
    printf("%s", n > NUMBERS ? ", ..." : "");
}

/* Prints the classes of the first pictures instead of their pixels, which would
 * tell a reader nothing. */
static void
print_pictures(const struct shown *s)
{
    const struct dataset *d = s->data.set;
    char room[STR_SHOWN];

    for (size_t i = 0; d->train.label && i < NUMBERS && i < d->train.n; i++)
        printf("%s%s", i ? ", " : "\nthe first samples: ",
               shown_class(s, d->train.label[i], room));
    if (s->sheet)
        printf("\n%s shows samples%s\n", str_show(room, s->sheet),
               s->n_classes ? ", a row for each class" : "");
    else
        printf("\n-o FILE.png shows samples\n");
}

static void
print_samples(const struct shown *s)
{
    const struct dataset *d = s->data.set;
    size_t k = shape_count(&d->shape);
    char room[STR_SHOWN], number[32];

    printf("\nthe first samples\n");
    for (size_t i = 0; i < SAMPLES && i < d->train.n; i++) {
        printf("  ");
        if (d->train.label)
            printf("%s: ", shown_class(s, d->train.label[i], room));
        for (int64_t t = 0; t < d->n_targets && t < NUMBERS; t++)
            printf(
                "%s%s",
                shown_target_text(
                    s, d->train.target + (int64_t)i * d->n_targets + t, number),
                t + 1 < d->n_targets && t + 1 < NUMBERS ? ", " : ": ");
        if (s->is_table)
            shown_print_row(s, (const float *)d->train.x + i * k);
        else
            print_numbers(d, i);
        printf("\n");
    }
}

static void
print_text(const struct shown *s)
{
    const struct dataset *d = s->data.set;
    char shown[STR_SHOWN], shape[64];
    const char *note;

    printf("%-11s %s (%s)\n", "data", str_show(shown, d->source), d->kind);
    printf("%-11s %zu", "samples", s->data.n[0]);
    if (s->data.n[1] > 0)
        printf(" for training, %zu for testing", s->data.n[1]);
    if (d->n_set_aside > 0)
        printf(", %zu for validation", d->n_set_aside);
    printf("\n%-11s %s %s%s\n", "shape", shape_text(&d->shape, shape),
           d->type == DATA_U8 ? "byte" : "number",
           shape_count(&d->shape) == 1 ? "" : "s");
    if (s->n_classes > 0)
        printf("%-11s %lld\n", "classes", (long long)s->n_classes);
    else if (d->n_targets > 0)
        printf("%-11s %lld\n", "targets", (long long)d->n_targets);
    if (s->is_table) {
        const json_t *f = d->found;

        printf(
            "%-11s separator \"%s\", decimal mark \"%c\", %s, from line %lld\n",
            "saved with", json_string_value(json_object_get(f, "separator")),
            s->code.usual, json_string_value(json_object_get(f, "charset")),
            (long long)json_integer_value(json_object_get(f, "first_line")));
    } else {
        struct range r = find_range(d);

        printf("%-11s %.4g to %.4g, mean %.4g, deviation %.4g\n", "numbers",
               r.least, r.greatest, r.mean, r.deviation);
    }
    for (size_t i = 0; (note = dataset_get_warning(d, i)); i++)
        printf("%-11s %s\n", "note", note);
    if (s->is_table)
        shown_print_columns(s);
    if (s->n_classes > 0)
        print_classes(s);
    if (d->shape.n_dims == 3)
        print_pictures(s);
    else
        print_samples(s);
}

/* ---- JSON ---------------------------------------------------------------- */

static json_t *
classes_json(const struct shown *s)
{
    json_t *all = json_array();

    for (int64_t i = 0; i < s->n_classes; i++) {
        char name[STR_SHOWN];

        (void)json_array_append_new(
            all,
            json_pack("{s:o, s:I, s:I}", "class",
                      json_text(shown_class(s, i, name)), "training",
                      (json_int_t)s->n_of_class[i], "test",
                      (json_int_t)s->n_of_class[s->data.set->n_classes + i]));
    }
    return all;
}

static json_t *
numbers_json(const struct dataset *d, size_t sample)
{
    size_t n = shape_count(&d->shape);
    json_t *all = json_array();

    for (size_t i = 0; i < n; i++)
        (void)json_array_append_new(all,
                                    json_real(number_at(d, sample * n + i)));
    return all;
}

static json_t *
samples_json(const struct shown *s)
{
    const struct dataset *d = s->data.set;
    size_t k = shape_count(&d->shape);
    json_t *all = json_array();

    for (size_t i = 0; i < SAMPLES && i < d->train.n; i++) {
        json_t *one = json_object();
        char name[STR_SHOWN];

        if (d->train.label)
            (void)json_object_set_new(
                one, "class",
                json_text(shown_class(s, d->train.label[i], name)));
        if (d->n_targets == 1)
            (void)json_object_set_new(
                one, "target", json_real(shown_target(s, &d->train.target[i])));
        (void)json_object_set_new(
            one, "values",
            s->is_table ? shown_row_json(s, (const float *)d->train.x + i * k)
                        : numbers_json(d, i));
        (void)json_array_append_new(all, one);
    }
    return all;
}

static int
print_document(const struct shown *s, struct err *err)
{
    const struct dataset *d = s->data.set;
    json_t *shape = json_array(), *v;

    for (int i = 0; i < d->shape.n_dims; i++)
        (void)json_array_append_new(shape, json_integer(d->shape.dim[i]));
    v = json_pack("{s:o, s:s, s:I, s:I, s:o, s:s, s:I, s:o, s:o, s:o*}", "data",
                  json_text(d->source), "type", d->kind, "training",
                  (json_int_t)s->data.n[0], "test", (json_int_t)s->data.n[1],
                  "shape", shape, "numbers",
                  d->type == DATA_U8 ? "uint8" : "float32", "targets",
                  (json_int_t)d->n_targets, "classes", classes_json(s), "note",
                  json_text(d->note), "columns",
                  s->is_table ? shown_columns_json(s) : NULL);
    if (v && d->n_set_aside > 0)
        (void)json_object_set_new(v, "validation",
                                  json_integer((json_int_t)d->n_set_aside));
    if (v && s->is_table) {
        (void)json_object_update_missing(v, d->found);
        (void)json_object_del(v, "left_out");
        (void)json_object_set(v, "decimal",
                              json_object_get(d->encoding, "decimal"));
    }
    if (v && json_object_set_new(v, "samples", samples_json(s)) != 0) {
        json_decref(v);
        v = NULL;
    }
    return print_json(v, 2, err);
}

/* ---- all ----------------------------------------------------------------- */

static int
write_sheet(const struct shown *s, struct err *err)
{
    struct outputs outputs = OUTPUTS_INIT;
    const json_t *path;
    size_t i;
    int r;

    outputs_add_input(&outputs, s->data.set->source);
    json_array_foreach(s->data.paths, i, path)
    {
        outputs_add_input(&outputs, json_string_value(path));
    }
    r = outputs_check(&outputs, s->sheet, err);
    outputs_release(&outputs);
    return r == 0 ? contact_sheet_write(s->data.set, s->n_classes,
                                        s->n_of_class, s->sheet, err)
                  : -1;
}

int
cmd_data_show(const struct data_args *args, struct err *err)
{
    struct shown s = {.sheet = args->sheet};
    struct overrides set = args->set;
    int r = named_data_open(&s.data, args->name[0], set.v, set.n, err);

    overrides_release(&set);
    if (r == 0)
        r = count(&s, err);
    if (r == 0 && args->sheet)
        r = write_sheet(&s, err);
    if (r == 0 && s.data.set->type == DATA_TOKENS)
        r = shown_print_tokens(s.data.set, args->json, err);
    else if (r == 0 && args->json)
        r = print_document(&s, err);
    else if (r == 0)
        print_text(&s);
    row_code_release(&s.code);
    mem_free(s.n_of_class);
    named_data_release(&s.data);
    return r;
}
