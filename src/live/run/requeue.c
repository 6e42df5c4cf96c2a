/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/requeue.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "core/rundir/run_address.h"
#include "core/rundir/rundir.h"
#include "hosts/launch/slurm.h"

#include <stdlib.h>
#include <string.h>

/* True when summary.json has the status "done". */
static bool
is_done(const char *run)
{
    char *path = fs_join(run, "summary.json");
    struct json_doc doc = {0};
    const char *status = NULL;
    bool done;

    if (path && fs_exists(path) && json_doc_load(&doc, path, NULL) == 0)
        status = json_string_value(json_object_get(doc.root, "status"));
    done = status && strcmp(status, "done") == 0;
    json_doc_release(&doc);
    mem_free(path);
    return done;
}

/* Removes the files of a coordinator that ended before it wrote job.json. */
static int
clean(const char *run, struct err *err)
{
    static const char *const files[] = {"events.jsonl", "log",
                                        "coordinator.json", "seeds.json"};

    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        char *path = fs_join(run, files[i]);
        int r = path ? fs_remove(path, err) : err_nomem(err);

        mem_free(path);
        if (r != 0)
            return -1;
    }
    return 0;
}

int
requeue_find(const char *run, enum requeue *found, struct err *err)
{
    struct run_address before, own;

    *found = REQUEUE_NONE;
    if (!slurm_is_restarted(getenv) || !run_address_read(run, &before))
        return 0;
    run_address_get_own(&own);
    if (strcmp(before.slurm_job, own.slurm_job) != 0)
        return 0;
    if (is_done(run))
        *found = REQUEUE_DONE;
    else if (rundir_check(run, NULL) == 0)
        *found = REQUEUE_GOES_ON;
    else
        *found = REQUEUE_AGAIN;
    return *found == REQUEUE_AGAIN ? clean(run, err) : 0;
}
