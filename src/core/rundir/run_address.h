/* SPDX-License-Identifier: Apache-2.0 */
/* The machine on which the coordinator of a run is, or was last:
 * coordinator.json in the run directory, which other machines may see, too. */
#ifndef EBSP_CORE_RUNDIR_RUN_ADDRESS_H
#define EBSP_CORE_RUNDIR_RUN_ADDRESS_H

struct err;

struct run_address {
    char host[256];       /* host name of the machine */
    char slurm_job[24];   /* number of its Slurm job; "": none */
    char slurm_node[256]; /* its name in that job; "": none of its nodes */
};

/* The address of this process, with Slurm's part from the environment. */
void run_address_get_own(struct run_address *c);
int run_address_write(const char *run, const struct run_address *c,
                      struct err *err);
/* False: the run has no address. */
bool run_address_read(const char *run, struct run_address *c);

#endif
