/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a command on a node of a Slurm allocation with srun(1).  Each command is
 * a step of the job, so the scheduler owns, accounts and ends it; no ssh and no
 * shell is involved. */
#ifndef EBSP_HOSTS_LAUNCH_SRUN_H
#define EBSP_HOSTS_LAUNCH_SRUN_H

#include "base/err.h"

#include <stdint.h>

#define SRUN_ERROR 255 /* exit status when srun itself has failed */

struct buf;
struct child;
struct slurm;
struct srun;

/* remote_path: ebsp on the nodes; NULL: the path of this program.  Borrows
 * *of. */
struct srun *srun_new(const struct slurm *of, const char *remote_path,
                      struct err *err);
void srun_free(struct srun *s);
const char *srun_get_remote_path(const struct srun *s);

/* Returns an array, ended by NULL, that runs "REMOTE_PATH WORD..." on a node.
 * One block, free with mem_free; borrows from `s`, the node's name and the
 * words.  The command dies with this process, and the step with it. */
const char **srun_argv(const struct srun *s, const char *node,
                       const char *const *words, struct err *err);

/* Replaces the process by srun, which runs "ebsp WORD..." on a node of any job
 * of the user, with a terminal or without.  Returns only after a failure; the
 * process must end then. */
int srun_become(const char *job, const char *node, bool terminal, char **words,
                struct err *err);

/* In the process that becomes srun: removes variables of this job that would
 * change a step (tasks, memory, bindings, redirections), and keeps those that
 * identify the job. */
int srun_clean_environment(struct err *err);

/* srun has ended with this status: appends the reason and a remedy if srun has
 * failed, not ebsp on the node (ERR_OK).  greeted: ebsp there has sent its
 * greeting.  Codes as those of ssh_explain. */
enum err_code srun_explain(const struct srun *s, int status, bool greeted,
                           const struct child *c, struct buf *to);

/* Finds the address by which Slurm reaches a node, for names that do not
 * resolve: asks scontrol, for some seconds at most.  `to` holds HOST_MAX_NAME +
 * 1. */
int srun_find_address(const char *node, char *to, struct err *err);
/* Asks scontrol, for some seconds at most, which GPUs the job has on each node,
 * so that every step gets all of them. */
int srun_find_gpus(struct slurm *of, struct err *err);

#endif
