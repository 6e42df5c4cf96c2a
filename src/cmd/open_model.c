/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/open_model.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "base/str.h"
#include "base/vec.h"
#include "cmd/load_job.h"
#include "cmd/options/overrides.h"
#include "core/job/pretrained/gpt2.h"
#include "core/job/pretrained/timm.h"
#include "core/job/start.h"
#include "core/ledger/init_from.h"
#include "data/fetch/hub/hub.h"
#include "data/text/folder.h"

#include <math.h>
#include <string.h>

#define MAX_SETTINGS 4

/* The installed job, and the keys in which the model differs from it. */
struct recipe {
    const char *job;
    struct job_override setting[MAX_SETTINGS];
    size_t n;
};

/* Takes the value; NULL: there was no memory for it. */
static int
add_setting(struct recipe *r, const char *path, json_t *value, struct err *err)
{
    struct job_override *o = &r->setting[r->n++];
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int x = value ? json_dump(value, 0, &text, err) : -1;

    *o = (struct job_override){mem_strdup(path), buf_take(&text, NULL),
                               mem_strdup("config.json")};
    json_decref(value);
    return x == 0 && o->path && o->value && o->origin ? 0 : err_nomem(err);
}

static void
release_recipe(struct recipe *r)
{
    for (size_t i = 0; i < r->n; i++) {
        mem_free(r->setting[i].path);
        mem_free(r->setting[i].value);
        mem_free(r->setting[i].origin);
    }
}

static int
plan_timm(struct recipe *r, const struct pretrained *p, struct err *err)
{
    const struct jcur config = jcur_root(&p->config);
    json_t *normalize;
    int64_t classes = 1000;

    if (!(r->job = timm_find_job(p, err)) ||
        jcur_int_or(&config, "num_classes", 1, INT32_MAX, &classes, err) != 0 ||
        add_setting(r, "input", json_pack("[i, i, i]", 3, 224, 224), err) !=
            0 ||
        add_setting(r, "layers.fc.units", json_integer(classes), err) != 0)
        return -1;
    normalize = timm_read_normalize(p);
    return normalize ? add_setting(r, "augment.normalize", normalize, err) : 0;
}

/* The job takes all else from the model by itself. */
static int
plan_gpt2(struct recipe *r, const struct pretrained *p, unsigned needs,
          struct err *err)
{
    int64_t positions;

    r->job = "gpt2";
    if (!(needs & MODEL_ALL_POSITIONS))
        return 0;
    return gpt2_read_positions(p, &positions, err) == 0
               ? add_setting(r, "input",
                             json_pack("[I]", (json_int_t)positions), err)
               : -1;
}

static int
check_kind(const struct model *m, const char *name, unsigned needs,
           struct err *err)
{
    const bool is_language = graph_get_tokens(m->job.graph) > 0;

    if (needs & MODEL_LANGUAGE && !is_language)
        return err_set(err, ERR_CONFIG,
                       "%s is no language model; see \"ebsp predict\"", name);
    if (needs & MODEL_NO_LANGUAGE && is_language)
        return err_set(err, ERR_CONFIG,
                       "%s is a language model: \"ebsp generate\" continues a "
                       "text with it",
                       name);
    return 0;
}

static int
load_job(struct model *m, const char *name, unsigned needs, struct err *err)
{
    struct recipe r = {.n = 0};
    struct pretrained p;
    int x = pretrained_open(&p, m->file, err);

    if (x == 0)
        x = add_setting(&r, "init_from", json_text(m->file), err);
    if (x == 0)
        x = timm_is_model(&p) ? plan_timm(&r, &p, err)
                              : plan_gpt2(&r, &p, needs, err);
    if (x == 0)
        x = job_load_named(&m->job, r.job, r.setting, r.n, err);
    if (x == 0)
        x = check_kind(m, name, needs, err);
    pretrained_release(&p);
    release_recipe(&r);
    return x;
}

static json_t *
get_tokenizer(const struct model *m)
{
    return json_object_get(json_object_get(m->job.doc.root, "data"),
                           "tokenizer");
}

