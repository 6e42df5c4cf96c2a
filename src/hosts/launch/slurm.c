/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/slurm.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "hosts/launch/expand.h"
#include "hosts/launch/hosts.h"

#include <string.h>

#define MAX_GROUPS 1024
/* Step numbers from here on are no tasks of a user: the batch script, an
 * interactive shell (slurm.h: SLURM_MAX_NORMAL_STEP_ID). */
#define SPECIAL_STEPS 0xfffffff0u

/* ---- variables ----------------------------------------------------------- */

/* Returns the variable NAME, or NAME_HET_GROUP_K for a component of a
 * heterogeneous job. */
static const char *
get_var(slurm_getenv_fn *get, const char *name, uint32_t group)
{
    char full[80];

    if (group == SLURM_NO_GROUP)
        return get(name);
    (void)str_printf(full, sizeof full, "%s_HET_GROUP_%u", name, group);
    /* cppcheck-suppress returnDanglingLifetime ; not the name is returned */
    return get(full);
}

static int
refuse(const char *name, const char *text, struct err *err)
{
    char shown[80];

    str_escape(shown, sizeof shown, text, strlen(text));
    return err_set(err, ERR_CONFIG, "%s=\"%s\" makes no sense", name, shown);
}

/* Reads a number; `absent` if the variable is not set. */
static int
get_number(slurm_getenv_fn *get, const char *name, uint32_t group,
           uint32_t absent, uint32_t *v, struct err *err)
{
    const char *text = get_var(get, name, group);
    uint64_t n = absent;

    if (text && (!str_u64(text, &n) || n > UINT32_MAX))
        return refuse(name, text, err);
    *v = (uint32_t)n;
    return 0;
}

/* ---- "2(x3),1": a number for each node ----------------------------------- */

struct counts {
    const char *rest;     /* after the current "2(x3)" */
    uint32_t value, left; /* left: nodes that still have this value */
};

static bool
read_digits(const char **p, uint32_t *v)
{
    char digits[12];
    size_t n = strspn(*p, "0123456789");
    uint64_t wide;

    if (!str_printf(digits, sizeof digits, "%.*s", (int)(n < 99 ? n : 99),
                    *p) ||
        !str_u64(digits, &wide) || wide < 1 || wide > HOSTS_MAX_SLOTS)
        return false;
    *v = (uint32_t)wide;
    *p += n;
    return true;
}

/* Returns the value of the next node; 0: there is none. */
static uint32_t
next_count(struct counts *c)
{
    const char *p = c->rest;

    if (c->left == 0) {
        if (!p || !read_digits(&p, &c->value))
            return 0;
        c->left = 1;
        if (strncmp(p, "(x", 2) == 0) {
            p += 2;
            if (!read_digits(&p, &c->left) || *p++ != ')')
                return 0;
        }
        if (*p && *p++ != ',')
            return 0;
        c->rest = p;
    }
    c->left--;
    return c->value;
}

/* ---- nodes --------------------------------------------------------------- */

static int
add_node(struct slurm *s, const char *name, const struct slurm_node *like,
         struct err *err)
{
    size_t n = s->n;

    if (hosts_check_name(name, err) != 0)
        return -1;
    if (n == HOSTS_MAX_SLOTS)
        return err_set(err, ERR_CONFIG, "more than %d nodes", HOSTS_MAX_SLOTS);
    if ((n & (n - 1)) == 0) { /* full */
        void *more = mem_resize(s->node, n, n ? 2 * n : 1, sizeof *s->node);

        if (!more)
            return err_nomem(err);
        s->node = more;
    }
    s->node[n] = *like;
    s->node[n].name = mem_strdup(name);
    return s->node[s->n++].name ? 0 : err_nomem(err);
}

/* Returns whether srun has started this process as a task. */
static bool
is_task(slurm_getenv_fn *get)
{
    const char *step = get("SLURM_STEP_ID");
    uint64_t id;

    return step && str_u64(step, &id) && id < SPECIAL_STEPS;
}

/* Returns the numbers of tasks that the user has asked for, or none.  Without
 * such a request Slurm counts processors, or, in a step of one task, this
 * process.  Slurm 23.02 before 23.02.5 does not set SLURM_NTASKS for
 * --ntasks-per-node. */
static struct counts
find_tasks(slurm_getenv_fn *get, uint32_t group)
{
    const char *n = get("SLURM_STEP_NUM_TASKS");
    const char *each = get_var(get, "SLURM_NTASKS_PER_NODE", group);
    struct counts tasks = {NULL, 0, 0};

    if (is_task(get) && n && strcmp(n, "1") == 0)
        return tasks;
    if (get_var(get, "SLURM_NTASKS", group))
        tasks.rest = get_var(get, "SLURM_TASKS_PER_NODE", group);
    else if (each && read_digits(&each, &tasks.value))
        tasks.left = UINT32_MAX;
    return tasks;
}

