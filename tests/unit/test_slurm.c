/* SPDX-License-Identifier: Apache-2.0 */
/* Allocations of Slurm, in the variables of real jobs. */
#include "tap.h"

#include "base/err.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/slurm.h"
#include "variables.h"

#define JOB "SLURM_JOB_ID=7\n"

/* "n1 2-4, n2 1" (tasks-processors) of a job whose workers have `threads`, then
 * what it has more; the error's text when it cannot be read. */
static const char *
show(const char *text, uint32_t threads)
{
    static char shown[1024];
    struct hosts h = HOSTS_INIT;
    struct slurm s = SLURM_INIT;
    struct err e = ERR_INIT;
    size_t n = 0;

    set_variables(text, strlen(text));
    if (slurm_read(&s, get_variable, &e) != 0 ||
        slurm_get_hosts(&s, threads, &h, &e) != 0)
        n = (size_t)snprintf(shown, sizeof shown, "%d %s", (int)e.code, e.text);
    for (size_t i = 0; i < h.n; i++)
        n += (size_t)snprintf(shown + n, sizeof shown - n, "%s%s %u-%u",
                              i ? ", " : "", h.v[i].name, h.v[i].slots,
                              h.v[i].max_slots);
    if (s.cpus_per_task)
        n += (size_t)snprintf(shown + n, sizeof shown - n, "; %u each",
                              s.cpus_per_task);
    for (size_t i = 0; i < s.n; i++)
        if (s.node[i].group != SLURM_NO_GROUP)
            n += (size_t)snprintf(shown + n, sizeof shown - n, "; %s: %u",
                                  s.node[i].name, s.node[i].group);
    hosts_release(&h);
    slurm_release(&s);
    return shown;
}

static void
test_tasks(void)
{
    is_str(show(JOB "SLURM_JOB_NODELIST=n[01-03,07]\nSLURM_NTASKS=7\n"
                    "SLURM_TASKS_PER_NODE=2(x3),1\n"
                    "SLURM_JOB_CPUS_PER_NODE=8(x3),4\n",
                1),
           "n01 2-8, n02 2-8, n03 2-8, n07 1-4", "tasks on each node");
    is_str(show(JOB "SLURM_JOB_NODELIST=a,b\nSLURM_NTASKS=3\n"
                    "SLURM_CPUS_PER_TASK=2\nSLURM_TASKS_PER_NODE=2,1\n"
                    "SLURM_JOB_CPUS_PER_NODE=4,2\n",
                2),
           "a 2-4, b 1-2; 2 each", "processors for each task");
    is_str(show(JOB "SLURM_JOB_NODELIST=a,b\nSLURM_NTASKS_PER_NODE=2\n"
                    "SLURM_TASKS_PER_NODE=8(x2)\n"
                    "SLURM_JOB_CPUS_PER_NODE=8(x2)\n",
                1),
           "a 2-8, b 2-8", "tasks per node, without their sum");
}

static void
test_processors(void)
{
    const char *exclusive = JOB "SLURM_JOB_NODELIST=n[1-2]\n"
                                "SLURM_TASKS_PER_NODE=8(x2)\n"
                                "SLURM_JOB_CPUS_PER_NODE=8(x2)\n";

    is_str(show(exclusive, 1), "n1 8-8, n2 8-8",
           "no tasks asked for: one for each processor");
    is_str(show(exclusive, 3), "n1 2-8, n2 2-8",
           "no tasks asked for: as many as have room for their threads");
    is_str(show(exclusive, 16), "n1 1-8, n2 1-8", "one at least");
    is_str(show(JOB "SLURM_JOB_NODELIST=n1\n", 1), "n1 1-1", "nothing known");
}

static void
test_steps(void)
{
    is_str(show(JOB "SLURM_JOB_NODELIST=n[1-2]\nSLURM_NTASKS=1\n"
                    "SLURM_TASKS_PER_NODE=1\nSLURM_JOB_CPUS_PER_NODE=3,1\n"
                    "SLURM_STEP_ID=0\nSLURM_STEP_NUM_TASKS=1\n",
                1),
           "n1 3-3, n2 1-1", "a step of one task does not count for the job");
    is_str(show(JOB "SLURM_JOB_NODELIST=n[1-2]\nSLURM_NTASKS=2\n"
                    "SLURM_TASKS_PER_NODE=1(x2)\nSLURM_JOB_CPUS_PER_NODE=3,1\n"
                    "SLURM_STEP_ID=4294967290\nSLURM_STEP_NUM_TASKS=1\n",
                1),
           "n1 1-3, n2 1-1", "the interactive step has the tasks of the job");
}

static uint32_t
task_of(const char *text)
{
    set_variables(text, strlen(text));
    return slurm_get_task(get_variable);
}

static void
test_task_numbers(void)
{
    is_int(task_of(JOB "SLURM_JOB_NODELIST=a\nSLURM_STEP_ID=0\nSLURM_PROCID=3"),
           3, "a task of srun");
    is_int(task_of(JOB "SLURM_JOB_NODELIST=a\nSLURM_PROCID=3"), 0,
           "a batch script is no task");
}

