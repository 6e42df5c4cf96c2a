/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/coordinator_node.h"

#include "base/os/subprocess.h"
#include "core/rundir/run_address.h"
#include "core/rundir/rundir.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/srun.h"

#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

bool
coordinator_node_find(const char *run, struct run_address *c)
{
    struct run_address own;

    run_address_get_own(&own);
    return !rundir_has_ended(run) && run_address_read(run, c) && *c->host &&
           strcmp(c->host, own.host) != 0;
}

/* Checks the fields of the file that become arguments of srun. */
static bool
is_in_job(const struct run_address *c)
{
    return *c->slurm_job &&
           strspn(c->slurm_job, "0123456789") == strlen(c->slurm_job) &&
           hosts_check_name(c->slurm_node, NULL) == 0;
}

int
coordinator_node_run(const struct run_address *c, char **argv)
{
    int status;
    pid_t pid;

    if (!is_in_job(c))
        return -1;
    pid = subprocess_fork(SIGTERM);
    if (pid == 0) {
        (void)srun_become(c->slurm_job, c->slurm_node, isatty(STDOUT_FILENO),
                          argv, NULL);
        _exit(SRUN_ERROR);
    }
    status = subprocess_wait(pid);
    if (!WIFEXITED(status) || WEXITSTATUS(status) == SRUN_ERROR)
        return -1;
    return WEXITSTATUS(status);
}
