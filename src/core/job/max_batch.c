/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/max_batch.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/speed/ranked.h"

#include <string.h>

/* Returns 0 unless the text is a limit. */
static uint32_t
read_limit(const char *text, size_t len)
{
    char digits[12];
    uint64_t n;

    if (len >= sizeof digits ||
        !str_printf(digits, sizeof digits, "%.*s", (int)len, text) ||
        !str_u64(digits, &n) || n > INT32_MAX)
        return 0;
    return (uint32_t)n;
}

int
max_batch_add(struct max_batch *m, const char *text, struct err *err)
{
    struct max_batch both;
    struct ranked entry;
    const char *at = text;

    do {
        if (ranked_next(&at, &entry, NULL) != 1 || !entry.has_who ||
            read_limit(entry.what, entry.len) == 0)
            return err_set(err, ERR_USAGE,
                           "expected RANK:N with at least 1 sample, and a "
                           "semicolon before the next RANK, got \"%.40s\"",
                           text);
    } while (*at);
    if (ranked_join(m->text, text, &both.text, &both.index, err) != 0)
        return -1;
    max_batch_release(m);
    *m = both;
    return 0;
}

int
max_batch_check_ranks(const struct max_batch *m, uint32_t n, struct err *err)
{
    return ranked_check(m->text, n, err);
}

int
max_batch_get(const struct max_batch *m, uint32_t rank, uint32_t *most,
              struct err *err)
{
    struct err why = ERR_INIT;
    char *limit = ranked_find(m->index, m->text, rank, &why);

    *most = limit ? read_limit(limit, strlen(limit)) : 0;
    mem_free(limit);
    return why.code == ERR_OK ? 0 : err_nomem(err);
}

void
max_batch_release(struct max_batch *m)
{
    mem_free(m->text);
    ranked_index_free(m->index);
    *m = (struct max_batch){0};
}
