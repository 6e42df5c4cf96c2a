/* SPDX-License-Identifier: Apache-2.0 */
/* What the files that write a graph of ONNX share. */
#ifndef EBSP_APPLY_EXPORT_ONNX_IMPL_H
#define EBSP_APPLY_EXPORT_ONNX_IMPL_H

#include "nn/outline.h"

struct onnx;

#define MAX_NAME 160

/* The name of a value in the graph. */
struct name {
    char text[MAX_NAME];
};

#define IN(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Inputs end with NULL.  `with` has the attributes; NULL: none. */
void onnx_put_node(struct onnx *w, const char *op, const char *const *in,
                   const char *out, const struct outline *with);
void onnx_put_scalar(struct onnx *w, const char *name, double v);
/* Names a value within a layer: "gn1:scaled". */
struct name onnx_inner_name(const struct outline *o, const char *what);
/* Adds a node within a layer, and returns the name of its output. */
struct name onnx_put_step(struct onnx *w, const struct outline *o,
                          const char *what, const char *op,
                          const char *const *in, const struct outline *with);

/* Adds the nodes of a layer if it is an activation that ONNX lacks. */
bool onnx_put_activation(struct onnx *w, const struct outline *o,
                         const char **in);

#endif
