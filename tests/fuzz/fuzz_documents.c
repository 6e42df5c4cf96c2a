/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a file of a text.  Whatever its encoding and format, its
 * documents are UTF-8 without a zero byte. */
#include "base/text.h"
#include "data/sets/formats/text_files.h"
#include "data/sets/formats/text_guess.h"
#include "fuzz_data.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int
take(void *ctx, const char *text, size_t n, bool is_last, size_t *used,
     struct err *err)
{
    (void)ctx, (void)is_last;
    if (memchr(text, '\0', n) || text_check_utf8(text, n, "text", err) != 0)
        abort();
    *used = n;
    return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char path[FUZZ_PATH];
    int fd = fuzz_file(path, data, size);

    for (int i = 0; i < 4; i++) {
        const struct text_options o = {.encoding = i / 2 ? "GBK" : NULL,
                                       .field = "text",
                                       .ends_lines = true};
        struct text_file f = {.path = path, .name = i % 2 ? "in a folder" : ""};
        struct err e = ERR_INIT;

        if (text_file_read(&f, &o, take, NULL, &e) != 0 && e.code != ERR_CONFIG)
            abort();
    }
    (void)text_guess(path, NULL);
    close(fd);
    return 0;
}
