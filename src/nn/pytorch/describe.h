/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the Python of the engine what it is to compute. */
#ifndef EBSP_NN_PYTORCH_DESCRIBE_H
#define EBSP_NN_PYTORCH_DESCRIBE_H

#include "nn/net.h"

/* The parameters travel to the device in pieces of whole tensors, and so does
 * the gradient on its way back.  Returns the tensor behind the piece that
 * begins with tensor `first`. */
size_t pytorch_end_piece(const struct segtab *t, size_t first);

/* Appends the JSON that Description of ebsp._engine reads. */
int pytorch_describe(struct buf *to, const struct graph *g,
                     const struct net_options *o, struct err *err);

#endif
