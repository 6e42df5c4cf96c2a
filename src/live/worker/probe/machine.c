/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a machine and its load, from /proc. */
#include "base/os/machine.h"
#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/prepared.h"
#include "live/worker/probe/probe_impl.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>

/* Processor features by which oneDNN chooses its code; only these are reported,
 * in this order. */
static const char *const features[] = {
    "sse4_2",      "avx",      "avx2",        "fma",      "f16c",
    "avx512f",     "avx_vnni", "avx512_vnni", "avx512bw", "avx512_bf16",
    "avx512_fp16", "amx_tile", "amx_bf16",    "amx_int8", "asimd",
    "asimddp",     "bf16",     "i8mm",        "sve",      "sve2",
};

/* The value of the first line "KEY : VALUE" of a text in /proc. */
static bool
find_value(const struct buf *text, const char *key, char *to, size_t cap)
{
    size_t n = strlen(key);
    const char *p = text->data, *colon;

    for (; p && *p; p = strchr(p, '\n') ? strchr(p, '\n') + 1 : NULL) {
        if (strncmp(p, key, n) != 0 || !strchr(" \t:", p[n]))
            continue;
        colon = strchr(p, ':');
        if (!colon)
            return false;
        colon += 1 + strspn(colon + 1, " \t");
        snprintf(to, cap, "%.*s", (int)strcspn(colon, "\n"), colon);
        return true;
    }
    return false;
}

static bool
has_word(const char *text, const char *word)
{
    size_t n = strlen(word);

    for (const char *p = text; (p = strstr(p, word)); p += n)
        if ((p == text || p[-1] == ' ') && (p[n] == ' ' || !p[n]))
            return true;
    return false;
}

static void
print_processor(void)
{
    struct buf text = BUF_INIT((size_t)16 << 20);
    char value[8192], have[512] = "";

    if (fs_read("/proc/cpuinfo", &text, NULL) != 0)
        goto out;
    if (find_value(&text, "model name", value, sizeof value) ||
        find_value(&text, "CPU part", value, sizeof value))
        probe_print("cpu_model", "%.120s", value);
    if (!find_value(&text, "flags", value, sizeof value) &&
        !find_value(&text, "Features", value, sizeof value))
        goto out;
    for (size_t i = 0; i < ARRAY_LEN(features); i++)
        if (has_word(value, features[i])) {
            size_t n = strlen(have);

            snprintf(have + n, sizeof have - n, "%s%s", n ? " " : "",
                     features[i]);
        }
    probe_print("cpu_features", "%s", have);
out:
    buf_release(&text);
}

static void
print_memory(void)
{
    struct machine_memory m;

    if (machine_get_memory(&m, NULL) != 0)
        return;
    probe_print("memory_total", "%" PRIu64, m.total);
    probe_print("memory_available", "%" PRIu64, m.available);
}

/* For a folder that does not exist yet, reports the space of the nearest
 * existing folder above it. */
static void
print_space(const char *key, const char *path)
{
    char *dir = mem_strdup(path);
    uint64_t n;

    while (dir && !fs_exists(dir)) {
        char *slash = strrchr(dir, '/');

        if (!slash || slash == dir)
            break;
        *slash = '\0';
    }
    if (dir && fs_space(dir, &n, NULL) == 0)
        probe_print(key, "%llu", (unsigned long long)n);
    mem_free(dir);
}

/* Hosts that report the same number are one machine. */
static void
print_machine_id(void)
{
    struct buf text = BUF_INIT(4096);

    if (fs_read("/proc/sys/kernel/random/boot_id", &text, NULL) == 0)
        probe_print("machine", "%.*s", (int)strcspn(text.data, "\n"),
                    text.data);
    buf_release(&text);
}

void
probe_machine(const struct join *j)
{
    struct utsname name;
    char *cache;
    double load;

    probe_print("version", "%s", join_version());
    if (uname(&name) == 0)
        probe_print("kernel", "%s %s %s", name.sysname, name.release,
                    name.machine);
    print_machine_id();
    print_processor();
    probe_print("cpus", "%u", machine_count_cpus());
    print_memory();
    if (machine_is_whole() && getloadavg(&load, 1) == 1)
        probe_print("load", "%.2f", load);
    print_space("disk_here", ".");
    if (j->data_dir)
        print_space("disk_data", j->data_dir);
    cache = prepared_folder(NULL);
    if (cache)
        print_space("disk_cache", cache);
    mem_free(cache);
}
