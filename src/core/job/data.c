/* SPDX-License-Identifier: Apache-2.0 */
/* The data of a job: where it lies, whether it fits the network, and what of
 * the network follows from it. */
#include "base/compose.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/job/batch.h"
#include "core/job/fit.h"
#include "core/job/models/models.h"
#include "data/sets/archive.h"
#include "data/sets/csv_encoding.h"
#include "data/sets/kind.h"
#include "data/sets/rules.h"
#include "data/sets/windows.h"
#include "data/table/foreign.h"
#include "data/text/folder.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* ---- where it lies ------------------------------------------------------ */

/* True if an option has named data that exist in the current folder. */
static bool
has_data_here(const struct json_doc *doc)
{
    const json_t *data = json_object_get(doc->root, "data");
    const char *path = json_string_value(json_object_get(data, "path"));
    char *found;
    bool is_here;

    if (!path) /* --data has named the samples of arrays */
        path = json_string_value(json_object_get(data, "x"));
    if (!path || !json_doc_origin(doc, "data.path") || *path == '/')
        return false;
    found = compose_find(path);
    is_here = found;
    mem_free(found);
    return is_here;
}

/* The folder that is searched first; job_dir is that of the job file. */
static const char *
choose_dir(const struct json_doc *doc, const char *job_dir)
{
    const char *named =
        json_string_value(json_object_get(doc->root, "data_dir"));

    return has_data_here(doc) ? "." : named ? named : job_dir;
}

static int
set_data_dir(struct job *j, const char *given, struct err *err)
{
    const char *dir = given ? given : choose_dir(&j->doc, j->dir);
    char *path = fs_home(dir), *full = path ? realpath(path, NULL) : NULL;
    char *origin = NULL;
    int r;

    if (!path)
        return err_nomem(err);
    mem_free(path);

    if (full && !fs_is_dir(full)) {
        free(full);
        full = NULL;
        errno = ENOTDIR;
    }
    if (!full && !given && j->data_dir)
        return 0;
    if (!full)
        return err_set(err, ERR_CONFIG, "data folder %s: %s", dir,
                       strerror(errno));
    if (given)
        origin = mem_printf("--data-dir=%s", given);
    r = job_set_string(j, "data_dir", full, origin ? origin : "default", err);
    j->data_dir = json_string_value(json_object_get(j->doc.root, "data_dir"));
    mem_free(origin);
    free(full);
    return r;
}

int
job_set_data_dir(struct job *j, const char *given, struct err *err)
{
    for (uint32_t m = 0; m < job_count_models(j); m++)
        if (set_data_dir(j->models ? &j->models->job[m] : j, given, err) != 0)
            return -1;
    return 0;
}

/* ---- what the data decides ---------------------------------------------- */

static bool
is_word(const json_t *v, const char *word)
{
    const char *s = json_string_value(v);

    return s && strcmp(s, word) == 0;
}

/* Finds out whether the file that an option has named holds arrays. */
static enum foreign_kind
look_at_named(const struct json_doc *doc, const char *job_dir)
{
    const json_t *data = json_object_get(doc->root, "data");
    const char *name = json_string_value(json_object_get(data, "path"));
    const struct data_request r = {.data_dir = choose_dir(doc, job_dir),
                                   .job_dir = job_dir};
    bool is_named = name && json_doc_origin(doc, "data.path");
    char *path = is_named ? data_find(&r, name, NULL) : NULL,
         head[FOREIGN_HEAD];
    struct input *in = path ? input_open(path, INPUT_PLAIN, NULL) : NULL;
    const struct foreign *f = NULL;
    size_t n;

    if (in && input_read_some(in, head, sizeof head, &n, NULL) == 0)
        f = foreign_find(head, n);
    input_close(in);
    mem_free(path);
    return f && foreign_is_arrays(f) ? f->kind : FOREIGN_OTHER;
}

/* Changes the type of the data to arrays.  A key of the former type stays only
 * if every type has it, or if an option has set it. */
