/* SPDX-License-Identifier: Apache-2.0 */
/* Words that users know from other programs. */
#ifndef EBSP_BASE_SYNONYM_H
#define EBSP_BASE_SYNONYM_H

/* Does `word` mean this name?  "Conv_2D" is another spelling of conv2d,
 * "Linear" is PyTorch's name for dense.  Letter case and "-", "_", "."  and
 * space are ignored. */
bool synonym_means(const char *word, const char *name);

#endif
