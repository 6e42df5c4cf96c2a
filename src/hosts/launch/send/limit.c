/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/send.h"

#include "base/err.h"
#include "base/number.h"

#include <string.h>
#include <sys/statvfs.h>

#define MOST_BYTES   1e18
#define MOST_RESERVE UINT64_C(1000000000)

int
send_limit_parse(struct send_limit *to, const char *text, struct err *err)
{
    size_t n = strcspn(text, ":");
    const char *files = text[n] ? text + n + 1 : NULL;
    double bytes;

    to->files = SEND_DEFAULT_FILES;
    if (!number_real(text, n - (n > 0 && text[n - 1] == 'B'), NUMBER_PLAIN,
                     &bytes, NULL) ||
        bytes < 0 || bytes > MOST_BYTES)
        return err_set(err, ERR_USAGE,
                       "expected a size such as 500MB or 2TB, got \"%s\"",
                       text);
    to->bytes = (uint64_t)bytes;
    if (files &&
        number_get_count(files, 0, SEND_MAX_FILES, &to->files, err) != 0)
        return err_wrap(err, "the number of files");
    return 0;
}

/* Some network file systems tell no size at all.  The reserve is a part of what
 * is free, so that a large disk that is nearly full still takes small files. */
uint64_t
send_get_room(int folder)
{
    struct statvfs st;
    uint64_t n_free;

    if (fstatvfs(folder, &st) != 0 || st.f_blocks == 0)
        return UINT64_MAX;
    n_free = (uint64_t)st.f_bavail * st.f_frsize;
    return n_free - (n_free / 20 < MOST_RESERVE ? n_free / 20 : MOST_RESERVE);
}
