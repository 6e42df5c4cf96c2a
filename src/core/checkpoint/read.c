/* SPDX-License-Identifier: Apache-2.0 */
/* Checking, finding and loading a checkpoint. */
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/os/ticker.h"
#include "base/str.h"
#include "core/checkpoint/checkpoint_impl.h"
#include "core/checkpoint/manifest.h"
#include "core/job/models/models.h"
#include "core/rundir/rundir.h"
#include "net/wire/frame.h"
#include "nn/tensors.h"

#include <dirent.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* ---- checking and finding ---- */

static struct ticker *
show_reading(const char *path)
{
    struct ticker_task task = {.what = "reading the checkpoint"};
    DIR *d = opendir(path);
    const struct dirent *e;
    struct stat st;

    if (!d)
        return NULL;
    while ((e = readdir(d)))
        if (fstatat(dirfd(d), e->d_name, &st, 0) == 0 && S_ISREG(st.st_mode))
            task.total += (uint64_t)st.st_size;
    closedir(d);
    return ticker_start(&task);
}

int
checkpoint_check(const char *path, struct err *err)
{
    static const char *const must[] = {CHECKPOINT_MODEL, CHECKPOINT_STATE};
    struct ticker *ticker = show_reading(path);
    uint64_t version, named;
    int r = manifest_check(path, must, ARRAY_LEN(must), &version, err);

    ticker_stop(ticker);
    if (r != 0)
        return -1;
    if (rundir_version_of(path, &named) && version != named)
        return err_set(err, ERR_CONFIG,
                       "%s: its " MANIFEST_NAME " is of version %" PRIu64, path,
                       version);
    return 0;
}

int
checkpoint_find(const char *run, struct log *log, char **path, struct err *err)
{
    uint64_t *version = NULL;
    size_t n;
    int r = rundir_list_checkpoints(run, &version, &n, err);

    *path = NULL;
    for (size_t i = n; r == 0 && i-- > 0;) {
        struct err why = ERR_INIT;

        *path = rundir_checkpoint(run, version[i]);
        if (!*path || checkpoint_check(*path, &why) == 0) {
            r = *path ? 0 : err_nomem(err);
            break;
        }
        mem_free(*path);
        *path = NULL;
        if (why.code == ERR_NOMEM)
            r = err_nomem(err);
        else if (i > 0)
            log_warn(log, "checkpoint",
                     "damaged checkpoint %s; an older one is taken", why.text);
        else
            r = err_set(err, ERR_CONFIG,
                        "%s: no whole checkpoint among %zu; the oldest: %s",
                        run, n, why.text);
    }
    mem_free(version);
    return r;
}

/* Returns `path` if it is a checkpoint or an export for PyTorch, which has no
 * checksums, and else the checkpoint to use from that run.  A run stays one
 * even if a model has been put into it.  NULL: an error. */
static char *
find_folder(const char *path, struct log *log, struct err *err)
{
    const bool is_run = fs_has(path, "events.jsonl");
    const bool is_export =
        fs_has(path, "model.py") && !fs_has(path, CHECKPOINT_STATE);
    char *found = NULL;

    if (!is_run && fs_has(path, CHECKPOINT_MODEL)) {
        if ((is_export || checkpoint_check(path, err) == 0) &&
            !(found = mem_strdup(path)))
            err_nomem(err);
    } else if (checkpoint_find(path, log, &found, err) == 0 && !found) {
        if (is_run && fs_has(path, MODELS_FOLDER))
            err_set(err, ERR_CONFIG,
                    "%s: this run has several models; expected one of them, "
                    "%s/" MODELS_FOLDER "/NAME",
                    path, path);
        else
            err_set(err, ERR_SYS, "%s: there is no checkpoint in this folder",
                    path);
    }
    return found;
}

