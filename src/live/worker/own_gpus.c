/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/own_gpus.h"

#include "base/err.h"
#include "base/os/gpus.h"
#include "net/wire/join.h"

#include <stdio.h>
#include <unistd.h>

int
worker_choose_gpus(const struct join *j, struct err *err)
{
    char name[GPUS_CAP_NAME];
    struct gpus g;

    gpus_find("", &g);
    if (gpus_set_groups(&g, j->gpu_groups, err) != 0)
        return -1;
    if (g.n > 0)
        dprintf(STDOUT_FILENO, JOIN_GPU "%zu %s\n", g.n,
                j->hides_gpus ? GPUS_NONE : gpus_name(&g, j->local_rank, name));
    if (j->hides_gpus)
        return gpus_hide(&g) == 0 ? 0 : err_nomem(err);
    return gpus_take(&g, j->local_rank) == 0 ? 0 : err_nomem(err);
}
