/* SPDX-License-Identifier: Apache-2.0 */
/* Arrays saved by NumPy: a .npy file each, or all in one .npz. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/archive.h"
#include "data/sets/formats/npy_labels.h"
#include "data/sets/formats/npy_samples.h"
#include "data/sets/formats/sniff.h"
#include "data/sets/kind.h"
#include "data/sets/scale.h"
#include "data/sets/test_share.h"

#include <string.h>
#include <strings.h>

enum { X, Y, TEST_X, TEST_Y, GROUPS, TEST_GROUPS, N_ARRAYS };
static const char *const array_keys[] = {"x",      "y",      "test_x",
                                         "test_y", "groups", "test_groups"};

/* The usual names of the arrays in a .npz. The last two may be absent. */
static const char *const usual_names[][N_ARRAYS] = {
    {"x_train", "y_train", "x_test", "y_test"},
    {"train_x", "train_y", "test_x", "test_y"},
    {"train_images", "train_labels", "test_images", "test_labels"},
    {"train_data", "train_labels", "test_data", "test_labels"},
    {"x", "y", "test_x", "test_y"},
    {"data", "target", NULL, NULL},
    {"data", "targets", NULL, NULL},
    {"data", "labels", NULL, NULL},
    {"images", "labels", NULL, NULL},
    {"features", "labels", NULL, NULL},
    {"features", "target", NULL, NULL},
    {"features", "targets", NULL, NULL},
    {"inputs", "targets", NULL, NULL},
    {"arr_0", "arr_1", "arr_2", "arr_3"},
};

struct npy_keys {
    const char *path, *name[N_ARRAYS];
    double test;
    int64_t seed;
    enum npy_layout layout;
    bool are_targets;
    enum scale_choice scale;
};

struct array {
    char *path, *member; /* member of a .npz */
    struct input *in;
    struct npy_header h;
};

struct npy {
    struct npy_keys keys;
    struct array array[N_ARRAYS];
    bool has_test;
    struct npy_labels labels, groups;
    /* Where sample i of each x array goes: split + 1, 0: nowhere. */
    unsigned char *split;
    size_t n[2];
};

/* ---- keys ---------------------------------------------------------------- */

static int
parse(struct npy_keys *k, const struct jcur *data, struct err *err)
{
    static const char *const known[] = {
        DATA_KEYS,     "path",  "x",      "y",           "test_x",
        "test_y",      "test",  "seed",   "layout",      "targets",
        "standardize", "rules", "groups", "test_groups", NULL};
    static const char *const layouts[] = {"chw", "hwc", NULL};
    int layout = -1;

    *k = (struct npy_keys){.test = TEST_SHARE_DEFAULT};
    if (jcur_object(data, known, err) != 0 ||
        jcur_str_or(data, "path", &k->path, err) != 0 ||
        jcur_num_or(data, "test", TEST_SHARE_MIN, TEST_SHARE_MAX, &k->test,
                    err) != 0 ||
        jcur_int_or(data, "seed", 0, INT64_MAX, &k->seed, err) != 0 ||
        jcur_enum_or(data, "layout", layouts, &layout, err) != 0 ||
        jcur_bool_or(data, "targets", &k->are_targets, err) != 0 ||
        scale_read_choice(&k->scale, data, err) != 0)
        return -1;
    for (int i = 0; i < N_ARRAYS; i++)
        if (jcur_str_or(data, array_keys[i], &k->name[i], err) != 0)
            return -1;
    k->layout = layout < 0 ? NPY_UNKNOWN : layout == 0 ? NPY_CHW : NPY_HWC;
    if (!k->path && (!k->name[X] || !k->name[Y]))
        return jcur_fail(data, err,
                         "expected \"x\" and \"y\", two .npy files, or "
                         "\"path\", a .npz file%s",
                         k->name[X] ? "; name the labels by --set data.y=FILE"
                                    : "");
    if (!k->name[TEST_X] != !k->name[TEST_Y])
        return jcur_fail(data, err,
                         "expected \"test_x\" and \"test_y\", or none of them");
    if (k->name[TEST_GROUPS] && !k->name[GROUPS])
        return jcur_fail(data, err, "\"test_groups\" needs \"groups\"");
    return 0;
}

static int
npy_check(const struct jcur *data, struct err *err)
{
    struct npy_keys k;

    return parse(&k, data, err);
}

/* ---- files --------------------------------------------------------------- */

