/* SPDX-License-Identifier: Apache-2.0 */
/* Limits of control groups, read from made-up roots, and those of this
 * process. */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/cgroup.h"
#include "base/os/machine.h"
#include "made_up_root.h"
#include "tap.h"

#include <math.h>
#include <sched.h>
#include <unistd.h>

#define MIB (1024 * 1024)

static void
nothing_is_no_limit(void)
{
    struct cgroup_limits l;

    start_over();
    cgroup_read(root, &l);
    ok(isinf(l.cpus) && l.memory == UINT64_MAX && l.available == UINT64_MAX,
       "without /proc there is no limit");
    put("/proc/self", "cgroup", "0::/\n");
    put("/proc/self", "mountinfo",
        "31 22 0:28 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n");
    cgroup_read(root, &l);
    ok(isinf(l.cpus) && l.memory == UINT64_MAX, "the root group has none");
    put("/sys/fs/cgroup", "cpu.max", "max 100000\n");
    put("/sys/fs/cgroup", "memory.max", "max\n");
    cgroup_read(root, &l);
    ok(isinf(l.cpus) && l.memory == UINT64_MAX, "\"max\" is none");
}

static void
smallest_on_the_way_up_counts(void)
{
    struct cgroup_limits l;

    start_over();
    put("/proc/self", "cgroup", "0::/system.slice/job/step\n");
    put("/proc/self", "mountinfo",
        "22 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n"
        "31 22 0:28 / /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n");
    put("/sys/fs/cgroup/system.slice", "cpu.max", "250000 100000\n");
    put("/sys/fs/cgroup/system.slice/job", "cpu.max", "max 100000\n");
    put("/sys/fs/cgroup/system.slice/job/step", "cpu.max", "800000 100000\n");
    put("/sys/fs/cgroup/system.slice", "memory.max", "1073741824\n");
    put("/sys/fs/cgroup/system.slice", "memory.current", "1000000000\n");
    put("/sys/fs/cgroup/system.slice", "memory.stat",
        "anon 7\nactive_file 70000000\ninactive_file 30000000\n");
    put("/sys/fs/cgroup/system.slice/job", "memory.max", "536870912\n");
    put("/sys/fs/cgroup/system.slice/job", "memory.current", "1048576\n");
    cgroup_read(root, &l);
    ok(l.cpus == 2.5, "processors: of the group two above");
    is_int(l.memory, 512 * MIB, "memory: of the group above");
    is_int(l.available, 1073741824 - 900000000,
           "what is left is less in another one, cached files not counted");
    put("/sys/fs/cgroup/system.slice", "memory.swap.max", "500\n");
    put("/sys/fs/cgroup/system.slice", "memory.swap.current", "200\n");
    cgroup_read(root, &l);
    is_int(l.with_swap, l.available + 300, "the swap that is left");
    put("/sys/fs/cgroup/system.slice/job", "memory.high", "max\n");
    put("/sys/fs/cgroup/system.slice/job/step", "memory.high", "4194304\n");
    cgroup_read(root, &l);
    ok(l.memory == 4 * MIB && l.available == 4 * MIB,
       "the limit above which the kernel throttles counts, too");
    put("/sys/fs/cgroup/system.slice/job", "memory.events", "oom_kill 5\n");
    put("/sys/fs/cgroup/system.slice/job/step", "memory.events",
        "oom 3\noom_kill 2\n");
    cgroup_read(root, &l);
    is_int(l.n_kills, 2, "only the kills in its own group count");
}

static void
containers_see_a_part(void)
{
    struct cgroup_limits l;

    start_over();
    put("/proc/self", "cgroup", "0::/docker/abc/init\n");
    put("/proc/self", "mountinfo",
        "31 22 0:28 /docker/abc /sys/fs/my\\040cgroup rw - cgroup2 c rw\n");
    put("/sys/fs/my cgroup", "cpu.max", "150000 100000\n");
    put("/sys/fs/my cgroup/init", "cpu.max", "50000 100000\n");
    cgroup_read(root, &l);
    ok(l.cpus == 0.5, "a mount that begins at the container's group");
    put("/proc/self", "cgroup", "0::/../elsewhere\n");
    cgroup_read(root, &l);
    ok(l.cpus == 1.5, "a group outside of the mount: that of the mount");
    put("/proc/self", "cgroup", "0::/docker/abcdef\n");
    cgroup_read(root, &l);
    ok(l.cpus == 1.5, "so is one whose name only begins alike");
}

