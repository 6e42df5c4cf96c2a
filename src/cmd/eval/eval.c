/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp eval: computes loss and accuracy of a trained model on its test data. */
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/data_open.h"
#include "cmd/eval/classes.h"
#include "cmd/open_model.h"
#include "cmd/options/numbers.h"
#include "cmd/options/overrides.h"
#include "cmd/print_json.h"
#include "core/checkpoint/checkpoint.h"
#include "core/job/evaluate.h"
#include "core/job/share.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#define STATE "state.json" /* of a checkpoint; it has the hash of the data */

enum {
    OPT_ALL = 0x100,
    OPT_CLASSES,
    OPT_DATA,
    OPT_DATA_DIR,
    OPT_DEVICE,
    OPT_JSON,
    OPT_SET,
    OPT_THREADS
};

struct options {
    const char *path, *data, *data_dir, *device;
    struct overrides set;
    uint64_t threads;
    bool all, json, classes;
};

static const struct argp_option options[] = {
    {"data", OPT_DATA, "PATH", 0, "file or folder with the data", 1},
    {"data-dir", OPT_DATA_DIR, "DIR", 0,
     "folder with one folder or archive per data set", 1},
    {"set", OPT_SET, "KEY.PATH=VALUE", 0,
     "override a key of the data, such as data.encoding; may be repeated", 1},
    {"all", OPT_ALL, NULL, 0,
     "count all photos, rows or text, not only the test share", 2},
    {"classes", OPT_CLASSES, NULL, 0,
     "print the accuracy of each class, and what it is taken for", 2},
    {"threads", OPT_THREADS, "T", 0, "threads to compute with, default 1", 3},
    {"device", OPT_DEVICE, "NAME", 0,
     "compute with PyTorch on this device, such as cuda", 3},
    {"json", OPT_JSON, NULL, 0, "print JSON", 4},
    {NULL, 0, NULL, 0, NULL, 0},
};

static error_t
parse(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;
    struct err err = ERR_INIT;

    switch (key) {
    case OPT_ALL:
        o->all = true;
        return 0;
    case OPT_CLASSES:
        o->classes = true;
        return 0;
    case OPT_DATA:
        o->data = arg;
        return 0;
    case OPT_DATA_DIR:
        o->data_dir = arg;
        return 0;
    case OPT_SET:
        if (strncmp(arg, "data.", strlen("data.")) != 0 ||
            !strncmp(arg, "data.tokenizer", strlen("data.tokenizer")))
            argp_error(state,
                       "--set %s: expected a key of the data, such as "
                       "data.encoding; a model keeps its layers and tokenizer",
                       arg);
        return overrides_set(&o->set, arg, state);
    case OPT_THREADS:
        cmd_count(state, "threads", arg, 1, 1024, &o->threads);
        return 0;
    case OPT_DEVICE:
        if (device_check_word(arg, &err) != 0)
            argp_error(state, "--device: %s", err.text);
        o->device = arg;
        return 0;
    case OPT_JSON:
        o->json = true;
        return 0;
    default:
        return cmd_argument(key, arg, state, &o->path,
                            "a run, checkpoint or model file");
    }
}

static const struct argp argp = {
    .options = options,
    .parser = parse,
    .args_doc = "RUN_OR_MODEL",
    .doc = "Evaluate a model on the test split of its data: the best or "
           "newest one of a run directory, a checkpoint, or a safetensors file "
           "written by ebsp train.\vSee ebsp-eval(1).",
};

/* What is found out about a model; `table` and `meaning` with --classes. */
struct findings {
    struct evaluation sum;
    uint64_t *table;
    struct model_signature signature;
};

/* Builds the result as JSON. The name needs escaping, because the user chose
 * it, and the loss of a bad model may be NaN. */
static json_t *
result_json(const char *name, const struct dataset *d, const struct findings *f)
{
    const struct evaluation *e = &f->sum;
    json_t *v = json_pack(
        "{s:s, s:I, s:o, s:o}", "model", name, "samples",
        (json_int_t)e->samples, "test_loss",
        isfinite(e->loss) ? json_real(e->loss) : json_null(), "test_accuracy",
        isnan(e->accuracy) ? json_null() : json_real(e->accuracy));

    if (v && d->type == DATA_TOKENS && isfinite(exp(e->loss)))
        (void)json_object_set_new(v, "perplexity", json_real(exp(e->loss)));
    if (v && !isnan(e->worst))
        (void)json_object_set_new(v, "test_worst", json_real(e->worst));
    if (v && f->table &&
        json_object_set_new(v, "classes",
                            eval_classes_json(&f->signature, f->table)) != 0) {
        json_decref(v);
        return NULL;
    }
    return v;
}

