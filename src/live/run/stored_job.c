/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/stored_job.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/rundir/rundir.h"

#define NAME "job.json"

int
stored_job_write(const char *run, const struct job *j, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r = job_dump(j, &text, err);

    if (r == 0)
        r = rundir_write(run, NAME, &text, err);
    buf_release(&text);
    return r;
}

/* Where the values have come from makes no difference. */
static bool
has_same_settings(const struct buf *a, const struct buf *b)
{
    json_t *x = json_loadb(a->data, a->len, 0, NULL);
    json_t *y = json_loadb(b->data, b->len, 0, NULL);
    bool is_same;

    (void)json_object_del(x, "origin");
    (void)json_object_del(y, "origin");
    is_same = json_equal(x, y);
    json_decref(x);
    json_decref(y);
    return is_same;
}

static int
replace_text(const char *run, const struct buf *text, uint32_t *number,
             struct err *err)
{
    if (rundir_put_job_aside(run, text->data, text->len, number, err) != 0)
        return -1;
    return rundir_write(run, NAME, text, err);
}

int
stored_job_replace(const char *run, const struct job *j, struct buf *earlier,
                   uint32_t *number, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(run, NAME);
    int r = path ? fs_read(path, earlier, err) : err_nomem(err);

    if (r == 0)
        r = job_dump(j, &text, err);
    if (r == 0)
        r = replace_text(run, &text, number, err);
    if (r != 0 || has_same_settings(earlier, &text))
        buf_clear(earlier);
    buf_release(&text);
    mem_free(path);
    return r;
}

bool
stored_job_restore(const char *run, const struct buf *earlier)
{
    struct err err = ERR_INIT;
    uint32_t number;

    return earlier->len > 0 && replace_text(run, earlier, &number, &err) == 0;
}
