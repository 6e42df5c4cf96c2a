/* SPDX-License-Identifier: Apache-2.0 */
/* The environment of a program: the user's, and this worker's share of its
 * host. */
#include "base/err.h"
#include "base/mem.h"
#include "base/os/machine.h"
#include "base/str.h"
#include "core/job/program_env.h"
#include "hosts/launch/send/bundle.h"
#include "live/worker/agent/agent.h"
#include "live/worker/own_gpus.h"
#include "net/wire/join.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define THREADS "OMP_NUM_THREADS"

static int
set_count(const char *name, size_t value, bool replace)
{
    char text[24];

    str_printf(text, sizeof text, "%zu", value);
    return setenv(name, text, replace);
}

static int
share_processors(const struct job *job, const struct join *j)
{
    unsigned n =
        machine_count_cpus() / (j->local_workers ? j->local_workers : 1);

    if (json_object_get(job->doc.root, "threads"))
        return set_count(THREADS, job->threads, true);
    return set_count(THREADS, n ? n : 1, false);
}

/* As under torchrun, an error of NCCL ends the rank instead of blocking it,
 * unless the environment says otherwise. */
static int
prepare_rank(struct err *err)
{
    if (set_count("TORCH_NCCL_ASYNC_ERROR_HANDLING", 1, false) != 0)
        return err_nomem(err);
    if (agent_find_master(err) != 0)
        return -1;
    return program_env_add_hook(PROGRAM_HOOK_DDP, err);
}

/* Lets all workers begin with the same random numbers.  The Python processes of
 * the command count themselves in a file, so that each takes another seed.
 * That file stays open for as long as this process lives. */
static int
share_seeds(const struct program *p, const struct join *j, struct err *err)
{
    int fd = memfd_create("ebsp-seeded", MFD_CLOEXEC);
    char path[64];

    if (fd < 0)
        return err_errno(err, "memfd_create");
    str_printf(path, sizeof path, "/proc/%d/fd/%d", (int)getpid(), fd);
    if (setenv("EBSP_HOOK_SEEDED", path, true) != 0 ||
        set_count(JOIN_HASH_SEED, j->script_seeds.hashes, true) != 0)
        return err_nomem(err);
    return p->joins_trainers ? 0
                             : program_env_add_hook(PROGRAM_HOOK_SEEDS, err);
}

static void
compare_package(const struct join *j, struct buf *notes)
{
    uint32_t own = j->package && j->local_rank == 0 ? bundle_hash_package() : 0;

    if (own && own != j->package)
        buf_adds(notes,
                 "the Python package of ebsp on this host is another one than "
                 "the coordinator's: install the same, or use --send-ebsp\n");
}

static int
enter(struct program *p, const struct join *j, struct err *err)
{
    struct buf notes = BUF_INIT(1 << 16);
    enum program_site site = j->is_joiner      ? PROGRAM_AT_JOINER
                             : j->is_elsewhere ? PROGRAM_ON_HOST
                                               : PROGRAM_AT_HOME;
    int r = program_env_enter(p, j->program_env, site, &notes, err);
    bool is_shared = r == 0 && program_env_shares_folder(j->program_env);
    char *rest;

    compare_package(j, &notes);
    rest = notes.data;
    if (is_shared)
        dprintf(STDOUT_FILENO, JOIN_SHARED_FOLDER "\n");
    if (r == 0 &&
        (set_count("EBSP_ON_HOST", site == PROGRAM_ON_HOST, true) != 0 ||
         set_count("EBSP_OWN_FILES", site == PROGRAM_ON_HOST && !is_shared,
                   true) != 0))
        r = err_nomem(err);
    while (rest && *rest)
        dprintf(STDOUT_FILENO, JOIN_WARNING "%s\n", strsep(&rest, "\n"));
    buf_release(&notes);
    return r;
}

int
agent_set_environment(struct job *job, const struct join *j, struct err *err)
{
    /* With these, frameworks would open a process group of their own. */
    static const char *const foreign[] = {"RANK",        "WORLD_SIZE",
                                          "LOCAL_RANK",  "LOCAL_WORLD_SIZE",
                                          "MASTER_ADDR", "MASTER_PORT"};

    for (size_t i = 0; i < ARRAY_LEN(foreign); i++)
        (void)unsetenv(foreign[i]);
    if (program_env_hold_copy(j->program_env, err) != 0 ||
        enter(&job->program, j, err) != 0)
        return -1;
    if ((job->program.is_lockstep ? setenv(PACKET_LOCKSTEP, "1", true)
                                  : unsetenv(PACKET_LOCKSTEP)) != 0)
        return err_nomem(err);
    if (j->splits_calls)
        job->program.mini_batches = PROGRAM_SPLIT;
    if (setenv("EBSP_POLICY", job->policy, true) != 0 ||
        setenv("EBSP_MINI_BATCHES",
               program_mini_batches_names[job->program.mini_batches],
               true) != 0 ||
        setenv("EBSP_BATCH_NORM",
               program_batch_norm_names[job->program.batch_norm], true) != 0 ||
        set_count("EBSP_LIMITED", j->has_limits, true) != 0 ||
        set_count("EBSP_LOCAL_STEPS", j->expects_local_steps, true) != 0 ||
        set_count("EBSP_NEAR", !j->is_elsewhere && !j->net, true) != 0 ||
        set_count("EBSP_CHECKS", job->program.has_checks, true) != 0 ||
        set_count("EBSP_PROTECT_FILES", job->program.protects_files, true) !=
            0 ||
        set_count("EBSP_COMPARES_FOLDERS", job->program.compares_folders,
                  true) != 0 ||
        set_count("EBSP_HOOK_SPLIT_FROM", job->program.split_from, true) != 0 ||
        set_count("EBSP_HOOK_SLOWED", j->slow != NULL, true) != 0 ||
        set_count("EBSP_HOOK_TRIAL", job->program.is_trial, true) != 0 ||
        set_count("EBSP_RANK", j->rank, true) != 0 ||
        set_count("EBSP_WORKERS", job->workers, true) != 0 ||
        set_count("EBSP_RESTARTS", j->life, true) != 0 ||
        set_count("EBSP_HOOK_GUESSED", j->is_policy_open, true) != 0 ||
        set_count("EBSP_HOOK_LOCAL_RANK", j->local_rank, true) != 0 ||
        set_count("EBSP_HOOK_LOCAL_WORKERS", j->local_workers, true) != 0 ||
        set_count("EBSP_HOOK_TENSORS", job->program.model.t.n, true) != 0 ||
        set_count("EBSP_RESUMED", j->is_resumed, true) != 0 ||
        set_count("EBSP_SCRIPT_SEED", j->script_seeds.generators, true) != 0 ||
        set_count("EBSP_TURNS", j->script_seeds.generators, true) != 0 ||
        set_count("EBSP_RESCUE", j->is_elsewhere && !j->is_joiner, true) != 0 ||
        set_count("PYTHONUNBUFFERED", 1, true) != 0 ||
        share_processors(job, j) != 0)
        return err_nomem(err);
    if (job->program.is_ddp) /* the script chooses its GPU by LOCAL_RANK */
        return prepare_rank(err);
    if (program_shares_seeds(&job->program) &&
        share_seeds(&job->program, j, err) != 0)
        return -1;
    if (job->program.joins_trainers &&
        program_env_add_hook(PROGRAM_HOOK_AUTO, err) != 0)
        return -1;
    return worker_choose_gpus(j, err);
}
