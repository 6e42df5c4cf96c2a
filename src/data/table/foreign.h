/* SPDX-License-Identifier: Apache-2.0 */
/* Files of other programs, which users take for tables, arrays and texts. */
#ifndef EBSP_DATA_TABLE_FOREIGN_H
#define EBSP_DATA_TABLE_FOREIGN_H

#include <stddef.h>

#define FOREIGN_HEAD 4096 /* bytes that tell it */

enum foreign_kind {
    FOREIGN_OTHER,
    FOREIGN_NPY,
    FOREIGN_NPZ,
    FOREIGN_WRAPPED, /* it stands for other files, which may be of any kind */
    FOREIGN_MARKUP,  /* a text, but no table */
    FOREIGN_LINES    /* JSON Lines */
};

struct foreign {
    const char *what; /* "an Excel workbook (.xlsx)" */
    const char *todo; /* to have a table: "save it as CSV" */
    enum foreign_kind kind;
};

/* What a file is that begins with these bytes; NULL: a text, or unknown. */
const struct foreign *foreign_find(const char *head, size_t n);
/* `f` may be NULL. */
bool foreign_is_arrays(const struct foreign *f);
bool foreign_is_text(const struct foreign *f);

#endif
