/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/job.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/job/batch.h"
#include "core/job/fit.h"
#include "core/job/keys.h"
#include "core/job/models/models.h"
#include "core/job/plugin.h"
#include "core/job/start.h"
#include "nn/range.h"
#include "nn/repeat.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

/* root: the job. */
static int
read_codec(struct codec_spec *s, const struct jcur *root, const char *key,
           struct err *err)
{
    struct jcur at = jcur_key(root, key);
    struct err why = ERR_INIT;
    const char *word = "none";

    if (jcur_str_or(root, key, &word, err) != 0)
        return -1;
    if (codec_spec_parse(s, word, &why) != 0)
        return jcur_fail(&at, err, "%s", why.text);
    return jcur_bool_or(root, "error_feedback", &s->feedback, err);
}

/* "servers": a number, "auto" or "hosts". */
static int
read_servers(struct job *j, const struct jcur *root, struct err *err)
{
    struct jcur at = jcur_key(root, "servers");
    const char *word = json_string_value(at.v);
    int64_t n = JOB_AUTO;

    if (word && !strcmp(word, "hosts"))
        n = JOB_PER_HOST;
    else if (word && strcmp(word, "auto") != 0)
        return jcur_fail(
            &at, err,
            "expected an integer from 0 to %d, auto or hosts, got \"%s\"",
            JOB_MAX_SERVERS, word);
    if (!word && jcur_int_or(root, "servers", 0, JOB_MAX_SERVERS, &n, err) != 0)
        return -1;
    j->servers = (int)n;
    j->n_servers = n > 0 ? (uint32_t)n : 0;
    return 0;
}

const char *const lr_progress_names[] = {"samples", "updates", NULL};

static bool
has_command(const struct job *j)
{
    return json_object_get(j->doc.root, "command") != NULL;
}

static enum job_key_flag
get_kind(const struct job *j)
{
    return has_command(j) ? KEY_PROGRAM : j->models ? KEY_MODELS : KEY_NETWORK;
}

/* Comes before any other check, so that an unknown key is the first error. */
static int
read_scalars(struct job *j, const struct jcur *root, struct err *err)
{
    int64_t workers = JOB_DEFAULT_WORKERS, threads = 1, epochs = 1, seed = 1;
    int64_t keep = 2, eval_workers = 0;
    int progress = PROGRESS_SAMPLES;

    j->name = "unnamed";
    j->policy = "bsp";
    j->eval_every = 1;
    j->checkpoint_minutes = 10;
    j->data_dir = NULL;
    if (jcur_object(root, job_keys_get_names(get_kind(j)), err) != 0 ||
        jcur_str_or(root, "name", &j->name, err) != 0 ||
        jcur_int_or(root, "epochs", 1, 1 << 24, &epochs, err) != 0 ||
        jcur_int_or(root, "workers", 1, JOB_MAX_WORKERS, &workers, err) != 0 ||
        jcur_int_or(root, "threads", 1, 1024, &threads, err) != 0 ||
        jcur_str_or(root, "policy", &j->policy, err) != 0 ||
        jcur_str_or(root, "data_dir", &j->data_dir, err) != 0 ||
        jcur_str_or(root, "init_from", &j->init_from, err) != 0 ||
        jcur_int_or(root, "seed", 0, INT64_MAX, &seed, err) != 0 ||
        jcur_enum_or(root, "progress", lr_progress_names, &progress, err) !=
            0 ||
        jcur_num_or(root, "checkpoint_every", 0, INFINITY, &j->checkpoint_every,
                    err) != 0 ||
        jcur_num_or(root, "checkpoint_minutes", 0, INFINITY,
                    &j->checkpoint_minutes, err) != 0 ||
        jcur_int_or(root, "checkpoint_keep", 1, 1 << 20, &keep, err) != 0 ||
        jcur_num_or(root, "eval_every", 0, INFINITY, &j->eval_every, err) !=
            0 ||
        jcur_int_or(root, "eval_workers", 0, JOB_MAX_WORKERS, &eval_workers,
                    err) != 0 ||
        jcur_num_or(root, "max_seconds", 0, INFINITY, &j->max_seconds, err) !=
            0 ||
        jcur_num_or(root, "target_accuracy", 0, 1, &j->target_accuracy, err) !=
            0)
        return -1;
    j->epochs = (uint32_t)epochs;
    j->workers = (uint32_t)workers;
    j->threads = (uint32_t)threads;
    j->seed = (uint64_t)seed;
    j->eval_workers = (uint32_t)eval_workers;
    j->checkpoint_keep = (uint32_t)keep;
    j->progress = (enum lr_progress)progress;
    if (pipeline_read(&j->pipeline, root, err) != 0)
        return -1;
    return get_kind(j) == KEY_NETWORK ? batch_read(j, root, err) : 0;
}

