/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the body of a worker's MODEL, which is hostile. */
#ifndef EBSP_LIVE_COORDINATOR_PROGRAM_MODEL_TEXT_H
#define EBSP_LIVE_COORDINATOR_PROGRAM_MODEL_TEXT_H

#include <stddef.h>

struct err;
struct json_doc;

/* Like json_doc_parse.  A parsed value can take 80 times the bytes of its text,
 * so a text with more values than the largest model is refused beforehand. */
int model_text_parse(struct json_doc *to, const char *text, size_t n,
                     struct err *err);

#endif
