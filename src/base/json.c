/* SPDX-License-Identifier: Apache-2.0 */
#include "base/json.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/json/mistake.h"
#include "base/json/place.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#define PATH_CAP 256

json_t *
json_text(const char *s)
{
    json_t *v = json_string(s);
    size_t n = strlen(s), cap = 4 * n + 1; /* each byte as \xHH */
    char *safe;

    if (v || !(safe = mem_alloc(cap, 1)))
        return v;
    str_escape(safe, cap, s, n);
    v = json_string(safe);
    mem_free(safe);
    return v;
}

/* ---- documents ---- */

int
json_doc_parse(struct json_doc *d, const char *name, const char *text,
               size_t len, struct err *err)
{
    json_error_t je;

    memset(d, 0, sizeof *d);
    d->name = mem_strdup(name);
    d->text = mem_alloc(len + 1, 1);
    if (!d->name || !d->text) {
        json_doc_release(d);
        return err_nomem(err);
    }
    if (len > 0) /* else there may be no text at all */
        memcpy(d->text, text, len);
    d->len = len;
    d->root = json_loadb(d->text, len, JSON_REJECT_DUPLICATES, &je);
    if (!d->root) {
        err_set(err, ERR_CONFIG, "%s:%d:%d: %s", name, je.line, je.column,
                json_name_mistake(&je, d->text, len));
        json_doc_release(d);
        return -1;
    }
    return 0;
}

int
json_doc_load(struct json_doc *d, const char *path, struct err *err)
{
    struct buf b = BUF_INIT(JSON_MAX_BYTES);
    struct err why = ERR_INIT;
    int r = -1;

    memset(d, 0, sizeof *d);
    if (text_read(path, &b, &why) != 0 ||
        text_check_utf8(b.data, b.len, path, &why) != 0)
        err_set(err, why.code == ERR_NOMEM ? ERR_NOMEM : ERR_CONFIG, "%s",
                why.text);
    else
        r = json_doc_parse(d, path, b.data, b.len, err);
    buf_release(&b);
    return r;
}

static void
release_set(struct json_set *s)
{
    mem_free(s->path);
    mem_free(s->text);
    mem_free(s->origin);
}

void
json_doc_release(struct json_doc *d)
{
    json_decref(d->root);
    json_decref(d->sources);
    for (size_t i = 0; i < d->n_set; i++)
        release_set(&d->set[i]);
    mem_free(d->set);
    mem_free(d->name);
    mem_free(d->text);
    memset(d, 0, sizeof *d);
}

static int
remember_set(struct json_doc *d, const char *path, const char *text,
             const char *origin, struct err *err)
{
    struct json_set *more =
        mem_resize(d->set, d->n_set, d->n_set + 1, sizeof *more);
    struct json_set new = {mem_strdup(path), mem_strdup(text),
                           mem_strdup(origin)};

    if (more)
        d->set = more;
    if (!more || !new.path || !new.text || !new.origin) {
        release_set(&new);
        return err_nomem(err);
    }
    d->set[d->n_set++] = new;
    return 0;
}

int
json_doc_set(struct json_doc *d, const char *path, const char *value,
             const char *origin, struct err *err)
{
    struct json_place at;
    json_t *v;
    int r;

    if (json_place_find(&at, d->root, path, origin, err) != 0)
        return -1;
    v = json_typed(value);
    r = v ? json_place_set(&at, v, err)
          : err_set(err, ERR_CONFIG, "%s: not UTF-8", origin);
    if (r == 0)
        r = remember_set(d, at.path, value, origin, err);
    mem_free(at.path);
    return r;
}

int
json_doc_set_count(struct json_doc *d, const char *path, uint64_t value,
                   const char *origin, struct err *err)
{
    char text[24];

    snprintf(text, sizeof text, "%" PRIu64, value);
    return json_doc_set(d, path, text, origin, err);
}

/* A path is covered by what was set at it or above it; the last set wins. */
const char *
json_doc_origin(const struct json_doc *d, const char *path)
{
    for (size_t i = d->n_set; i > 0; i--) {
        const char *set = d->set[i - 1].path;
        size_t n = strlen(set);

        if (!strncmp(path, set, n) &&
            (path[n] == '\0' || path[n] == '.' || path[n] == '['))
            return d->set[i - 1].origin;
    }
    return NULL;
}

const char *
json_doc_origin_below(const struct json_doc *d, const char *path)
{
    size_t n = strlen(path);

    for (size_t i = d->n_set; i > 0; i--) {
        const char *set = d->set[i - 1].path;

        if (!strncmp(path, set, n) && (set[n] == '.' || set[n] == '['))
            return d->set[i - 1].origin;
    }
    return NULL;
}

int
json_dump(const json_t *v, int indent, struct buf *to, struct err *err)
{
    size_t flags = JSON_ENCODE_ANY | JSON_REAL_PRECISION(17);
    char *s = json_dumps(v, indent ? flags | JSON_INDENT((size_t)indent)
                                   : flags | JSON_COMPACT);

    if (!s)
        return err_nomem(err);
    buf_adds(to, s);
    free(s);
    return buf_ok(to, err);
}

const char *
json_get_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text ? text : "";
}

double
json_get_number(const json_t *object, const char *key)
{
    const json_t *v = json_object_get(object, key);

    return json_is_number(v) ? json_number_value(v) : NAN;
}

/* From 2^53 on, a real may be another number than the one that was written. */
bool
json_is_whole(const json_t *v)
{
    const double x = json_real_value(v);

    return json_is_integer(v) ||
           (json_is_real(v) && x == floor(x) && fabs(x) < 0x1p53);
}

json_int_t
json_get_whole(const json_t *v)
{
    return json_is_real(v) && json_is_whole(v) ? (json_int_t)json_real_value(v)
                                               : json_integer_value(v);
}

bool
json_is_type(const json_t *object, const char *type)
{
    return !strcmp(json_get_text(object, "type"), type);
}
