/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/generate/model.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/data_open.h"
#include "cmd/options/overrides.h"
#include "core/ledger/init_from.h"
#include "data/text/tokenizer.h"
#include "nn/tensors.h"

#include <math.h>
#include <string.h>

/* ---- a model of ebsp ---- */

static struct tokenizer *
open_trained(struct model *m, const char *name, struct err *err)
{
    struct log log = {.console = stderr, .console_level = LOG_WARN};
    struct tokenizer *t = NULL;
    struct json_doc encoding;
    char *text;

    if (model_open_trained(m, name, &log, err) != 0)
        return NULL;
    if (graph_get_tokens(m->job.graph) == 0) {
        err_set(err, ERR_CONFIG,
                "%s is no language model; see \"ebsp predict\"", m->file);
        return NULL;
    }
    text = tensors_load_meta(m->file, "ebsp_data", err);
    if (text &&
        json_doc_parse(&encoding, m->file, text, strlen(text), err) == 0) {
        const struct jcur root = jcur_root(&encoding),
                          stored = jcur_key(&root, "tokenizer");

        t = tokenizer_restore(&stored, err);
        json_doc_release(&encoding);
    }
    mem_free(text);
    return t;
}

/* ---- a model of the hub ---- */

static bool
is_of_hub(const char *name)
{
    char *config = fs_join(name, "config.json");
    bool is = fs_exists(name) ? config && fs_exists(config)
                              : !strncmp(name, "hf:", 3);

    mem_free(config);
    return is;
}

/* Loads the job gpt2 as it starts from the model, with all the context that the
 * model has positions for.  Any tokenizer that is named here saves the job the
 * time to read that of the model. */
static int
load_job(struct job *j, const char *name, struct err *err)
{
    char *model = mem_strdup(name), init_from[] = "init_from",
         input[] = "input", tokenizer[] = "data.tokenizer", bytes[] = "bytes";
    char context[32];
    struct job_override o[] = {{init_from, model, model},
                               {tokenizer, bytes, model},
                               {input, context, model}};
    int r = model ? cmd_load_job(j, "gpt2", &(struct overrides){.v = o, .n = 2},
                                 err)
                  : err_nomem(err);

    if (r == 0) {
        const struct segment *positions = &job_get_segments(j)->seg[1];

        (void)str_printf(context, sizeof context, "[%lld]",
                         (long long)positions->dim[0]);
        job_release(j);
        r = job_load_named(j, "gpt2", o, ARRAY_LEN(o), err);
    }
    mem_free(model);
    return r;
}

/* A file has no NaN, so one that stays shows a tensor that the file lacks. */
static int
load_params(struct model *m, const char *name, struct err *err)
{
    const struct segtab *t = job_get_segments(&m->job);

    m->params = mem_alloc_aligned(t->n_floats * sizeof *m->params);
    if (!m->params)
        return err_nomem(err);
    for (size_t i = 0; i < t->n; i++)
        m->params[t->seg[i].offset] = NAN;
    if (init_from_read(&m->job, m->params, NULL, err) != 0)
        return -1;
    for (size_t i = 0; i < t->n; i++)
        if (isnan(m->params[t->seg[i].offset]))
            return err_set(err, ERR_CONFIG,
                           "%s has no tensor \"%s\" that fits its config.json",
                           name, t->seg[i].name);
    return 0;
}

static struct tokenizer *
open_pretrained(struct model *m, const char *name, struct err *err)
{
    struct tokenizer *t = NULL;
    char *path;

    if (load_job(&m->job, name, err) != 0)
        return NULL;
    path = fs_join(m->job.init_from, "tokenizer.json");
    if (!path)
        err_nomem(err);
    else if (!fs_exists(path))
        err_set(err, ERR_CONFIG,
                "%s has no tokenizer.json; expected a GPT-2 with its tokenizer",
                name);
    else if (load_params(m, name, err) == 0)
        t = tokenizer_open(path, err);
    mem_free(path);
    return t;
}

struct tokenizer *
generate_open(struct model *m, const char *name, struct err *err)
{
    *m = (struct model){.file = NULL};
    return (is_of_hub(name) ? open_pretrained : open_trained)(m, name, err);
}