/* Adds a value that was not given, with the origin "default", so that the
 * effective job is complete. */
static int
set_default(struct job *j, const char *key, json_t *value, struct err *err)
{
    char text[64];
    const char *s = json_string_value(value);
    struct buf b = BUF_INIT(sizeof text);
    int r = 0;

    if (!json_object_get(j->doc.root, key) &&
        job_key_has(NULL, key, get_kind(j))) {
        if (s)
            buf_adds(&b, s);
        r = value ? 0 : err_nomem(err);
        if (r == 0 && !s)
            r = json_dump(value, 0, &b, err);
        if (r == 0)
            r = json_doc_set(&j->doc, key, b.data ? b.data : "", "default",
                             err);
    }
    json_decref(value);
    buf_release(&b);
    return r;
}

static int
fill_defaults(struct job *j, struct err *err)
{
    int r = 0;

    r |= set_default(j, "epochs", json_integer(j->epochs), err);
    r |= set_default(j, "workers", json_integer(j->workers), err);
    if (!job_is_program(j)) /* else each host divides its processors */
        r |= set_default(j, "threads", json_integer(j->threads), err);
    r |= set_default(j, "servers", json_string("auto"), err);
    r |= set_default(j, "policy", json_string(j->policy), err);
    r |= set_default(j, "seed", json_integer((json_int_t)j->seed), err);
    r |= set_default(j, "lr_scaling",
                     json_string(lr_scaling_names[j->lr_scaling]), err);
    r |= set_default(j, "progress", json_string(lr_progress_names[j->progress]),
                     err);
    r |= set_default(j, "compress", json_string("none"), err);
    r |= set_default(j, "compress_back", json_string("none"), err);
    r |= set_default(j, "error_feedback", json_true(), err);
    r |=
        set_default(j, "checkpoint_every", json_real(j->checkpoint_every), err);
    r |= set_default(j, "checkpoint_keep", json_integer(j->checkpoint_keep),
                     err);
    r |= set_default(j, "eval_every", json_real(j->eval_every), err);
    if (r == 0) { /* the old string may be gone */
        j->policy = json_string_value(json_object_get(j->doc.root, "policy"));
    }
    return r;
}

static const char *const emulate_keys[] = {"slow", "pace", "fixed",
                                           "net",  "lie",  NULL};

/* Stores a loaded trace in the job, because other machines and later runs may
 * not have its file. */
static int
read_emulate(struct job *j, struct jcur *at, struct err *err)
{
    const char *origin = json_doc_origin(&j->doc, "emulate.slow"), *said;

    if ((at->v && jcur_object(at, emulate_keys, err) != 0) ||
        emulation_parse(&j->emulation, at, origin ? "" : j->dir, err) != 0 ||
        lie_read(&j->lies, at, err) != 0)
        return -1;
    said = json_string_value(json_object_get(at->v, "slow"));
    if (!said || !j->emulation.slow || !strcmp(said, j->emulation.slow))
        return 0;
    return job_set_string(j, "emulate.slow", j->emulation.slow,
                          origin ? origin : "traces read in", err);
}

static int
read_recalibrate(struct job *j, const struct jcur *root, struct err *err)
{
    const struct segtab *t = graph_get_segments(j->graph);
    struct jcur at = jcur_key(root, "recalibrate");
    int64_t n = 0;

    if (jcur_int_or(root, "recalibrate", 0, 1 << 20, &n, err) != 0)
        return -1;
    j->recalibrate = (uint32_t)n;
    for (size_t i = 0; i < t->n; i++)
        if (t->seg[i].kind == SEGMENT_STAT && !t->seg[i].frozen)
            return 0;
    return n == 0 ? 0
                  : jcur_fail(&at, err,
                              "the network trains no batchnorm layer, whose "
                              "statistics this would measure");
}

