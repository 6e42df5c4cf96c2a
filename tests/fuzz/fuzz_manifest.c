/* SPDX-License-Identifier: Apache-2.0 */
/* The list of the files of --send: no name in it leaves the folder, and it is
 * written as it was read.  The same bytes are also taken as the record of a
 * copy, and as a request. */
#include "base/buf.h"
#include "base/str.h"
#include "hosts/launch/send/record.h"
#include "hosts/launch/send/request.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static void
check_file(const struct send_manifest *m, const struct send_file *f)
{
    char path[PATH_MAX + 2];

    if (!str_printf(path, sizeof path, "/%s/", f->name) || strstr(path, "//") ||
        strstr(path, "/../") || strstr(path, "/./") ||
        strcmp(f->name, SEND_RECORD) == 0 || f->mode > 0777 ||
        send_manifest_find(m, f->name) != f)
        abort();
}

static void
check_record(const unsigned char *data, size_t n)
{
    struct record r;

    if (record_decode(&r, data, n, NULL) == 0) {
        for (size_t i = 0; i < r.sent.n; i++)
            check_file(&r.sent, &r.sent.v[i]);
        for (size_t i = 0; i < r.n; i++)
            if (r.v[i].origin >= RECORD_ORIGINS)
                abort();
    }
    record_release(&r);
}

static void
check_request(const unsigned char *data, size_t n)
{
    struct send_request q;

    if (send_request_decode(&q, data, n, NULL) == 0 &&
        send_run_find(&q.run, &q.run.owner) > SEND_MAX_SESSIONS)
        abort();
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct buf again = BUF_INIT(n);
    struct send_manifest m;

    if (send_manifest_decode(&m, data, n, NULL) == 0) {
        for (size_t i = 0; i < m.n; i++)
            check_file(&m, &m.v[i]);
        send_manifest_encode(&m, &again);
        if (again.len != n || memcmp(again.data, data, n) != 0)
            abort();
    }
    send_manifest_release(&m);
    buf_release(&again);
    check_record(data, n);
    check_request(data, n);
    return 0;
}
