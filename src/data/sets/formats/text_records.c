/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/text_records.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/json/mistake.h"
#include "base/json/python.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"

#include <string.h>
#include <strings.h>

#define PLAIN_HINT "--set data.json=false reads the file as plain text"
#define WRAPPER    "data" /* the field that often has all the records */
#define MAX_LISTED 8      /* fields in a message */

static bool
is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Moves *at behind the next character that is no white space, if it is c. */
static bool
accept(const char *text, size_t n, size_t *at, char c)
{
    while (*at < n && is_space(text[*at]))
        ++*at;
    if (*at == n || text[*at] != c)
        return false;
    ++*at;
    return true;
}

bool
text_has_records(const char *head, size_t n)
{
    size_t at = 0;

    (void)accept(head, n, &at, '[');
    return accept(head, n, &at, '{') && accept(head, n, &at, '"');
}

bool
text_is_named_json(const char *path, bool only_lines)
{
    static const char *const endings[] = {".jsonl", ".ndjson", ".json"};
    size_t n = strlen(path);

    if (n > 3 && !strcasecmp(path + n - 3, ".gz"))
        n -= 3;
    for (size_t i = 0; i < (only_lines ? 2 : ARRAY_LEN(endings)); i++) {
        const size_t len = strlen(endings[i]);

        if (n >= len && !strncasecmp(path + n - len, endings[i], len))
            return true;
    }
    return false;
}

/* Before the fifth rules, a file that may be a stray one is so unless its first
 * record is strict JSON, and has the field itself and not in an inner one. */
static bool
is_strict(const struct text_records *r)
{
    return r->options->rules < DATA_RULES_FIFTH &&
           r->doubt == RECORDS_MAY_BE_ANY && r->n_records == 0;
}

/* Is asked when something is wrong with the file. */
static bool
turns_out_stray(struct text_records *r)
{
    r->is_stray = r->doubt == RECORDS_MAY_BE_ANY && r->n_records == 0;
    return r->is_stray;
}

/* ---- one record ---- */

/* The forms in which trainers and vendors store conversations. */
static bool
is_chat(const json_t *record)
{
    static const char *const turns[] = {"messages", "conversations",
                                        "conversation", "chosen"};

    for (size_t i = 0; i < ARRAY_LEN(turns); i++)
        if (json_is_array(json_object_get(record, turns[i])))
            return true;
    return json_object_get(record, "role") &&
           json_object_get(record, "content");
}

/* NOLINTBEGIN(misc-no-recursion): Jansson limits the depth of a value. */

/* Lists the fields that have strings, in the form of data.field.  `path` leads
 * to the value. */
static void
list_fields(json_t *value, const char *path, struct buf *names, size_t *n)
{
    char inner[64], shown[sizeof inner];
    const char *key;
    json_t *member;

    while (json_is_array(value))
        value = json_array_get(value, 0);
    if (json_is_string(value) && (*n)++ < MAX_LISTED)
        buf_addf(names, "%s\"%s\"", *n > 1 ? ", " : "",
                 str_escape(shown, sizeof shown, path, strlen(path)));
    json_object_foreach(value, key, member)
    {
        if (str_printf(inner, sizeof inner, "%s%s%s", path, *path ? "." : "",
                       key))
            list_fields(member, inner, names, n);
    }
}

/* Appends the strings in a field of the value to `texts`, or with NULL those of
 * the value itself.  "a.b" is the field b in the field a, and a list stands for
 * each of its elements.  False: the field is absent, or has something else. */
static bool
collect(json_t *value, const char *field, json_t *texts)
{
    const char *key;
    json_t *inner;
    size_t i;

    json_array_foreach(value, i, inner)
    {
        if (!collect(inner, field, texts))
            return false;
    }
    if (json_is_array(value) || json_is_null(value))
        return true;
    if (!field)
        return json_is_string(value) && json_array_append(texts, value) == 0;
    if ((inner = json_object_get(value, field)))
        return collect(inner, NULL, texts);
    json_object_foreach(value, key, inner)
    {
        if (!strncmp(field, key, strlen(key)) && field[strlen(key)] == '.')
            return collect(inner, field + strlen(key) + 1, texts);
    }
    return false;
}

