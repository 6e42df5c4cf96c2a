/* SPDX-License-Identifier: Apache-2.0 */
/* Strict reading of JSON documents; only this header includes jansson.h.
 *
 * A cursor (struct jcur) names a place in a document.  Every getter checks type
 * and range; its error names file:line:column, the path of the key, what was
 * expected and what was found.  Cursors live on the stack and borrow their
 * parents and the document. */
#ifndef EBSP_BASE_JSON_H
#define EBSP_BASE_JSON_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

/* A value that json_doc_set replaced. */
struct json_set {
    char *path;
    char *text;   /* as the user typed it */
    char *origin; /* its argument: "--set a.b=1" */
};

struct json_doc {
    char *name; /* file name for messages */
    char *text; /* the original text, for positions */
    size_t len;
    json_t *root;         /* owned */
    struct json_set *set; /* in order */
    size_t n_set;
    /* Paths of all keys that the reader knows, ended by NULL, or NULL.
     * Messages suggest them for a key in the wrong place. */
    const char *const *places;
    /* For values that were moved or copied after parsing: an object from their
     * paths to the jcur_steps of their places in the text.  Owned, or NULL. */
    json_t *sources;
};

/* The header of a model's file names each tensor twice. */
#define JSON_MAX_BYTES ((size_t)128 << 20)

int json_doc_load(struct json_doc *d, const char *path, struct err *err);
/* `name` is the file's name in messages.  The text need not end with a zero. */
int json_doc_parse(struct json_doc *d, const char *name, const char *text,
                   size_t len, struct err *err);
void json_doc_release(struct json_doc *d);
/* Replaces (or adds) the value at "a.b[2].c" or "a.b.name.c", where an element
 * of the list b has the "name".  Makes absent objects and lists on the way; the
 * index after the last element adds one.  `value` is what a user types: JSON, a
 * number as in base/number.h, several in brackets, or else a string.  The
 * getter decides on the type: 5 is a string where one is expected.  `origin`
 * replaces the position in messages. */
int json_doc_set(struct json_doc *d, const char *path, const char *value,
                 const char *origin, struct err *err);
int json_doc_set_count(struct json_doc *d, const char *path, uint64_t value,
                       const char *origin, struct err *err);
/* The argument that set a path, or NULL. */
const char *json_doc_origin(const struct json_doc *d, const char *path);
/* The text that this exact path was set to, or NULL. */
const char *json_doc_typed(const struct json_doc *d, const char *path);
/* The value of a text that a user has typed, if the expected type is unknown.
 * NULL: not UTF-8, or out of memory. */
json_t *json_typed(const char *text);
/* The argument that set anything below the path, or NULL. */
const char *json_doc_origin_below(const struct json_doc *d, const char *path);

struct jcur {
    const struct json_doc *doc;
    json_t *v;             /* borrowed; NULL: the key is absent */
    const struct jcur *up; /* NULL at the root */
    const char *key;       /* set in an object */
    size_t index;          /* set in an array, when key is NULL */
};

struct jcur jcur_root(const struct json_doc *d);
/* Absent keys give a cursor with v == NULL. `c` must be an object. */
struct jcur jcur_key(const struct jcur *c, const char *key);
struct jcur jcur_at(const struct jcur *c, size_t index);
bool jcur_has(const struct jcur *c, const char *key);

/* Checks that the cursor is an object with no other keys than these (ended by
 * NULL). */
int jcur_object(const struct jcur *c, const char *const *keys, struct err *err);
/* Checks that the cursor is an array with at least min_len elements. */
int jcur_array(const struct jcur *c, size_t min_len, size_t *len,
               struct err *err);

/* Reads the value of a key of `c`.  If the key is absent, the *_or functions
 * leave *out unchanged and the others fail.  Ranges include their ends. */
int jcur_int(const struct jcur *c, const char *key, int64_t min, int64_t max,
             int64_t *out, struct err *err);
int jcur_int_or(const struct jcur *c, const char *key, int64_t min, int64_t max,
                int64_t *out, struct err *err);
int jcur_num(const struct jcur *c, const char *key, double min, double max,
             double *out, struct err *err);
int jcur_num_or(const struct jcur *c, const char *key, double min, double max,
                double *out, struct err *err);
int jcur_bool_or(const struct jcur *c, const char *key, bool *out,
                 struct err *err);
/* The document owns the string. */
int jcur_str(const struct jcur *c, const char *key, const char **out,
             struct err *err);
int jcur_str_or(const struct jcur *c, const char *key, const char **out,
                struct err *err);
/* One of the names (ended by NULL); *out is its index. */
int jcur_enum_or(const struct jcur *c, const char *key,
                 const char *const *names, int *out, struct err *err);
/* An integer, or an array of exactly n integers: out[0..n-1]. */
int jcur_ints_or(const struct jcur *c, const char *key, size_t n, int64_t min,
                 int64_t max, int64_t *out, struct err *err);

/* ERR_CONFIG with position and path in front, for a caller's own checks. */
int jcur_fail(const struct jcur *c, struct err *err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* "layers[3].kernel" */
void jcur_path(const struct jcur *c, char *to, size_t cap);
/* ["layers", 3, "kernel"]; NULL: out of memory. */
json_t *jcur_steps(const struct jcur *c);

/* Finds line and column (from 1, in characters) where the value begins in the
 * text of its document, or with `of_key` its key; false if there is no such
 * value. */
bool jcur_position(const struct jcur *c, bool of_key, int *line, int *column);

/* These accept any value, and NULL.  The first returns "" unless the key has a
 * string, the second NAN unless it has a number, and the third compares the key
 * "type". */
const char *json_get_text(const json_t *object, const char *key);
double json_get_number(const json_t *object, const char *key);
bool json_is_type(const json_t *object, const char *type);

/* For values that people write, where 1.0 and 1e3 are whole numbers.  Both
 * accept any value, and NULL; the second returns 0 unless the first holds. */
bool json_is_whole(const json_t *v);
json_int_t json_get_whole(const json_t *v);

/* A new string; escapes bytes that are not UTF-8 (a path may have any) as
 * str_escape does.  NULL: out of memory. */
json_t *json_text(const char *s);

/* Appends compact JSON (indent 0) or pretty JSON. */
int json_dump(const json_t *v, int indent, struct buf *to, struct err *err);

#endif
