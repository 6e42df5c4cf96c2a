/* SPDX-License-Identifier: Apache-2.0 */
/* The layers of a network as Python for PyTorch.  The export, the engine and
 * the tests all use this translation. */
#ifndef EBSP_NN_PYTORCH_TRANSLATE_H
#define EBSP_NN_PYTORCH_TRANSLATE_H

#include "nn/graph.h"

struct buf;

enum pytorch_use {
    PYTORCH_FOR_EXPORT, /* `self` is a module, and dropout does nothing */
    PYTORCH_FOR_STEPS   /* `self` is a Network of ebsp._engine */
};

/* Appends the body of a method, without a newline at its end.  It reads the
 * samples in `x0` and the tensors in `t`, by their names, and returns what the
 * loss reads.  It needs `torch`, `F` and pytorch_functions. */
int pytorch_translate(struct buf *to, const struct graph *g,
                      enum pytorch_use use, struct err *err);
extern const char pytorch_functions[];

#endif
