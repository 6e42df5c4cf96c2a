/* SPDX-License-Identifier: Apache-2.0 */
#include "base/json/place.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MAX_INDEX (1L << 20)
#define MAX_PATH  4096
#define MAX_NAMES 1024 /* elements that a message considers */

struct walk {
    struct json_place *to;
    const char *path, *p; /* the whole path, and the rest */
    const char *origin;
    struct buf done; /* the path so far, with indexes instead of names */
    struct err *err;
};

/* ---- elements that have a name ------------------------------------------- */

static const char *
get_name(const json_t *element)
{
    return json_string_value(json_object_get(element, "name"));
}

/* Finds the element whose name comes next; the longest match, because names may
 * have dots. */
static bool
find_named(struct walk *w)
{
    const char *text = w->p + (*w->p == '.');
    size_t i, longest = 0;
    json_t *element;

    json_array_foreach(w->to->in, i, element)
    {
        const char *name = get_name(element);
        size_t n = name ? strlen(name) : 0;

        if (n <= longest || strncmp(text, name, n) != 0 ||
            (text[n] && text[n] != '.' && text[n] != '['))
            continue;
        longest = n;
        w->to->index = (long)i;
    }
    if (longest > 0)
        w->p = text + longest;
    return longest > 0;
}

static int
refuse_name(const struct walk *w)
{
    const char *names[MAX_NAMES + 1] = {NULL}, *list = w->done.data;
    const char *text = w->p + (*w->p == '.');
    char word[64], known[HINT_CAP];
    size_t i, n = 0;
    json_t *element;

    json_array_foreach(w->to->in, i, element)
    {
        if (get_name(element) && n < MAX_NAMES)
            names[n++] = get_name(element);
    }
    (void)str_printf(word, sizeof word, "%.*s", (int)strcspn(text, ".["), text);
    return err_set(w->err, ERR_CONFIG, "%s: no \"%s\" among the %s%s",
                   w->origin, word, list, hint(known, word, list, names));
}

/* ---- one step ------------------------------------------------------------ */

static int
malformed(const struct walk *w)
{
    return err_set(w->err, ERR_CONFIG,
                   "%s: malformed path, expected key.path[index]", w->origin);
}

static int
read_index(struct walk *w)
{
    size_t n = json_array_size(w->to->in);
    char *end;

    if (!isdigit((unsigned char)w->p[1]))
        return malformed(w);
    w->to->index = strtol(w->p + 1, &end, 10);
    if (*end != ']')
        return malformed(w);
    w->p = end + 1;
    if (w->to->index <= (long)n)
        return 0;
    return err_set(w->err, ERR_CONFIG,
                   "%s: \"%s\" has %zu element%s: expected [0] to [%zu], the "
                   "last of which adds one",
                   w->origin, w->done.data, n, n == 1 ? "" : "s", n);
}

/* The keys of "columns" are the user's own names, such as "Sepal.Length" or
 * "length [mm]", and their values are words, so the rest of the path is one
 * key. */
static int
read_key(struct walk *w)
{
    bool is_name = !strcmp(w->to->key, "columns") && *w->p == '.';
    size_t n;

    w->p += *w->p == '.' && w->p > w->path;
    n = is_name ? strlen(w->p) : strcspn(w->p, ".[");
    if (n == 0 || n >= sizeof w->to->key)
        return malformed(w);
    memcpy(w->to->key, w->p, n);
    w->to->key[n] = '\0';
    w->p += n;
    return 0;
}

/* Moves from a container to one of its members. */
static int
step(struct walk *w)
{
    struct json_place *to = w->to;
    bool is_list = json_is_array(to->in);

    to->index = -1;
    if (!is_list && !json_is_object(to->in))
        return err_set(w->err, ERR_CONFIG,
                       "%s: \"%s\" is a value, there is nothing in it",
                       w->origin, w->done.data);
    if (!is_list && *w->p == '[')
        return err_set(w->err, ERR_CONFIG, "%s: \"%s\" is no list", w->origin,
                       w->done.data ? w->done.data : "");
    if (is_list && *w->p != '[' && !find_named(w))
        return refuse_name(w);
    if (is_list && to->index < 0 && read_index(w) != 0)
        return -1;
    if (!is_list && read_key(w) != 0)
        return -1;
    if (is_list) {
        to->key[0] = '\0';
        buf_addf(&w->done, "[%ld]", to->index);
    } else {
        buf_addf(&w->done, "%s%s", w->done.len ? "." : "", to->key);
    }
    return buf_ok(&w->done, w->err);
}

/* ---- all of it ----------------------------------------------------------- */

static json_t *
get_member(const struct json_place *at)
{
    json_t *v = at->index >= 0 ? json_array_get(at->in, (size_t)at->index)
                               : json_object_get(at->in, at->key);

    return json_is_null(v) ? NULL : v;
}

/* The member becomes the container of the next step. */
static int
enter(struct walk *w)
{
    struct json_place *to = w->to;

    if (!get_member(to) &&
        json_place_set(to, *w->p == '[' ? json_array() : json_object(),
                       w->err) != 0)
        return -1;
    to->in = get_member(to);
    return 0;
}

int
json_place_find(struct json_place *to, json_t *root, const char *path,
                const char *origin, struct err *err)
{
    struct walk w = {.to = to,
                     .path = path,
                     .p = path,
                     .origin = origin,
                     .done = BUF_INIT(MAX_PATH),
                     .err = err};
    int r;

    *to = (struct json_place){.in = root, .index = -1};
    if (text_check_utf8(path, strlen(path), "", NULL) != 0)
        return err_set(err, ERR_CONFIG, "%s: not UTF-8", origin);
    r = step(&w);
    while (r == 0 && *w.p) {
        r = enter(&w);
        if (r == 0)
            r = step(&w);
    }
    if (r == 0)
        to->path = buf_take(&w.done, NULL);
    buf_release(&w.done);
    return r;
}

int
json_place_set(const struct json_place *to, json_t *v, struct err *err)
{
    int r = to->index < 0 ? json_object_set_new(to->in, to->key, v)
            : (size_t)to->index == json_array_size(to->in)
                ? json_array_append_new(to->in, v)
                : json_array_set_new(to->in, (size_t)to->index, v);

    return r == 0 ? 0 : err_nomem(err);
}
