/* SPDX-License-Identifier: Apache-2.0 */
/* Unicode can store "é" as one character (composed), or as an e followed by a
 * combining mark (decomposed).  Both look the same but are different bytes.
 * People type the composed form; macOS decomposes the names of files. */
#ifndef EBSP_BASE_COMPOSE_H
#define EBSP_BASE_COMPOSE_H

#include <stddef.h>

/* Joins each mark to the character directly before it, where Unicode's NFC has
 * one character for the two.  Everything else is copied, also bytes that are
 * not UTF-8.  Free the result with mem_free; NULL: out of memory. */
char *compose_text(const char *text);
/* A quick test: false if compose_text would not change these n bytes. */
bool compose_is_needed(const char *text, size_t n);

/* Returns the path of the existing file that `path` names, whichever of the two
 * forms its parts have.  Free it with mem_free; NULL: no such file, or out of
 * memory. */
char *compose_find(const char *path);

#endif