/* What a program would have itself: network, data and their settings. */
static int
read_network(struct job *j, const struct jcur *root, struct err *err)
{
    struct jcur optimizer = jcur_key(root, "optimizer");
    struct jcur assignment = jcur_key(root, "assignment");
    struct jcur augment = jcur_key(root, "augment");
    struct jcur data = jcur_key(root, "data");
    struct jcur models = jcur_key(root, "models");

    if (j->models)
        return 0;
    if (models.v)
        return jcur_fail(&models, err,
                         "a job has either \"layers\" or \"models\"");
    j->graph = graph_new(root, err);
    if (!j->graph || distill_read(&j->distill, root, err) != 0 ||
        robust_read(&j->robust, root, j->graph, err) != 0 ||
        shared_read(&j->shared, root, j->graph, err) != 0 ||
        optim_config_parse(&j->optim, &optimizer, err) != 0 ||
        read_recalibrate(j, root, err) != 0 ||
        assign_config_parse(&j->assign, &assignment, err) != 0 ||
        augment_config_parse(&j->augment, &augment, graph_get_input(j->graph),
                             err) != 0)
        return -1;
    return dataset_check(&data, err);
}

int
job_read(struct job *j, struct err *err)
{
    struct jcur root = jcur_root(&j->doc);
    struct jcur schedule = jcur_key(&root, "schedule");
    struct jcur outer = jcur_key(&root, "outer");
    struct jcur faults = jcur_key(&root, "faults");
    struct jcur aggregate = jcur_key(&root, "aggregate");
    struct jcur emulate = jcur_key(&root, "emulate");

    j->doc.places = has_command(j) ? NULL : job_keys_get_places();
    if (read_scalars(j, &root, err) != 0 ||
        stopping_read(&j->stopping, &root, err) != 0 ||
        read_servers(j, &root, err) != 0 ||
        job_devices_read(&j->devices, &root, err) != 0 ||
        read_codec(&j->compress, &root, "compress", err) != 0 ||
        read_codec(&j->compress_back, &root, "compress_back", err) != 0 ||
        faults_parse(&j->faults, &faults, err) != 0 ||
        aggregate_parse(&j->aggregate, &aggregate, err) != 0 ||
        (has_command(j) ? program_read : read_network)(j, &root, err) != 0 ||
        optim_config_parse_outer(&j->outer, &outer, err) != 0 ||
        schedule_parse(&j->schedule, &schedule, err) != 0 ||
        pipeline_cut(j, &root, err) != 0 || read_emulate(j, &emulate, err) != 0)
        return -1;
    return fill_defaults(j, err);
}

/* r: the result of reading the job. */
static int
need_graph(struct job *j, int r, struct err *err)
{
    if (r != 0 || j->graph)
        return r;
    (j->models ? models_refuse : program_refuse)(j, err);
    job_release(j);
    return -1;
}

int
job_parse(struct job *j, const char *name, const char *dir, const char *text,
          size_t len, struct err *err)
{
    return need_graph(j, job_parse_any(j, name, dir, text, len, err), err);
}

int
job_parse_any(struct job *j, const char *name, const char *dir,
              const char *text, size_t len, struct err *err)
{
    memset(j, 0, sizeof *j);
    if (json_doc_parse(&j->doc, name, text, len, err) != 0)
        return -1;
    j->dir = mem_strdup(dir);
    if (j->dir ? job_read(j, err) == 0 : err_nomem(err) == 0)
        return 0;
    job_release(j);
    return -1;
}

/* Is it meant for one of the layers that the groups become? */
static bool
is_for_layer(const json_t *job, const char *path)
{
    return (!strncmp(path, "layers.", 7) || !strncmp(path, "layers[", 7)) &&
           !repeat_has_path(job, path);
}

