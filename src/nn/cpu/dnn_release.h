/* SPDX-License-Identifier: Apache-2.0 */
/* What differs between releases 2 and 3 of oneDNN.  Each function is in
 * dnn_v2.c and in dnn_v3.c; only the file for the release that the program is
 * built with has any code. */
#ifndef EBSP_NN_CPU_DNN_RELEASE_H
#define EBSP_NN_CPU_DNN_RELEASE_H

#include "nn/cpu/dnn.h"

#include <dnnl.h>

#if DNNL_VERSION_MAJOR == 2
typedef const dnnl_memory_desc_t *const_dnnl_memory_desc_t;
#elif DNNL_VERSION_MAJOR != 3
/* cppcheck-suppress preprocessorErrorDirective ; it has no dnnl.h */
#    error "oneDNN 2 or 3 is needed"
#endif

/* ---- memory descriptors ---- */

/* Fills l from md, and copies md. */
dnnl_status_t release_read(struct dnn_layout *l, const_dnnl_memory_desc_t md);
/* Like release_read, for a float32 array in the order of a tag. */
dnnl_status_t release_tagged(struct dnn_layout *l, int n_dims,
                             const int64_t *dim, dnnl_format_tag_t tag);
void release_free(void *native);

/* ---- primitive descriptors ---- */

/* An operation in the types of oneDNN. */
struct request {
    const struct dnn_operation *o;
    dnnl_engine_t engine;
    dnnl_primitive_kind_t kind;
    dnnl_alg_kind_t algorithm;
    dnnl_prop_kind_t pass;
    const_dnnl_memory_desc_t src, weights, bias, dst;
    dnnl_dims_t stride, kernel, dilation, pad, pad_end;
    unsigned flags; /* of normalization */
    const_dnnl_primitive_attr_t attr;
    const_dnnl_primitive_desc_t forward; /* NULL in the forward pass */
};

/* Finds the first implementation that request_accepts. */
dnnl_status_t release_describe(const struct request *r,
                               dnnl_primitive_desc_t *to);
dnnl_status_t release_rectify(dnnl_post_ops_t post, float slope);
/* Does this release fail where the processor does not report the sizes of its
 * caches, as in some virtual machines?  See dnn_can_reorder, and choose_blocked
 * in dnn.c. */
bool release_needs_caches(void);
/* Does this release demand the shift of a normalization in the backward pass?
 * No primitive reads it there. */
bool release_wants_shift(void);

/* Is this implementation right, and no slower than the next one?  (dnn.c) */
bool request_accepts(const struct request *r, const_dnnl_primitive_desc_t desc);

#endif