char *
checkpoint_find_model(const char *path, struct log *log, struct err *err)
{
    char *file = rundir_best(path), *dir;

    if (!file) {
        err_nomem(err);
        return NULL;
    }
    if (fs_exists(file))
        return file;
    mem_free(file);
    dir = find_folder(path, log, err);
    if (!dir)
        return NULL;
    file = fs_join(dir, CHECKPOINT_MODEL);
    mem_free(dir);
    if (!file)
        err_nomem(err);
    return file;
}

/* ---- loading ---- */

static int
check_hash(const struct jcur *root, const char *key, uint64_t hash,
           const char *what, struct err *err)
{
    struct jcur at = jcur_key(root, key);
    const char *saved = NULL;
    char now[20];

    snprintf(now, sizeof now, "%016" PRIx64, hash);
    if (jcur_str(root, key, &saved, err) != 0)
        return -1;
    if (strcmp(saved, now) != 0)
        return jcur_fail(&at, err, "%s: checksum %s, expected \"%s\"", what,
                         now, saved);
    return 0;
}

static int
check_params(const struct jcur *root, uint64_t hash, struct err *err)
{
    return check_hash(root, "params_hash", hash, "damaged " CHECKPOINT_MODEL,
                      err);
}

static int
read_peak(const struct jcur *root, struct score *to, struct err *err)
{
    struct jcur at = jcur_key(root, "peak");

    *to = (struct score){.samples = 0};
    return at.v ? score_read(to, &at, err) : 0;
}

/* Reads the state of early stopping, which older checkpoints do not have. */
static int
read_patience(const struct jcur *root, struct patience *p, struct err *err)
{
    struct jcur at = jcur_key(root, "patience");
    int64_t n = 0;

    *p = (struct patience){.best = SCORE_NONE};
    if (!at.v)
        return 0;
    if (score_read(&p->best, &at, err) != 0 ||
        jcur_int(&at, "evaluations", 0, UINT32_MAX, &n, err) != 0)
        return -1;
    p->n = (uint32_t)n;
    return 0;
}

static int
read_sums(const struct jcur *root, struct checkpoint_state *st, struct err *err)
{
    int64_t bins[POLICY_HOST_HISTOGRAM];

    for (size_t i = 0; i < CHECKPOINT_SUMS; i++) {
        int64_t v = 0;

        if ((i < CHECKPOINT_FIRST_SUMS ? jcur_int : jcur_int_or)(
                root, checkpoint_sums[i].key, 0, INT64_MAX, &v, err) != 0)
            return -1;
        memcpy((char *)st + checkpoint_sums[i].offset, &v, sizeof v);
    }
    st->verdict = verdict_from_json(jcur_key(root, "verdict").v);
    if (!str_printf(st->notice, sizeof st->notice, "%s",
                    json_get_text(root->v, "notice")))
        *st->notice = '\0';
    st->cancels_weights = !jcur_has(root, "weights_act");
    st->best_accuracy = NAN;
    memset(bins, 0, sizeof bins);
    if (read_patience(root, &st->patience, err) != 0 ||
        read_peak(root, &st->peak, err) != 0 ||
        jcur_num(root, "wall_seconds", 0, INFINITY, &st->wall_seconds, err) !=
            0 ||
        jcur_num_or(root, "best_accuracy", 0, 1, &st->best_accuracy, err) !=
            0 ||
        jcur_ints_or(root, "staleness_histogram", POLICY_HOST_HISTOGRAM, 0,
                     INT64_MAX, bins, err) != 0)
        return -1;
    for (int i = 0; i < POLICY_HOST_HISTOGRAM; i++)
        st->histogram[i] = (uint64_t)bins[i];
    return 0;
}

/* The shards of a static assignment belong to its workers: with another number
 * of workers, it would be unknown which samples of the epoch are done. */