/* Overrides of single layers come last, when the groups are unrolled.  The
 * layers are named for "layers.fc1.units", as fc1 may be a default name. */
static int
override(struct job *j, const struct job_override *o, size_t n,
         bool is_installed, bool is_saved, struct err *err)
{
    bool *waits = mem_alloc(n, sizeof *waits);
    int r = 0;

    if (!waits)
        return err_nomem(err);
    for (size_t i = 0; r == 0 && i < n; i++) {
        waits[i] = is_for_layer(j->doc.root, o[i].path);
        if (!strcmp(o[i].path, "layers")) /* replaces earlier changes, too */
            memset(waits, 0, n * sizeof *waits);
        if (!waits[i])
            r = json_doc_set(&j->doc, o[i].path, o[i].value, o[i].origin, err);
    }
    if (r == 0 && !is_saved)
        r = fit_to_pretrained(&j->doc, j->dir, o, n,
                              is_installed ? NULL : &j->start_note, err);
    if (r == 0 && (!is_saved || json_doc_origin(&j->doc, "data.tokenizer")))
        r = fit_tokenizer(&j->doc, j->dir, NULL, err);
    if (r == 0)
        r = repeat_unroll(&j->doc, err);
    for (size_t i = 0; r == 0 && i < n; i++) {
        if (waits[i] && !strncmp(o[i].path, "layers.", 7))
            r = graph_name_layers(json_object_get(j->doc.root, "layers"), err);
        if (waits[i] && r == 0)
            r = json_doc_set(&j->doc, o[i].path, o[i].value, o[i].origin, err);
    }
    mem_free(waits);
    return r;
}

/* Completes what depends on other files.  workers: before the overrides. */
static int
prepare_network(struct job *j, json_int_t workers, bool is_installed,
                struct err *err)
{
    const char *const *keys = job_keys_get_names(KEY_NETWORK);
    struct jcur root = jcur_root(&j->doc);

    j->doc.places = job_keys_get_places();
    if (batch_adapt_global(&j->doc, workers, err) != 0 ||
        jcur_object(&root, keys, err) != 0 || /* before data is read */
        start_find(&j->doc, j->dir, err) != 0 ||
        distill_find(&j->doc, j->dir, err) != 0)
        return -1;
    return fit_to_data(&j->doc, j->dir, is_installed, err);
}

static int
complete_one(struct job *j, bool is_installed, const struct job_override *o,
             size_t n, bool is_saved, struct err *err)
{
    const json_t *workers = json_object_get(j->doc.root, "workers");
    json_int_t given =
        json_is_whole(workers) ? json_get_whole(workers) : JOB_DEFAULT_WORKERS;

    if (override(j, o, n, is_installed, is_saved, err) != 0 ||
        (!is_saved && pipeline_untie(&j->doc, err) != 0) ||
        (!is_saved && fit_new_data(&j->doc, j->dir, err) != 0) ||
        (!has_command(j) && prepare_network(j, given, is_installed, err) != 0))
        return -1;
    return job_read(j, err);
}

int
job_complete(struct job *j, const char *dir, bool is_installed,
             const struct job_override *o, size_t n, struct err *err)
{
    bool is_saved = json_object_get(j->doc.root, "origin");
    bool has_models = json_object_get(j->doc.root, "models") &&
                      !json_object_get(j->doc.root, "layers");

    /* The origins in a saved job do not apply to this one. */
    if (json_is_object(j->doc.root)) {
        batch_forget_share(j->doc.root);
        json_object_del(j->doc.root, "origin");
    }
    j->dir = mem_strdup(dir);
    if (!j->dir)
        err_nomem(err);
    else if ((has_models
                  ? models_complete(j, o, n, is_saved, err)
                  : complete_one(j, is_installed, o, n, is_saved, err)) == 0 &&
             job_find_policy(j, err) == 0)
        return 0;
    job_release(j);
    return -1;
}

/* An installed job looks for its data in the current folder, others beside
 * their file. */