/* NOLINTEND(misc-no-recursion) */

/* Lists of strings are common in the files that describe a folder, such as the
 * names of classes.  So such a file must begin with a text where the user has
 * said. */
static bool
find_texts(const struct text_records *r, json_t *record, json_t *texts)
{
    const char *field = r->options->field;
    json_t *value = json_object_get(record, field);
    json_t *wrapped = json_object_get(record, WRAPPER);

    if (!value && is_strict(r))
        return false;
    if (r->doubt == RECORDS_MAY_BE_ANY && r->n_records == 0)
        return !json_is_array(value) && collect(record, field, texts);
    if (json_is_string(record))
        return collect(record, NULL, texts);
    if (!value && json_array_size(wrapped) > 0 &&
        collect(wrapped, field, texts))
        return true;
    return json_array_clear(texts) == 0 && collect(record, field, texts);
}

static int
refuse_without_field(const struct text_records *r, json_t *record,
                     struct err *err)
{
    struct buf names = BUF_INIT(JSON_MAX_BYTES);
    size_t n = 0;

    list_fields(record, "", &names, &n);
    err_set(err, ERR_CONFIG,
            "no field \"%s\"%s%.300s; --set data.field=NAME names the field "
            "with the text, and --set data.json=false learns the JSON itself",
            r->options->field, names.len ? ", but " : "",
            names.len ? names.data : "");
    buf_release(&names);
    return -1;
}

/* Returns 0 if the file may be a stray one. */
static int
refuse_record(struct text_records *r, json_t *record, struct err *err)
{
    const char *field = r->options->field;

    if (is_chat(record))
        return err_set(err, ERR_CONFIG,
                       "a chat, and ebsp has no templates for chats: write "
                       "each conversation as one string into the field \"%s\"",
                       field);
    if (turns_out_stray(r))
        return 0;
    if (json_object_get(record, field))
        return err_set(err, ERR_CONFIG, "expected a string in the field \"%s\"",
                       field);
    if (r->doubt != RECORDS_MAY_LACK || r->n_lacking < r->n_records)
        return refuse_without_field(r, record, err);
    r->n_lacking++;
    return 0;
}

/* A zero stands for \u0000 or for half of a surrogate pair, as a cut through an
 * emoji leaves it.  It becomes Unicode's replacement character. */
static int
take_text(struct text_records *r, const char *text, size_t n, struct err *err)
{
    struct buf whole = BUF_INIT(SIZE_MAX);
    size_t used;
    int status;

    r->n_mended += strlen(text) != n;
    for (const char *p = text; p < text + n; p += strlen(p) + 1) {
        buf_adds(&whole, p);
        if (p + strlen(p) < text + n)
            text_put(&whole, 0xfffd);
    }
    if (r->options->ends_lines && text[n - 1] != '\n')
        buf_adds(&whole, "\n");
    status = buf_ok(&whole, err) == 0
                 ? r->take(r->ctx, whole.data, whole.len, true, &used, err)
                 : -1;
    buf_release(&whole);
    return status;
}

/* A text that is null or empty is no document. */
static int
take_field(struct text_records *r, json_t *record, struct err *err)
{
    json_t *texts = json_array(), *text;
    int status = 0;
    size_t i;

    if (!texts)
        return err_nomem(err);
    if (!find_texts(r, record, texts)) {
        json_decref(texts);
        return refuse_record(r, record, err);
    }
    if (r->n_lacking > 0)
        status = err_set(err, ERR_CONFIG,
                         "the records before this one have no field \"%s\"",
                         r->options->field);
    json_array_foreach(texts, i, text)
    {
        if (status == 0 && json_string_length(text) > 0)
            status = take_text(r, json_string_value(text),
                               json_string_length(text), err);
    }
    json_decref(texts);
    return status;
}