static int
add_nodes(struct slurm *s, slurm_getenv_fn *get, uint32_t group,
          struct err *err)
{
    const char *list = get_var(get, "SLURM_JOB_NODELIST", group);
    struct counts cpus = {get_var(get, "SLURM_JOB_CPUS_PER_NODE", group), 0, 0};
    struct counts tasks = find_tasks(get, group);
    char name[HOST_MAX_NAME + 2]; /* a longer name is cut, and still too long */
    struct expand e;
    size_t left, n;

    if (!list)
        return err_set(err, ERR_CONFIG, "no SLURM_JOB_NODELIST");
    for (left = strlen(list);; list += n + 1, left -= n + 1) {
        n = expand_span(list, left);
        if (expand_start(&e, list, n, err) != 0)
            return err_wrap(err, "SLURM_JOB_NODELIST");
        while (expand_next(&e, name, sizeof name)) {
            struct slurm_node node = {.group = group};

            node.tasks = next_count(&tasks);
            node.cpus = next_count(&cpus);
            if (node.cpus == 0)
                node.cpus = 1;
            if (add_node(s, name, &node, err) != 0)
                return err_wrap(err, "SLURM_JOB_NODELIST");
        }
        if (n == left)
            return 0;
    }
}

/* ---- calls --------------------------------------------------------------- */

bool
slurm_is_here(slurm_getenv_fn *get)
{
    return get("SLURM_JOB_ID") &&
           (get("SLURM_JOB_NODELIST") || get("SLURM_HET_SIZE"));
}

bool
slurm_is_restarted(slurm_getenv_fn *get)
{
    const char *n = get("SLURM_RESTART_COUNT");

    return slurm_is_here(get) && n && strcmp(n, "0") != 0;
}

uint32_t
slurm_get_task(slurm_getenv_fn *get)
{
    uint32_t task = 0;

    if (slurm_is_here(get) && is_task(get))
        (void)get_number(get, "SLURM_PROCID", SLURM_NO_GROUP, 0, &task, NULL);
    return task;
}

bool
slurm_needs_gpu_counts(slurm_getenv_fn *get)
{
    return get("SLURM_GPUS") || get("SLURM_GPUS_PER_TASK") ||
           get("SLURM_GPUS_PER_SOCKET") || get("SLURM_NTASKS_PER_GPU");
}

/* Takes the smallest number of all components: a job has one number of
 * threads. */
static int
read_group(struct slurm *s, slurm_getenv_fn *get, uint32_t group,
           struct err *err)
{
    uint32_t cpus;

    if (get_number(get, "SLURM_CPUS_PER_TASK", group, 0, &cpus, err) != 0)
        return -1;
    if (s->n == 0 || cpus < s->cpus_per_task)
        s->cpus_per_task = cpus;
    return add_nodes(s, get, group, err);
}

int
slurm_read(struct slurm *s, slurm_getenv_fn *get, struct err *err)
{
    const char *job = get("SLURM_JOB_ID");
    uint32_t groups;
    uint64_t id;
    int r;

    *s = (struct slurm)SLURM_INIT;
    if (!slurm_is_here(get))
        return err_set(err, ERR_CONFIG,
                       "this is no allocation of Slurm: there is no "
                       "SLURM_JOB_ID; see sbatch(1), salloc(1)");
    if (!str_u64(job, &id) || !str_printf(s->job, sizeof s->job, "%s", job))
        return refuse("SLURM_JOB_ID", job, err);
    r = get_number(get, "SLURM_HET_SIZE", SLURM_NO_GROUP, 0, &groups, err);
    if (r == 0 && groups > MAX_GROUPS)
        r = refuse("SLURM_HET_SIZE", get("SLURM_HET_SIZE"), err);
    if (r == 0 && groups == 0)
        r = read_group(s, get, SLURM_NO_GROUP, err);
    for (uint32_t k = 0; r == 0 && k < groups; k++)
        r = read_group(s, get, k, err);
    if (r != 0)
        slurm_release(s);
    return r;
}

void
slurm_release(struct slurm *s)
{
    for (size_t i = 0; i < s->n; i++) {
        mem_free(s->node[i].name);
        mem_free(s->node[i].ask_gpus);
        mem_free(s->node[i].ask_others);
    }
    mem_free(s->node);
    *s = (struct slurm)SLURM_INIT;
}

int
slurm_get_hosts(const struct slurm *s, uint32_t threads, struct hosts *to,
                struct err *err)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct slurm_node *n = &s->node[i];
        uint32_t slots = n->tasks ? n->tasks : n->cpus / threads;

        if (slots == 0)
            slots = 1;
        if (hosts_add(to, n->name, slots, slots > n->cpus ? slots : n->cpus,
                      err) != 0)
            return -1;
    }
    return 0;
}

const struct slurm_node *
slurm_find(const struct slurm *s, const char *name)
{
    for (size_t i = 0; i < s->n; i++)
        if (strcmp(s->node[i].name, name) == 0)
            return &s->node[i];
    return NULL;
}