static int
change_to_arrays(struct json_doc *doc, json_t *data, struct err *err)
{
    static const char *const common[] = {DATA_KEYS};
    const char *key;
    json_t *v;
    void *next;

    json_object_foreach_safe(data, next, key, v)
    {
        char path[64];
        bool stays = str_printf(path, sizeof path, "data.%s", key) &&
                     json_doc_origin(doc, path);

        for (size_t i = 0; i < ARRAY_LEN(common); i++)
            stays |= !strcmp(key, common[i]);
        if (!stays)
            (void)json_object_del(data, key);
    }
    return json_doc_set(doc, "data.type", "npy",
                        json_doc_origin(doc, "data.path"), err);
}

static int
guess_encoding(struct json_doc *doc, const char *job_dir, struct err *err)
{
    char *dir = fs_home(choose_dir(doc, job_dir));
    int r = dir ? csv_encoding_guess(doc, dir, job_dir, err) : err_nomem(err);

    mem_free(dir);
    return r;
}

int
fit_new_data(struct json_doc *doc, const char *job_dir, struct err *err)
{
    json_t *data = json_object_get(doc->root, "data");
    const json_t *augment = json_object_get(doc->root, "augment");
    enum foreign_kind named = look_at_named(doc, job_dir);
    int r = 0;

    if (is_word(json_object_get(data, "type"), "npy") ||
        (is_word(json_object_get(data, "type"), "raw") &&
         named == FOREIGN_OTHER)) {
        /* The job's own means and deviations are those of the plain numbers. */
        if (json_object_get(augment, "normalize") &&
            !json_object_get(data, "standardize"))
            r = json_doc_set(doc, "data.standardize", "false", "default", err);
    } else if (named != FOREIGN_OTHER && !json_doc_origin(doc, "data.type")) {
        r = change_to_arrays(doc, data, err);
    }
    if (r == 0 && named == FOREIGN_NPY &&
        is_word(json_object_get(data, "type"), "npy") &&
        (json_object_set(data, "x", json_object_get(data, "path")) != 0 ||
         json_object_del(data, "path") != 0))
        r = err_nomem(err);
    if (r == 0)
        r = guess_encoding(doc, job_dir, err);
    return r == 0 ? data_rules_set_newest(data, err) : -1;
}

int
fit_tokenizer(struct json_doc *doc, const char *job_dir,
              const struct tokenizer *model, struct err *err)
{
    json_t *data = json_object_get(doc->root, "data");
    const char *name = json_get_text(data, "tokenizer");
    struct tokenizer *t;
    char *dir, *path;
    int r = -1;

    if (!json_is_type(data, "text") || !*name || !tokenizer_is_file(name))
        return 0;
    if (!(dir = fs_home(choose_dir(doc, job_dir))))
        return err_nomem(err);
    path =
        data_find(&(struct data_request){.data_dir = dir, .job_dir = job_dir},
                  name, NULL);
    mem_free(dir);
    if (!path)
        return 0;
    t = tokenizer_open_with_settings(path, err);
    if (t && (!model || tokenizer_adopt_ends(t, model, err) == 0))
        r = json_object_set_new(data, "tokenizer", tokenizer_store(t)) == 0
                ? 0
                : err_nomem(err);
    tokenizer_free(t);
    mem_free(path);
    return r;
}

/* Returns the key of a layer whose value is "classes", or NULL. */
static const char *
find_classes(const json_t *layer)
{
    if (is_word(json_object_get(layer, "tokens"), "classes"))
        return "tokens";
    return is_word(json_object_get(layer, "units"), "classes") ? "units" : NULL;
}

/* The embedding of a language model may have more rows than there are tokens.
 * If their number is known, the last layer has as many. */
static int
fit_to_embedding(const json_t *layers, struct err *err)
{
    json_t *rows = json_object_get(json_array_get(layers, 0), "tokens"), *layer;
    size_t i;

    json_array_foreach(layers, i, layer)
    {
        if (json_is_whole(rows) && find_classes(layer) &&
            json_object_set(layer, find_classes(layer), rows) != 0)
            return err_nomem(err);
    }
    return 0;
}

static bool
needs_data(const json_t *job)
{
    size_t i;
    json_t *layer;

    if (!json_object_get(job, "layers"))
        return false; /* reported when the network is read */
    if (!json_object_get(job, "input"))
        return true;
    json_array_foreach(json_object_get(job, "layers"), i, layer)
    {
        if (find_classes(layer))
            return true;
    }
    return false;
}

