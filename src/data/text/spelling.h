/* SPDX-License-Identifier: Apache-2.0 */
/* A byte-level vocabulary spells each byte as a printable character: as in
 * Latin-1 where that is one, and the other bytes in their order from U+0100 on.
 */
#ifndef EBSP_DATA_TEXT_SPELLING_H
#define EBSP_DATA_TEXT_SPELLING_H

#include <stddef.h>
#include <stdint.h>

struct buf;

#define SPELLING_END 0x144 /* all these characters are below it */

uint32_t spelling_of_byte(uint8_t byte);
/* Appends the characters for n bytes. */
void spelling_write(const char *bytes, size_t n, struct buf *to);
/* Appends the bytes that n bytes of UTF-8 spell.  A text with a character that
 * spells no byte stands for itself. */
void spelling_read(const char *text, size_t n, struct buf *to);

#endif
