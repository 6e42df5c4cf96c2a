/* SPDX-License-Identifier: Apache-2.0 */
/* Tables: cells lie in their row, one behind the other, and no row is lost. */
#include "base/buf.h"
#include "base/err.h"
#include "base/number.h"
#include "base/text.h"
#include "data/table/loose.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static void
check_row(const struct scan *t, char decimal, const char *from)
{
    const char *at = from;

    for (size_t i = 0; i < t->row.n; i++) {
        const struct table_cell *c = &t->row.cell[i];
        char plain[NUMBER_PLAIN_CHARS];
        double v;

        if (c->s < at || c->s + c->n > t->at || memchr(c->s, '\n', c->n))
            abort();
        at = c->s + c->n;
        if (number_plain(c->s, c->n, decimal, plain, NULL) &&
            (!table_cell_is_number(c) ||
             !number_real(plain, strlen(plain), NUMBER_BARE, &v, NULL)))
            abort();
    }
    if (t->row.n == 0 || t->row.cell[t->row.n - 1].n == 0)
        abort();
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct buf b = BUF_INIT((size_t)1 << 20);
    struct err err = ERR_INIT;
    struct scan t;
    char decimal;
    uint32_t line = 0;

    buf_add(&b, data, n);
    if (text_decode(&b, "table", NULL) == 0) {
        if (loose_open(&t, &decimal, "table", b.data, b.len, &err) == 0) {
            for (const char *from = t.at; scan_next(&t, NULL) == 1;
                 from = t.at) {
                check_row(&t, decimal, from);
                if (t.line <= line)
                    abort();
                line = t.line;
            }
            if (t.at != b.data + b.len)
                abort();
        } else if (strncmp(err.text, "table:", 6) != 0) {
            abort();
        }
        scan_release(&t);
    }
    buf_release(&b);
    return 0;
}
