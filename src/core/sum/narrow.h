/* SPDX-License-Identifier: Apache-2.0 */
/* A push that has each tensor in its own type (EBSP_COLLECT_NARROW).  The
 * tensors and their gaps have the same order and counts as among floats. */
#ifndef EBSP_CORE_SUM_NARROW_H
#define EBSP_CORE_SUM_NARROW_H

#include "net/codec/precision.h"
#include "nn/range.h"

struct narrow_push {
    const struct segtab *t;   /* borrowed */
    const uint8_t *precision; /* [tensors], borrowed; NULL: all float32 */
    size_t *at;               /* [tensors], in bytes */
};

int narrow_init(struct narrow_push *p, const struct segtab *t,
                const uint8_t *precision, struct err *err);
void narrow_release(struct narrow_push *p); /* accepts a struct of zeros */
enum codec_kind narrow_get_type(const struct narrow_push *p, size_t tensor);
/* Returns the byte that stands for a float of the vector, within a tensor. */
size_t narrow_locate(const struct narrow_push *p, size_t tensor, size_t first);

#endif
