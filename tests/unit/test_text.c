/* SPDX-License-Identifier: Apache-2.0 */
/* Text files as people save them. */
#include "base/text.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/rng.h"
#include "tap.h"

#include <unistd.h>

#define MAX 4096

/* What a file of these bytes is read as, or the error. */
static const char *
decode(const char *bytes, size_t n)
{
    static char shown[MAX];
    struct buf b = BUF_INIT(MAX);
    struct err err = ERR_INIT;

    buf_add(&b, bytes, n);
    if (text_decode(&b, "f", &err) != 0)
        snprintf(shown, sizeof shown, "%s", err.text);
    else if (strlen(b.data) != b.len)
        snprintf(shown, sizeof shown, "a zero byte before the end");
    else
        snprintf(shown, sizeof shown, "%s", b.data);
    buf_release(&b);
    return shown;
}

#define reads(bytes, want, what)                                               \
    is_str(decode(bytes, sizeof(bytes) - 1), want, what)

static void
marks(void)
{
    reads("", "", "an empty file is an empty text");
    reads("\xef\xbb\xbf"
          "a\n",
          "a\n", "UTF-8 with a mark");
    reads("\xef\xbb\xbf", "", "a mark alone");
    reads("\xff\xfe"
          "a\0\n\0",
          "a\n", "UTF-16, little-endian");
    reads("\xfe\xff\0a\0\n", "a\n", "UTF-16, big-endian");
    reads("\xff\xfe\xe9\0\xac\x20\x3d\xd8\x00\xde", "é€😀",
          "UTF-16: two, three and four bytes of UTF-8");
    reads("1\0"
          "0\0\n\0",
          "10\n", "UTF-16 without a mark");
    reads("\0"
          "1\0"
          "0\0\n",
          "10\n", "big-endian without a mark");
}

static void
line_ends(void)
{
    reads("a\r\nb\r\n", "a\nb\n", "line ends of Windows");
    reads("a\rb\r", "a\nb\n", "line ends of old Macs");
    reads("a\r\n\rb\nc\r", "a\n\nb\nc\n", "all kinds in one file");
    reads("\xff\xfe"
          "a\0\r\0\n\0",
          "a\n", "line ends of Windows in UTF-16");
    reads("a\r\n\x1a", "a\n", "an end mark of DOS");
}

static void
no_text(void)
{
    static const char zero[] = ": a zero byte: this is no text, or in an "
                               "encoding that is not known here: save it as "
                               "UTF-8";
    char want[200];

    snprintf(want, sizeof want, "f:2:3%s", zero);
    reads("ab\ncd\0e", want, "a zero byte is never the end");
    snprintf(want, sizeof want, "f:1:2%s", zero);
    reads("1\0\0\0\2\0\0\0", want, "numbers of four bytes are no UTF-16");
    reads("\xff\xfe"
          "a\0\n\0b",
          "f:2:1: broken UTF-16: save it as UTF-8",
          "half a character at the end");
    reads("\xff\xfe"
          "a\0\x00\xdc",
          "f:1:2: broken UTF-16: save it as UTF-8", "half a pair");
    reads("\xff\xfe\0\0a\0\0\0", "f: UTF-32: save it as UTF-8", "UTF-32");
}

static void
utf8(void)
{
    static const char latin[] = "# ok é\n\"B\xfcro\"";
    static const char *const bad[] = {"\x80",
                                      "\xc0\xaf",
                                      "\xe0\x80\x80",
                                      "\xed\xa0\x80",
                                      "\xf4\x90\x80\x80",
                                      "\xf0\x8f\xbf\xbf",
                                      "\xe2\x82",
                                      "\xff"};
    struct err err = ERR_INIT;
    int n_refused = 0;

    reads(latin, latin, "text in a legacy code page stays as it is");
    ok(text_check_utf8(latin, 8, "f", NULL) == 0, "UTF-8 is UTF-8");
    ok(text_check_utf8("€\xf0\x9f\x98\x80\xef\xbf\xbf", 10, "f", NULL) == 0,
       "up to four bytes");
    text_check_utf8(latin, sizeof latin - 1, "f", &err);
    is_str(err.text,
           "f:2:3: the byte 0xfc is not UTF-8: save the file as UTF-8",
           "the place of what is not");
    for (size_t i = 0; i < 8; i++)
        n_refused += text_check_utf8(bad[i], strlen(bad[i]), "f", NULL) != 0;
    is_int(n_refused, 8, "overlong, surrogates, too large, cut off");
}

/* Whatever a text is, it is the same in UTF-16. */
static void
same_in_utf16(void)
{
    struct rng rng;
    int n_same = 0;

    rng_init(&rng, tap_seed(1));
    for (int k = 0; k < 500; k++) {
        char wide[2 + 400] = "\xff\xfe", narrow[201];
        size_t n = rng_below(&rng, 200) + 1;

        for (size_t i = 0; i < n; i++) {
            narrow[i] = (char)(' ' + rng_below(&rng, 95));
            wide[2 + 2 * i] = narrow[i];
            wide[3 + 2 * i] = '\0';
        }
        narrow[n] = '\0';
        n_same += !strcmp(decode(wide, 2 + 2 * n), narrow) &&
                  !strcmp(decode(wide + 2, 2 * n), narrow);
    }
    is_int(n_same, 500, "random text is the same in UTF-16, marked or not");
}

static void
files(void)
{
    char path[] = "/tmp/test_text.XXXXXX";
    int fd = mkstemp(path);
    struct buf b = BUF_INIT(8);
    struct err err = ERR_INIT;

    ok(fd >= 0 && write(fd, "12345678", 8) == 8 &&
           text_read(path, &b, &err) == 0 && b.len == 8,
       "a file as large as the limit");
    buf_clear(&b);
    ok(write(fd, "9", 1) == 1 && text_read(path, &b, &err) != 0 &&
           strstr(err.text, "larger than 8 bytes"),
       "a larger one is refused");
    close(fd);
    unlink(path);
    buf_release(&b);
}

int
main(void)
{
    marks();
    line_ends();
    no_text();
    utf8();
    same_in_utf16();
    files();
    return done();
}