static int
set_input(json_t *job, const struct shape *s, struct err *err)
{
    json_t *input = json_array();
    int r = input ? 0 : -1;

    for (int i = 0; r == 0 && i < s->n_dims; i++)
        r = json_array_append_new(input, json_integer(s->dim[i]));
    r |= json_object_set_new(job, "input", input);
    return r == 0 ? 0 : err_nomem(err);
}

/* Classes need a loss of classes, targets the mean squared error. */
static int
set_outputs(json_t *job, const struct dataset *d, struct err *err)
{
    json_t *layers = json_object_get(job, "layers"), *layer, *type;
    json_int_t n = d->n_classes ? d->n_classes : d->n_targets;
    bool set = false;
    size_t i;

    json_array_foreach(layers, i, layer)
    {
        if (find_classes(layer)) {
            if (json_object_set_new(layer, find_classes(layer),
                                    json_integer(n)) != 0)
                return err_nomem(err);
            set = true;
        }
        type = json_object_get(layer, "type");
        if (set && d->n_targets && is_word(type, "softmax_cross_entropy") &&
            json_object_set_new(layer, "type", json_string("mse")) != 0)
            return err_nomem(err);
    }
    return 0;
}

int
fit_to_data(struct json_doc *doc, const char *job_dir, bool is_installed,
            struct err *err)
{
    struct jcur root = jcur_root(doc), at = jcur_key(&root, "data");
    struct jcur input = jcur_key(&root, "input");
    int64_t seed = 1;
    struct dataset *d;
    char *dir;
    int r = 0;

    if (fit_to_embedding(json_object_get(doc->root, "layers"), err) != 0)
        return -1;
    if (!json_is_object(doc->root) || !needs_data(doc->root))
        return 0;
    if (jcur_int_or(&root, "seed", 0, INT64_MAX, &seed, err) != 0)
        return -1;
    dir = fs_home(choose_dir(doc, job_dir));
    d = dir ? dataset_open(&at, dir, job_dir, (uint64_t)seed, err) : NULL;
    if (!dir)
        return err_nomem(err);
    mem_free(dir);
    if (!d)
        return -1;
    if (!input.v && d->type == DATA_TOKENS)
        r = jcur_fail(&input, err,
                      "a text needs the number of tokens that the network sees "
                      "at a time, such as [64]");
    else if (!input.v)
        r = set_input(doc->root, &d->shape, err);
    is_installed &= d->type != DATA_TOKENS; /* it has no samples yet */
    if (r == 0)
        r = set_outputs(doc->root, d, err);
    if (r == 0 && is_installed)
        r = dataset_hold_out(d, &at, (uint64_t)seed, err);
    if (r == 0 && is_installed)
        r = batch_fit_global(doc, d->train.n, err);
    dataset_free(d);
    return r;
}

/* ---- opening ------------------------------------------------------------ */

static int
refuse_batch(const struct job *j, size_t n, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), batch = jcur_key(&root, "batch");
    struct jcur global = jcur_key(&root, "global_batch");

    if (j->global_batch)
        return jcur_fail(
            &global, err,
            "each of %u workers takes %u samples at a time, there "
            "are only %zu for training: try --set global_batch=%zu",
            j->workers, j->batch, n, (n + 1) / 2);
    return jcur_fail(&batch, err,
                     "expected at most the %zu training samples, got %u", n,
                     j->batch);
}

/* The number of inputs that a table gives depends on how its columns are
 * read, which the job's author may not have seen. */
static int
refuse_input(const struct job *j, const struct dataset *d, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), input = jcur_key(&root, "input");
    char want[64], have[64];

    return jcur_fail(&input, err, "the data has samples of %s, not %s%s",
                     shape_text(&d->shape, have),
                     shape_text(graph_get_input(j->graph), want),
                     json_object_get(d->encoding, "columns")
                         ? "; \"ebsp data show\" tells what the columns "
                           "become, and --set data.rules=1 reads them as "
                           "earlier versions did"
                         : "");
}

