/* SPDX-License-Identifier: Apache-2.0 */
/* The allocation of the scheduler Slurm that this process runs in: nodes, tasks
 * and processors, from the variables SLURM_*. */
#ifndef EBSP_HOSTS_LAUNCH_SLURM_H
#define EBSP_HOSTS_LAUNCH_SLURM_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct hosts;

#define HOST_SLURM     "slurm" /* in a job's "hosts": those of the allocation */
#define SLURM_CAP_JOB  24
#define SLURM_NO_GROUP UINT32_MAX

struct slurm_node {
    char *name;
    uint32_t tasks; /* 0: not set by the user */
    uint32_t cpus;  /* >= 1 */
    uint32_t group; /* component of a heterogeneous job, or SLURM_NO_GROUP */
    /* The options of srun that give a step the job's GPUs and its other generic
     * resources on this node.  NULL: the step needs no such option. */
    char *ask_gpus, *ask_others;
};

struct slurm {
    char job[SLURM_CAP_JOB]; /* its number */
    uint32_t cpus_per_task;  /* 0: not set by the user */
    struct slurm_node *node;
    size_t n;
};
#define SLURM_INIT                                                             \
    {                                                                          \
        {0}, 0, NULL, 0                                                        \
    }

/* getenv(3), or a replacement in tests. */
typedef char *slurm_getenv_fn(const char *name);

/* Returns whether this process runs in an allocation (sbatch, salloc, srun). */
bool slurm_is_here(slurm_getenv_fn *get);
/* Returns whether Slurm has started this job again (requeued it). */
bool slurm_is_restarted(slurm_getenv_fn *get);
/* Returns the number of this process among the tasks that one srun has started,
 * or 0 if srun has not started it. */
uint32_t slurm_get_task(slurm_getenv_fn *get);
/* Returns whether the job has asked for GPUs in a way that its steps must not
 * inherit (slurm_gpus.c), as far as the variables tell. */
bool slurm_needs_gpu_counts(slurm_getenv_fn *get);
/* ERR_CONFIG when there is no allocation or a variable is invalid. */
int slurm_read(struct slurm *s, slurm_getenv_fn *get, struct err *err);
/* Sets the nodes' options for GPUs from the output of "scontrol --details show
 * job".  The text is changed. */
int slurm_read_gpus(struct slurm *s, char *text, struct err *err);
void slurm_release(struct slurm *s);

/* Adds the nodes as hosts with a slot for each task or, without a number of
 * tasks, for each `threads` processors.  max_slots: number of processors. */
int slurm_get_hosts(const struct slurm *s, uint32_t threads, struct hosts *to,
                    struct err *err);
/* NULL: the job has no such node. */
const struct slurm_node *slurm_find(const struct slurm *s, const char *name);

#endif
