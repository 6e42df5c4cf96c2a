/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/named_data.h"

#include "base/buf.h"
#include "base/compose.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/cache.h"
#include "base/os/installed.h"
#include "base/shortage.h"
#include "core/job/fit.h"
#include "core/job/job.h"
#include "data/sets/archive.h"
#include "data/sets/catalogue.h"
#include "data/sets/csv_encoding.h"
#include "data/sets/formats/npy_samples.h"
#include "data/sets/formats/raw.h"
#include "data/sets/formats/text_guess.h"
#include "data/sets/formats/text_records.h"
#include "data/sets/kind.h"
#include "data/sets/rules.h"
#include "data/sets/sets.h"
#include "data/table/foreign.h"

#include <string.h>

#define MAX_READ    1000 /* samples of a .npy file that are read */
#define MAX_CLASSES 256  /* labels of the idx format are bytes */

/* The overrides that the user has given. */
struct settings {
    const struct job_override *v;
    size_t n;
};

/* Any string of the data may be a path. */
int
named_data_list_paths(json_t *data, const struct data_request *r, json_t *paths)
{
    const char *key;
    json_t *v;
    int x = 0;

    json_object_foreach(data, key, v)
    {
        char *path = json_is_string(v) && strcmp(key, "type") != 0
                         ? data_find(r, json_string_value(v), NULL)
                         : NULL;

        if (path)
            x |= json_array_append_new(paths, json_text(path));
        if (path && json_is_type(data, "raw"))
            x |= raw_list_files(path, paths);
        mem_free(path);
    }
    return x;
}

static int
add_paths(struct named_data *d, const struct json_doc *doc,
          const struct data_request *r, struct err *err)
{
    d->paths = json_array();
    return json_array_append_new(d->paths, json_text(doc->name)) == 0 &&
                   named_data_list_paths(json_object_get(doc->root, "data"), r,
                                         d->paths) == 0
               ? 0
               : err_nomem(err);
}

/* Arrays are opened with their plain numbers, which the user knows. */
static struct dataset *
open_plain(struct named_data *d, struct json_doc *doc, const char *data_dir,
           const char *job_dir, uint64_t seed, struct err *err)
{
    const struct data_request r = {.data_dir = data_dir, .job_dir = job_dir};
    json_t *data = json_object_get(doc->root, "data");
    const char *type = json_string_value(json_object_get(data, "type"));
    struct jcur root = jcur_root(doc), at = jcur_key(&root, "data");

    if (type && !strcmp(type, "npy") &&
        json_object_set_new(data, "standardize", json_false()) != 0) {
        err_nomem(err);
        return NULL;
    }
    return add_paths(d, doc, &r, err) == 0
               ? dataset_open(&at, data_dir, job_dir, seed, err)
               : NULL;
}

/* ---- jobs ---------------------------------------------------------------- */

static int
open_job(struct named_data *d, const char *path, const struct settings *set,
         struct err *err)
{
    const struct shape *input;
    struct job j;

    if (job_load_named(&j, path, set->v, set->n, err) != 0)
        return -1;
    if (job_set_data_dir(&j, NULL, err) == 0)
        d->set = open_plain(d, &j.doc, j.data_dir, j.dir, j.seed, err);
    /* The samples take the shape of the network's input: 784 numbers may be an
     * image. */
    input = graph_get_input(j.graph);
    if (d->set && shape_count(input) == shape_count(&d->set->shape))
        d->set->shape = *input;
    job_release(&j);
    return d->set ? 0 : -1;
}

/* ---- files and folders --------------------------------------------------- */

/* Names of files that show the type of the data, or of the folder that holds
 * them. */
static const struct sign {
    const char *name, *type;
} signs[] = {
    {"train-images-idx3-ubyte", "idx"},
    {"train-images-idx3-ubyte.gz", "idx"},
    {"raw/train-images-idx3-ubyte", "idx"},
    {"raw/train-images-idx3-ubyte.gz", "idx"},
    {"MNIST/raw/train-images-idx3-ubyte", "idx"},
    {"MNIST/raw/train-images-idx3-ubyte.gz", "idx"},
    {"data_batch_1.bin", "cifar10"},
    {"cifar-10-batches-bin", "cifar10"},
    {"cifar-10-binary.tar.gz", "cifar10"},
    {"train.bin", "cifar100"},
    {"cifar-100-binary", "cifar100"},
    {"cifar-100-binary.tar.gz", "cifar100"},
};

static const char *
find_type(const char *path, bool is_dir)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;

    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        char *in = is_dir ? fs_join(path, signs[i].name) : NULL;
        bool found =
            is_dir ? in && fs_exists(in) : !strcmp(name, signs[i].name);

        mem_free(in);
        if (found)
            return signs[i].type;
    }
    return is_dir ? "images"
           : strstr(name, "-labels-idx") || strstr(name, "-images-idx") ? "idx"
                                                                        : "csv";
}

