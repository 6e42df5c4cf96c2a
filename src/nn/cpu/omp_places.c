/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/cpu/omp_places.h"

#include "base/mem.h"

#include <limits.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

/* See par.c for why there is no omp.h. */
int omp_get_proc_bind(void); /* 0: threads are not bound */
int omp_get_num_places(void);
int omp_get_place_num_procs(int place);
void omp_get_place_proc_ids(int place, int *ids);

/* The variables of GNU's and LLVM's runtimes that bind threads. */
static const char *const variables[] = {"OMP_PROC_BIND", "OMP_PLACES",
                                        "GOMP_CPU_AFFINITY", "KMP_AFFINITY"};

/* A list of the processors of a place, or NULL. */
static int *
get_processors(int place, int *n)
{
    int *ids;

    *n = omp_get_place_num_procs(place);
    ids = *n > 0 ? mem_alloc((size_t)*n, sizeof *ids) : NULL;
    if (ids)
        omp_get_place_proc_ids(place, ids);
    return ids;
}

/* The highest processor number in any place; -1: none. */
static int
find_last(void)
{
    int last = -1;

    for (int p = 0; p < omp_get_num_places(); p++) {
        int n, *ids = get_processors(p, &n);

        for (int i = 0; ids && i < n; i++)
            last = ids[i] > last ? ids[i] : last;
        mem_free(ids);
    }
    return last;
}

/* Binds this process to the processors of all places. */
static void
use_all_places(void)
{
    int last = find_last();
    cpu_set_t *all = last >= 0 ? CPU_ALLOC((size_t)last + 1) : NULL;
    size_t size = CPU_ALLOC_SIZE((size_t)last + 1);

    if (!all)
        return;
    CPU_ZERO_S(size, all);
    for (int p = 0; p < omp_get_num_places(); p++) {
        int n, *ids = get_processors(p, &n);

        for (int i = 0; ids && i < n; i++)
            CPU_SET_S((size_t)ids[i], size, all);
        mem_free(ids);
    }
    (void)sched_setaffinity(0, size, all);
    CPU_FREE(all);
}

void
omp_places_leave(char **argv)
{
    char path[PATH_MAX];
    bool any = false;
    ssize_t n;

    if (omp_get_proc_bind() == 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        any |= getenv(variables[i]) != NULL;
        (void)unsetenv(variables[i]);
    }
    if (!any) /* a restart would change nothing */
        return;
    use_all_places();
    /* Use the path: the process is named after it. */
    n = readlink("/proc/self/exe", path, sizeof path - 1);
    if (n <= 0)
        return;
    path[n] = '\0';
    execv(path, argv);
}
