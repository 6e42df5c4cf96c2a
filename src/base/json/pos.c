/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the position of a value in JSON text.  jansson reports positions only
 * for syntax errors, so for a wrong value this walks the text, which is well
 * formed, again along the path.  It runs only when an error is reported. */
#include "base/json.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

struct scan {
    const char *p, *end;
};

static void
skip_space(struct scan *s)
{
    while (s->p < s->end && strchr(" \t\r\n", *s->p) && *s->p)
        s->p++;
}

/* Skips a string; *from and *n are its text between the quotes. */
static void
skip_string(struct scan *s, const char **from, size_t *n)
{
    const char *start = s->p + 1;

    s->p++;
    while (s->p < s->end && *s->p != '"')
        s->p += *s->p == '\\' && s->p + 1 < s->end ? 2 : 1;
    *from = start;
    *n = (size_t)(s->p - start);
    if (s->p < s->end)
        s->p++;
}

/* Skips any value: counts brackets and skips strings. */
static void
skip_value(struct scan *s)
{
    const char *from;
    size_t n;
    int depth = 0;

    skip_space(s);
    while (s->p < s->end) {
        char c = *s->p;

        if (c == '"') {
            skip_string(s, &from, &n);
        } else if (c == '{' || c == '[') {
            depth++;
            s->p++;
        } else if (c == '}' || c == ']') {
            if (depth == 0)
                return;
            depth--;
            s->p++;
        } else if (c == ',' && depth == 0) {
            return;
        } else {
            s->p++;
            continue;
        }
        if (depth == 0)
            return;
    }
}

/* Does the string in the text, which may have escapes, equal this key? */
static bool
is_key(const char *text, size_t n, const char *key, size_t key_len)
{
    json_t *v;
    bool same;

    if (!memchr(text, '\\', n))
        return n == key_len && !memcmp(text, key, n);
    v = json_loadb(text - 1, n + 2, JSON_DECODE_ANY, NULL);
    same = json_string_length(v) == key_len &&
           !memcmp(json_string_value(v), key, key_len);
    json_decref(v);
    return same;
}

/* Moves from an object or array to the value of a member.  *at is the position
 * of its key, or of an element's value. */
static bool
enter(struct scan *s, const char *key, size_t key_len, long index,
      const char **at)
{
    bool object = index < 0;

    skip_space(s);
    if (s->p >= s->end || *s->p != (object ? '{' : '['))
        return false;
    s->p++;
    for (long i = 0;; i++) {
        const char *name = NULL;
        size_t n = 0;

        skip_space(s);
        if (s->p >= s->end || *s->p == '}' || *s->p == ']')
            return false;
        if (object) {
            if (*s->p != '"')
                return false;
            *at = s->p;
            skip_string(s, &name, &n);
            skip_space(s);
            s->p++; /* the colon */
            skip_space(s);
            if (is_key(name, n, key, key_len))
                return true;
        } else if (i == index) {
            *at = s->p;
            return true;
        }
        skip_value(s);
        skip_space(s);
        if (s->p < s->end && *s->p == ',')
            s->p++;
    }
}

json_t *
jcur_steps(const struct jcur *c)
{
    json_t *steps = c->up ? jcur_steps(c->up) : json_array();

    if (!c->up || json_array_append_new(
                      steps, c->key ? json_string(c->key)
                                    : json_integer((json_int_t)c->index)) == 0)
        return steps;
    json_decref(steps);
    return NULL;
}

static bool
follow_steps(struct scan *s, const json_t *steps, const char **at)
{
    for (size_t i = 0; i < json_array_size(steps); i++) {
        const json_t *step = json_array_get(steps, i);

        if (!enter(s, json_string_value(step), json_string_length(step),
                   json_is_string(step) ? -1 : (long)json_integer_value(step),
                   at))
            return false;
    }
    return true;
}

/* Moves to the value of a cursor, from the root. */
static bool
follow(struct scan *s, const struct jcur *c, const char **at)
{
    const json_t *source;
    char path[256];

    jcur_path(c, path, sizeof path);
    source = json_object_get(c->doc->sources, path);
    if (source)
        return follow_steps(s, source, at);
    if (!c->up) {
        skip_space(s);
        *at = s->p;
        return true;
    }
    return follow(s, c->up, at) && enter(s, c->key, c->key ? strlen(c->key) : 0,
                                         c->key ? -1 : (long)c->index, at);
}

bool
jcur_position(const struct jcur *c, bool of_key, int *line, int *column)
{
    const char *text = c->doc->text, *at = text;
    struct scan s;

    if (!text) /* the document was not read from a text */
        return false;
    s = (struct scan){text, text + c->doc->len};
    if (!follow(&s, c, &at))
        return false;
    text_position(text, (size_t)((of_key ? at : s.p) - text), line, column);
    return true;
}
