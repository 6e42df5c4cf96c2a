/* SPDX-License-Identifier: Apache-2.0 */
/* Text files: what comes out is one line after the other and ends once. */
#include "base/buf.h"
#include "base/err.h"
#include "base/text.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct buf b = BUF_INIT((size_t)1 << 20);
    struct err err = ERR_INIT;

    buf_add(&b, data, n);
    if (text_decode(&b, "text", &err) != 0) {
        if (strncmp(err.text, "text:", 5) != 0)
            abort();
    } else if (strlen(b.data) != b.len || strchr(b.data, '\r') ||
               (text_check_utf8(b.data, b.len, "text", &err) != 0 &&
                strncmp(err.text, "text:", 5) != 0)) {
        abort();
    }
    buf_release(&b);
    return 0;
}
