/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/join/neighbours.h"

#include "base/mem.h"

#include <ctype.h>
#include <stdlib.h>

#define MAX_NEIGHBOURS 65536

/* mpirun may run inside a step of Slurm, so it comes first. */
static const struct {
    const char *own, *n;
} schedulers[] = {
    {"OMPI_COMM_WORLD_LOCAL_RANK", "OMPI_COMM_WORLD_LOCAL_SIZE"},
    {"MPI_LOCALRANKID", "MPI_LOCALNRANKS"}, /* MPICH and Intel MPI */
    {"SLURM_LOCALID", "SLURM_STEP_TASKS_PER_NODE"},
};

static const char *const of_mpi[] = {
    "OMPI_COMM_WORLD_RANK",
    "OMPI_COMM_WORLD_SIZE",
    "OMPI_COMM_WORLD_LOCAL_RANK",
    "OMPI_COMM_WORLD_LOCAL_SIZE",
    "PMI_RANK",
    "PMI_SIZE",
    "PMIX_RANK",
    "MPI_LOCALRANKID",
    "MPI_LOCALNRANKS",
};

/* Reads the number that a value begins with: Slurm writes "2(x3),1". */
static bool
read_count(const char *name, uint32_t *to)
{
    const char *text = getenv(name);
    unsigned long n;

    if (!text || !isdigit((unsigned char)*text))
        return false;
    n = strtoul(text, NULL, 10);
    *to = (uint32_t)n;
    return n < MAX_NEIGHBOURS;
}

struct neighbours
neighbours_take(void)
{
    struct neighbours found = {0, 1}, k;

    for (size_t i = 0; i < ARRAY_LEN(schedulers); i++)
        if (read_count(schedulers[i].own, &k.own) &&
            read_count(schedulers[i].n, &k.n)) {
            found = (struct neighbours){k.own, k.n > k.own ? k.n : k.own + 1};
            break;
        }
    for (size_t i = 0; i < ARRAY_LEN(of_mpi); i++)
        (void)unsetenv(of_mpi[i]);
    return found;
}
