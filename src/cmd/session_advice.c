/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/session_advice.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "live/run/train.h"
#include "study/experiment/stragglers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LEAST_SECONDS 10

static bool
is_long_enough(const struct train_session *s)
{
    const char *set = getenv("EBSP_TEST_ADVICE");

    return s->seconds >= (set ? strtod(set, NULL) : LEAST_SECONDS);
}

/* Returns the candidate of "ebsp advise" that stands for a policy, or NULL if
 * the policy does not wait for all workers at every step. */
static const char *
find_candidate(const char *policy)
{
    static const struct {
        const char *policy, *candidate;
    } table[] = {{"bsp", "bsp"}, {"balance", "balance"}, {"auto", "balance"}};

    for (size_t i = 0; i < ARRAY_LEN(table); i++)
        if (!strcmp(table[i].policy, policy))
            return table[i].candidate;
    return NULL;
}

static void
print_remedy(const struct straggler_remedy *r)
{
    const struct candidate *c = &r->policy;

    printf("-p %s should reach an accuracy %.1f times as fast, with %.1f times "
           "the samples/s (simulated)\n",
           c->spec, r->speedup, r->throughput);
    printf("its price is another model: ");
    if (c->steps > 0)
        printf("the workers drift apart for %u local steps", c->steps);
    else if (c->r.dropped > 0)
        printf("late gradients are dropped, so an update has fewer samples");
    else
        printf("gradients are %.1f updates old on average",
               c->r.mean_staleness);
    printf(", which can cost accuracy\n");
}

static void
print_command(const char *job, const char *run)
{
    struct buf words = BUF_INIT(1 << 16);

    shell_add_word(&words, job);
    buf_adds(&words, " --trace ");
    shell_add_word(&words, run);
    if (!words.bad)
        printf("to compare the policies: ebsp advise %s\n", words.data);
    buf_release(&words);
}

static void
advise_policy(const struct stragglers *late, const char *run, const char *like,
              double rate)
{
    char *path = fs_join(run, "job.json");
    struct job job = {0};
    struct straggler_remedy remedy;
    struct err ignored = ERR_INIT;

    if (path && job_load_any(&job, path, NULL, 0, &ignored) == 0 &&
        job_set_workers(&job, late->profile.n, run, &ignored) == 0) {
        if (stragglers_find_remedy(&remedy, late, &job, like, rate))
            print_remedy(&remedy);
        print_command(path, run);
    }
    job_release(&job);
    mem_free(path);
}

static bool
is_python(const struct program *p)
{
    for (size_t i = 0; p->argv[i]; i++) {
        const char *slash = strrchr(p->argv[i], '/');
        const char *name = slash ? slash + 1 : p->argv[i];
        const char *suffix = strrchr(name, '.');

        if (!strncmp(name, "python", 6) || (suffix && !strcmp(suffix, ".py")))
            return true;
    }
    return false;
}

/* A script that runs in lockstep may not run under any other policy, so none is
 * named.  Only the Python package has windows, and not with --ddp. */
static void
advise_windows(const struct stragglers *late, const struct program *p)
{
    if (p->is_ddp || !is_python(p))
        return;
    printf("several smaller mini-batches for each worker in a step even that "
           "out, and can be up to %.1f times as fast: accumulate gradients "
           "(ebsp.windows in a script with ebsp.join)%s\n"
           "the price is the fixed cost of more passes; the gradient stays the "
           "same unless samples interact, as in BatchNorm\n",
           1 / (1 - late->waiting),
           p->mini_batches == PROGRAM_CUT ? " without --mini-batches cut" : "");
}

void
session_print_advice(const struct train *t, const char *run,
                     const struct train_session *s, double waiting)
{
    const char *like = find_candidate(t->policy.p.name);
    struct stragglers late;

    if (!like || t->models || !is_long_enough(s) ||
        !stragglers_find(&late, run, waiting))
        return;
    printf("about %.0f%% of the time went to waiting for workers that were "
           "late at random\n",
           100 * late.waiting);
    if (t->job.program.is_lockstep)
        advise_windows(&late, &t->job.program);
    else
        advise_policy(&late, run, like, (double)s->samples / s->seconds);
    profile_release(&late.profile);
}
