/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the runs, exports and reports that ebsp has written.  They are no
 * data, even in a folder of data, and only an export or a report may be
 * replaced by another. */
#ifndef EBSP_DATA_SETS_WRITTEN_H
#define EBSP_DATA_SETS_WRITTEN_H

#include "data/sets/rules.h"

#include <stddef.h>

/* How the model.py of an export begins. */
#define WRITTEN_MODULE_HEAD                                                    \
    "#!/usr/bin/env python3\n"                                                 \
    "\"\"\"A network that ebsp has trained, in PyTorch.\n"

/* Are these the first bytes of an ONNX file of ebsp? */
bool written_begins_onnx(const char *head, size_t n);
/* Does the folder have an export for PyTorch? */
bool written_has_module(const char *dir);
/* Does the folder have a model for transformers?  That library may have written
 * it, too. */
bool written_has_pretrained(const char *dir);

/* True if the file at this absolute path is part of an export, a report or a
 * trace, so that another may replace it in a folder of data. */
bool written_is_replaceable(const char *path);

/* True if this entry of a folder is a file of an export or a report, a trace, a
 * run, a checkpoint, a benchmark, or a folder that has only such entries. Rules
 * before the fifth take all these for data. */
bool written_is_passed_over(const char *dir, const char *name,
                            enum data_rules rules);

#endif
