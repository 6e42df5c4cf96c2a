/* SPDX-License-Identifier: Apache-2.0 */
#include "core/checkpoint/trainings.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/checkpoint/checkpoint_impl.h"
#include "core/rundir/rundir.h"

/* The end of a training is kept if the disk has room for so many more. */
#define SPARE_CHECKPOINTS 4

/* Free the versions with mem_free. */
static size_t
list_ended(const char *run, uint64_t last, uint64_t **version)
{
    size_t n = 0, n_ended = 0;

    *version = NULL;
    if (rundir_list_checkpoints(run, version, &n, NULL) != 0)
        return 0;
    for (size_t i = 0; i < n && (*version)[i] <= last; i++)
        if (checkpoint_has_mark(run, (*version)[i], CHECKPOINT_ENDED))
            (*version)[n_ended++] = (*version)[i];
    return n_ended;
}

size_t
checkpoint_trainings_count(const char *run, uint64_t version)
{
    uint64_t *ended;
    size_t n = list_ended(run, version, &ended);

    mem_free(ended);
    return n;
}

bool
checkpoint_trainings_have_room(const char *run, uint64_t n_bytes)
{
    uint64_t n_free = 0;

    return fs_space(run, &n_free, NULL) == 0 &&
           n_free / SPARE_CHECKPOINTS >= n_bytes;
}

bool
checkpoint_trainings_are_kept(const char *run)
{
    struct checkpoint_state st = {0};
    uint64_t *version = NULL, last = 0;
    char *newest = NULL;
    size_t n = 0;

    if (rundir_list_checkpoints(run, &version, &n, NULL) == 0 && n > 0)
        newest = rundir_checkpoint(run, version[n - 1]);
    if (newest)
        (void)checkpoint_load_counts(newest, &st, &last, NULL);
    mem_free(newest);
    mem_free(version);
    return st.earlier_trainings <= checkpoint_trainings_count(run, last);
}

/* The newest checkpoint has been checked already. */
static int
list_paths(struct checkpoint_trainings *t, const char *run, uint64_t newest,
           const uint64_t *ended, struct err *err)
{
    t->path = mem_alloc(t->n_ended + 1, sizeof *t->path);
    if (!t->path)
        return err_nomem(err);
    for (uint64_t version = newest + 1; version != newest;) {
        char *path;

        version = t->n < t->n_ended ? ended[t->n] : newest;
        path = t->path[t->n++] = rundir_checkpoint(run, version);
        if (!path)
            return err_nomem(err);
        if (version != newest && checkpoint_check(path, err) != 0)
            return -1;
    }
    return 0;
}

int
checkpoint_trainings_find(struct checkpoint_trainings *t, const char *run,
                          const char *newest, struct err *err)
{
    struct checkpoint_state st = {0};
    uint64_t version, *ended;
    int r;

    *t = (struct checkpoint_trainings){0};
    if (checkpoint_load_counts(newest, &st, &version, err) != 0)
        return -1;
    t->n_ended = list_ended(run, version, &ended);
    r = t->n_ended == st.earlier_trainings
            ? list_paths(t, run, version, ended, err)
            : err_set(err, ERR_CONFIG,
                      "%s: the script had gone on to further parameters, or "
                      "the run lacks the last checkpoint of an earlier "
                      "training: start a new run; ebsp.load reads the model "
                      "of this one",
                      newest);
    mem_free(ended);
    return r;
}

void
checkpoint_trainings_release(struct checkpoint_trainings *t)
{
    for (size_t i = 0; i < t->n; i++)
        mem_free(t->path[i]);
    mem_free(t->path);
}