static int
check_shards(const struct jcur *cursors, const struct job *job, struct err *err)
{
    struct jcur shards = jcur_key(cursors, "shards");
    size_t n = 0;

    if (job->assign.kind == ASSIGN_DYNAMIC)
        return 0;
    if (jcur_array(&shards, 1, &n, err) != 0)
        return -1;
    if (n == job->workers)
        return 0;
    return err_set(err, ERR_USAGE,
                   "the samples were dealt to %zu workers (a static "
                   "assignment), got %" PRIu32 "; go on with -n %zu, or begin "
                   "a new run",
                   n, job->workers, n);
}

/* `epochs` is the length of the whole run, including the epochs already
 * done. */
static int
check_epochs(const struct jcur *cursors, const struct job *job, struct err *err)
{
    struct jcur shards = jcur_key(cursors, "shards");
    int64_t most = 0;
    bool within = false; /* the last epoch is not done */
    size_t n = 0;

    if (jcur_array(&shards, 1, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++) {
        struct jcur at = jcur_at(&shards, i);
        int64_t epoch = 0, first = 0;

        if (jcur_int_or(&at, "epoch", 0, UINT32_MAX, &epoch, err) != 0 ||
            jcur_int_or(&at, "first", 0, UINT32_MAX, &first, err) != 0)
            return -1;
        if (epoch + (first > 0) > most) {
            most = epoch + (first > 0);
            within = first > 0;
        }
    }
    if (most <= job->epochs || job->assign.repeat)
        return 0;
    return err_set(err, ERR_USAGE,
                   "%" PRId64 " epochs %s, which is more than the %" PRIu32
                   " asked for; to train on ask for a larger sum %s",
                   most, within ? "have begun" : "are done", job->epochs,
                   job_is_program(job) ? "in the program" : "with --epochs");
}

static int
read_counts(const struct jcur *root, struct checkpoint_state *st,
            struct err *err)
{
    int64_t samples = 0, steps = 0, trainings = 0;

    if (jcur_int(root, "samples", 0, INT64_MAX, &samples, err) != 0 ||
        jcur_int(root, "steps", 0, INT64_MAX, &steps, err) != 0 ||
        jcur_int_or(root, "earlier_trainings", 0, INT64_MAX, &trainings, err) !=
            0)
        return -1;
    st->samples = (uint64_t)samples;
    st->steps = (uint64_t)steps;
    st->earlier_trainings = (uint64_t)trainings;
    return 0;
}

static int
read_program(const struct jcur *root, const struct job *job, struct optim *o,
             struct checkpoint_state *st, struct err *err)
{
    if (!job_is_program(job))
        return 0;
    if (read_counts(root, st, err) != 0)
        return -1;
    return jcur_ints_or(root, "tensor_updates", job_get_segments(job)->n, 0,
                        INT64_MAX, (int64_t *)optim_get_counts(o), err);
}

static int
read_state(const struct json_doc *doc, const struct job *job,
           struct store *store, struct assign *assign,
           struct checkpoint_state *st, struct err *err)
{
    struct jcur root = jcur_root(doc);
    struct jcur cursors = jcur_key(&root, "assignment");
    int64_t format = 0, version = 0, seed = 0, updates = 0, outer = 0;
    size_t n_floats = job_get_segments(job)->n_floats;

    if (jcur_int(&root, "format", CHECKPOINT_FORMAT, CHECKPOINT_FORMAT, &format,
                 err) != 0 ||
        jcur_int(&root, "version", 0, INT64_MAX, &version, err) != 0 ||
        jcur_int(&root, "seed", 0, INT64_MAX, &seed, err) != 0 ||
        jcur_int(&root, "optimizer_updates", 0, INT64_MAX, &updates, err) !=
            0 ||
        jcur_int_or(&root, "outer_updates", 0, INT64_MAX, &outer, err) != 0 ||
        read_sums(&root, st, err) != 0 ||
        read_program(&root, job, store_get_optim(store), st, err) != 0)
        return -1;
    if ((uint64_t)seed != job->seed) /* generated data would differ, too */
        return err_set(err, ERR_CONFIG,
                       "%s: seed %" PRId64 " differs from the job's %" PRIu64
                       ": the order of the samples would change",
                       doc->name, seed, job->seed);
    if ((!job->program.is_lockstep &&
         check_params(&root,
                      wire_hash(store_peek(store), n_floats * sizeof(float)),
                      err) != 0) ||
        check_hash(&root, "data_hash", st->data_hash,
                   "the data are not those of the checkpoint", err) != 0 ||
        check_shards(&cursors, job, err) != 0 ||
        check_epochs(&cursors, job, err) != 0 ||
        assign_load(assign, &cursors, err) != 0)
        return -1;
    store_set_version(store, (uint64_t)version);
    optim_set_count(store_get_optim(store), (uint64_t)updates);
    if (store_get_outer(store))
        optim_set_count(store_get_outer(store), (uint64_t)outer);
    return 0;
}

/* Loads a plane of the optimizer. Its file may be missing if the optimizer has
 * made no update, as in a decentralized run. */
static int
load_plane(const char *path, const struct job *job, struct store *store,
           const struct store_plane *to, struct err *err)
{
    const struct optim *outer = store_get_outer(store);

    if (fs_exists(path))
        return tensors_load(path, job_get_segments(job), to->v, err);
    if (to->is_optional || (optim_get_count(store_get_optim(store)) == 0 &&
                            (!outer || optim_get_count(outer) == 0)))
        return 0;
    return err_set(err, ERR_SYS,
                   "%s is missing: the checkpoint was saved with another "
                   "optimizer; --init-from begins a new run with its model",
                   path);
}

static int
load_planes(const char *dir, const struct job *job, struct store *store,
            struct err *err)
{
    for (int i = 0; i < store_count_planes(store); i++) {
        struct store_plane plane = store_get_plane(store, i);
        char *name = checkpoint_plane_name(plane.name);
        char *path = name ? fs_join(dir, name) : NULL;
        int r =
            path ? load_plane(path, job, store, &plane, err) : err_nomem(err);

        mem_free(name);
        mem_free(path);
        if (r != 0)
            return -1;
    }
    return 0;
}

int
checkpoint_load(const char *path, const struct job *job, struct store *store,
                struct assign *assign, struct checkpoint_state *st,
                struct err *err)
{
    char *model = fs_join(path, CHECKPOINT_MODEL);
    char *state = fs_join(path, CHECKPOINT_STATE);
    struct json_doc doc = {0};
    int r = -1;

    if (!model || !state)
        err_nomem(err);
    else if ((job->program.is_lockstep ||
              checkpoint_load_model(model, job, store_edit(store), err) == 0) &&
             json_doc_load(&doc, state, err) == 0 &&
             read_state(&doc, job, store, assign, st, err) == 0)
        r = load_planes(path, job, store, err);
    json_doc_release(&doc);
    mem_free(model);
    mem_free(state);
    return r;
}

int
checkpoint_load_counts(const char *path, struct checkpoint_state *st,
                       uint64_t *version, struct err *err)
{
    char *state = fs_join(path, CHECKPOINT_STATE);
    struct json_doc doc = {0};
    int r = state ? json_doc_load(&doc, state, err) : err_nomem(err);

    if (r == 0) {
        struct jcur root = jcur_root(&doc);

        if (jcur_int(&root, "version", 0, INT64_MAX, (int64_t *)version, err) !=
                0 ||
            read_sums(&root, st, err) != 0 || read_counts(&root, st, err) != 0)
            r = -1;
    }
    json_doc_release(&doc);
    mem_free(state);
    return r;
}

int
checkpoint_check_hash(const char *path, uint64_t hash, struct err *err)
{
    char *state = fs_join(path, CHECKPOINT_STATE);
    struct json_doc doc = {0};
    int r = state ? json_doc_load(&doc, state, err) : err_nomem(err);

    if (r == 0) {
        struct jcur root = jcur_root(&doc);

        r = check_params(&root, hash, err);
    }
    json_doc_release(&doc);
    mem_free(state);
    return r;
}