static int
print(const struct options *o, const struct model *m, const struct dataset *d,
      const struct findings *f, struct err *err)
{
    char shown[STR_SHOWN], text[96];

    if (o->json)
        return print_json(result_json(m->job.name, d, f), 0, err);
    printf("%s: test %s, %llu samples\n", str_show(shown, m->file),
           evaluation_text(text, d, "test", f->sum.accuracy, f->sum.loss),
           (unsigned long long)f->sum.samples);
    if (!isnan(f->sum.worst))
        printf("test accuracy of the worst group %.2f%%\n", 100 * f->sum.worst);
    if (f->table)
        eval_print_classes(&f->signature, f->table);
    return 0;
}

static int
prepare_classes(struct findings *f, const struct model *m,
                const struct dataset *d, struct evaluator *e, struct err *err)
{
    size_t n = (size_t)d->n_classes;

    if (n == 0 || d->type == DATA_TOKENS)
        return err_set(err, ERR_CONFIG, "%s: its data have no classes",
                       m->file);
    if (model_signature_read(&f->signature, m->file, &m->job, err) != 0)
        return -1;
    f->table = mem_alloc(n, n * sizeof *f->table);
    if (!f->table)
        return err_nomem(err);
    evaluator_count(e, f->table);
    return 0;
}

/* Opens other data than the model's, with the means, words and classes that the
 * model has learned. */
static int
open_other(struct model *m, const json_t *learned, struct dataset **d,
           struct augment_config *augment, struct err *err)
{
    struct jcur root = jcur_root(&m->job.doc), at = jcur_key(&root, "data");
    const struct shape *input = graph_get_input(m->job.graph);

    dataset_free(*d);
    *d = dataset_open_other(&at, m->job.data_dir, m->job.dir, learned, err);
    if (!*d)
        return -1;
    if ((*d)->type == DATA_TOKENS) {
        (*d)->shape = *input;
        if (dataset_hold_out(*d, &at, 0, err) != 0)
            return -1;
    }
    if (shape_count(&(*d)->shape) != shape_count(input) ||
        ((*d)->type != DATA_TOKENS &&
         (*d)->n_classes + (*d)->n_targets != graph_get_outputs(m->job.graph)))
        return err_set(err, ERR_CONFIG,
                       "%s: its data do not fit its input or output", m->file);
    (*d)->shape = *input;
    *augment = m->job.augment;
    if (!jcur_has(&at, "groups"))
        job_choose_groups(&m->job, *d);
    return 0;
}

/* Opens the test samples of the model's data. If --data names a table whose
 * means or words differ from the model's, it is another table, and all its rows
 * are used. Another folder of photos cannot be recognized in that way. */
static int
open_test(const struct options *o, struct model *m, const json_t *learned,
          struct dataset **d, struct augment_config *augment, struct err *err)
{
    struct err why = ERR_INIT;
    int r = (json_is_type(learned, "npy") || json_is_type(learned, "raw")) &&
                    o->data
                ? open_other(m, learned, d, augment, &why)
                : cmd_open_data(&m->job, d, augment, &why);

    if (o->data && json_is_type(learned, "csv") &&
        (r != 0 || !json_equal(learned, (*d)->encoding)))
        return open_other(m, learned, d, augment, err);
    if (o->data && json_is_type(learned, "images"))
        fputs("ebsp eval: note: the folder is split as for training; --all "
              "counts all photos\n",
              stderr);
    if (r != 0)
        return err_set(err, why.code, "%s", why.text);
    if (learned && (*d)->encoding && !json_equal(learned, (*d)->encoding))
        return err_set(
            err, ERR_CONFIG,
            "%s: columns, words, means or classes are not those that "
            "this model has learned with",
            (*d)->source);
    return 0;
}

/* Other photos of 16 bits must get the model's range, not one of their own. */
static int
keep_range(struct job *job, const json_t *learned, struct err *err)
{
    json_t *range = json_object_get(learned, "range");

    range =
        range ? json_incref(range) : json_pack("[i, i]", 0, IMAGE_MAX_VALUE);
    if (json_object_set_new(json_object_get(job->doc.root, "data"), "range",
                            range) != 0)
        return err_nomem(err);
    return 0;
}

/* A text must get the model's tokens, whichever characters it has itself. */
static int
keep_tokenizer(struct job *job, const json_t *learned, struct err *err)
{
    if (json_object_set(json_object_get(job->doc.root, "data"), "tokenizer",
                        json_object_get(learned, "tokenizer")) != 0)
        return err_set(err, ERR_CONFIG, "the model has no tokenizer");
    return 0;
}

