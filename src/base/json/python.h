/* SPDX-License-Identifier: Apache-2.0 */
/* What Python's json.dumps writes, although JSON does not have it or Jansson
 * cannot hold it. */
#ifndef EBSP_BASE_JSON_PYTHON_H
#define EBSP_BASE_JSON_PYTHON_H

#include "base/json.h"

/* Appends a copy of the text in which NaN and Infinity are null, integers that
 * may exceed 64 bits are real numbers, and half of a surrogate pair is \u0000.
 */
void json_python_mend(const char *text, size_t n, struct buf *to);
/* As json_doc_load, for a file that may need this. */
int json_python_load(struct json_doc *d, const char *path, struct err *err);

/* Writes a finite number with the fewest digits that identify it, as Python
 * does, and with a point or an exponent. */
#define JSON_PYTHON_REAL 32
void json_python_real(char to[JSON_PYTHON_REAL], double v);
/* As json_dump, but writes real numbers like that. */
int json_python_dump(const json_t *v, int indent, struct buf *to,
                     struct err *err);

#endif