static void
version_1_has_a_tree_for_each_controller(void)
{
    struct cgroup_limits l;

    start_over();
    put("/proc/self", "cgroup",
        "9:name=systemd:/\n4:memory:/slurm/job_7\n1:cpu,cpuacct:/slurm\n"
        "0::/\n");
    put("/proc/self", "mountinfo",
        "32 31 0:29 / /sys/cpu rw - cgroup cgroup rw,cpu,cpuacct\n"
        "35 31 0:32 / /sys/memory rw - cgroup cgroup rw,memory\n"
        "40 31 0:37 / /sys/systemd rw - cgroup cgroup rw,name=systemd\n"
        "41 31 0:38 / /sys/unified rw - cgroup2 cgroup2 rw\n");
    put("/sys/cpu", "cpu.cfs_quota_us", "-1\n");
    put("/sys/cpu", "cpu.cfs_period_us", "100000\n");
    put("/sys/cpu/slurm", "cpu.cfs_quota_us", "300000\n");
    put("/sys/cpu/slurm", "cpu.cfs_period_us", "50000\n");
    put("/sys/memory", "memory.limit_in_bytes", "9223372036854771712\n");
    put("/sys/memory/slurm/job_7", "memory.limit_in_bytes", "2097152\n");
    put("/sys/memory/slurm/job_7", "memory.usage_in_bytes", "3145728\n");
    put("/sys/memory/slurm/job_7", "memory.stat",
        "inactive_file 0\ntotal_inactive_file 2097152\n");
    cgroup_read(root, &l);
    ok(l.cpus == 6, "processors");
    is_int(l.memory, 2 * MIB, "memory");
    is_int(l.available, MIB, "what is left of it");
    put("/sys/memory/slurm/job_7", "memory.memsw.limit_in_bytes", "4194304\n");
    put("/sys/memory/slurm/job_7", "memory.memsw.usage_in_bytes", "3145728\n");
    cgroup_read(root, &l);
    is_int(l.with_swap, 3 * MIB, "and with the swap");
    put("/sys/memory/slurm/job_7", "memory.stat", "total_inactive_file 0\n");
    cgroup_read(root, &l);
    is_int(l.available, 0, "never less than nothing");
}

static void
nonsense_is_no_limit(void)
{
    static const char *const mounts[] = {
        "",
        "\n\n",
        "31 22 0:28\n",
        "31 22 0:28 / - cgroup2 cgroup2 rw\n",
        " - cgroup2 \n",
        "31 22 0:28 / /sys rw - cgroup\n",
        "31 22 0:28 / /sys rw - cgroup2 cgroup2 rw\n",
    };
    static const char *const groups[] = {"",    ":",          "::\n",
                                         "0::", "0\n0::/a\n", "1:cpu\n"};
    struct cgroup_limits l;
    bool good = true;

    start_over();
    put("/sys", "cpu.max", "x 100000");
    put("/sys", "memory.max", "-5");
    put("/sys/a", "cpu.max", "100000");
    put("/sys/a", "memory.max", "");
    for (size_t i = 0; i < ARRAY_LEN(mounts); i++)
        for (size_t k = 0; k < ARRAY_LEN(groups); k++) {
            put("/proc/self", "mountinfo", mounts[i]);
            put("/proc/self", "cgroup", groups[k]);
            cgroup_read(root, &l);
            good &= isinf(l.cpus) && l.memory == UINT64_MAX;
        }
    ok(good, "what cannot be understood is no limit");
}

/* The real ones. */
static void
this_machine(void)
{
    struct machine_memory m = {0};
    struct err err = ERR_INIT;
    unsigned before = machine_count_cpus();
    cpu_set_t all, one;

    ok(before >= 1, "%u processors", before);
    is_int(machine_get_memory(&m, &err), 0, "memory is known");
    ok(m.total > 0 && m.available > 0 && m.available <= m.total,
       "%llu of %llu bytes are left", (unsigned long long)m.available,
       (unsigned long long)m.total);
    if (sched_getaffinity(0, sizeof all, &all) != 0) {
        skip("more processors than this test can count");
        return;
    }
    CPU_ZERO(&one);
    for (size_t i = 0; i < CPU_SETSIZE && CPU_COUNT(&one) == 0; i++)
        if (CPU_ISSET(i, &all))
            CPU_SET(i, &one);
    ok(sched_setaffinity(0, sizeof one, &one) == 0 && machine_count_cpus() == 1,
       "bound to one processor it has one");
    ok(machine_is_whole() == (sysconf(_SC_NPROCESSORS_ONLN) == 1),
       "which is all only where there is one");
    (void)sched_setaffinity(0, sizeof all, &all);
}

int
main(void)
{
    if (!mkdtemp(root))
        return 1;
    nothing_is_no_limit();
    smallest_on_the_way_up_counts();
    containers_see_a_part();
    version_1_has_a_tree_for_each_controller();
    nonsense_is_no_limit();
    this_machine();
    fs_remove(root, NULL);
    return done();
}
