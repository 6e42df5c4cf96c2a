/* SPDX-License-Identifier: Apache-2.0 */
/* UTF-8 that arrives in pieces. */
#ifndef EBSP_DATA_TEXT_UTF8_H
#define EBSP_DATA_TEXT_UTF8_H

#include <stddef.h>
#include <stdint.h>

struct buf;

#define UTF8_REPLACEMENT 0xfffd

/* The bytes of the character that begins with this one. */
static inline size_t
utf8_get_length(char first)
{
    const uint8_t c = (uint8_t)first;

    return 1U + (c >= 0xc0) + (c >= 0xe0) + (c >= 0xf0);
}

/* Returns the character at *p, which is valid, and moves *p behind it. */
static inline uint32_t
utf8_next(const char **p)
{
    uint32_t c = (uint8_t)(*p)[0];
    size_t more = utf8_get_length(**p) - 1;

    if (more)
        c &= 0x3fU >> more;
    for (++*p; more > 0; more--, ++*p)
        c = c << 6 | ((uint8_t)(*p)[0] & 0x3f);
    return c;
}

/* Returns the place of the character that ends at `at`, which is above 0. */
static inline size_t
utf8_step_back(const char *text, size_t at)
{
    do
        at--;
    while (at > 0 && ((uint8_t)text[at] & 0xc0) == 0x80);
    return at;
}

/* Does the character match \w as Unicode defines that (UTS #18)? */
bool utf8_is_of_word(uint32_t c);
size_t utf8_count_characters(const char *text, size_t n);

/* Is it Unicode's White_Space? */
bool utf8_is_space(uint32_t c);
/* The place behind the spaces that begin at `at`, in a text of n bytes. */
size_t utf8_skip_spaces(const char *text, size_t at, size_t n);
/* The place before the spaces that end at `at`. */
size_t utf8_skip_spaces_back(const char *text, size_t at);

/* The first bytes of a character that later bytes may complete. */
struct utf8_rest {
    char byte[4];
    size_t n;
};
/* Appends the characters that n further bytes complete.  What cannot become
 * UTF-8 is replaced by U+FFFD, as is an incomplete character at the end. */
void utf8_mend(struct utf8_rest *rest, const char *bytes, size_t n,
               struct buf *to);
void utf8_mend_end(struct utf8_rest *rest, struct buf *to);

#endif
