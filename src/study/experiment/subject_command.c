/* SPDX-License-Identifier: Apache-2.0 */
/* An experiment with a user's program, whose cells are runs of `ebsp run`. */
#include "study/experiment/subject.h"

#include "base/buf.h"
#include "base/mem.h"

#include <inttypes.h>
#include <string.h>

#define SEED_MARK "{seed}"
#define RUN_MARK  "{run}"

static int
load(const struct experiment *s, const struct job_override *o, size_t n,
     struct job *job, struct err *err)
{
    return job_load_program(job, NULL, s->command, o, n, err);
}

static int
check(struct bench *b, struct err *err)
{
    const struct experiment *s = &b->experiment;

    for (size_t i = 0; i < s->n_scenarios; i++)
        if (s->scenario[i].n_kills > 0)
            return err_set(err, ERR_USAGE,
                           "scenario %s kills a worker after a fraction of all "
                           "samples, whose number only a job tells; \"ebsp "
                           "chaos\" kills the workers of a command",
                           s->scenario[i].name);
    return 0;
}

/* Moves *at behind the mark if the text begins with it. */
static bool
skip_mark(const char **at, const char *mark)
{
    bool is_there = strncmp(*at, mark, strlen(mark)) == 0;

    if (is_there)
        *at += strlen(mark);
    return is_there;
}

/* Returns the word with the cell's seed and run directory in place of their
 * marks, or NULL. */
static char *
fill_in(const struct bench *b, const struct cell *c, const char *word)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *filled;

    while (*word)
        if (skip_mark(&word, SEED_MARK))
            buf_addf(&text, "%" PRIu64, c->seed);
        else if (skip_mark(&word, RUN_MARK))
            buf_addf(&text, "%s/%s", b->program_runs, c->id);
        else
            buf_add(&text, word++, 1);
    filled = text.bad ? NULL : mem_strdup(text.len ? text.data : "");
    buf_release(&text);
    return filled;
}

static void
add_args(const struct bench *b, const struct cell *c, struct args *to)
{
    const struct program *p = &b->experiment.job.program;

    /* Without this option the current folder would replace that of --set. */
    args_add(to, mem_printf("--chdir=%s", p->dir));
    args_add(to, mem_strdup("--"));
    for (size_t i = 0; p->argv[i]; i++)
        args_add(to, fill_in(b, c, p->argv[i]));
}

const struct subject subject_command = {
    .subcommand = "run",
    /* Parsers such as Hydra's split an argument at ',' and '='. */
    .id_marks = "-_.",
    .own_end = "the evaluating program has ended before its last epoch",
    .load = load,
    .check = check,
    .add_args = add_args,
};
