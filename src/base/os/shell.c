/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/shell.h"

#include "base/buf.h"
#include "base/text.h"

#include <stdio.h>
#include <string.h>

static const char plain[] =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
    "0123456789_@%+=:,./-";

/* True for UTF-8 without control characters, which include U+0080 to U+009F. */
static bool
is_printable(const char *word)
{
    for (const char *c = word; *c; c++)
        if ((unsigned char)*c < 0x20 || *c == 0x7f ||
            (c[0] == '\xc2' && (unsigned char)c[1] < 0xa0))
            return false;
    return text_check_utf8(word, strlen(word), "", NULL) == 0;
}

static void
add_quoted(struct buf *b, const char *word)
{
    buf_adds(b, "'");
    for (; *word; word++)
        if (*word == '\'')
            buf_adds(b, "'\\''");
        else
            buf_u8(b, (uint8_t)*word);
    buf_adds(b, "'");
}

static void
add_escaped(struct buf *b, const char *word)
{
    buf_adds(b, "$'");
    for (; *word; word++) {
        unsigned char c = (unsigned char)*word;

        if (c < 0x20 || c >= 0x7f)
            buf_addf(b, "\\%03o", c);
        else
            buf_addf(b, c == '\'' || c == '\\' ? "\\%c" : "%c", c);
    }
    buf_adds(b, "'");
}

void
shell_add_word(struct buf *to, const char *word)
{
    if (*word && word[strspn(word, plain)] == '\0')
        buf_adds(to, word);
    else if (is_printable(word))
        add_quoted(to, word);
    else
        add_escaped(to, word);
}

char *
str_quote(const char *word)
{
    struct buf b = BUF_INIT(4 * strlen(word) + 8);

    shell_add_word(&b, word);
    if (!b.bad)
        return buf_take(&b, NULL);
    buf_release(&b);
    return NULL;
}
