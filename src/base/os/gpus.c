/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/gpus.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "base/str.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CUDA "CUDA_VISIBLE_DEVICES"
#define HIP  "HIP_VISIBLE_DEVICES"
#define ROCR "ROCR_VISIBLE_DEVICES"
#define ZE   "ZE_AFFINITY_MASK"

#define MAX_TEXT ((size_t)1 << 16)
#define SHOWN    12 /* bytes of an entry: enough for the beginning of a UUID */

/* ---- lists such as "0,2" ------------------------------------------------- */

/* A list ends before an entry that names no GPU.  Users hide all GPUs with ""
 * or "-1", and Slurm does so with "NoDevFiles". */
static size_t
count_entries(const char *list)
{
    size_t n = 0;

    while (*list && *list != ',' && *list != '-' &&
           strcmp(list, "NoDevFiles") != 0) {
        list += strcspn(list, ",");
        list += *list == ',';
        n++;
    }
    return n;
}

/* Finds entry k of a list; k wraps around. */
static const char *
find_entry(const char *list, size_t k, size_t *len)
{
    size_t n = count_entries(list);

    for (k = n ? k % n : 0; k > 0; k--)
        list += strcspn(list, ",") + 1;
    list += strspn(list, " ");
    *len = strcspn(list, ",");
    return list;
}

/* Joins the entries of a group, each cut to `longest` bytes. */
static const char *
join_entries(const char *list, const struct gpu_group *group,
             const char *between, size_t longest, char *to, size_t cap)
{
    *to = '\0';
    for (size_t i = 0; i < group->n; i++) {
        size_t len, at = strlen(to);
        const char *entry = find_entry(list, group->position[i], &len);

        (void)str_printf(to + at, cap - at, "%s%.*s", i ? between : "",
                         (int)(len < longest ? len : longest), entry);
    }
    return to;
}

static void
add_index(struct gpus *g, size_t index)
{
    size_t n = strlen(g->list);

    if (index < GPUS_MAX)
        (void)str_printf(g->list + n, sizeof g->list - n, "%s%zu", n ? "," : "",
                         index);
}

/* ---- the devices of each vendor ------------------------------------------ */

static void
find_files(const char *root, const char *pattern, glob_t *found)
{
    char path[PATH_MAX];

    *found = (glob_t){0};
    if (str_printf(path, sizeof path, "%s%s", root, pattern))
        (void)glob(path, 0, NULL, found);
}

/* A container or a control group may forbid a device that /sys shows.  The
 * vendors' libraries then leave it out when they number the GPUs. */
static bool
may_use(const char *root, unsigned long render_node)
{
    char path[PATH_MAX];

    return str_printf(path, sizeof path, "%s/dev/dri/renderD%lu", root,
                      render_node) &&
           access(path, R_OK | W_OK) == 0;
}

/* Returns the number behind `key` in a text, or 0. */
static unsigned long
find_number(const char *text, const char *key)
{
    const char *at = text ? strstr(text, key) : NULL;

    return at ? strtoul(at + strlen(key), NULL, 10) : 0;
}

static bool
has_file(const char *root, const char *name)
{
    char path[PATH_MAX];

    return str_printf(path, sizeof path, "%s%s", root, name) && fs_exists(path);
}

/* A container may show device files that its control group forbids.  access()
 * asks that group as open() does, but wakes no GPU.  On a Jetson the display
 * may have such a file, too. */
static void
list_nvidia(const char *root, struct gpus *to)
{
    glob_t found;

    if (has_file(root, "/etc/nv_tegra_release"))
        return;
    find_files(root, "/dev/nvidia[0-9]*", &found);
    for (size_t i = 0, n = 0; i < found.gl_pathc; i++)
        if (access(found.gl_pathv[i], R_OK | W_OK) == 0)
            add_index(to, n++);
    globfree(&found);
}

static bool
find_smi_in(const char *root, const char *folders, char path[PATH_MAX])
{
    while (folders && *folders) {
        int len = (int)strcspn(folders, ":");

        if (*folders == '/' &&
            str_printf(path, PATH_MAX, "%s%.*s/nvidia-smi", root, len,
                       folders) &&
            access(path, X_OK) == 0)
            return true;
        folders += len + (folders[len] == ':');
    }
    return false;
}

/* Docker under WSL mounts the program in another place than WSL itself. */
static bool
find_smi(const char *root, char path[PATH_MAX])
{
    return find_smi_in(root, "/usr/lib/wsl/lib", path) ||
           ((has_file(root, "/dev/dxg") ||
             has_file(root, "/proc/driver/nvidia")) &&
            find_smi_in(root, getenv("PATH"), path));
}

/* WSL has one device file for all GPUs, and a server may have none before its
 * first CUDA program.  NVIDIA's driver brings a program that prints a line
 * "GPU 0: ..." for each. */
static void
list_by_smi(const char *root, struct gpus *to)
{
    struct buf text = BUF_INIT(MAX_TEXT);
    char path[PATH_MAX];
    size_t n = 0;

    if (find_smi(root, path))
        (void)subprocess_read((const char *[]){path, "-L", NULL}, &text);
    for (char *rest = text.data; rest;)
        if (strncmp(strsep(&rest, "\n"), "GPU ", 4) == 0)
            add_index(to, n++);
    buf_release(&text);
}

