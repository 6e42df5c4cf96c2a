/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/keys.h"

#include "base/mem.h"

#include <pthread.h>
#include <string.h>

/* Messages list and suggest keys in this order. */
const struct job_key job_keys[] = {
    {"name", KEY_ANY_JOB | KEY_JOINER},
    {"description", KEY_ANY_JOB},
    {"command", KEY_PROGRAM},
    {"chdir", KEY_PROGRAM},
    {"env", KEY_PROGRAM},
    {"gpu_groups", KEY_PROGRAM},
    {"join_limit", KEY_PROGRAM | KEY_JOINER},
    {"auto_join", KEY_PROGRAM | KEY_JOINER},
    {"checks", KEY_PROGRAM | KEY_JOINER},
    {"protect_files", KEY_PROGRAM | KEY_JOINER},
    {"trial", KEY_PROGRAM | KEY_JOINER},
    {"lockstep", KEY_PROGRAM | KEY_JOINER},
    {"max_batch", KEY_PROGRAM | KEY_JOINER},
    {"mini_batches", KEY_PROGRAM | KEY_JOINER},
    {"split_from", KEY_PROGRAM | KEY_JOINER},
    {"batch_norm", KEY_PROGRAM | KEY_JOINER},
    {"movements", KEY_PROGRAM},
    {"same_seeds", KEY_PROGRAM | KEY_JOINER},
    {"local_steps", KEY_PROGRAM},
    {"ddp", KEY_PROGRAM},
    {"tensors", KEY_PROGRAM | KEY_JOINER},
    {"loop", KEY_PROGRAM | KEY_JOINER},
    {"compares_folders", KEY_PROGRAM | KEY_JOINER},
    {"input", KEY_NETWORK | KEY_JOINER},
    {"layers", KEY_NETWORK | KEY_JOINER},
    {"models", KEY_NETWORK | KEY_MODELS | KEY_JOINER},
    {"data", KEY_NETWORK | KEY_JOINER},
    {"data_dir", KEY_NETWORK},
    {"init_from", KEY_NETWORK},
    {"freeze", KEY_NETWORK | KEY_JOINER},
    {"distill", KEY_NETWORK | KEY_JOINER},
    {"robust", KEY_NETWORK | KEY_JOINER},
    {"shared", KEY_NETWORK | KEY_JOINER},
    {"augment", KEY_NETWORK | KEY_JOINER},
    {"assignment", KEY_NETWORK | KEY_JOINER},
    {"batch", KEY_NETWORK | KEY_JOINER},
    {"global_batch", KEY_NETWORK | KEY_JOINER},
    {"epochs", KEY_NETWORK | KEY_JOINER},
    {"optimizer", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"outer", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"schedule", KEY_NETWORK | KEY_JOINER},
    {"lr_scaling", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"progress", KEY_NETWORK | KEY_JOINER},
    {"compress", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"error_feedback", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"workers", KEY_ANY_JOB | KEY_JOINER | KEY_FROM_RUN | KEY_FROM_FIRST},
    {"threads", KEY_ANY_JOB | KEY_FROM_RUN | KEY_FROM_FIRST},
    {"device", KEY_NETWORK | KEY_MODELS | KEY_RUN_ONLY},
    {"eval_device", KEY_NETWORK},
    {"bfloat16", KEY_NETWORK},
    {"servers", KEY_ANY_JOB | KEY_JOINER | KEY_RUN_ONLY},
    {"policy", KEY_ANY_JOB | KEY_JOINER | KEY_FROM_RUN},
    {"pipeline", KEY_NETWORK | KEY_JOINER},
    {"seed", KEY_ANY_JOB | KEY_JOINER | KEY_FROM_FIRST},
    {"checkpoint_every", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"checkpoint_minutes", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"checkpoint_keep", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"eval_every", KEY_NETWORK | KEY_JOINER},
    {"max_seconds", KEY_ANY_JOB | KEY_JOINER | KEY_RUN_ONLY},
    {"target_accuracy", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"early_stopping", KEY_NETWORK | KEY_JOINER},
    {"min_delta", KEY_NETWORK | KEY_JOINER},
    {"best_by", KEY_NETWORK | KEY_JOINER},
    {"faults", KEY_ANY_JOB | KEY_JOINER | KEY_FROM_RUN},
    {"aggregate", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"emulate", KEY_ANY_JOB | KEY_JOINER | KEY_RUN_ONLY},
    {"hosts", KEY_ANY_JOB | KEY_RUN_ONLY},
    {"ways", KEY_NETWORK | KEY_JOINER},
    {"compress_back", KEY_NETWORK | KEY_PROGRAM | KEY_JOINER},
    {"origin", KEY_ANY_JOB | KEY_HIDDEN},
    {"eval_workers", KEY_NETWORK | KEY_JOINER},
    {"recalibrate", KEY_NETWORK | KEY_JOINER},
    {"$schema", KEY_NETWORK | KEY_MODELS | KEY_HIDDEN},
    {"data_hashes", KEY_JOINER},

    /* tests/bats/job-manual.bats compares these with the tables of the parsers.
     * A key that "outer" shares with "optimizer" is taken to mean the latter.
     * The keys of "emulate" that no joiner gets could name files of traces. */
    {"aggregate.radius", KEY_INNER},
    {"aggregate.trim", KEY_INNER},
    {"aggregate.type", KEY_INNER},
    {"assignment.alpha", KEY_INNER},
    {"assignment.repeat", KEY_INNER},
    {"assignment.type", KEY_INNER},
    {"augment.flip", KEY_INNER},
    {"augment.normalize", KEY_INNER},
    {"augment.normalize.mean", KEY_INNER},
    {"augment.normalize.std", KEY_INNER},
    {"augment.pad_crop", KEY_INNER},
    {"augment.random_resized_crop", KEY_INNER},
    {"data.broken", KEY_INNER},
    {"data.channels", KEY_INNER},
    {"data.classes", KEY_INNER},
    {"data.columns", KEY_INNER},
    {"data.decimal", KEY_INNER},
    {"data.encoding", KEY_INNER},
    {"data.features", KEY_INNER},
    {"data.field", KEY_INNER},
    {"data.groups", KEY_INNER},
    {"data.header", KEY_INNER},
    {"data.json", KEY_INNER},
    {"data.label", KEY_INNER},
    {"data.labels", KEY_INNER},
    {"data.layout", KEY_INNER},
    {"data.limit_test", KEY_INNER},
    {"data.limit_train", KEY_INNER},
    {"data.missing", KEY_INNER},
    {"data.noise", KEY_INNER},
    {"data.path", KEY_INNER},
    {"data.range", KEY_INNER},
    {"data.resize", KEY_INNER},
    {"data.rules", KEY_INNER},
    {"data.seed", KEY_INNER},
    {"data.separator", KEY_INNER},
    {"data.shape", KEY_INNER},
    {"data.size", KEY_INNER},
    {"data.spread", KEY_INNER},
    {"data.standardize", KEY_INNER},
    {"data.targets", KEY_INNER},
    {"data.test", KEY_INNER},
    {"data.test_groups", KEY_INNER},
    {"data.test_images", KEY_INNER},
    {"data.test_labels", KEY_INNER},
    {"data.test_path", KEY_INNER},
    {"data.test_x", KEY_INNER},
    {"data.test_y", KEY_INNER},
    {"data.tokenizer", KEY_INNER},
    {"data.train", KEY_INNER},
    {"data.train_images", KEY_INNER},
    {"data.train_labels", KEY_INNER},
    {"data.type", KEY_INNER},
    {"data.validation", KEY_INNER},
    {"data.windows", KEY_INNER},
    {"data.x", KEY_INNER},
    {"data.y", KEY_INNER},
    {"distill.teacher", KEY_INNER},
    {"distill.temperature", KEY_INNER},
    {"distill.weight", KEY_INNER},
    {"emulate.fixed", KEY_INNER | KEY_JOINER},
    {"emulate.lie", KEY_INNER | KEY_JOINER},
    {"emulate.net", KEY_INNER},
    {"emulate.pace", KEY_INNER},
    {"emulate.slow", KEY_INNER},
    {"faults.max_bad_pushes", KEY_INNER},
    {"faults.max_iteration", KEY_INNER},
    {"faults.max_outage", KEY_INNER},
    {"faults.max_restarts", KEY_INNER},
    {"faults.max_silence", KEY_INNER},
    {"faults.max_workers", KEY_INNER},
    {"faults.min_iteration", KEY_INNER},
    {"faults.min_silence", KEY_INNER},
    {"faults.min_workers", KEY_INNER},
    {"faults.on_worker_loss", KEY_INNER},
    {"faults.outlier_norm", KEY_INNER},
    {"faults.rejoin", KEY_INNER},
    {"faults.suspicion", KEY_INNER},
    {"faults.tolerance", KEY_INNER},
    {"faults.verify", KEY_INNER},
    {"optimizer.accumulate", KEY_INNER},
    {"optimizer.adaptive_mix", KEY_INNER},
    {"optimizer.beta1", KEY_INNER},
    {"optimizer.beta2", KEY_INNER},
    {"optimizer.clip_norm", KEY_INNER},
    {"optimizer.clip_value", KEY_INNER},
    {"optimizer.epsilon", KEY_INNER},
    {"optimizer.lr", KEY_INNER},
    {"optimizer.momentum", KEY_INNER},
    {"optimizer.momentum_of", KEY_INNER},
    {"optimizer.nesterov", KEY_INNER},
    {"optimizer.normalize", KEY_INNER},
    {"optimizer.omega", KEY_INNER},
    {"optimizer.proximal", KEY_INNER},
    {"optimizer.tracking", KEY_INNER},
    {"optimizer.type", KEY_INNER},
    {"optimizer.weight_decay", KEY_INNER},
    {"outer.scaled", KEY_INNER},
    {"pipeline.compress", KEY_INNER},
    {"pipeline.round", KEY_INNER},
    {"pipeline.stages", KEY_INNER},
    {"robust.layers", KEY_INNER},
    {"robust.rate", KEY_INNER},
    {"robust.temperature", KEY_INNER},
    {"robust.type", KEY_INNER},
    {"schedule.gamma", KEY_INNER},
    {"schedule.milestones", KEY_INNER},
    {"schedule.min_factor", KEY_INNER},
    {"schedule.type", KEY_INNER},
    {"schedule.warmup", KEY_INNER},
    {"shared.coded", KEY_INNER},
    {"shared.from", KEY_INNER},
    {"shared.noise", KEY_INNER},
    {"shared.over", KEY_INNER},
    {"shared.samples", KEY_INNER},
    {"shared.temperature", KEY_INNER},
    {"shared.to", KEY_INNER},
    {NULL, 0},
};

