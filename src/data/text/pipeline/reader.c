/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/pipeline/reader.h"

#include "base/buf.h"
#include "base/err.h"
#include "data/text/keys.h"
#include "data/text/pipeline/pattern.h"
#include "data/text/utf8.h"

#include <string.h>

static int
refuse(const struct step_reader *table, const struct jcur *at, struct err *err)
{
    struct buf known = BUF_INIT(1024);

    for (const struct step_reader *r = table; r->type; r++)
        buf_addf(&known, "%s%s",
                 r == table  ? ""
                 : r[1].type ? ", "
                             : " and ",
                 r->type);
    if (buf_ok(&known, err) == 0)
        keys_refuse_type(at, known.data, err);
    buf_release(&known);
    return -1;
}

int
reader_read_steps(const struct step_reader *table, const char *list_key,
                  void *to, const struct jcur *at, struct err *err)
{
    const struct jcur list = jcur_key(at, list_key);
    size_t n;

    if (!at->v || json_is_null(at->v))
        return 0;
    for (const struct step_reader *r = table; r->type; r++)
        if (json_is_type(at->v, r->type))
            return r->read(to, at, err);
    if (!json_is_type(at->v, "Sequence"))
        return refuse(table, at, err);
    if (jcur_array(&list, 0, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++) {
        const struct jcur inner = jcur_at(&list, i);

        if (reader_read_steps(table, list_key, to, &inner, err) != 0)
            return -1;
    }
    return 0;
}

/* Gives the reason why a pattern could not be made its place in the file. */
static struct pattern *
locate(struct pattern *p, const struct err *why, const struct jcur *at,
       struct err *err)
{
    if (why->code == ERR_NOMEM)
        err_nomem(err);
    else if (!p)
        jcur_fail(at, err, "%s", why->text);
    return p;
}

struct pattern *
reader_compile(const char *regex, const struct jcur *at, struct err *err)
{
    struct err why = ERR_INIT;

    return locate(pattern_new(regex, &why), &why, at, err);
}

struct pattern *
reader_compile_literals(const char *const *literal, size_t n,
                        const struct jcur *at, struct err *err)
{
    struct err why = ERR_INIT;

    return locate(pattern_new_literals(literal, n, &why), &why, at, err);
}

struct pattern *
reader_read_pattern(const struct jcur *step, struct err *err)
{
    const struct jcur at = jcur_key(step, "pattern");
    const bool is_literal = jcur_has(&at, "String");
    const char *text;

    if (jcur_str(&at, is_literal ? "String" : "Regex", &text, err) != 0)
        return NULL;
    return is_literal ? reader_compile_literals(&text, 1, &at, err)
                      : reader_compile(text, &at, err);
}

int
reader_read_text(const struct jcur *step, const char *key, const char **text,
                 struct err *err)
{
    const json_t *v = jcur_key(step, key).v;

    if (!json_is_string(v))
        return (*text ? jcur_str_or : jcur_str)(step, key, text, err);
    *text = json_string_value(v);
    return 0;
}

int
reader_read_character(const struct jcur *step, const char *key,
                      const char **text, struct err *err)
{
    const struct jcur at = jcur_key(step, key);
    const char *p;

    if (jcur_str(step, key, text, err) != 0)
        return -1;
    p = *text;
    return utf8_next(&p) != 0 && !*p
               ? 0
               : jcur_fail(&at, err, "expected one character");
}

/* Older files have the second key. */
bool
reader_prepends(const struct jcur *metaspace)
{
    const char *scheme = json_get_text(metaspace->v, "prepend_scheme");

    return strcmp(scheme, "never") != 0 &&
           !json_is_false(jcur_key(metaspace, "add_prefix_space").v);
}
