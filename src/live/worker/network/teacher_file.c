/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/network/teacher_file.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/losses/distill.h"
#include "core/job/losses/teacher.h"

#include <string.h>
#include <unistd.h>

static int
look(struct teacher_file *f, const char *path, bool is_joiner, struct err *err)
{
    if (!distill_read_checksum(path, &f->checksum))
        return err_set(err, ERR_CONFIG,
                       "distill.teacher: not the copy that a run keeps");
    f->is_missing = is_joiner || !teacher_has_checksum(path, f->checksum);
    return 0;
}

/* A job that cannot be read is reported when the network is built. */
int
teacher_file_look(struct teacher_file *f, const char *job, bool is_joiner,
                  struct err *err)
{
    struct distill distill = {0};
    struct json_doc doc;
    struct jcur root;
    int r;

    *f = (struct teacher_file){0};
    if (json_doc_parse(&doc, "job.json", job, strlen(job), NULL) != 0)
        return 0;
    root = jcur_root(&doc);
    r = distill_read(&distill, &root, err);
    if (distill.teacher)
        r = look(f, distill.teacher, is_joiner, err);
    distill_release(&distill);
    json_doc_release(&doc);
    return r;
}

int
teacher_file_take(struct teacher_file *f, const char *path, struct err *err)
{
    if (!teacher_has_checksum(path, f->checksum)) {
        (void)unlink(path);
        return err_set(err, ERR_SYS,
                       "%s: the teacher is damaged; removed: it is sent again "
                       "the next time",
                       path);
    }
    f->is_missing = false;
    f->fetched = mem_strdup(path);
    return f->fetched ? 0 : err_nomem(err);
}
