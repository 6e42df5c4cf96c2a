/* SPDX-License-Identifier: Apache-2.0 */
/* Errors that say how much memory could not be had, and for what. */
#ifndef EBSP_BASE_SHORTAGE_H
#define EBSP_BASE_SHORTAGE_H

#include <stddef.h>

struct err;

/* Notes that the system has refused this thread so many bytes. */
void shortage_note(size_t n_bytes);
bool shortage_is_noted(void);
/* Sets ERR_NOMEM with the bytes that were last refused: "out of memory: cannot
 * get 4 GB for the data set".  `what` may be NULL.  Returns -1. */
int shortage_fail(struct err *err, const char *what);

#endif