static json_t *
parse_record(const char *text, size_t n, bool mends, json_error_t *why)
{
    /* Other fields may have integers beyond 64 bits, and \u0000. */
    const size_t flags =
        JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL | JSON_DECODE_ANY;
    json_t *record = json_loadb(text, n, flags, why);
    struct buf mended = BUF_INIT(SIZE_MAX);

    if (record || !mends)
        return record;
    json_python_mend(text, n, &mended);
    if (!mended.bad)
        record = json_loadb(mended.data, mended.len, flags, why);
    buf_release(&mended);
    return record;
}

/* ---- the records ---- */

static int
take_record(struct text_records *r, const char *text, size_t n, struct err *err)
{
    json_error_t why;
    json_t *record = parse_record(text, n, !is_strict(r), &why);
    size_t line = r->n_lines + 1;
    char shown[STR_SHOWN];
    int status = 0;

    if (record) {
        status = take_field(r, record, err);
    } else if (json_error_code(&why) == json_error_out_of_memory) {
        status = err_nomem(err);
    } else if (!turns_out_stray(r)) {
        status = err_set(err, ERR_CONFIG, "damaged JSON in this record: %s%s",
                         str_show(shown, json_name_mistake(&why, text, n)),
                         r->n_records == 0 ? "; " PLAIN_HINT : "");
    }
    json_decref(record);
    r->n_records++;
    return status == 0 ? 0 : err_wrap(err, "%s:%zu", r->name, line);
}

/* The length of the object or string at `text`; 0: its end is not in these n
 * bytes.  A string that has no end in its line ends a damaged record. */
static size_t
measure_record(const char *text, size_t n)
{
    bool is_in_string = false;
    size_t depth = 0;

    for (size_t i = 0; i < n; i++) {
        const char c = text[i];

        if (is_in_string && c == '\n')
            return i;
        if (is_in_string && c == '\\')
            i++;
        else if (c == '"')
            is_in_string = !is_in_string;
        else if (!is_in_string && c == '{')
            depth++;
        else if (!is_in_string && c == '}')
            depth--;
        if (!is_in_string && depth == 0)
            return i + 1;
    }
    return 0;
}

/* True if the character may stand before a record or after the last one. */
static bool
pass_between(struct text_records *r, char c)
{
    if (c == (r->is_in_list ? ']' : '[')) {
        r->is_in_list = !r->is_in_list;
        return true;
    }
    /* Some editors and DOS end a file with Ctrl-Z. */
    return is_space(c) || c == ',' || c == '\x1a';
}

int
text_records_take(void *records, const char *text, size_t n, bool is_last,
                  size_t *used, struct err *err)
{
    struct text_records *r = records;

    for (*used = 0; *used < n && !r->is_stray;) {
        const char *p = text + *used;
        size_t len = 1;

        if (*p == '{' || *p == '"') {
            len = measure_record(p, n - *used);
            if (len == 0 && !is_last)
                return 0;
            len = len ? len : n - *used;
            if (take_record(r, p, len, err) != 0)
                return -1;
        } else if (!pass_between(r, *p) && !turns_out_stray(r)) {
            return err_set(err, ERR_CONFIG,
                           "%s:%zu: expected an object of JSON; " PLAIN_HINT,
                           r->name, r->n_lines + 1);
        }
        for (size_t i = 0; i < len; i++)
            r->n_lines += p[i] == '\n';
        *used += len;
    }
    if (is_last && r->is_in_list && !r->is_stray)
        return err_set(err, ERR_CONFIG, "%s: truncated: its list has no end",
                       r->name);
    r->is_stray |= is_last && r->n_lacking > 0;
    return 0;
}
