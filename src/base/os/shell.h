/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that users paste into a shell. */
#ifndef EBSP_BASE_OS_SHELL_H
#define EBSP_BASE_OS_SHELL_H

struct buf;

/* Appends `word` so that a shell reads it as one argument: unchanged, in single
 * quotes, or, if it has control characters or is not UTF-8, in $'...' of bash,
 * zsh and ksh. */
void shell_add_word(struct buf *to, const char *word);
/* Returns the word, quoted as by shell_add_word, as a new string. Free it with
 * mem_free. NULL: out of memory. */
char *str_quote(const char *word);

#endif
