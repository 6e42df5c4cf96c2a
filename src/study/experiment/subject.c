/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/subject.h"

#include "base/mem.h"

void
args_add(struct args *a, char *word)
{
    if (!word || a->n + 1 >= ARRAY_LEN(a->v)) {
        a->bad = true;
        mem_free(word);
        return;
    }
    a->v[a->n++] = word;
}

static int
load_job(const struct experiment *s, const struct job_override *o, size_t n,
         struct job *job, struct err *err)
{
    if (job_load_named(job, s->job_path, o, n, err) != 0)
        return -1;
    if (job_set_data_dir(job, s->data_dir, err) == 0)
        return 0;
    job_release(job);
    return -1;
}

static int
check_job(struct bench *b, struct err *err)
{
    return experiment_count_samples(&b->experiment, &b->samples, err);
}

static void
add_job(const struct bench *b, const struct cell *c, struct args *to)
{
    const struct experiment *s = &b->experiment;

    (void)c;
    if (s->data_dir)
        args_add(to, mem_printf("--data-dir=%s", s->data_dir));
    args_add(to, mem_strdup("--"));
    args_add(to, mem_strdup(s->job_path));
}

static const struct subject subject_job = {
    .subcommand = "train",
    .id_marks = "-_.,=",
    .has_network = true,
    .load = load_job,
    .check = check_job,
    .add_args = add_job,
};

const struct subject *
subject_get(const struct experiment *s)
{
    return s->job.program.argv ? &subject_command : &subject_job;
}