/* Returns "text" in the place of a table or of photos, if the overrides or the
 * contents show that the data are one. */
static const char *
choose_type(const char *path, bool is_dir, const struct settings *set)
{
    static const char *const of_text[] = {"data.tokenizer", "data.windows",
                                          "data.field", "data.json"};
    static const char *const of_both[] = {"data.encoding", "data.rules",
                                          "data.limit_train", "data.limit_test",
                                          "data.validation"};
    const char *type = find_type(path, is_dir), *encoding = NULL;
    size_t n_of_both = 0;

    if (strcmp(type, is_dir ? "images" : "csv") != 0)
        return type;
    for (size_t i = 0; i < set->n; i++) {
        for (size_t k = 0; k < ARRAY_LEN(of_text); k++)
            if (!strcmp(set->v[i].path, of_text[k]))
                return "text";
        for (size_t k = 0; k < ARRAY_LEN(of_both); k++)
            n_of_both += !strcmp(set->v[i].path, of_both[k]);
        if (!strcmp(set->v[i].path, "data.encoding"))
            encoding = set->v[i].value;
    }
    return n_of_both == set->n && text_guess(path, encoding) ? "text" : type;
}

/* Opens the data of the job {"data": {"type": type, key: path}}. */
static int
open_data_as(struct named_data *d, const char *type, const char *key,
             const char *path, const struct settings *set, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    json_t *job =
        json_pack("{s:{s:s, s:o}}", "data", "type", type, key, json_text(path));
    struct json_doc doc = {0};
    int r;

    if (!strcmp(type, "idx")) /* the labels will show the real number */
        (void)json_object_set_new(json_object_get(job, "data"), "classes",
                                  json_integer(MAX_CLASSES));
    r = job ? json_dump(job, 0, &text, err) : err_nomem(err);
    json_decref(job);
    if (r == 0)
        r = json_doc_parse(&doc, path, text.data, text.len, err);
    for (size_t i = 0; r == 0 && i < set->n; i++)
        r = json_doc_set(&doc, set->v[i].path, set->v[i].value,
                         set->v[i].origin, err);
    if (r == 0)
        r = csv_encoding_guess(&doc, NULL, "", err);
    if (r == 0)
        r = data_rules_set_newest(json_object_get(doc.root, "data"), err);
    if (r == 0)
        r = fit_tokenizer(&doc, "", NULL, err);
    if (r == 0) {
        d->set = open_plain(d, &doc, NULL, "", 1, err);
        r = d->set ? 0 : -1;
    }
    json_doc_release(&doc);
    buf_release(&text);
    return r;
}

static int
open_data(struct named_data *d, const char *type, const char *path,
          const struct settings *set, struct err *err)
{
    return open_data_as(d, type, "path", path, set, err);
}

/* Reads the first samples of an array without labels; *n is the number of all.
 */
static int
read_array(struct dataset *d, struct input *in, size_t *n, struct err *err)
{
    enum npy_layout layout = NPY_UNKNOWN;
    struct npy_header h;
    void **to;
    size_t k;
    int r;

    if (npy_header_read(&h, in, err) != 0 ||
        npy_samples_shape(&h, d->source, &layout, &d->shape, err) != 0)
        return -1;
    d->type = npy_samples_type(&h);
    *n = (size_t)h.dim[0];
    d->train.n = *n < MAX_READ ? *n : MAX_READ;
    k = shape_count(&d->shape) * (d->type == DATA_U8 ? 1 : sizeof(float));
    d->memory = mem_alloc_aligned(d->train.n * k);
    to = mem_alloc(*n, sizeof *to);
    for (size_t i = 0; to && i < d->train.n; i++)
        to[i] = (char *)d->memory + i * k;
    d->train.x = d->memory;
    r = to && d->memory ? npy_samples_read(in, &h, layout, to, err)
                        : shortage_fail(err, "the data set");
    mem_free(to);
    return r == 0 ? input_verify(in, err) : -1;
}

static int
open_array(struct named_data *d, const char *path, struct err *err)
{
    struct input *in = input_open(path, INPUT_GZIP, err);
    int r = -1;

    if (!in)
        return -1;
    d->set = mem_alloc(1, sizeof *d->set);
    if (d->set) {
        d->set->kind = "npy";
        d->set->source = mem_strdup(path);
    }
    if (d->set && d->set->source)
        r = read_array(d->set, in, &d->n[0], err);
    else
        err_nomem(err);
    input_close(in);
    return r;
}

/* Opens a file that begins as a JSON object does.  With "shape" and "train" it
 * describes raw arrays.  Without any key that a job needs it has the data
 * itself, as JSON Lines do: a text, or else the reader of tables says what to
 * do with it. */
static int
open_object(struct named_data *d, const char *path, const struct settings *set,
            struct err *err)
{
    struct json_doc doc = {0};
    const char *type = NULL;

