/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/train/task.h"

#include "base/str.h"
#include "data/sets/dataset.h"

#define MAX_NAMES 6

static const char *
plural(size_t n)
{
    return n == 1 ? "" : "s";
}

/* Prints a string, a number, or the "name" of an object. */
static void
print_name(FILE *to, const json_t *v)
{
    const char *name =
        json_string_value(json_is_object(v) ? json_object_get(v, "name") : v);
    char shown[STR_SHOWN];

    fputs(name ? str_show(shown, name)
               : str_number(shown, json_number_value(v)),
          to);
}

static void
print_names(FILE *to, const char *before, const json_t *list, const char *after)
{
    size_t n = json_array_size(list);

    for (size_t i = 0; i < n && i < MAX_NAMES; i++) {
        fputs(i ? ", " : before, to);
        print_name(to, json_array_get(list, i));
    }
    if (n > 0)
        fprintf(to, "%s%s", n > MAX_NAMES ? ", ..." : "", after);
}

static void
print_outputs(FILE *to, const struct dataset *d)
{
    const json_t *label = json_object_get(d->encoding, "label");

    if (d->n_classes > 0) {
        fprintf(to, "%lld classes", (long long)d->n_classes);
        print_names(to, " (", json_object_get(d->encoding, "classes"), ")");
    } else if (d->n_targets > 1) {
        fprintf(to, "%lld numbers", (long long)d->n_targets);
    } else if (json_object_get(label, "name")) {
        fputs("a number, ", to);
        print_name(to, label);
        fputs(",", to);
    } else {
        fputs("a number", to);
    }
}

void
task_print(FILE *to, const struct dataset *d)
{
    size_t n = json_array_size(json_object_get(d->encoding, "columns"));
    char shape[64];

    if (d->type == DATA_TOKENS) {
        fprintf(to,
                "learning the next of %lld different tokens from a text of "
                "%zu, in %zu window%s of %s\n",
                (long long)d->n_classes, d->n_tokens[0], d->train.n,
                plural(d->train.n), shape_text(&d->shape, shape));
        return;
    }
    fputs("learning ", to);
    print_outputs(to, d);
    if (n > 0)
        fprintf(to, " from %zu column%s of %zu row%s", n, plural(n), d->train.n,
                plural(d->train.n));
    else if (d->shape.n_dims == 3)
        fprintf(to, " from %zu picture%s of %s", d->train.n, plural(d->train.n),
                shape_text(&d->shape, shape));
    else
        fprintf(to, " from %zu sample%s of %s number%s", d->train.n,
                plural(d->train.n), shape_text(&d->shape, shape),
                plural(shape_count(&d->shape)));
    print_names(to, "; left out: ", json_object_get(d->found, "left_out"), "");
    fputs("\n", to);
}
