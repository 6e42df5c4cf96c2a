/* SPDX-License-Identifier: Apache-2.0 */
/* What is the same in every model.py, around the layers. */
#ifndef EBSP_APPLY_EXPORT_PYTORCH_TEMPLATE_H
#define EBSP_APPLY_EXPORT_PYTORCH_TEMPLATE_H

extern const char pytorch_begin[]; /* ends in the function `forward` */
/* Then come these, for a network of photos or arrays. */
extern const char pytorch_resize[], pytorch_decode[], pytorch_arrays[];
/* Or these, for one of tables. */
extern const char pytorch_cells[], pytorch_dates[], pytorch_rows[];
extern const char pytorch_main[];
/* All that follows the module of a language model. */
extern const char pytorch_text[];

#endif
