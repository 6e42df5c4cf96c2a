/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/network/own_data.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/cache.h"
#include "base/os/confine.h"
#include "core/job/job.h"
#include "core/job/models/models.h"
#include "data/table/charset.h"
#include "net/io/loop.h"
#include "net/wire/join.h"

#include <string.h>

struct reading {
    const char *folder;
    char *cache;
    struct job job;
    struct dataset *data;
    struct err *err;
};

static void
read_confined(void *arg)
{
    struct reading *r = arg;
    struct jcur root = jcur_root(&r->job.doc), at = jcur_key(&root, "data");
    struct charset_modules modules;

    charset_modules_load(&modules, &at);
    if (confine_thread(r->folder, r->cache, r->err) == 0)
        r->data = dataset_open(&at, r->folder, r->folder, r->job.seed, r->err);
    charset_modules_release(&modules);
}

struct dataset *
own_data_open(const struct join *j, const struct model_text *m, struct err *err)
{
    struct reading r = {
        .folder = j->data_dir, .cache = cache_folder(NULL, err), .err = err};
    uv_thread_t thread;

    if (r.cache && fs_mkdir(r.cache, true, err) == 0 &&
        job_parse(&r.job, "job.json", j->job_dir, m->job, strlen(m->job),
                  err) == 0) {
        if (uv_thread_create(&thread, read_confined, &r) == 0)
            uv_thread_join(&thread);
        else
            err_set(err, ERR_SYS, "no thread to read it");
        job_release(&r.job);
    }
    mem_free(r.cache);
    if (!r.data || r.data->hash == m->data_hash)
        return r.data;
    err_set(err, ERR_CONFIG, "%s differs from the run's", r.data->source);
    dataset_free(r.data);
    return NULL;
}
