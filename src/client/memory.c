/* SPDX-License-Identifier: Apache-2.0 */
/* The vectors that a program shares with its run. */
#include "client/client_impl.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

struct mapped_sums {
    struct mapped_sums *older;
    struct region region;
    bool is_outdated, is_shed;
};

static int32_t
map(const struct ebsp_run *run, struct region *to, int fd, int prot)
{
    struct stat st;
    void *p;

    if (fstat(fd, &st) != 0 ||
        (uint64_t)st.st_size < run->n_floats * sizeof(float))
        return client_fail("no shared memory has come; see \"ulimit -n\"");
    p = mmap(NULL, (size_t)st.st_size, prot, MAP_SHARED, fd, 0);
    if (p == MAP_FAILED)
        return client_fail("shared memory: %s", strerror(errno));
    to->base = p;
    to->n_bytes = (size_t)st.st_size;
    return EBSP_OK;
}

static void
unmap(const struct region *r)
{
    if (r->base)
        munmap(r->base, r->n_bytes);
}

static size_t
count_narrow(const struct ebsp_run *run)
{
    return run->narrow_offset[run->start.n_tensors];
}

int32_t
client_map_memory(struct ebsp_run *run, const int *fds)
{
    for (int i = 0; i < PACKET_FD_DEALS; i++)
        if (map(run, &run->region[i], fds[i],
                i == PACKET_FD_PUSH ? PROT_READ | PROT_WRITE : PROT_READ))
            return EBSP_FAILED;
    if (!run->start.lockstep ||
        count_narrow(run) == run->n_floats * sizeof(float))
        return EBSP_OK;
    return map(run, &run->narrow, fds[PACKET_FD_PUSH], PROT_READ | PROT_WRITE);
}

void
client_unmap_memory(struct ebsp_run *run)
{
    for (int i = 0; i < PACKET_FD_DEALS; i++)
        unmap(&run->region[i]);
    unmap(&run->narrow);
    while (run->sums) {
        struct mapped_sums *s = run->sums;

        run->sums = s->older;
        unmap(&s->region);
        free(s);
    }
}

int32_t
client_map_sums(struct ebsp_run *run, int fd)
{
    struct mapped_sums *s = calloc(1, sizeof *s);

    if (!s)
        return client_fail("out of memory");
    s->older = run->sums;
    run->sums = s;
    return map(run, &s->region, fd, PROT_READ);
}

const float *
client_find_sum(const struct ebsp_run *run, uint32_t region, uint64_t offset)
{
    const struct region *r = NULL;

    if (region < PACKET_FD_DEALS)
        r = &run->region[region];
    else if (region == PACKET_REGION_SUMS && run->sums && !run->sums->is_shed)
        r = &run->sums->region;
    if (!r || !r->base || offset > r->n_bytes - run->n_floats * sizeof(float))
        return NULL;
    return (const void *)(r->base + offset);
}

static void
outdate(struct mapped_sums *newest)
{
    for (struct mapped_sums *s = newest; s && !s->is_outdated; s = s->older)
        s->is_outdated = true;
}

void
client_outdate_sums(struct ebsp_run *run)
{
    if (run->sums)
        outdate(run->sums->older);
}

/* Zeros take the place of the memory.  So no address ever stands for two sums,
 * and an array that a script has kept for too long does not crash it. */
static void
shed_sums(struct ebsp_run *run)
{
    for (struct mapped_sums *s = run->sums; s && !s->is_shed; s = s->older) {
        s->is_shed = s->is_outdated;
        if (!s->is_shed || !s->region.base)
            continue;
        s->region.base = mmap(s->region.base, s->region.n_bytes, PROT_READ,
                              MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (s->region.base == MAP_FAILED)
            s->region.base = NULL; /* the address may be free for others now */
    }
}

/* Floats have touched more pages of the push than a narrow one needs. */
static void
shed_push(const struct ebsp_run *run)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t used = (count_narrow(run) + page - 1) / page * page;

    if (used < run->narrow.n_bytes)
        (void)madvise(run->narrow.base + used, run->narrow.n_bytes - used,
                      MADV_REMOVE);
}

void
client_shed_memory(struct ebsp_run *run, const struct ebsp_collective *c)
{
    if (c && c->kind == EBSP_COLLECT_ENTER)
        outdate(run->sums);
    shed_sums(run);
    if (!c || !c->present)
        return;
    if ((c->flags & EBSP_COLLECT_NARROW) && !run->was_narrow)
        shed_push(run);
    run->was_narrow = c->flags & EBSP_COLLECT_NARROW;
}
