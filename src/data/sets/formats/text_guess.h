/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a text from a table and from photos, where no job says what it is. */
#ifndef EBSP_DATA_SETS_FORMATS_TEXT_GUESS_H
#define EBSP_DATA_SETS_FORMATS_TEXT_GUESS_H

/* True if the file or folder looks like a text; false if it cannot be read.
 * `encoding` is that of table/charset.h, or NULL. */
bool text_guess(const char *path, const char *encoding);
/* True if the first line of the file ends with "}" and the next begins with
 * "{", as in JSON Lines and in no single JSON document.  The line may be long.
 */
bool text_guess_lines(const char *path);

#endif
