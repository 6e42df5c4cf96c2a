/* SPDX-License-Identifier: Apache-2.0 */
#include "core/checkpoint/model.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/shortage.h"
#include "base/vec.h"
#include "core/checkpoint/checkpoint_impl.h"
#include "core/job/models/models.h"
#include "core/job/share.h"
#include "nn/tensors.h"

#include <math.h>
#include <string.h>

static bool
ends_with(const char *s, const char *end)
{
    size_t n = strlen(s), m = strlen(end);

    return n >= m && !strcmp(s + n - m, end);
}

static int
open_file(struct model *m, struct err *err)
{
    char *text = tensors_load_meta(m->file, "ebsp_job", err);
    const struct segtab *t;
    int r;

    if (!text)
        return -1;
    r = job_parse_any(&m->job, m->file, ".", text, strlen(text), err);
    mem_free(text);
    if (r != 0 || job_find_data(&m->job, m->file, err) != 0)
        return -1;
    m->encoding = tensors_load_meta(m->file, "ebsp_data", NULL);
    t = job_get_segments(&m->job);
    m->params = mem_alloc_aligned(t->n_floats * sizeof(float));
    if (!m->params)
        return shortage_fail(err, "the parameters of the model");
    return checkpoint_load_model(m->file, &m->job, m->params, err);
}

/* Sets *is for a job file and for the name of an installed job.  A run or
 * checkpoint of the same name takes precedence; other folders do not. */
static int
is_job(const char *path, bool *is, struct err *err)
{
    char *installed;

    *is = fs_exists(path) && !fs_is_dir(path) &&
          !ends_with(path, ".safetensors") && !ends_with(path, ".onnx") &&
          !ends_with(path, ".npz") && !tensors_is_container(path);
    if (*is || strchr(path, '/') || fs_has(path, "job.json") ||
        fs_has(path, "model.safetensors"))
        return 0;
    if (installed_find(INSTALLED_JOBS, path, &installed, err) != 0)
        return -1;
    *is = installed != NULL;
    mem_free(installed);
    return 0;
}

static int
open_trained(struct model *m, const char *path, struct log *log,
             struct err *err)
{
    if (!fs_exists(path))
        return err_errno(err, "%s", path);
    m->file = fs_is_dir(path) ? checkpoint_find_model(path, log, err)
                              : mem_strdup(path);
    if (m->file && open_file(m, err) == 0)
        return 0;
    model_release(m);
    return -1;
}

static int
open_job(struct model *m, const char *path, const struct job_override *o,
         size_t n, struct err *err)
{
    if (job_load_any(&m->job, path, o, n, err) != 0)
        return -1;
    if (!m->job.models)
        return 0;
    models_refuse(&m->job, err);
    model_release(m);
    return -1;
}

int
model_refuse_override(const char *path, const struct job_override *o,
                      struct err *err)
{
    return err_set(err, ERR_USAGE,
                   "%s: %s changes a job file, not what has been trained", path,
                   o->origin);
}

int
model_open(struct model *m, const char *path, const struct job_override *o,
           size_t n, struct log *log, struct err *err)
{
    bool job;

    memset(m, 0, sizeof *m);
    if (is_job(path, &job, err) != 0)
        return -1;
    if (job)
        return open_job(m, path, o, n, err);
    if (n > 0 && fs_exists(path))
        return model_refuse_override(path, o, err);
    return open_trained(m, path, log, err);
}

static int
need_graph(struct model *m, struct err *err)
{
    if (m->job.graph)
        return 0;
    program_refuse(&m->job, err);
    model_release(m);
    return -1;
}

int
model_open_trained(struct model *m, const char *path, struct log *log,
                   struct err *err)
{
    bool job;

    memset(m, 0, sizeof *m);
    if (is_job(path, &job, err) != 0)
        return -1;
    if (!job)
        return open_trained(m, path, log, err) == 0 ? need_graph(m, err) : -1;
    return err_set(err, ERR_CONFIG,
                   "%s: %s; expected a run, checkpoint or model file", path,
                   ends_with(path, ".json") || !fs_exists(path) ||
                           fs_is_dir(path)
                       ? "a job has no parameters"
                       : "no .safetensors file");
}

void
model_release(struct model *m)
{
    job_release(&m->job);
    mem_free(m->file);
    mem_free(m->params);
    mem_free(m->encoding);
    memset(m, 0, sizeof *m);
}

struct tensor_range
model_get_range(const struct model *m, const struct segment *s)
{
    struct tensor_range r = {NAN, NAN, NAN};
    const float *v;

    if (!m->params)
        return r;
    v = m->params + s->offset;
    r = (struct tensor_range){sqrt(vec_sumsq(v, s->count)), INFINITY,
                              -INFINITY};

    for (size_t k = 0; k < s->count; k++) {
        r.least = v[k] < r.least ? v[k] : r.least;
        r.greatest = v[k] > r.greatest ? v[k] : r.greatest;
    }
    return r;
}
