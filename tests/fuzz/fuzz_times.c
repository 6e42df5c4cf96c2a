/* SPDX-License-Identifier: Apache-2.0 */
/* Files of times: numbers in their range or an error with the file's name, and
 * the same with a comment and an empty line behind them. */
#include "base/buf.h"
#include "base/err.h"
#include "base/text.h"
#include "core/speed/times.h"

#include <stdlib.h>
#include <string.h>

#define MOST 1000

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static int
parse(struct times *to, const struct buf *b)
{
    struct err err = ERR_INIT;
    int r = times_parse(to, "times", b->data, b->len, MOST, &err);

    if (r == 0 && (to->n < 1 || to->n > MOST))
        abort();
    if (r != 0 &&
        (err.code != ERR_CONFIG || strncmp(err.text, "times:", 6) != 0))
        abort();
    for (size_t i = 0; r == 0 && i < to->n; i++)
        if (!(to->v[i] >= 0 && to->v[i] <= TIMES_MOST))
            abort();
    return r;
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct times one = {.n = 0}, two = {.n = 0};
    struct buf b = BUF_INIT((size_t)1 << 20);
    int r;

    buf_add(&b, data, n);
    if (text_decode(&b, "times", NULL) == 0) {
        r = parse(&one, &b);
        buf_adds(&b, "\n# end\n\n");
        if (buf_ok(&b, NULL) == 0 && memchr(data, '"', n) == NULL &&
            (parse(&two, &b) != r || (r == 0 && two.n != one.n)))
            abort();
    }
    times_release(&one);
    times_release(&two);
    buf_release(&b);
    return 0;
}