static int
open_data(const struct options *o, struct model *m, struct dataset **d,
          struct augment_config *augment, struct err *err)
{
    json_t *learned = m->encoding ? json_loads(m->encoding, 0, NULL) : NULL;
    int r;

    if (((o->all || o->data) && json_is_type(learned, "images") &&
         keep_range(&m->job, learned, err) != 0) ||
        (json_is_type(learned, "text") &&
         keep_tokenizer(&m->job, learned, err) != 0))
        r = -1;
    else if (!o->all)
        r = open_test(o, m, learned, d, augment, err);
    else if (json_is_type(learned, "csv") || json_is_type(learned, "images") ||
             json_is_type(learned, "text"))
        r = open_other(m, learned, d, augment, err);
    else
        r = err_set(
            err, ERR_USAGE,
            "--all: expected a model of photos, of a table or of a text");
    json_decref(learned);
    return r;
}

/* The state file of the model's checkpoint, or else of the newest one of the
 * run that the user has named.  NULL: there is none. */
static char *
find_state(const struct options *o, const struct model *m)
{
    const char *slash = strrchr(m->file, '/');
    char *folder = NULL,
         *path = mem_printf("%.*s%s", slash ? (int)(slash + 1 - m->file) : 0,
                            m->file, STATE);

    if (path && fs_exists(path))
        return path;
    mem_free(path);
    if (fs_is_dir(o->path))
        (void)checkpoint_find(o->path, NULL, &folder, NULL);
    path = folder ? fs_join(folder, STATE) : NULL;
    mem_free(folder);
    return path;
}

static void
warn_if_changed(const struct options *o, const struct model *m,
                const struct dataset *d)
{
    char *path = find_state(o, m), now[17], shown[STR_SHOWN];
    struct json_doc state = {.root = NULL};
    const char *then;

    if (path)
        (void)json_doc_load(&state, path, NULL);
    then = json_get_text(state.root, "data_hash");
    str_printf(now, sizeof now, "%016" PRIx64, dataset_get_split_hash(d));
    if (*then && strcmp(then, now) != 0)
        fprintf(stderr,
                "ebsp eval: warning: %s: the data have changed since the run, "
                "so the test samples may include some that it has learned\n",
                str_show(shown, d->source ? d->source : d->kind));
    json_doc_release(&state);
    mem_free(path);
}

static int
evaluate(const struct options *o, struct model *m, struct err *err)
{
    struct findings f = {.table = NULL};
    struct augment_config augment;
    struct dataset *d = NULL;
    struct evaluator *e = NULL;
    int r;

    r = o->data_dir ? job_take_data_from(&m->job, o->data_dir, err) : 0;
    if (r == 0 && o->data)
        r = job_take_data_at(&m->job, o->data, err);
    for (size_t i = 0; r == 0 && i < o->set.n; i++)
        r = json_doc_set(&m->job.doc, o->set.v[i].path, o->set.v[i].value,
                         o->set.v[i].origin, err);
    if (r == 0)
        r = open_data(o, m, &d, &augment, err);
    if (r == 0) {
        /* The run has already warned of its own data. */
        if (o->all || o->data || o->data_dir || o->set.n > 0 || m->is_foreign)
            cmd_warn_of_data("eval", d);
        if (!o->all && !o->data && o->set.n == 0 && !m->is_foreign)
            warn_if_changed(o, m, d);
        e = evaluator_new(m->job.graph, d, &augment, (int)o->threads, o->device,
                          err);
        r = e ? 0 : -1;
    }
    if (r == 0 && o->classes)
        r = prepare_classes(&f, m, d, e, err);
    if (r == 0)
        r = evaluator_run(e, m->params, NULL, &f.sum, err);
    if (r == 0)
        r = print(o, m, d, &f, err);
    evaluator_free(e);
    dataset_free(d);
    mem_free(f.table);
    model_signature_release(&f.signature);
    return r;
}

static int
run(int argc, char **argv, struct err *err)
{
    struct options o = {.threads = 1};
    struct model m;
    int r = -1;

    if (cmd_parse(&argp, argc, argv, &o, err) == 0 &&
        cmd_open_model(&m, o.path, MODEL_TOKENIZER, err) == 0) {
        r = evaluate(&o, &m, err);
        model_release(&m);
    }
    overrides_release(&o.set);
    return r;
}

const struct cmd cmd_eval = {
    .name = "eval",
    .args = "RUN_OR_MODEL",
    .summary = "measure the test accuracy of a run, checkpoint or model file",
    .argp = &argp,
    .run = run,
};
