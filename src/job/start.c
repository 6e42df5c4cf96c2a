/* SPDX-License-Identifier: Apache-2.0 */
#include "job/start.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "job/job.h"

#include <stdlib.h>
#include <string.h>

static int
set(struct json_doc *doc, const char *path, struct err *err)
{
    json_t *v = json_text(path);

    return v && json_object_set_new(doc->root, "init_from", v) == 0
               ? 0
               : err_nomem(err);
}

int
start_find(struct json_doc *doc, const char *job_dir, struct err *err)
{
    struct jcur root = jcur_root(doc);
    const char *named = NULL;
    char *path, *full;
    int r;

    if (jcur_str_or(&root, "init_from", &named, err) != 0)
        return -1;
    if (!named || strstr(named, "://")) /* refused when it is read */
        return 0;
    path = fs_join(json_doc_origin(doc, "init_from") ? "" : job_dir, named);
    full = path ? realpath(path, NULL) : NULL;
    r = path ? set(doc, full ? full : path, err) : err_nomem(err);
    free(full);
    mem_free(path);
    return r;
}

int
start_set_copy(struct job *j, struct err *err)
{
    if (!j->init_from)
        return 0;
    if (set(&j->doc, START_COPY, err) != 0)
        return -1;
    j->init_from = json_string_value(json_object_get(j->doc.root, "init_from"));
    return 0;
}