/* Returns what follows "PARENT." in a path, or NULL. */
static const char *
skip_parent(const char *path, const char *parent)
{
    size_t n = strlen(parent);

    return !strncmp(path, parent, n) && path[n] == '.' ? path + n + 1 : NULL;
}

bool
job_key_has(const char *parent, const char *name, enum job_key_flag flag)
{
    if (strchr(name, '.'))
        return false;
    for (const struct job_key *k = job_keys; k->path; k++) {
        const char *own = parent ? skip_parent(k->path, parent) : k->path;

        if (own && !strcmp(own, name))
            return k->flags & flag;
    }
    return false;
}

bool
job_key_is_object(const char *path)
{
    for (const struct job_key *k = job_keys; k->path; k++)
        if (skip_parent(k->path, path))
            return true;
    return false;
}

/* ---- lists of names, as base/json.h takes them ---- */

static struct {
    const char *network[ARRAY_LEN(job_keys)];
    const char *program[ARRAY_LEN(job_keys)];
    const char *models[ARRAY_LEN(job_keys)];
    const char *places[ARRAY_LEN(job_keys)];
} lists;
static pthread_once_t lists_once = PTHREAD_ONCE_INIT;

static void
select_paths(unsigned with, unsigned without, const char **to)
{
    for (const struct job_key *k = job_keys; k->path; k++)
        if ((k->flags & with) && !(k->flags & without))
            *to++ = k->path;
}

static void
make_lists(void)
{
    select_paths(KEY_NETWORK, 0, lists.network);
    select_paths(KEY_PROGRAM, 0, lists.program);
    select_paths(KEY_MODELS, 0, lists.models);
    select_paths(KEY_NETWORK | KEY_INNER, KEY_HIDDEN, lists.places);
}

const char *const *
job_keys_get_names(enum job_key_flag kind)
{
    pthread_once(&lists_once, make_lists);
    if (kind == KEY_NETWORK)
        return lists.network;
    return kind == KEY_PROGRAM ? lists.program : lists.models;
}

const char *const *
job_keys_get_places(void)
{
    pthread_once(&lists_once, make_lists);
    return lists.places;
}