static int
find_files(struct npy *n, struct dataset *d, const struct data_request *r,
           struct err *err)
{
    n->has_test = n->keys.name[TEST_X];
    for (int i = 0; i < N_ARRAYS; i++) {
        const char *name = n->keys.name[i];

        if (!name)
            continue;
        n->array[i].path = data_find(r, name, err);
        if (!n->array[i].path)
            return data_missing(r, array_keys[i], name, err);
    }
    d->source = mem_strdup(n->array[X].path);
    return d->source ? 0 : err_nomem(err);
}

/* Is it the array "name" or the member "name.npy"? */
static bool
is_member(const char *member, const char *name)
{
    size_t n = strlen(name);

    return !strncasecmp(member, name, n) &&
           (!member[n] || !strcmp(member + n, ".npy"));
}

static char *const *
find_member(char *const *members, size_t n, const char *name)
{
    for (size_t i = 0; name && i < n; i++)
        if (is_member(members[i], name))
            return &members[i];
    return NULL;
}

static int
list_members(const char *path, struct words *to, struct err *err)
{
    struct input *in;
    const char *name;
    uint64_t size;
    int r;

    if (sniff_numpy(path, true, err) != 0)
        return -1;
    in = input_open(path, INPUT_ZIP, err);
    r = in ? 1 : -1;
    while (r == 1 && (r = input_next(in, &name, &size, err)) == 1)
        if (words_add(to, name, strlen(name), err) < 0)
            r = -1;
    input_close(in);
    return r;
}

static int
refuse_members(const struct words *members, const char *path, struct err *err)
{
    struct buf names = BUF_INIT(300);
    char shown[STR_SHOWN];

    for (size_t i = 0; i < members->n; i++)
        buf_addf(&names, "%s%s", i ? ", " : "",
                 str_show(shown, members->text[i]));
    err_set(err, ERR_CONFIG,
            "%s: say which of its arrays have the samples and the labels by "
            "\"x\" and \"y\" (--set data.x=NAME --set data.y=NAME)%s%s",
            path, names.len ? ": it has " : "", names.len ? names.data : "");
    buf_release(&names);
    return -1;
}

static int
choose_members(struct npy *n, const struct words *members, const char *path,
               struct err *err)
{
    const char *const *name = n->keys.name;

    if (!name[X] && !name[Y]) {
        for (size_t i = 0; i < ARRAY_LEN(usual_names); i++) {
            name = usual_names[i];
            if (find_member(members->text, members->n, name[X]) &&
                find_member(members->text, members->n, name[Y]))
                break;
        }
    }
    n->has_test = find_member(members->text, members->n, name[TEST_X]) &&
                  find_member(members->text, members->n, name[TEST_Y]);
    for (int i = 0; i < N_ARRAYS; i++) {
        const bool is_groups = i >= GROUPS;
        char *const *found = find_member(members->text, members->n,
                                         is_groups ? n->keys.name[i] : name[i]);
        char shown[STR_SHOWN];

        if (!found && is_groups && n->keys.name[i])
            return err_set(err, ERR_CONFIG,
                           "%s: no array \"%s\" with the groups", path,
                           str_show(shown, n->keys.name[i]));
        if (!found && (i < TEST_X || n->keys.name[i]))
            return refuse_members(members, path, err);
        if (!found || (i >= TEST_X && !is_groups && !n->has_test))
            continue;
        n->array[i].path = mem_strdup(path);
        n->array[i].member = mem_strdup(*found);
        if (!n->array[i].path || !n->array[i].member)
            return err_nomem(err);
    }
    return 0;
}

static int
find_members(struct npy *n, struct dataset *d, const struct data_request *r,
             struct err *err)
{
    struct words members = {.n = 0};
    int result;

    d->source = data_find(r, n->keys.path, err);
    if (!d->source)
        return data_missing(r, "path", n->keys.path, err);
    result = list_members(d->source, &members, err) == 0
                 ? choose_members(n, &members, d->source, err)
                 : -1;
    words_release(&members);
    return result;
}

static int
open_array(struct array *a, struct err *err)
{
    const char *member;
    uint64_t size;

    if (!a->member && sniff_numpy(a->path, false, err) != 0)
        return -1;
    a->in = input_open(a->path, a->member ? INPUT_ZIP : INPUT_GZIP, err);
    if (!a->in)
        return -1;
    if (a->member) {
        int r;

        while ((r = input_next(a->in, &member, &size, err)) == 1)
            if (strcmp(member, a->member) == 0)
                break;
        if (r != 1)
            return err_set(err, ERR_CONFIG, "%s: it changed while it was read",
                           a->path);
    }
    return npy_header_read(&a->h, a->in, err);
}

