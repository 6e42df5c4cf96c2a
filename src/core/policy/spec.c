/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/spec.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/str.h"
#include "core/policy/lib.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

#define MAX_SPEC 4096

size_t
spec_split(const char *spec, const char **options)
{
    const char *colon = strchr(spec, ':'), *slash = strrchr(spec, '/');

    /* "a:b=./c" is a name, "./d:e/f.so:b=1" a path */
    if (slash &&
        memchr(spec, '/', colon ? (size_t)(colon - spec) : strlen(spec)))
        colon = strchr(slash, ':');
    *options = colon ? colon + 1 : NULL;
    return colon ? (size_t)(colon - spec) : strlen(spec);
}

bool
spec_is_path(const char *spec)
{
    static const char suffix[] = ".so";
    const size_t m = sizeof suffix - 1;
    const char *options;
    size_t n = spec_split(spec, &options);

    return memchr(spec, '/', n) || (n > m && !strncmp(spec + n - m, suffix, m));
}

static bool
is_one_of(const char *word, const char *words)
{
    size_t n = strlen(word);

    for (const char *w = words; n > 0 && w; w = strchr(w, '|')) {
        w += *w == '|';
        if (!strncmp(w, word, n) && (w[n] == '|' || w[n] == '\0'))
            return true;
    }
    return false;
}

int
spec_parse_value(const struct ebsp_option *option, const char *text,
                 double *number, struct err *err)
{
    const char *why = "";
    int64_t i;
    bool is_number;

    *number = 0;
    if (option->type == EBSP_OPTION_WORD) {
        if (strchr(text, '|') || !is_one_of(text, option->words))
            return err_set(err, ERR_USAGE, "\"%.100s\" is not one of %s", text,
                           option->words);
        return 0;
    }
    if (option->type == EBSP_OPTION_INTEGER) {
        is_number = number_i64(text, strlen(text), &i, &why);
        *number = is_number ? (double)i : 0;
    } else {
        is_number = number_real(text, strlen(text), NUMBER_PLAIN, number, &why);
    }
    if (!is_number || *number < option->minimum || *number > option->maximum)
        return err_set(
            err, ERR_USAGE, "\"%.100s\" is not %s from %.17g to %.17g%s", text,
            option->type == EBSP_OPTION_INTEGER ? "an integer" : "a number",
            option->minimum, option->maximum, why);
    return 0;
}

/* The value for plugins, file names and results: plain numbers as typed, others
 * (with units, for example) in plain form. */
static char *
plain_value(const struct ebsp_option *option, const char *text, double number)
{
    double unused;

    return option->type == EBSP_OPTION_WORD || str_f64(text, &unused)
               ? mem_strdup(text)
               : mem_printf("%.17g", number);
}

/* Returns the index of the option, or n_options if there is none. */
static size_t
find_option(const struct policy_lib *lib, const char *name)
{
    size_t i = 0;

    while (i < lib->p.n_options && strcmp(lib->options[i].name, name) != 0)
        i++;
    return i;
}

/* Refuses an unknown option, with the nearest name and a list of all. */
static int
refuse_name(const struct policy_lib *lib, const char *name, struct err *err)
{
    size_t n = (size_t)lib->p.n_options;
    const char **names = mem_alloc(n + 1, sizeof *names);
    char known[HINT_CAP];

    if (!names)
        return err_nomem(err);
    for (size_t i = 0; i < n; i++)
        names[i] = lib->options[i].name;
    err_set(err, ERR_USAGE, "no option \"%.100s\"%s", name,
            n > 0 ? hint(known, name, "options", names) : ", it has none");
    mem_free(names);
    return -1;
}

static int
ignore_version(struct policy_lib *lib, const char *version, struct err *err)
{
    mem_free(lib->ignored_version);
    lib->ignored_version = mem_strdup(version);
    return lib->ignored_version ? 0 : err_nomem(err);
}

/* Refuses "ssp:3", a value without an option, and suggests the first option
 * that accepts it. */
static int
refuse_pair(const struct policy_lib *lib, const char *text, bool is_first,
            struct err *err)
{
    const struct ebsp_option *example = lib->options;
    double unused;

