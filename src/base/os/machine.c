/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/machine.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/os/cgroup.h"
#include "base/str.h"

#include <errno.h>
#include <math.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MAX_CPUS ((size_t)1 << 20) /* more than any kernel can have */

/* Processors in the affinity mask, or 0.  The kernel rejects a mask that is
 * smaller than its own. */
static unsigned
count_allowed(void)
{
    unsigned n = 0;

    for (size_t most = CPU_SETSIZE; n == 0 && most <= MAX_CPUS; most *= 2) {
        cpu_set_t *set = CPU_ALLOC(most);
        size_t size = CPU_ALLOC_SIZE(most);

        if (!set)
            break;
        if (sched_getaffinity(0, size, set) == 0)
            n = (unsigned)CPU_COUNT_S(size, set);
        else if (errno != EINVAL)
            most = MAX_CPUS;
        CPU_FREE(set);
    }
    return n;
}

static unsigned
count_online(void)
{
    long n = sysconf(_SC_NPROCESSORS_ONLN);

    return n > 0 ? (unsigned)n : 1;
}

unsigned
machine_count_cpus(void)
{
    struct cgroup_limits limits;
    unsigned n = count_allowed();

    if (n == 0)
        n = count_online();
    cgroup_read("", &limits);
    if (limits.cpus < n)
        n = (unsigned)ceil(limits.cpus);
    return n > 0 ? n : 1;
}

bool
machine_is_whole(void)
{
    return machine_count_cpus() >= count_online();
}

/* "KEY:   16384 kB" */
static uint64_t
find_kib(const struct buf *text, const char *key)
{
    const char *at = text->data ? strstr(text->data, key) : NULL;

    return at ? strtoull(at + strlen(key), NULL, 10) * 1024 : 0;
}

static uint64_t
smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

int
machine_get_memory(struct machine_memory *to, struct err *err)
{
    struct buf text = BUF_INIT((size_t)1 << 20);
    struct cgroup_limits limits;
    int r = fs_read("/proc/meminfo", &text, err);

    if (r == 0) {
        cgroup_read("", &limits);
        to->total = smaller(find_kib(&text, "MemTotal:"), limits.memory);
        to->available =
            smaller(find_kib(&text, "MemAvailable:"), limits.available);
        to->with_swap = smaller(to->available + find_kib(&text, "SwapFree:"),
                                limits.with_swap);
    }
    buf_release(&text);
    return r;
}

void
machine_name_network(char to[MACHINE_CAP_NETWORK])
{
    struct buf boot = BUF_INIT(64);
    char net[32] = "";

    *to = '\0';
    if (fs_read("/proc/sys/kernel/random/boot_id", &boot, NULL) == 0 &&
        boot.len > 0 && readlink("/proc/self/ns/net", net, sizeof net - 1) > 0)
        (void)str_printf(to, MACHINE_CAP_NETWORK, "%.36s %s", boot.data, net);
    buf_release(&boot);
}