/* AMD's driver lists processors and GPUs as nodes.  Only GPUs with the
 * architecture of the largest one count, which leaves out the small GPU inside
 * a processor that has a graphics card beside it. */
static void
list_amd(const char *root, struct gpus *to)
{
    unsigned long architecture[GPUS_MAX], wanted = 0, largest = 0;
    struct buf text = BUF_INIT(MAX_TEXT);
    char path[PATH_MAX];
    size_t n = 0;

    for (int node = 0; n < GPUS_MAX; node++) {
        unsigned long size;

        if (!str_printf(path, sizeof path,
                        "%s/sys/class/kfd/kfd/topology/nodes/%d/properties",
                        root, node) ||
            !fs_exists(path))
            break;
        buf_clear(&text);
        if (fs_read(path, &text, NULL) != 0)
            continue;
        size = find_number(text.data, "simd_count ");
        if (size == 0 ||
            !may_use(root, find_number(text.data, "drm_render_minor ")))
            continue;
        architecture[n] = find_number(text.data, "gfx_target_version ");
        if (size > largest) {
            largest = size;
            wanted = architecture[n];
        }
        n++;
    }
    for (size_t i = 0; i < n; i++)
        if (architecture[i] == wanted)
            add_index(to, i);
    buf_release(&text);
}

/* Only Intel's cards count.  The GPU inside a processor always has the same PCI
 * address, and Level Zero numbers it after the cards. */
static void
list_intel(const char *root, struct gpus *to)
{
    struct buf text = BUF_INIT(MAX_TEXT);
    glob_t found;

    find_files(root, "/sys/class/drm/renderD*/device/uevent", &found);
    for (size_t i = 0, n = 0; i < found.gl_pathc; i++) {
        const char *path = found.gl_pathv[i];

        buf_clear(&text);
        if (fs_read(path, &text, NULL) == 0 && text.len > 0 &&
            strstr(text.data, "PCI_ID=8086:") &&
            !strstr(text.data, "PCI_SLOT_NAME=0000:00:02.") &&
            may_use(root, find_number(path, "/renderD")))
            add_index(to, n++);
    }
    globfree(&found);
    buf_release(&text);
}

/* ---- calls --------------------------------------------------------------- */

/* The first row that applies says which GPUs there are.  A row with a function
 * applies if that finds devices, and one without if its variable is set.  A
 * variable that is set always takes the place of the devices. */
static const struct source {
    const char *variable;
    void (*list)(const char *root, struct gpus *to);
} sources[] = {
    {CUDA, list_nvidia}, {CUDA, list_by_smi}, {HIP, NULL}, {CUDA, NULL},
    {ROCR, NULL},        {HIP, list_amd},     {ZE, NULL},  {ZE, list_intel},
};

static bool
is_change_of(const char *change, const char *name)
{
    size_t n = strlen(name);

    return strncmp(change, name, n) == 0 && change[n] == '=';
}

static const char *
get_variable(const char *name, const char *const *changes)
{
    const char *value = getenv(name);

    for (; changes && *changes; changes++)
        if (is_change_of(*changes, name))
            value = *changes + strlen(name) + 1;
    return value;
}

static void
find(const char *root, const char *const *changes, struct gpus *to)
{
    *to = (struct gpus){0};
    for (size_t i = 0; i < ARRAY_LEN(sources) && !to->variable; i++) {
        const struct source *s = &sources[i];
        const char *given = get_variable(s->variable, changes);

        if (s->list)
            s->list(root, to);
        if (s->list ? !*to->list : !given)
            continue;
        to->variable = s->variable;
        if (given)
            (void)str_printf(to->list, sizeof to->list, "%s", given);
    }
    to->n = count_entries(to->list);
}

void
gpus_find(const char *root, struct gpus *to)
{
    find(root, NULL, to);
}

size_t
gpus_count(const char *root, const char *const *changes)
{
    struct gpus g;

    find(root, changes, &g);
    return g.n;
}

bool
gpus_is_setting(const char *change)
{
    for (size_t i = 0; i < ARRAY_LEN(sources); i++)
        if (is_change_of(change, sources[i].variable))
            return true;
    return false;
}

int
gpus_set_groups(struct gpus *g, const char *groups, struct err *err)
{
    g->groups = groups;
    return gpu_groups_check(groups, g->n, err);
}

/* Sets a variable to the entries of a list that worker k gets, unless the list
 * is missing or empty. */
static int
narrow(const struct gpus *g, const char *variable, const char *list, size_t k)
{
    size_t n = list ? count_entries(list) : 0;
    char entries[GPUS_CAP_LIST];
    struct gpu_group group;

    if (n == 0)
        return 0;
    gpu_groups_get(g->groups, n, k, &group);
    join_entries(list, &group, ",", sizeof entries, entries, sizeof entries);
    return setenv(variable, entries, true);
}