static int
check_fit(const struct job *j, const struct dataset *d, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), data = jcur_key(&root, "data");
    struct jcur layers = jcur_key(&root, "layers");
    struct jcur best_by = jcur_key(&root, "best_by");
    const struct shape *in = graph_get_input(j->graph);
    int64_t outputs = graph_get_outputs(j->graph);

    if (shape_count(in) != shape_count(&d->shape) ||
        (in->n_dims == 3 && d->shape.n_dims == 3 &&
         memcmp(in->dim, d->shape.dim, sizeof in->dim) != 0))
        return refuse_input(j, d, err);
    if (d->type == DATA_TOKENS && graph_get_tokens(j->graph) != outputs)
        return jcur_fail(&layers, err,
                         "the last layer has %lld outputs, the embedding %lld "
                         "tokens",
                         (long long)outputs,
                         (long long)graph_get_tokens(j->graph));
    if (d->type != DATA_TOKENS && d->n_classes > 0 && d->n_classes != outputs)
        return jcur_fail(&layers, err,
                         "the last layer has %lld outputs, the data %lld "
                         "classes",
                         (long long)outputs, (long long)d->n_classes);
    if (d->n_classes == 0 &&
        (graph_get_loss(j->graph) != LOSS_MSE || d->n_targets != outputs))
        return jcur_fail(&layers, err,
                         "data with %lld targets needs the loss \"mse\" on "
                         "as many outputs, got %lld",
                         (long long)d->n_targets, (long long)outputs);
    if (d->n_classes == 0 &&
        (j->stopping.by == BEST_BY_ACCURACY || j->stopping.by == BEST_BY_WORST))
        return jcur_fail(&best_by, err,
                         "the data have no classes, so there is no accuracy");
    if (d->n_classes == 0 && lie_has_kind(j->lies, LIE_LABELS))
        return jcur_fail(&data, err,
                         "emulate.lie changes labels, but the data have no "
                         "classes");
    if (d->n_groups == 0 && j->stopping.by == BEST_BY_WORST)
        return jcur_fail(&best_by, err, "a text has no groups");
    if (d->train.n < 1)
        return jcur_fail(&data, err, "no training samples");
    if (d->train.n < j->batch)
        return refuse_batch(j, d->train.n, err);
    if (robust_check_data(&j->robust, &root, d, err) != 0)
        return -1;
    return shared_check_data(&j->shared, &root, d, err);
}

/* Gives the windows of a text their length. */
static int
fit_tokens(const struct job *j, struct dataset *d, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), layers = jcur_key(&root, "layers");
    const int64_t tokens = graph_get_tokens(j->graph);

    if (d->type != DATA_TOKENS)
        return tokens == 0
                   ? 0
                   : jcur_fail(&layers, err,
                               "an embedding needs data of the type \"text\"");
    if (tokens == 0)
        return jcur_fail(&layers, err,
                         "a text needs a network that begins with an "
                         "embedding, such as gpt-small");
    /* Many a model has no row for a token that was added for padding. */
    if (tokens < d->n_classes && !windows_are_below(d, tokens))
        return jcur_fail(
            &layers, err,
            "the embedding has %lld tokens, the tokenizer of the text %lld",
            (long long)tokens, (long long)d->n_classes);
    d->shape = *graph_get_input(j->graph);
    return 0;
}

void
job_choose_groups(const struct job *j, struct dataset *data)
{
    if (data->n_groups == 0 && data->type != DATA_TOKENS &&
        (j->robust.type != ROBUST_NONE || j->stopping.by == BEST_BY_WORST))
        data->n_groups = data->n_classes;
}

int
job_take_data(const struct job *j, struct dataset *data,
              struct augment_config *augment, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "data");

    job_choose_groups(j, data);
    if (fit_tokens(j, data, err) != 0 ||
        dataset_hold_out(data, &at, j->seed, err) != 0 ||
        check_fit(j, data, err) != 0)
        return -1;
    /* The job defines the shape of samples: 784 numbers may be an image. */
    data->shape = *graph_get_input(j->graph);
    *augment = j->augment;
    return 0;
}

const struct data_set *
job_absent_data(const struct job *j)
{
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "data");

    return dataset_absent(&at, j->data_dir, j->dir);
}

int
job_open_data(const struct job *j, const char *data_dir, struct dataset **data,
              struct augment_config *augment, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "data");
    struct dataset *d = dataset_open(&at, data_dir ? data_dir : j->data_dir,
                                     j->dir, j->seed, err);

    if (!d)
        return -1;
    if (job_take_data(j, d, augment, err) != 0) {
        dataset_free(d);
        return -1;
    }
    *data = d;
    return 0;
}
