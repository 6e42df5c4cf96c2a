/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a trained network as a module of Python that needs only PyTorch. */
#ifndef EBSP_APPLY_EXPORT_PYTORCH_H
#define EBSP_APPLY_EXPORT_PYTORCH_H

#include "apply/predict/model_signature.h"

struct err;

/* Writes model.py and a copy of the model file to a folder, which it creates if
 * necessary. */
int pytorch_write(const char *dir, const char *file, const struct job *job,
                  const struct model_signature *m, struct err *err);

#endif
