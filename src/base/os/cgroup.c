/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/cgroup.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"

#include <limits.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define MAX_TEXT ((size_t)4 << 20) /* fits mountinfo with many containers */

/* Names of the files with the limits, which differ between the versions. */
struct names {
    const char *quota; /* "QUOTA PERIOD", or QUOTA and the next file */
    const char *period;
    const char *memory, *used, *reclaimable[3];
    const char *throttle; /* a limit above which processes are slowed down */
    const char *swap, *swap_used; /* in version 1 these include the memory */
    const char *events;
};
static const struct names v1 = {"cpu.cfs_quota_us",
                                "cpu.cfs_period_us",
                                "memory.limit_in_bytes",
                                "memory.usage_in_bytes",
                                {"total_inactive_file", "total_active_file"},
                                NULL,
                                "memory.memsw.limit_in_bytes",
                                "memory.memsw.usage_in_bytes",
                                "memory.oom_control"};
static const struct names v2 = {
    "cpu.max",
    NULL,
    "memory.max",
    "memory.current",
    {"inactive_file", "active_file", "slab_reclaimable"},
    "memory.high",
    "memory.swap.max",
    "memory.swap.current",
    "memory.events"};

/* ---- files --------------------------------------------------------------- */

/* The text of ROOT/DIR/NAME, or NULL; free with mem_free. */
static char *
read_text(const char *root, const char *dir, const char *name)
{
    struct buf text = BUF_INIT(MAX_TEXT);
    char *path = mem_printf("%s%s/%s", root, dir, name), *result = NULL;
    size_t n;

    if (path && fs_read(path, &text, NULL) == 0)
        result = buf_take(&text, &n);
    buf_release(&text);
    mem_free(path);
    return result;
}

/* The number at the beginning of a text; `none` for other text ("max") or a
 * negative number (-1: no limit in version 1). */
static double
to_number(const char *text, double none)
{
    char *end;
    double v;

    if (!text)
        return none;
    v = strtod(text, &end);
    return end == text || !(v >= 0) ? none : v;
}

static double
read_number(const char *root, const char *dir, const char *name, double none)
{
    char *text = read_text(root, dir, name);
    double v = to_number(text, none);

    mem_free(text);
    return v;
}

/* ---- one group ----------------------------------------------------------- */

static void
read_cpus(const char *root, const char *dir, const struct names *f,
          struct cgroup_limits *to)
{
    char *text = read_text(root, dir, f->quota);
    double quota = to_number(text, INFINITY), period = 0;
    const char *space = text ? strchr(text, ' ') : NULL;

    if (f->period)
        period = read_number(root, dir, f->period, 0);
    else if (space)
        period = to_number(space + 1, 0);
    if (quota > 0 && period > 0)
        to->cpus = fmin(to->cpus, quota / period);
    mem_free(text);
}

/* The value of a line "KEY VALUE" of a file like memory.stat. */
static double
read_stat(const char *root, const char *dir, const char *name, const char *key)
{
    char *text = read_text(root, dir, name);
    size_t n = strlen(key);
    double v = 0;

    for (const char *p = text; p;
         p = strchr(p, '\n') ? strchr(p, '\n') + 1 : NULL)
        if (strncmp(p, key, n) == 0 && p[n] == ' ')
            v = to_number(p + n + 1, 0);
    mem_free(text);
    return v;
}

static uint64_t
to_bytes(double v)
{
    return v < 0 ? 0 : v < 0x1p63 ? (uint64_t)v : UINT64_MAX;
}

/* Cached files count as used, but the kernel reclaims their memory when
 * needed. */
static void
read_memory(const char *root, const char *dir, const struct names *f,
            struct cgroup_limits *to)
{
    double limit = read_number(root, dir, f->memory, INFINITY), used;
    double cached = 0, with_swap;
    uint64_t left;

    if (f->throttle)
        limit = fmin(limit, read_number(root, dir, f->throttle, INFINITY));
    if (limit >= 0x1p62) /* version 1: a huge number means no limit */
        return;
    for (size_t i = 0; i < ARRAY_LEN(f->reclaimable) && f->reclaimable[i]; i++)
        cached += read_stat(root, dir, "memory.stat", f->reclaimable[i]);
    used = read_number(root, dir, f->used, 0) - cached;
    left = to_bytes(limit - fmax(used, 0));
    if (to_bytes(limit) < to->memory)
        to->memory = to_bytes(limit);
    if (left < to->available)
        to->available = left;
    with_swap = read_number(root, dir, f->swap, INFINITY) -
                read_number(root, dir, f->swap_used, 0) +
                (f == &v1 ? cached : (double)left);
    if (to_bytes(with_swap) < to->with_swap)
        to->with_swap = to_bytes(with_swap);
}