static int
load(struct job *j, const char *path, bool is_installed,
     const struct job_override *o, size_t n, struct err *err)
{
    const char *slash = is_installed ? NULL : strrchr(path, '/');
    char *dir = slash ? mem_printf("%.*s", (int)(slash - path) + 1, path)
                      : mem_strdup(".");
    int r;

    memset(j, 0, sizeof *j);
    r = dir ? json_doc_load(&j->doc, path, err) : err_nomem(err);
    if (r == 0)
        r = job_complete(j, dir, is_installed, o, n, err);
    mem_free(dir);
    return r;
}

int
job_load(struct job *j, const char *path, const struct job_override *o,
         size_t n, struct err *err)
{
    return need_graph(j, load(j, path, false, o, n, err), err);
}

int
job_load_any(struct job *j, const char *name, const struct job_override *o,
             size_t n, struct err *err)
{
    char *path = installed_resolve(INSTALLED_JOBS, name, err);
    int r;

    memset(j, 0, sizeof *j);
    r = path ? load(j, path, strcmp(path, name) != 0, o, n, err) : -1;
    if (r != 0 && program_is_script(name))
        err_wrap(err, "a script is for \"ebsp run\"; read as a job");
    mem_free(path);
    return r;
}

int
job_load_named(struct job *j, const char *name, const struct job_override *o,
               size_t n, struct err *err)
{
    return need_graph(j, job_load_any(j, name, o, n, err), err);
}

int
job_load_program(struct job *j, const char *path, char *const *argv,
                 const struct job_override *o, size_t n, struct err *err)
{
    memset(j, 0, sizeof *j);
    if ((path ? json_doc_load(&j->doc, path, err)
              : json_doc_parse(&j->doc, "the command line", "{}", 2, err)) != 0)
        return -1;
    if (path && !has_command(j))
        err_set(err, ERR_CONFIG,
                "%s has a network, not a program: see \"ebsp train --resume\"",
                path);
    else if (!argv || program_set_command(j->doc.root, argv, err) == 0)
        return job_complete(j, ".", false, o, n, err);
    job_release(j);
    return -1;
}

const struct segtab *
job_get_segments(const struct job *j)
{
    return j->graph ? graph_get_segments(j->graph) : &j->program.model.t;
}

void
job_release(struct job *j)
{
    graph_free(j->graph);
    distill_release(&j->distill);
    robust_release(&j->robust);
    models_free(j->models);
    program_release(&j->program);
    pipeline_release(&j->pipeline);
    emulation_release(&j->emulation);
    json_doc_release(&j->doc);
    mem_free(j->start_copy);
    mem_free(j->start_note);
    mem_free(j->dir);
    memset(j, 0, sizeof *j);
}

int
job_set_string(struct job *j, const char *key, const char *value,
               const char *origin, struct err *err)
{
    struct buf b = BUF_INIT(JSON_MAX_BYTES);
    json_t *v = json_string(value);
    int r = v ? json_dump(v, 0, &b, err)
              : err_set(err, ERR_CONFIG, "%s \"%s\": not UTF-8", key, value);

    json_decref(v);
    if (r == 0)
        r = json_doc_set(&j->doc, key, b.data, origin, err);
    buf_release(&b);
    return r;
}

/* Workers are told the rest of the emulation when they join. */
static int
trim_emulate(json_t *job, struct err *err)
{
    const json_t *all = json_object_get(job, "emulate");
    json_t *fixed = json_object_get(all, "fixed");
    json_t *lie = json_object_get(all, "lie");

    if (!fixed && !lie)
        (void)json_object_del(job, "emulate");
    else if (json_object_set_new(
                 job, "emulate",
                 json_pack("{s:O*, s:O*}", "fixed", fixed, "lie", lie)) != 0)
        return err_nomem(err);
    return 0;
}

/* Returns the job without its models, or NULL. */
static json_t *
describe(const struct job *j, bool is_for_workers, struct err *err)
{
    json_t *v = json_copy(j->doc.root), *origin = json_object();
    int r = v && origin ? 0 : err_nomem(err);

    if (r == 0 && is_for_workers)
        r = trim_emulate(v, err);
    if (r == 0 && is_for_workers)
        r = distill_set_teacher(v, j->distill.teacher, err);
    if (r == 0 && is_for_workers &&
        json_object_set_new(v, "servers", json_integer(j->n_servers)) != 0)
        r = err_nomem(err);
    for (size_t i = 0; r == 0 && i < j->doc.n_set; i++)
        if (json_object_set_new(origin, j->doc.set[i].path,
                                json_string(j->doc.set[i].origin)) != 0)
            r = err_nomem(err);
    if (r == 0 && json_object_set(v, "origin", origin) != 0)
        r = err_nomem(err);
    json_decref(origin);
    if (r == 0)
        return v;
    json_decref(v);
    return NULL;
}

