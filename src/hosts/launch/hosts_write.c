/* SPDX-License-Identifier: Apache-2.0 */
/* Writes hosts so that a job reads them back.  Names and paths need no escapes.
 */
#include "hosts/launch/hosts.h"

#include "base/buf.h"
#include "hosts/launch/slurm.h"

#include <string.h>

/* Writes a host as a line of a host file. */
static void
write_line(const struct host *host, struct buf *to)
{
    buf_addf(to, "\"%s", host->name);
    if (!host->is_bare)
        buf_addf(to, " slots=%u max_slots=%u", host->slots - host->cpu_workers,
                 host->max_slots - host->cpu_workers);
    else if (strcmp(host->name, HOST_SLURM) == 0)
        buf_adds(to, " "); /* the word alone would mean the allocation */
    if (host->cpu_workers > 0)
        buf_addf(to, " cpu_workers=%u", host->cpu_workers);
    if (host->max_batch > 0)
        buf_addf(to, " max_batch=%u", host->max_batch);
    if (host->gpu_groups)
        buf_addf(to, " gpu_groups=%s", host->gpu_groups);
    if (host->device)
        buf_addf(to, " device=%s", host->device);
    if (host->dir)
        buf_addf(to, " dir='%s'", host->dir);
    if (host->python)
        buf_addf(to, " python='%s'", host->python);
    buf_adds(to, "\"");
}

static void
write_host(const struct host *host, struct buf *to)
{
    if (host->is_bare || host->cpu_workers > 0 || host->max_batch > 0 ||
        host->gpu_groups || host->device || host->dir || host->python)
        write_line(host, to);
    else if (host->max_slots > host->slots)
        buf_addf(to, "{\"host\": \"%s\", \"slots\": %u, \"max_slots\": %u}",
                 host->name, host->slots, host->max_slots);
    else
        buf_addf(to, "\"%s:%u\"", host->name, host->slots);
}

void
hosts_write(const struct hosts *h, struct buf *to)
{
    buf_adds(to, "[");
    for (size_t i = 0; i < h->n; i++) {
        buf_adds(to, i ? ", " : "");
        write_host(&h->v[i], to);
    }
    buf_adds(to, "]");
}