/* ---- samples ------------------------------------------------------------- */

static int
check_shapes(struct npy *n, struct dataset *d, struct err *err)
{
    for (int i = X; i <= TEST_X; i += 2) {
        const struct array *a = &n->array[i], *y = &n->array[i + 1];
        enum npy_layout layout = n->keys.layout;
        struct shape shape;
        char have[64], want[64];

        if (!a->in)
            break;
        if (npy_samples_shape(&a->h, input_name(a->in), &layout, &shape, err) !=
            0)
            return -1;
        if (y->h.n_dims == 0 || a->h.dim[0] != y->h.dim[0])
            return err_set(err, ERR_CONFIG,
                           "%s: %lld labels, expected %lld for the samples of "
                           "%s",
                           input_name(y->in),
                           (long long)(y->h.n_dims ? y->h.dim[0] : 1),
                           (long long)a->h.dim[0], input_name(a->in));
        if (i == X) {
            d->shape = shape;
            d->type = npy_samples_type(&a->h);
            n->keys.layout = layout;
        } else if (shape.n_dims != d->shape.n_dims ||
                   memcmp(shape.dim, d->shape.dim, sizeof shape.dim) != 0 ||
                   d->type != npy_samples_type(&a->h)) {
            return err_set(err, ERR_CONFIG,
                           "%s: samples of %s (%s), expected %s (%s) as for "
                           "training",
                           input_name(a->in), shape_text(&shape, have),
                           npy_samples_type(&a->h) == DATA_U8 ? "uint8"
                                                              : "numbers",
                           shape_text(&d->shape, want),
                           d->type == DATA_U8 ? "uint8" : "numbers");
        }
    }
    return 0;
}

/* Groups are read like classes, after the labels. */
static int
read_groups(struct npy *n, struct dataset *d, struct err *err)
{
    const struct array *a = &n->array[GROUPS];

    if (!a[0].in)
        return 0;
    if (n->has_test != (a[1].in != NULL))
        return err_set(err, ERR_CONFIG,
                       "%s: expected \"test_groups\" if, and only if, the test "
                       "samples have an array of their own",
                       d->source);
    if (npy_labels_read(&n->groups, (struct input *[]){a[0].in, a[1].in},
                        (struct npy_header[]){a[0].h, a[1].h}, false, err) != 0)
        return -1;
    for (int i = 0; i < 2; i++)
        if (n->groups.n[i] != n->labels.n[i])
            return err_set(err, ERR_CONFIG,
                           "%s: %zu groups, expected one for each of the %zu "
                           "samples",
                           input_name(a[i].in), n->groups.n[i], n->labels.n[i]);
    d->n_groups = (int64_t)n->groups.classes.n;
    if (d->n_groups == 0 || d->n_groups > DATA_MAX_GROUPS)
        return err_set(err, ERR_CONFIG,
                       "%s: expected groups: up to %d different whole numbers "
                       "or texts",
                       input_name(a[0].in), DATA_MAX_GROUPS);
    return 0;
}

/* Chooses the samples for testing among those of the first array. */
static int
choose_samples(struct npy *n, const struct data_request *r, struct err *err)
{
    size_t n_classes = n->labels.classes.n;
    uint64_t *n_seen = mem_alloc(n_classes + 1, sizeof *n_seen);

    n->split = mem_alloc(n->labels.n[0], 1);
    if (!n->split || !n_seen) {
        mem_free(n_seen);
        return err_nomem(err);
    }
    for (size_t i = 0; i < n->labels.n[0]; i++) {
        size_t class = n_classes ? (size_t)n->labels.class[0][i] : 0;
        int split =
            !n->has_test && test_share_has(n->keys.test, (uint64_t)n->keys.seed,
                                           class, n_seen[class]++);

        if (n->n[split] < r->limit[split]) {
            n->n[split]++;
            n->split[i] = (unsigned char)(split + 1);
        }
    }
    if (n->has_test)
        n->n[1] = data_min(n->labels.n[1], r->limit[1]);
    mem_free(n_seen);
    return 0;
}

static void
put_label(const struct npy *n, size_t from, size_t i,
          const struct data_room *to, size_t at)
{
    size_t k = n->labels.n_targets;

    if (k)
        memcpy(to->target + at * k, n->labels.target[from] + i * k,
               k * sizeof *to->target);
    else
        to->label[at] = n->labels.class[from][i];
    if (to->group)
        to->group[at] = n->groups.class[from][i];
}

