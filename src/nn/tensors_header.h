/* SPDX-License-Identifier: Apache-2.0 */
/* The header of a safetensors file: text in, offsets out, without file access.
 * Private to nn/ and its tests.  `name` is the file's name in messages.  Errors
 * in the contents are ERR_CONFIG and quote them escaped. */
#ifndef EBSP_NN_TENSORS_HEADER_H
#define EBSP_NN_TENSORS_HEADER_H

#include "nn/tensors.h"

struct buf;
struct json_doc;

#define TENSORS_PREFIX   8 /* bytes: length of the header */
#define TENSORS_METADATA "__metadata__"

/* Appends the text of a header.  Segment i lies at byte at[i] of the data, or
 * with `at` NULL behind the one before it. */
int tensors_header_dump(const struct segtab *t, const uint64_t *at,
                        const struct tensors_meta *meta, size_t n_meta,
                        struct buf *to, struct err *err);
/* Appends length and header, padded so that the data begin at a multiple of 8
 * bytes.  With `places` of zeros the tensors are float32, and follow in the
 * order of the table. */
int tensors_header_write(const struct segtab *t,
                         const struct tensors_typed *places,
                         const struct tensors_meta *meta, size_t n_meta,
                         struct buf *to, struct err *err);
/* Length of the header from the first 8 bytes of a file of n_bytes. */
int tensors_header_length(const char *name,
                          const unsigned char prefix[TENSORS_PREFIX],
                          uint64_t n_bytes, size_t *len, struct err *err);
int tensors_header_doc(struct json_doc *d, const char *name, const char *text,
                       size_t len, struct err *err);
/* Checks that the header describes exactly the table, and that its tensors fill
 * the n_data bytes of data without gap or overlap; with `has_gaps` they need
 * only lie within them.  at[i] is the offset of segment i in the data, in
 * bytes.  With `type` NULL all must be float32. */
int tensors_header_parse(const char *name, const char *text, size_t len,
                         uint64_t n_data, bool has_gaps, const struct segtab *t,
                         uint64_t *at, uint8_t *type, struct err *err);
char *tensors_header_meta(const char *name, const char *text, size_t len,
                          const char *key, struct err *err);

#endif