static int
load_encoding(struct model *m, const char *name, unsigned needs,
              struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    json_t *encoding;
    int r;

    if (graph_get_tokens(m->job.graph) == 0)
        return 0;
    if (!tokenizer_is_in_folder(m->file))
        return needs & MODEL_TOKENIZER
                   ? err_set(err, ERR_CONFIG,
                             "%s has no tokenizer.json; expected a GPT-2 with "
                             "its tokenizer",
                             name)
                   : 0;
    encoding =
        json_pack("{s:s, s:O}", "type", "text", "tokenizer", get_tokenizer(m));
    r = encoding ? json_dump(encoding, 0, &text, err) : err_nomem(err);
    m->encoding = buf_take(&text, NULL);
    json_decref(encoding);
    return r;
}

/* A file has no NaN, so one that stays shows numbers that the file lacks. */
static int
load_params(struct model *m, const char *name, struct err *err)
{
    const struct segtab *t = job_get_segments(&m->job);

    m->params = mem_alloc_aligned(t->n_floats * sizeof *m->params);
    if (!m->params)
        return shortage_fail(err, "the parameters of the model");
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++)
        m->params[s->offset + s->count - 1] = NAN;
    if (init_from_read(&m->job, NULL, m->params, NULL, err) != 0)
        return -1;
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++)
        if (isnan(m->params[s->offset + s->count - 1]))
            return err_set(err, ERR_CONFIG,
                           "%s has no tensor \"%s\" that fits its config.json",
                           name, s->name);
    return 0;
}

/* What a command has asked for. */
struct request {
    const char *name;
    unsigned needs;
};

/* Opens a model of the hub as far as that is possible without its weights. */
static int
try_folder(void *request, const char *folder, bool has_tensors, struct err *err)
{
    const struct request *q = request;
    struct model m = {.file = mem_strdup(folder), .is_foreign = true};
    int r = m.file ? load_job(&m, q->name, q->needs, err) : err_nomem(err);

    if (r == 0)
        r = has_tensors ? init_from_read(&m.job, NULL, NULL, NULL, err)
                        : load_encoding(&m, q->name, q->needs, err);
    model_release(&m);
    return r;
}

static void
warn_of_tokenizer(const struct model *m, const char *name)
{
    struct buf note = BUF_INIT(JSON_MAX_BYTES);
    char shown[STR_SHOWN];

    tokenizer_describe_difference(get_tokenizer(m), &note);
    if (note.len > 0)
        fprintf(stderr, "ebsp: warning: %s: %s\n", name,
                str_show(shown, note.data));
    buf_release(&note);
}

static int
open_pretrained(struct model *m, const char *name, unsigned needs,
                struct err *err)
{
    struct request request = {name, needs};
    const struct hub_check check = {try_folder, &request};

    *m = (struct model){.file = fs_exists(name)
                                    ? mem_strdup(name)
                                    : cmd_fetch_folder(name, check, err),
                        .is_foreign = true};
    if (m->file && load_job(m, name, needs, err) == 0 &&
        load_encoding(m, name, needs, err) == 0 &&
        load_params(m, name, err) == 0) {
        /* Other commands tell of it when they open their text. */
        if (needs & MODEL_LANGUAGE)
            warn_of_tokenizer(m, name);
        return 0;
    }
    model_release(m);
    return err_nomem(err); /* unless there is another error */
}

bool
cmd_is_pretrained(const char *name)
{
    return start_is_of_hub(name) || pretrained_is_folder(name);
}

int
cmd_open_model(struct model *m, const char *name, unsigned needs,
               struct err *err)
{
    struct log log = {.console = stderr, .console_level = LOG_WARN};

    if (cmd_is_pretrained(name))
        return open_pretrained(m, name, needs, err);
    if (start_refuse_without_prefix(name, ERR_SYS, err) != 0 ||
        model_open_trained(m, name, &log, err) != 0)
        return -1;
    if (check_kind(m, m->file, needs, err) == 0)
        return 0;
    model_release(m);
    return -1;
}