/* Reads the group PATH below the mount point, and all groups above it. */
static void
read_way_up(const char *root, const char *mount, const char *path,
            const struct names *f, struct cgroup_limits *to)
{
    char *dir = mem_printf("%s%s", mount, strcmp(path, "/") != 0 ? path : "");
    size_t top = strlen(mount);

    if (dir)
        to->n_kills += to_bytes(read_stat(root, dir, f->events, "oom_kill"));
    while (dir) {
        char *slash = strrchr(dir, '/');

        read_cpus(root, dir, f, to);
        read_memory(root, dir, f, to);
        if (!slash || strlen(dir) <= top)
            break;
        *slash = '\0';
    }
    mem_free(dir);
}

/* ---- which groups -------------------------------------------------------- */

static bool
has_item(const char *list, const char *item)
{
    size_t n = strlen(item);

    for (const char *p = list; p;
         p = strchr(p, ',') ? strchr(p, ',') + 1 : NULL)
        if (strncmp(p, item, n) == 0 && (!p[n] || p[n] == ','))
            return true;
    return false;
}

/* Finds the group of a controller in /proc/self/cgroup, whose lines are
 * "ID:CONTROLLERS:PATH"; controller "" is version 2.  False: no such group. */
static bool
find_group(const char *groups, const char *controller, char *path, size_t cap)
{
    for (const char *p = groups; p && *p;) {
        size_t n = strcspn(p, "\n");
        char line[PATH_MAX + 256], *list, *group;

        if (str_printf(line, sizeof line, "%.*s", (int)n, p) &&
            (list = strchr(line, ':')) && (group = strchr(list + 1, ':'))) {
            *group++ = '\0';
            if (*controller ? has_item(list + 1, controller) : !list[1])
                return str_printf(path, cap, "%s", group);
        }
        p += n + (p[n] == '\n');
    }
    return false;
}

/* Decodes \OOO, which mountinfo has for spaces and similar characters. */
static void
unescape(char *s)
{
    char *to = s;

    for (; *s; to++) {
        if (s[0] == '\\' && s[1] >= '0' && s[1] <= '3' && s[2] >= '0' &&
            s[2] <= '7' && s[3] >= '0' && s[3] <= '7') {
            *to = (char)((s[1] - '0') * 64 + (s[2] - '0') * 8 + (s[3] - '0'));
            s += 4;
        } else {
            *to = *s++;
        }
    }
    *to = '\0';
}

/* Returns the part of the path below `top`, because a mount may show only a
 * part of the hierarchy. A group outside of `top`, which is how a container
 * sees its own, is taken as the mount's root. */
static const char *
below(const char *top, const char *path)
{
    size_t n = strcmp(top, "/") == 0 ? 0 : strlen(top);

    if (strncmp(path, top, n) != 0 || (path[n] && path[n] != '/') ||
        strstr(path, "/.."))
        return "";
    return path + n;
}

/* "ID PARENT DEVICE ROOT MOUNT-POINT OPTIONS ... - TYPE SOURCE OPTIONS" */
static void
read_mount(const char *root, const char *groups, char *line,
           struct cgroup_limits *to)
{
    static const char *const controllers[] = {"cpu", "memory"};
    char *word[5], *rest = strstr(line, " - "), *save = NULL, *options;
    char path[PATH_MAX];
    bool is_v2;

    if (!rest)
        return;
    *rest = '\0';
    rest += 3;
    is_v2 = strncmp(rest, "cgroup2 ", 8) == 0;
    if (!is_v2 && strncmp(rest, "cgroup ", 7) != 0)
        return;
    for (int i = 0; i < 5; i++)
        if (!(word[i] = strtok_r(i == 0 ? line : NULL, " ", &save)))
            return;
    unescape(word[3]);
    unescape(word[4]);
    if (is_v2) {
        if (find_group(groups, "", path, sizeof path))
            read_way_up(root, word[4], below(word[3], path), &v2, to);
        return;
    }
    options = strrchr(rest, ' ');
    for (size_t i = 0; options && i < ARRAY_LEN(controllers); i++)
        if (has_item(options + 1, controllers[i]) &&
            find_group(groups, controllers[i], path, sizeof path))
            read_way_up(root, word[4], below(word[3], path), &v1, to);
}

void
cgroup_read(const char *root, struct cgroup_limits *to)
{
    char *groups = read_text(root, "/proc/self", "cgroup");
    char *mounts = read_text(root, "/proc/self", "mountinfo");

    *to =
        (struct cgroup_limits){INFINITY, UINT64_MAX, UINT64_MAX, UINT64_MAX, 0};
    for (char *p = mounts, *next; groups && p; p = next) {
        next = strchr(p, '\n');
        if (next)
            *next++ = '\0';
        read_mount(root, groups, p, to);
    }
    mem_free(groups);
    mem_free(mounts);
}