    if (lib->p.n_options == 0)
        return err_set(err, ERR_USAGE, "\"%.100s\", but it has no options",
                       text);
    if (!is_first && isdigit((unsigned char)*text))
        return err_set(err, ERR_USAGE,
                       "\"%.100s\", expected option=value; a number has no "
                       "comma in it",
                       text);
    for (size_t i = 0; i < lib->p.n_options; i++) {
        const struct ebsp_option *o = &lib->options[i];

        if (spec_parse_value(o, text, &unused, NULL) == 0)
            return err_set(err, ERR_USAGE,
                           "\"%.100s\", expected option=value, did you mean "
                           "\"%s=%.100s\"?",
                           text, o->name, text);
        if (!strcmp(o->name, text))
            example = o;
    }
    return err_set(err, ERR_USAGE,
                   "\"%.100s\", expected option=value, for example \"%s=%s\"",
                   text, example->name, example->fallback);
}

/* Applies one "option=value"; cuts `pair` at its '='. */
static int
apply_pair(struct policy_lib *lib, char *pair, bool is_first, struct err *err)
{
    char *eq = strchr(pair, '=');
    size_t i;

    if (!eq || eq == pair)
        return refuse_pair(lib, pair, is_first, err);
    *eq = '\0';
    i = find_option(lib, pair);
    if (i == lib->p.n_options)
        return strcmp(pair, "version") == 0 ? ignore_version(lib, eq + 1, err)
                                            : refuse_name(lib, pair, err);
    if (lib->texts[i])
        return err_set(err, ERR_USAGE, "option \"%s\" is given twice", pair);
    if (spec_parse_value(&lib->options[i], eq + 1, &lib->numbers[i], err) != 0)
        return err_wrap(err, "option \"%s\"", pair);
    lib->texts[i] = plain_value(&lib->options[i], eq + 1, lib->numbers[i]);
    return lib->texts[i] ? 0 : err_nomem(err);
}

/* Sets "name:a=1,b=2", with the given options in the order of the table. */
static int
set_canonical(struct policy_lib *lib, struct err *err)
{
    struct buf b = BUF_INIT(2 * MAX_SPEC);
    char separator = ':';

    buf_adds(&b, lib->p.name);
    for (size_t i = 0; i < lib->p.n_options; i++) {
        if (!lib->texts[i])
            continue;
        buf_addf(&b, "%c%s=%s", separator, lib->options[i].name, lib->texts[i]);
        separator = ',';
    }
    if (buf_ok(&b, err) != 0) {
        buf_release(&b);
        return -1;
    }
    lib->spec = buf_take(&b, NULL);
    return 0;
}

static int
apply_fallbacks(struct policy_lib *lib, struct err *err)
{
    for (size_t i = 0; i < lib->p.n_options; i++) {
        const struct ebsp_option *o = &lib->options[i];

        if (lib->texts[i])
            continue;
        if (spec_parse_value(o, o->fallback, &lib->numbers[i], err) != 0)
            return -1;
        lib->texts[i] = mem_strdup(o->fallback);
        if (!lib->texts[i])
            return err_nomem(err);
    }
    return 0;
}

int
spec_apply(struct policy_lib *lib, const char *options, struct err *err)
{
    size_t n = (size_t)lib->p.n_options;
    char *copy = NULL;
    int r = -1;

    if (options && strlen(options) > MAX_SPEC)
        return err_set(err, ERR_USAGE, "policy \"%s\": options too long",
                       lib->p.name);
    lib->texts = mem_alloc(n, sizeof *lib->texts);
    lib->numbers = mem_alloc(n, sizeof *lib->numbers);
    copy = mem_strdup(options ? options : "");
    if (!lib->texts || !lib->numbers || !copy) {
        err_nomem(err);
        goto out;
    }
    for (char *pair = options ? copy : NULL, *comma; pair; pair = comma) {
        comma = strchr(pair, ',');
        if (comma)
            *comma++ = '\0';
        if (apply_pair(lib, pair, pair == copy, err) != 0) {
            err_wrap(err, "policy \"%s\"", lib->p.name);
            goto out;
        }
    }
    if (set_canonical(lib, err) == 0)
        r = apply_fallbacks(lib, err);
out:
    mem_free(copy);
    return r;
}

void
spec_release(struct policy_lib *lib)
{
    for (size_t i = 0; lib->texts && i < lib->p.n_options; i++)
        mem_free(lib->texts[i]);
    mem_free(lib->texts);
    mem_free(lib->numbers);
    mem_free(lib->spec);
    mem_free(lib->ignored_version);
    lib->texts = NULL;
    lib->numbers = NULL;
    lib->spec = lib->ignored_version = NULL;
}