/* Replaces the names of the models by their effective jobs. */
static int
add_models(const struct models *all, bool is_for_workers, json_t *v,
           struct err *err)
{
    int r = json_object_set_new(v, "models", json_array());

    for (uint32_t m = 0; r == 0 && m < all->n; m++)
        r = json_array_append_new(json_object_get(v, "models"),
                                  describe(&all->job[m], is_for_workers, err));
    if (r != 0)
        return err_nomem(err);
    return is_for_workers ? models_add_hashes(all, v, err) : 0;
}

static int
dump(const struct job *j, bool is_for_workers, struct buf *to, struct err *err)
{
    json_t *v = describe(j, is_for_workers, err);
    int r = v ? 0 : -1;

    if (r == 0 && j->models)
        r = add_models(j->models, is_for_workers, v, err);
    if (r == 0)
        r = json_dump(v, 2, to, err);
    buf_adds(to, "\n");
    json_decref(v);
    return r == 0 ? buf_ok(to, err) : -1;
}

int
job_dump(const struct job *j, struct buf *to, struct err *err)
{
    return dump(j, false, to, err);
}

int
job_dump_for_workers(const struct job *j, struct buf *to, struct err *err)
{
    return dump(j, true, to, err);
}

uint32_t
job_count_ranges(const struct job *j)
{
    size_t most = range_most(job_get_segments(j)->n_floats);

    return j->n_servers > 1 && j->n_servers <= most ? j->n_servers : 1;
}

struct range
job_get_range(const struct job *j, uint32_t k)
{
    return range_get_blocks(job_get_segments(j), k, job_count_ranges(j));
}

int
job_check_ranges(const struct job *j, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "servers");
    size_t n_floats = job_get_segments(j)->n_floats;

    if (j->n_servers <= range_most(n_floats))
        return 0;
    return jcur_fail(&at, err,
                     "%u servers, but the %zu numbers of this network can be "
                     "divided among %zu at most",
                     j->n_servers, n_floats, range_most(n_floats));
}

/* Each tensor has its own scale, or share of what is sent, as gradients of
 * tensors differ in size.  Statistics are sent exactly: they are few, and
 * errors in them do harm.  Frozen tensors are not sent.  A tensor that lies on
 * two parameter servers is two parts, so that the numbers are the same whether
 * the vector is encoded range by range or as a whole. */
int
job_codec_for(const struct job *j, const struct codec_spec *spec,
              struct codec **codec, struct err *err)
{
    const struct segtab *t = job_get_segments(j);
    struct codec_part *part;
    size_t n = 0;

    *codec = NULL;
    if (spec->kind == CODEC_NONE || t->n == 0)
        return 0;
    part = mem_alloc(t->n + job_count_ranges(j), sizeof *part);
    if (!part)
        return err_nomem(err);
    for (uint32_t k = 0; k < job_count_ranges(j); k++) {
        struct range r = job_get_range(j, k);

        for (const struct segment *x = t->seg; x < t->seg + t->n; x++) {
            struct codec_part p = {.exact = x->kind == SEGMENT_STAT};

            p.n = segment_clip(x, r.first, r.first + r.count, &p.first);
            if (p.n > 0 && !x->frozen)
                part[n++] = p;
        }
    }
    *codec = codec_new(spec, part, n, t->n_floats, err);
    mem_free(part);
    return *codec ? 0 : -1;
}

uint64_t
job_codec_key(const struct job *j, uint32_t epoch, uint32_t shard,
              uint64_t first)
{
    struct rng rng;

    rng_init_key(&rng, j->seed, RNG_CODEC, (uint64_t)epoch << 32 | shard,
                 first);
    return rng_u64(&rng);
}