    if (json_doc_load(&doc, path, NULL) == 0) {
        if (json_object_get(doc.root, "shape") &&
            json_object_get(doc.root, "train"))
            type = "raw";
        else if (json_object_size(doc.root) > 0 &&
                 !json_object_get(doc.root, "layers") &&
                 !json_object_get(doc.root, "command") &&
                 !json_object_get(json_object_get(doc.root, "data"), "type"))
            type = choose_type(path, false, set);
    } else if (text_is_named_json(path, true) || strcasestr(path, ".txt") ||
               text_guess_lines(path)) {
        type = choose_type(path, false, set);
    }
    json_doc_release(&doc);
    return type ? open_data(d, type, path, set, err)
                : open_job(d, path, set, err);
}

/* A poem with a comma in each line looks like a table until it is read. */
static int
open_table_or_text(struct named_data *d, const char *path, bool may_be_text,
                   const struct settings *set, struct err *err)
{
    const char *type = choose_type(path, false, set);
    struct err why = ERR_INIT;

    if (open_data(d, type, path, set, &why) == 0)
        return 0;
    may_be_text &= !strcmp(type, "csv") && set->n == 0 &&
                   !strcasestr(path, ".csv") && !strcasestr(path, ".tsv");
    return err_set(err, why.code, "%s%s", why.text,
                   may_be_text ? "; if it is a text: --set data.type=text"
                               : "");
}

static int
open_file(struct named_data *d, const char *path, const struct settings *set,
          struct err *err)
{
    char head[FOREIGN_HEAD + 1] = "";
    struct input *in = input_open(path, INPUT_PLAIN, err);
    const struct foreign *f;
    size_t n = 0;
    int r = in ? input_read_some(in, head, FOREIGN_HEAD, &n, err) : -1;

    input_close(in);
    if (r != 0)
        return -1;
    f = foreign_find(head, n);
    if (f && f->kind == FOREIGN_NPZ)
        return open_data(d, "npy", path, set, err);
    if (f && f->kind == FOREIGN_NPY)
        return set->n ? open_data_as(d, "npy", "x", path, set, err)
                      : open_array(d, path, err);
    if (n > 0 && head[strspn(head, " \t\r\n")] == '{' &&
        !(f && f->kind == FOREIGN_LINES))
        return open_object(d, path, set, err);
    return open_table_or_text(d, path, foreign_is_text(f), set, err);
}

/* Returns the existing path for a name, or NULL.  One file of a data set that
 * has several stands for its folder. */
static char *
find_path(const char *name)
{
    char *path = compose_find(name);
    const char *slash = path ? strrchr(path, '/') : NULL;
    char *folder;

    if (!path || fs_is_dir(path) || !strcmp(find_type(path, false), "csv") ||
        strstr(path, ".tar.gz"))
        return path;
    folder =
        slash ? mem_printf("%.*s", (int)(slash - path), path) : mem_strdup(".");
    mem_free(path);
    return folder;
}

/* ---- names --------------------------------------------------------------- */

static int
open_by_name(struct named_data *d, const char *name, const struct settings *set,
             struct err *err)
{
    char *job = NULL;
    int r;

    if (catalogue_find(name))
        return err_set(err, ERR_CONFIG,
                       "%s is not here; \"ebsp data fetch %s\" gets it", name,
                       name);
    if (installed_find(INSTALLED_JOBS, name, &job, err) != 0)
        return -1;
    r = job ? open_job(d, name, set, err)
            : err_set(err, ERR_CONFIG,
                      "no \"%.100s\": expected a job, a table, an array, a "
                      "text, a folder of photos or the name of a data set",
                      name);
    mem_free(job);
    return r;
}

int
named_data_open(struct named_data *d, const char *name,
                const struct job_override *o, size_t n, struct err *err)
{
    const struct settings set = {o, n};
    char *path = find_path(name), *run;
    int r;

    *d = (struct named_data){.set = NULL};
    if (!path)
        path = sets_find(name, NULL);
    run = path && fs_is_dir(path) ? fs_join(path, "job.json") : NULL;
    if (!path)
        r = open_by_name(d, name, &set, err);
    else if (run && fs_exists(run))
        r = open_job(d, run, &set, err);
    else if (run)
        r = open_data(d, choose_type(path, true, &set), path, &set, err);
    else
        r = open_file(d, path, &set, err);
    mem_free(run);
    mem_free(path);
    if (r != 0) {
        named_data_release(d);
        return r;
    }
    d->set->train.n -= d->set->n_set_aside;
    if (d->n[0] == 0)
        memcpy(d->n, (size_t[]){d->set->train.n, d->set->test.n}, sizeof d->n);
    return r;
}

void
named_data_release(struct named_data *d)
{
    dataset_free(d->set);
    json_decref(d->paths);
    *d = (struct named_data){.set = NULL};
}
