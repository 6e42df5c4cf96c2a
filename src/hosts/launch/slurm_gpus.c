/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what a step must ask for to get all GPUs of its job on its node.
 *
 * A step that asks for nothing inherits the request of its job.  That is right
 * for a request per node (--gres, --gpus-per-node).  With --gpus-per-task every
 * step would get the same first GPU, with --ntasks-per-gpu alone it would get
 * none, and with --gpus it would ask one node for the GPUs of all nodes.  No
 * variable says how many GPUs the job has on each node, so this file reads the
 * output of "scontrol --details show job":
 *
 *   JobId=5 HetJobId=5 HetJobOffset=0 JobName=train
 *        Nodes=n[1-2] CPU_IDs=0-3 Mem=0 GRES=gpu:a:1(IDX:0),gpu:b:2(IDX:1,3)
 *      TresPerJob=gres/gpu:6
 *      TresPerNode=gres/scratch:10 */
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/expand.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/slurm.h"

#include <string.h>

#define CAP_OPTION 256
#define CAP_ITEM   96

/* ---- fields and lists ---------------------------------------------------- */

/* Returns the text behind `key`, or "" if there is no such field. */
static const char *
find_field(const char *text, const char *key)
{
    const char *at = strstr(text, key);

    return at ? at + strlen(key) : "";
}

static bool
is_value(const char *field, const char *value)
{
    size_t n = strcspn(field, " \n");

    return n == strlen(value) && strncmp(field, value, n) == 0;
}

/* Copies the next resource of a list, such as "gpu:a:2", without the "gres/"
 * before it and the indexes behind it.  Returns false at the list's end. */
static bool
next_resource(const char **list, char to[CAP_ITEM])
{
    const char *p = *list;
    size_t n;

    if (strncmp(p, "gres:", 5) == 0 || strncmp(p, "gres/", 5) == 0)
        p += 5;
    n = strcspn(p, ",( \n");
    if (n == 0 || n >= CAP_ITEM)
        return false;
    (void)str_printf(to, CAP_ITEM, "%.*s", (int)n, p);
    p += n;
    while (*p == '(') {
        p += strcspn(p, ") \n");
        p += *p == ')';
    }
    *list = p + (*p == ',');
    return true;
}

static bool
is_gpu(const char *resource)
{
    return strcspn(resource, ":=") == 3 && strncmp(resource, "gpu", 3) == 0;
}

/* Counts the entries for GPUs in a list; each type has one. */
static unsigned
count_types(const char *list)
{
    char resource[CAP_ITEM];
    unsigned n = 0;

    while (next_resource(&list, resource))
        n += is_gpu(resource);
    return n;
}

/* Appends a value to an option that is "" or "NAME=VALUE,...". */
static void
add_value(char option[CAP_OPTION], const char *name, const char *value)
{
    size_t n = strlen(option);

    (void)str_printf(option + n, CAP_OPTION - n, "%s%s", n ? "," : name, value);
}

/* ---- options of srun ----------------------------------------------------- */

/* Slurm accepts types only if the job has named them, and a sum only if the job
 * has not named several.  Slurm 22.05 refuses a request per node where the
 * nodes have unequal numbers of GPUs, so the option is --gpus.  But 24.11,
 * which writes "gres/", never grants that on a node with a type of which the
 * job has got none. */
static void
ask_for_gpus(char option[CAP_OPTION], const char *allocated,
             const char *per_job)
{
    bool by_type = count_types(per_job) > 1, is_per_node = false;
    char resource[CAP_ITEM];
    uint64_t sum = 0, n;

    *option = '\0';
    while (next_resource(&allocated, resource)) {
        const char *count = strrchr(resource, ':');

        if (!is_gpu(resource) || !count || !str_u64(count + 1, &n))
            continue;
        sum += n;
        if (n == 0)
            is_per_node = strncmp(per_job, "gres/", 5) == 0;
        else if (by_type)
            add_value(option, "--gpus=", resource + strlen("gpu:"));
    }
    if (sum > 0 && !by_type)
        (void)str_printf(option, CAP_OPTION, "--gpus%s=%llu",
                         is_per_node ? "-per-node" : "",
                         (unsigned long long)sum);
}

/* A step that asks for GPUs inherits no other generic resource either. */
static void
ask_for_others(char option[CAP_OPTION], const char *per_node)
{
    char resource[CAP_ITEM];

    *option = '\0';
    while (next_resource(&per_node, resource))
        if (!is_gpu(resource))
            add_value(option, "--gres=", resource);
}

/* ---- jobs and nodes ------------------------------------------------------ */

/* The output for a job of an array may describe the other jobs, too. */
static bool
is_in_job(const struct slurm *s, const struct slurm_node *node, const char *job)
{
    char group[12];

    if (node->group == SLURM_NO_GROUP)
        return is_value(find_field(job, "JobId="), s->job);
    (void)str_printf(group, sizeof group, "%u", node->group);
    return is_value(find_field(job, " HetJobOffset="), group);
}

static int
set_options(struct slurm *s, const char *job, const char *name,
            const char *gpus, const char *others, struct err *err)
{
    for (size_t i = 0; i < s->n; i++) {
        struct slurm_node *node = &s->node[i];

        if (node->ask_gpus || strcmp(node->name, name) != 0 ||
            !is_in_job(s, node, job))
            continue;
        node->ask_gpus = mem_strdup(gpus);
        node->ask_others = *others ? mem_strdup(others) : NULL;
        if (!node->ask_gpus || (*others && !node->ask_others))
            return err_nomem(err);
    }
    return 0;
}

/* `list` is the text behind "Nodes=". */
static int
read_nodes(struct slurm *s, const char *job, const char *list, struct err *err)
{
    char gpus[CAP_OPTION], others[CAP_OPTION], name[HOST_MAX_NAME + 1];
    size_t left = strcspn(list, " \n");
    struct expand e;

    ask_for_gpus(gpus, find_field(list, " GRES="),
                 find_field(job, " TresPerJob="));
    ask_for_others(others, find_field(job, " TresPerNode="));
    if (!*gpus)
        return 0;
    for (size_t n;; list += n + 1, left -= n + 1) {
        n = expand_span(list, left);
        if (expand_start(&e, list, n, err) != 0)
            return -1;
        while (expand_next(&e, name, sizeof name))
            if (set_options(s, job, name, gpus, others, err) != 0)
                return -1;
        if (n == left)
            return 0;
    }
}

static bool
must_ask(const char *job)
{
    return count_types(find_field(job, " TresPerJob=")) > 0 ||
           count_types(find_field(job, " TresPerTask=")) > 0 ||
           count_types(find_field(job, " TresPerSocket=")) > 0 ||
           (*find_field(job, " NtasksPerTRES=") &&
            count_types(find_field(job, " TresPerNode=")) == 0);
}

static int
read_job(struct slurm *s, const char *job, struct err *err)
{
    const char *list = job;

    if (!must_ask(job))
        return 0;
    while (*(list = find_field(list, "  Nodes=")))
        if (read_nodes(s, job, list, err) != 0)
            return -1;
    return 0;
}

int
slurm_read_gpus(struct slurm *s, char *text, struct err *err)
{
    for (char *job = text, *next; job; job = next) {
        next = strstr(job, "\nJobId=");
        if (next)
            *next++ = '\0';
        if (read_job(s, job, err) != 0)
            return -1;
    }
    return 0;
}
