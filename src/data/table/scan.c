/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/scan.h"

#define MAX_ROWS 1000

struct scan
scan_begin(const char *text, const char *end, bool is_all, uint32_t line,
           char separator)
{
    struct scan s = {.end = end,
                     .is_all = is_all,
                     .at = text,
                     .next_line = line,
                     .max_rows = MAX_ROWS};

    row_init(&s.row, separator, ROW_CSV);
    return s;
}

void
scan_release(struct scan *s)
{
    row_release(&s->row);
}

int
scan_next(struct scan *s, struct err *err)
{
    while (s->at < s->end && s->n_rows < s->max_rows) {
        int r;

        s->from = s->at;
        r = row_read(&s->row, s->at, s->end, s->is_all, &s->at, err);
        if (r != 1)
            return r;
        s->line = s->next_line;
        s->next_line += s->row.n_lines;
        if (row_count_filled(&s->row) == 0)
            continue;
        s->n_rows++;
        return 1;
    }
    return 0;
}

struct scan
scan_fork(const struct scan *s)
{
    struct scan fork = *s;

    row_init(&fork.row, s->row.separator, s->row.syntax);
    return fork;
}

void
scan_catch_up(struct scan *s, const struct scan *fork)
{
    s->at = fork->at;
    s->next_line = fork->next_line;
    s->n_rows = fork->n_rows;
}