/* Lets HIP see all GPUs that are left in ROCR. */
static int
follow_rocr(void)
{
    const char *rocr = getenv(ROCR);
    struct gpus all = {0};

    for (size_t i = 0; rocr && i < count_entries(rocr); i++)
        add_index(&all, i);
    return setenv(HIP, all.list, true);
}

/* On AMD's GPUs two lists apply one after the other: the indexes in HIP, or
 * else in CUDA, count within ROCR.  Slurm writes the same list into the
 * variables of all vendors, though, and then ROCR is the one to narrow. */
static bool
is_rocr_deciding(void)
{
    const char *rocr = getenv(ROCR), *within = getenv(getenv(HIP) ? HIP : CUDA);

    return rocr && count_entries(rocr) > 0 &&
           (!within || strcmp(rocr, within) == 0);
}

/* Lets the Python package compare the GPUs that a script uses with those that
 * it has got, and advise one that fails for want of the others. */
static int
tell_package(const struct gpus *g, size_t k)
{
    char text[2 * GPUS_CAP_LIST];
    struct gpu_group own;

    str_printf(text, sizeof text, "%s=%s", g->variable, getenv(g->variable));
    if (setenv("EBSP_GPUS", text, true) != 0 ||
        (gpus_is_shared(g, k) && setenv("EBSP_GPUS_SHARED", "1", true) != 0))
        return -1;
    gpu_groups_get(g->groups, g->n, k, &own);
    str_printf(text, sizeof text,
               "the worker sees %zu of its host's %zu GPUs: if the script "
               "needs more, give --gpu-groups all%s, and start one worker for "
               "each group",
               own.n, g->n, g->n > 2 ? " or groups such as 0+1,2" : "");
    return own.n < g->n ? setenv("EBSP_GPUS_ADVICE", text, true) : 0;
}

int
gpus_take(const struct gpus *g, size_t k)
{
    static const char *const variables[] = {CUDA, HIP, ZE};
    bool by_rocr = is_rocr_deciding();
    int r = 0;

    for (size_t i = 0; i < ARRAY_LEN(variables); i++)
        r |= narrow(g, variables[i], getenv(variables[i]), k);
    if (by_rocr) {
        r |= narrow(g, ROCR, getenv(ROCR), k);
        r |= follow_rocr();
    }
    if (g->n > 0 && !getenv(g->variable))
        r |= narrow(g, g->variable, g->list, k);
    return r == 0 && g->n > 0 ? tell_package(g, k) : r;
}

/* An empty list hides the GPUs only from CUDA.  HIP ends its list at an entry
 * that names no GPU, and Intel's runtime is told to choose the processor. */
int
gpus_hide(const struct gpus *g)
{
    int r = setenv(CUDA, "", true);

    if (g->variable && strcmp(g->variable, ZE) == 0)
        r |= setenv("ONEAPI_DEVICE_SELECTOR", "*:cpu", true);
    return r | setenv(HIP, "-1", true);
}

/* A list may name one GPU twice. */
static bool
has_entry(const struct gpus *g, const struct gpu_group *group, size_t position)
{
    size_t len, other_len;
    const char *entry = find_entry(g->list, position, &len);

    for (size_t i = 0; i < group->n; i++) {
        const char *other = find_entry(g->list, group->position[i], &other_len);

        if (len == other_len && memcmp(entry, other, len) == 0)
            return true;
    }
    return false;
}

bool
gpus_is_shared(const struct gpus *g, size_t k)
{
    struct gpu_group own, other;

    gpu_groups_get(g->groups, g->n, k, &own);
    while (k-- > 0) {
        gpu_groups_get(g->groups, g->n, k, &other);
        for (size_t i = 0; i < own.n; i++)
            if (has_entry(g, &other, own.position[i]))
                return true;
    }
    return false;
}

const char *
gpus_name(const struct gpus *g, size_t k, char to[GPUS_CAP_NAME])
{
    struct gpu_group group;

    gpu_groups_get(g->groups, g->n, k, &group);
    return join_entries(g->list, &group, "+", SHOWN, to, GPUS_CAP_NAME);
}

void
gpus_describe(struct buf *line, const char *host, size_t n, unsigned rank,
              const char *name)
{
    if (line->len > 0)
        buf_adds(line, ", ");
    else
        buf_addf(line, "host %s has %zu GPU%s: ", host, n, n == 1 ? "" : "s");
    if (strcmp(name, GPUS_NONE) == 0)
        buf_addf(line, "worker %u uses the processors", rank);
    else
        buf_addf(line, "worker %u gets GPU%s %s", rank,
                 strchr(name, '+') ? "s" : "", name);
}

void
gpus_describe_idle(struct buf *line, size_t n, const char *groups,
                   size_t workers, bool can_group)
{
    size_t n_idle = gpu_groups_count_idle(groups, n, workers);

    if (line->len == 0 || n_idle == 0)
        return;
    buf_addf(line, "; %zu stay%s idle", n_idle, n_idle == 1 ? "s" : "");
    if (!groups)
        buf_addf(line,
                 ", because each worker gets one (see -n, %sor Slurm's "
                 "--ntasks-per-gpu)",
                 can_group ? "--gpu-groups, " : "");
}
