/* SPDX-License-Identifier: Apache-2.0 */
/* The options of ebsp bench that depend on whether it has a job or a command.
 */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "cmd/bench/bench.h"
#include "cmd/options/words.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OWN_DATA "the program reads its own data"
#define OWN_TIME "a program runs only live, one cell after the other"

static const struct {
    const char *name, *why;
} job_options[] = {
    {"convention", "the program has its own learning rates"},
    {"data", OWN_DATA},
    {"data-dir", OWN_DATA},
    {"epochs", "the program counts its own epochs"},
    {"jobs", OWN_TIME},
    {"push-data", OWN_DATA},
    {"remote-data-dir", OWN_DATA},
    {"virtual", OWN_TIME},
};

static int
refuse_for_command(const char *name, struct err *err)
{
    for (size_t i = 0; i < ARRAY_LEN(job_options); i++)
        if (!strcmp(name, job_options[i].name))
            return err_set(err, ERR_USAGE, "--%s is for a job: %s", name,
                           job_options[i].why);
    return 0;
}

static int
refuse_for_job(const char *name, struct err *err)
{
    for (const struct argp_option *o = program_argp.options; o->doc; o++)
        if (o->name && !strcmp(name, o->name))
            return err_set(err, ERR_USAGE,
                           "--%s is for a command, as in: ebsp bench -p "
                           "bsp,elasticbsp -- python3 train.py",
                           name);
    return 0;
}

int
bench_check_options(const struct argp *argp, int argc, char **argv,
                    bool has_command, struct err *err)
{
    struct word_table table;
    struct words words = WORDS_INIT(&table, argc, argv);
    struct word w;
    int r = 0;

    word_table_init(&table, argp);
    while (r == 0 && words_next(&words, &w))
        if (w.option && w.option->real->name)
            r = has_command ? refuse_for_command(w.option->real->name, err)
                            : refuse_for_job(w.option->real->name, err);
    return r;
}

int
bench_pass_on_program(struct bench_options *o, struct err *err)
{
    const struct program_options *p = &o->program;
    const struct {
        const char *name, *value;
    } sending[] = {{"send-limit", p->send_limit},
                   {"fetch-limit", p->fetch_limit}};

    for (size_t i = 0; p->send[i]; i++)
        if (cluster_words_add(&o->cluster, "send", p->send[i]) != 0)
            return err_nomem(err);
    if (p->send_env && cluster_words_add(&o->cluster, "send-env", NULL) != 0)
        return err_nomem(err);
    for (size_t i = 0; i < ARRAY_LEN(sending); i++)
        if (sending[i].value && cluster_words_add(&o->cluster, sending[i].name,
                                                  sending[i].value) != 0)
            return err_nomem(err);
    return program_options_override(p, &o->overrides, err);
}

/* With --send the program runs in a copy of its folder, which has another path
 * on each host.  What it writes below that copy is fetched. */
char *
bench_name_runs(const struct bench *b, const struct bench_options *o)
{
    char *runs = fs_join(b->folder.path, "runs"), *name = NULL;
    char *here = get_current_dir_name();

    if (runs && *o->program.send)
        name = cluster_find_inside(b->experiment.job.program.dir, runs);
    if (runs && here && !name)
        name = fs_join(here, runs);
    mem_free(runs);
    free(here);
    return name;
}