/* The options of srun for the nodes n1 to n3, when scontrol prints `text`. */
static const char *
show_gpus(const char *text)
{
    static const char job[] = JOB "SLURM_JOB_NODELIST=n[1-3]\n";
    static char shown[256];
    struct slurm s = SLURM_INIT;
    char copy[1024];
    size_t n = 0;

    set_variables(job, strlen(job));
    snprintf(copy, sizeof copy, "%s", text);
    if (slurm_read(&s, get_variable, NULL) != 0)
        return "no job";
    if (slurm_read_gpus(&s, copy, NULL) != 0)
        n = (size_t)snprintf(shown, sizeof shown, "failed ");
    for (size_t i = 0; i < s.n; i++) {
        const struct slurm_node *node = &s.node[i];

        n += (size_t)snprintf(shown + n, sizeof shown - n, "%s%s%s",
                              i ? " " : "",
                              node->ask_gpus ? node->ask_gpus : "-",
                              node->ask_others ? node->ask_others : "");
    }
    slurm_release(&s);
    return shown;
}

#define NODES                                                                  \
    "   NumNodes=3 NumCPUs=3\n"                                                \
    "     Nodes=n[1,3] CPU_IDs=0 Mem=0 GRES=gpu:a:2(IDX:0,2),gpu:b:1(IDX:3)\n" \
    "     Nodes=n2 CPU_IDs=0 Mem=0 "                                           \
    "GRES=disk(CNT:5),gpu:a:1(IDX:0),gpu:b:0(IDX:)\n"

static void
test_gpus(void)
{
    is_str(show_gpus("JobId=7 x\n" NODES "   TresPerJob=gres:gpu:7\n"),
           "--gpus=3 --gpus=1 --gpus=3", "the GPUs of each node");
    is_str(show_gpus("JobId=7 x\n" NODES "   TresPerJob=gres/gpu:7\n"),
           "--gpus=3 --gpus-per-node=1 --gpus=3",
           "newer versions are asked otherwise beside an unused type");
    is_str(show_gpus("JobId=7 x\n" NODES "   TresPerTask=cpu=4,gres/gpu=1\n"),
           "--gpus=3 --gpus=1 --gpus=3", "as newer versions write a request");
    is_str(show_gpus("JobId=7 x\n" NODES "   TresPerNode=gres:gpu:1\n"),
           "- - -", "a request per node is inherited");
    is_str(show_gpus("JobId=7 x\n" NODES
                     "   TresPerJob=gres/gpu:a:5,gres/gpu:b:2\n"),
           "--gpus=a:2,b:1 --gpus=a:1 --gpus=a:2,b:1", "several types");
    is_str(show_gpus("JobId=7 x\n     Nodes=n2 GRES=gpu:2(IDX:0-1)\n"
                     "   TresPerJob=gres/gpu:2\n   TresPerNode=gres/disk:5\n"),
           "- --gpus=2--gres=disk:5 -", "other resources are asked for, too");
    is_str(show_gpus("JobId=71 ArrayJobId=7\n" NODES "   TresPerJob=gpu:7\n\n"
                     "JobId=7 ArrayJobId=7\n     Nodes=n1 GRES=gpu:1(IDX:1)\n"
                     "   TresPerJob=gpu:1\n"),
           "--gpus=1 - -", "other jobs of an array do not count");
}

static void
test_components(void)
{
    is_str(show(JOB "SLURM_HET_SIZE=2\nSLURM_JOB_NODELIST=fast1\n"
                    "SLURM_JOB_NODELIST_HET_GROUP_0=fast1\n"
                    "SLURM_JOB_CPUS_PER_NODE_HET_GROUP_0=2\n"
                    "SLURM_JOB_NODELIST_HET_GROUP_1=slow[1-2]\n"
                    "SLURM_NTASKS_HET_GROUP_1=4\n"
                    "SLURM_TASKS_PER_NODE_HET_GROUP_1=2(x2)\n"
                    "SLURM_JOB_CPUS_PER_NODE_HET_GROUP_1=4(x2)\n",
                1),
           "fast1 2-2, slow1 2-4, slow2 2-4; fast1: 0; slow1: 1; slow2: 1",
           "all components of a heterogeneous job");
}

static void
test_errors(void)
{
    is_str(show("SLURM_CONF=x\n", 1),
           "3 this is no allocation of Slurm: there is no SLURM_JOB_ID; see "
           "sbatch(1), salloc(1)",
           "no allocation");
    is_str(show("SLURM_JOB_ID=7; x\nSLURM_JOB_NODELIST=a\n", 1),
           "3 SLURM_JOB_ID=\"7; x\" makes no sense", "a number that is none");
    is_str(show(JOB "SLURM_JOB_NODELIST=a,-b\n", 1),
           "3 SLURM_JOB_NODELIST: expected [USER@]HOST, of letters, digits and "
           "._- or an IPv6 address in brackets, got \"-b\"",
           "a node that could be an option");
    is_str(show(JOB "SLURM_JOB_NODELIST=a\nSLURM_CPUS_PER_TASK=-1\n", 1),
           "3 SLURM_CPUS_PER_TASK=\"-1\" makes no sense", "less than nothing");
    is_str(show(JOB "SLURM_JOB_NODELIST=a\nSLURM_HET_SIZE=99999999\n", 1),
           "3 SLURM_HET_SIZE=\"99999999\" makes no sense", "too many groups");
    is_str(show(JOB "SLURM_JOB_NODELIST=a\nSLURM_NTASKS=1\n"
                    "SLURM_TASKS_PER_NODE=x\nSLURM_JOB_CPUS_PER_NODE=2(x\n",
                1),
           "a 1-1", "counts that cannot be read count as one");
}

int
main(void)
{
    test_tasks();
    test_processors();
    test_steps();
    test_task_numbers();
    test_gpus();
    test_components();
    test_errors();
    return done();
}