/* The samples of x (from 0) or test_x (from 1). */
static int
read_samples(struct npy *n, const struct dataset *d, size_t from,
             const struct data_room to[2], struct err *err)
{
    const struct array *a = &n->array[2 * from];
    size_t n_samples = n->labels.n[from], done[2] = {0, 0};
    void **place = mem_alloc(n_samples, sizeof *place);
    int r;

    if (!place)
        return err_nomem(err);
    for (size_t i = 0; i < n_samples; i++) {
        int split = from ? (i < n->n[1] ? 1 : -1) : n->split[i] - 1;

        if (split < 0)
            continue;
        place[i] = (char *)to[split].x + done[split] * data_sample_bytes(d);
        put_label(n, from, i, &to[split], done[split]++);
    }
    r = npy_samples_read(a->in, &a->h, n->keys.layout, place, err);
    mem_free(place);
    return r;
}

/* ---- all ----------------------------------------------------------------- */

static json_t *
make_encoding(const struct npy *n, const struct dataset *d)
{
    json_t *classes = n->labels.classes.n ? json_array() : NULL;

    for (size_t i = 0; i < n->labels.classes.n; i++)
        if (json_array_append_new(classes,
                                  json_text(n->labels.classes.text[i])) != 0) {
            json_decref(classes);
            return NULL;
        }
    return json_pack("{s:s, s:s, s:s, s:o*}", "type", "npy", "numbers",
                     d->type == DATA_U8 ? "uint8" : "float32", "layout",
                     n->keys.layout == NPY_HWC ? "hwc" : "chw", "classes",
                     classes);
}

static int
open_arrays(struct npy *n, struct err *err)
{
    for (int i = 0; i < N_ARRAYS; i++)
        if (n->array[i].path && open_array(&n->array[i], err) != 0)
            return -1;
    return 0;
}

/* Damage shows in the checksums. It may also have caused the error `why`, which
 * is reported only if the arrays are whole. */
static int
verify_arrays(const struct npy *n, const struct err *why, struct err *err)
{
    for (int i = 0; i < N_ARRAYS && why->code != ERR_NOMEM; i++)
        if (n->array[i].in && input_verify(n->array[i].in, err) != 0)
            return -1;
    return why->code ? err_set(err, why->code, "%s", why->text) : 0;
}

static int
read_arrays(struct npy *n, struct dataset *d, const struct data_request *r,
            struct err *err)
{
    struct data_room to[2];

    if (open_arrays(n, err) != 0 || check_shapes(n, d, err) != 0 ||
        npy_labels_read(
            &n->labels, (struct input *[]){n->array[Y].in, n->array[TEST_Y].in},
            (struct npy_header[]){n->array[Y].h, n->array[TEST_Y].h},
            n->keys.are_targets, err) != 0 ||
        read_groups(n, d, err) != 0 || choose_samples(n, r, err) != 0)
        return -1;
    d->n_classes = (int64_t)n->labels.classes.n;
    d->n_targets = (int64_t)n->labels.n_targets;
    if (data_alloc(d, n->n[0], n->n[1], to, err) != 0 ||
        read_samples(n, d, 0, to, err) != 0 ||
        (n->has_test && read_samples(n, d, 1, to, err) != 0))
        return -1;
    d->encoding = make_encoding(n, d);
    if (!d->encoding)
        return err_nomem(err);
    if ((r->learned ? scale_adopt(d, r->learned, err)
                    : scale_choose(d, n->keys.scale, err)) != 0)
        return -1;
    return scale_data(d, to, err);
}

static int
npy_open(struct dataset *d, const struct data_request *r, struct err *err)
{
    struct npy n = {.has_test = false};
    struct err why = ERR_INIT;
    int result;

    if (parse(&n.keys, r->data, &why) == 0 &&
        (n.keys.path ? find_members : find_files)(&n, d, r, &why) == 0)
        (void)read_arrays(&n, d, r, &why);
    result = verify_arrays(&n, &why, err);
    for (int i = 0; i < N_ARRAYS; i++) {
        input_close(n.array[i].in);
        mem_free(n.array[i].path);
        mem_free(n.array[i].member);
    }
    npy_labels_release(&n.labels);
    npy_labels_release(&n.groups);
    mem_free(n.split);
    return result;
}

const struct data_kind data_npy = {"npy", npy_check, npy_open};
