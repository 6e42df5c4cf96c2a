/* SPDX-License-Identifier: Apache-2.0 */
/* Photos in folders: one folder for each class, or a table of labels. */
#include "base/err.h"
#include "base/mem.h"
#include "base/os/machine.h"
#include "base/os/thread_pool.h"
#include "base/rng.h"
#include "base/str.h"
#include "data/sets/formats/photo_folder.h"
#include "data/sets/photo.h"
#include "data/sets/prepared.h"
#include "data/sets/progress.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Raise this number when a change makes other samples from the same photos, so
 * that cached samples are not used. */
#define MAKER "images 1"
#define TOLD  3 /* broken photos that are named */
/* Photos have no contrast if this share of their pixels has so few levels. */
#define MOST_PIXELS 0.98
#define FEW_LEVELS  4
#define AHEAD       64 /* photos per thread between looks at the clock */

struct images_config {
    const char *path, *labels;
    struct photo_folder_options folder;
    struct image_size size;
    double test, broken;
    int64_t seed;
};

/* A photo on its way into the data set. */
struct sample {
    const struct photo_file *file;
    uint64_t rank; /* samples are in this order */
    enum photo_split split;
    struct image_range found; /* of a photo of 16 bits; else high < low */
    char *why;                /* why it could not be read, or NULL */
};

struct images {
    struct images_config c;
    struct photo_folder folder;
    struct sample *sample; /* in the order of the splits */
    size_t n[PHOTO_SPLITS];
    size_t sample_bytes;
    struct data_room to[PHOTO_SPLITS];
    bool no_memory;
};

static int
parse(struct images_config *c, const struct jcur *data, struct err *err)
{
    static const char *const known[] = {DATA_KEYS, PHOTO_KEYS, "path",
                                        "test",    "seed",     "broken",
                                        "labels",  "label",    NULL};

    *c = (struct images_config){.test = 0.2, .broken = 0.05};
    if (jcur_object(data, known, err) != 0 ||
        jcur_str(data, "path", &c->path, err) != 0 ||
        photo_size(&c->size, data, err) != 0 ||
        jcur_num_or(data, "test", 0.001, 0.9, &c->test, err) != 0 ||
        jcur_num_or(data, "broken", 0, 1, &c->broken, err) != 0 ||
        jcur_int_or(data, "seed", 0, INT64_MAX, &c->seed, err) != 0 ||
        jcur_str_or(data, "labels", &c->labels, err) != 0 ||
        jcur_str_or(data, "label", &c->folder.label, err) != 0 ||
        data_rules_read(data, &c->folder.rules, err) != 0)
        return -1;
    c->folder.takes_validation = c->folder.rules > DATA_RULES_FIRST &&
                                 !json_object_get(data->v, "validation");
    return 0;
}

static int
images_check(const struct jcur *data, struct err *err)
{
    struct images_config c;

    return parse(&c, data, err);
}

/* ---- order and split ----------------------------------------------------- */

/* The number of samples before a split; PHOTO_SPLITS: of all. */
static size_t
count_before(const struct images *m, enum photo_split split)
{
    size_t n = 0;

    for (enum photo_split i = PHOTO_TRAIN; i < split; i++)
        n += m->n[i];
    return n;
}

static int
by_rank(const void *a, const void *b)
{
    const struct sample *x = a, *y = b;

    if (x->split != y->split)
        return x->split > y->split ? 1 : -1;
    if (x->rank != y->rank)
        return x->rank < y->rank ? -1 : 1;
    return strcmp(x->file->name, y->file->name);
}

/* Holds out the same fraction of each class, and at least one photo if the
 * class has two. The draw depends on the names, so when photos are added most
 * of the others stay in their split. */
static int
draw_test(struct images *m, struct err *err)
{
    size_t *left = mem_alloc(m->folder.n_classes, sizeof *left);

    if (!left)
        return err_nomem(err);
    for (size_t i = 0; i < m->folder.n; i++)
        left[m->folder.file[i].label]++;
    for (size_t i = 0; i < m->folder.n_classes; i++) {
        size_t n = (size_t)(m->c.test * (double)left[i] + 0.5);

        left[i] = left[i] < 2 ? 0 : n < 1 ? 1 : data_min(n, left[i] - 1);
    }
    for (size_t i = 0; i < m->folder.n; i++) {
        struct sample *s = &m->sample[i];

        if (left[s->file->label] > 0) {
            left[s->file->label]--;
            s->split = PHOTO_TEST;
        }
    }
    mem_free(left);
    return 0;
}

static int
arrange(struct images *m, struct err *err)
{
    size_t n = m->folder.n;

    m->sample = mem_alloc(n, sizeof *m->sample);
    if (!m->sample)
        return err_nomem(err);
    for (size_t i = 0; i < n; i++) {
        const struct photo_file *f = &m->folder.file[i];

        m->sample[i] = (struct sample){
            .file = f,
            .rank = rng_hash((uint64_t)m->c.seed, RNG_DATA, f->key),
            .split = f->split,
            .found = {IMAGE_MAX_VALUE, 0}};
    }
    qsort(m->sample, n, sizeof *m->sample, by_rank);
    if (!m->folder.has_test) {
        if (draw_test(m, err) != 0)
            return -1;
        qsort(m->sample, n, sizeof *m->sample, by_rank);
    }
    for (size_t i = 0; i < n; i++)
        m->n[m->sample[i].split]++;
    return 0;
}

/* ---- decoding ------------------------------------------------------------ */

struct round {
    struct images *m;
    size_t first;
    bool is_again; /* only the photos of 16 bits are read, a second time */
};

static bool
is_deep(const struct sample *s)
{
    return s->found.low <= s->found.high;
}

static void
read_one(void *ctx, unsigned part)
{
    const struct round *round = ctx;
    struct images *m = round->m;
    size_t i = round->first + part;
    struct sample *s = &m->sample[i];
    size_t at = i - count_before(m, s->split);
    const struct data_room *to = &m->to[s->split];
    struct err err = ERR_INIT;

    if (s->why || (round->is_again && !is_deep(s)))
        return;
    to->label[at] = s->file->label;
    if (photo_read_range(s->file->path, &m->c.size,
                         (uint8_t *)to->x + at * m->sample_bytes, &s->found,
                         &err) == 0)
        return;
    s->why = mem_strdup(err.text);
    if (!s->why || err.code == ERR_NOMEM)
        __atomic_store_n(&m->no_memory, true, __ATOMIC_RELAXED);
}

static int
read_all(struct images *m, bool is_again, struct err *err)
{
    struct thread_pool *pool = thread_pool_new(machine_count_cpus(), err);
    size_t n = count_before(m, PHOTO_SPLITS), ahead;
    struct data_progress progress = data_progress_begin("photos", n);
    struct round round = {.m = m, .is_again = is_again};

    if (!pool)
        return -1;
    ahead = (size_t)AHEAD * thread_pool_get_size(pool);
    while (round.first < n && !m->no_memory) {
        size_t parts = data_min(n - round.first, ahead);

        thread_pool_run(pool, (unsigned)parts, read_one, &round);
        round.first += parts;
        data_progress_show(&progress, round.first);
    }
    data_progress_end(&progress);
    thread_pool_free(pool);
    return m->no_memory ? err_nomem(err) : 0;
}

/* ---- photos of 16 bits --------------------------------------------------- */

/* Sensors often use a small part of the 16 bits, which would leave few levels
 * of a byte. Then the range of the training photos is used instead. */
static int
stretch(struct images *m, struct err *err)
{
    struct image_range *range = &m->c.size.style.range,
                       all = {IMAGE_MAX_VALUE, 0};

    if (range->high > 0 || m->c.folder.rules == DATA_RULES_FIRST)
        return 0;
    for (size_t i = 0; i < m->n[PHOTO_TRAIN]; i++) {
        const struct image_range *found = &m->sample[i].found;

        all.low = found->low < all.low ? found->low : all.low;
        all.high = found->high > all.high ? found->high : all.high;
    }
    if (all.high <= all.low || all.high - all.low > IMAGE_MAX_VALUE / 2)
        return 0;
    *range = all;
    return read_all(m, true, err);
}

/* A few extreme pixels may still press all others into a few levels. */
static void
check_levels(struct images *m)
{
    const uint8_t *x = m->to[PHOTO_TRAIN].x;
    size_t count[UINT8_MAX + 1] = {0}, n = 0, near = 0;

    for (size_t i = 0; i < m->n[PHOTO_TRAIN]; i++, x += m->sample_bytes)
        for (size_t k = 0; is_deep(&m->sample[i]) && k < m->sample_bytes;
             k++, n++)
            count[x[k]]++;
    for (size_t v = 0; n > 0 && v <= UINT8_MAX; v++) {
        near += count[v] - (v >= FEW_LEVELS ? count[v - FEW_LEVELS] : 0);
        if ((double)near >= MOST_PIXELS * (double)n) {
            photo_folder_note(
                &m->folder,
                "the photos of 16 bits have hardly any contrast as bytes: name "
                "the values that matter by --set 'data.range=[LOW,HIGH]'");
            return;
        }
    }
}

/* ---- broken photos ------------------------------------------------------- */

/* Fills the place of each unreadable photo with the last sample. Returns the
 * number of samples that are left. */
static size_t
close_gaps(struct images *m, enum photo_split split)
{
    const struct sample *s = m->sample + count_before(m, split);
    const struct data_room *to = &m->to[split];
    size_t n = m->n[split];

    for (size_t i = 0; i < n; i++) {
        if (!s[i].why)
            continue;
        while (n > i + 1 && s[n - 1].why)
            n--;
        n--;
        if (n == i)
            break;
        memcpy((uint8_t *)to->x + i * m->sample_bytes,
               (const uint8_t *)to->x + n * m->sample_bytes, m->sample_bytes);
        to->label[i] = to->label[n];
    }
    return n;
}

/* "12 of 600 photos cannot be read: a/1.jpg (text, not a picture), ..." */
static void
tell_broken(const struct images *m, size_t n_broken, char *to, size_t cap)
{
    size_t n = count_before(m, PHOTO_SPLITS), len, told = 0;

    len = (size_t)snprintf(to, cap,
                           "%zu of %zu photos cannot be read: ", n_broken, n);
    for (size_t i = 0; i < n && told < TOLD; i++) {
        const struct sample *s = &m->sample[i];
        char shown[STR_SHOWN], text[STR_SHOWN + sizeof(struct err)];

        if (!s->why)
            continue;
        (void)str_printf(text, sizeof text, "%s%s (%s)", told ? ", " : "",
                         str_show(shown, s->file->name), s->why);
        if (len + strlen(text) + sizeof ", ..." > cap)
            break;
        len += (size_t)snprintf(to + len, cap - len, "%s", text);
        told++;
    }
    if (told < n_broken)
        (void)str_printf(to + len, cap - len, "%s...", told ? ", " : "");
}

static int
check_broken(const struct images *m, struct dataset *d, struct err *err)
{
    size_t n = count_before(m, PHOTO_SPLITS), n_broken = 0;
    char told[sizeof d->note];

    for (size_t i = 0; i < n; i++)
        n_broken += m->sample[i].why != NULL;
    if (n_broken == 0)
        return 0;
    tell_broken(m, n_broken, told, sizeof told);
    if ((double)n_broken > m->c.broken * (double)n)
        return err_set(err, ERR_CONFIG, "%s: %s; \"broken\" allows %g %%",
                       d->source, told, 100 * m->c.broken);
    (void)str_printf(d->note, sizeof d->note, "%s", told);
    return 0;
}

/* ---- the data set -------------------------------------------------------- */

static int
describe(const struct images *m, struct dataset *d, struct err *err)
{
    json_t *classes = json_array();
    size_t n = strlen(d->note);

    for (size_t i = 0; i < m->folder.n_classes; i++)
        (void)json_array_append_new(classes, json_text(m->folder.class[i]));
    d->encoding = json_pack("{s:s, s:o}", "type", "images", "classes", classes);
    if (!d->encoding || photo_describe(&m->c.size, d->encoding) != 0 ||
        json_array_size(classes) != m->folder.n_classes)
        return err_nomem(err);
    if (*m->folder.note)
        (void)str_printf(d->note + n, sizeof d->note - n, "%s%s", n ? "; " : "",
                         m->folder.note);
    return 0;
}

static void
set_shape(struct images *m, struct dataset *d, size_t n_classes)
{
    const struct image_size *size = &m->c.size;

    d->type = DATA_U8;
    d->shape = (struct shape){3, {size->channels, size->height, size->width}};
    d->n_classes = (int64_t)n_classes;
    m->sample_bytes = data_sample_bytes(d);
}

/* Photos beyond a limit are not read. */
static void
apply_limits(struct images *m, const size_t limit[2])
{
    size_t n_train = data_min(m->n[PHOTO_TRAIN], limit[0]);

    memmove(m->sample + n_train, m->sample + m->n[PHOTO_TRAIN],
            (m->n[PHOTO_VALIDATION] + m->n[PHOTO_TEST]) * sizeof *m->sample);
    m->n[PHOTO_TRAIN] = n_train;
    m->n[PHOTO_TEST] = data_min(m->n[PHOTO_TEST], limit[1]);
}

/* The samples for validation follow those for training. */
static void
share_room(struct images *m, const struct data_room to[2])
{
    size_t n = m->n[PHOTO_TRAIN];

    m->to[PHOTO_TRAIN] = to[0];
    m->to[PHOTO_VALIDATION] =
        (struct data_room){.x = (uint8_t *)to[0].x + n * m->sample_bytes,
                           .label = to[0].label + n};
    m->to[PHOTO_TEST] = to[1];
}

static int
drop_broken(struct images *m, struct dataset *d, struct prepared *p,
            struct err *err)
{
    const struct data_room *to = &m->to[PHOTO_TRAIN],
                           *from = &m->to[PHOTO_VALIDATION];
    size_t n = close_gaps(m, PHOTO_TRAIN);

    d->n_set_aside = n > 0 ? close_gaps(m, PHOTO_VALIDATION) : 0;
    memmove((uint8_t *)to->x + n * m->sample_bytes, from->x,
            d->n_set_aside * m->sample_bytes);
    memmove(to->label + n, from->label, d->n_set_aside * sizeof *to->label);
    return prepared_trim(p, d, n + d->n_set_aside, close_gaps(m, PHOTO_TEST),
                         err);
}

static int
make(struct images *m, struct dataset *d, const struct data_request *r,
     struct prepared *p, struct err *err)
{
    struct data_room to[2];

    set_shape(m, d, m->folder.n_classes);
    apply_limits(m, r->limit);
    if (prepared_alloc(p, d, count_before(m, PHOTO_TEST), m->n[PHOTO_TEST], to,
                       err) != 0)
        return -1;
    share_room(m, to);
    if (read_all(m, false, err) != 0 || stretch(m, err) != 0)
        return -1;
    check_levels(m);
    if (check_broken(m, d, err) != 0 || drop_broken(m, d, p, err) != 0 ||
        describe(m, d, err) != 0)
        return -1;
    return prepared_finish(p, d, err);
}

/* The table of labels is in the folder, or where other data are looked for. */
static int
read_folder(struct images *m, const struct dataset *d,
            const struct data_request *r, struct err *err)
{
    const struct data_request inside = {.data_dir = d->source};
    struct photo_folder_options o = m->c.folder;
    char *table = NULL;
    int result;

    if (m->c.labels) {
        table = data_find(&inside, m->c.labels, err);
        o.table = table = table ? table : data_find(r, m->c.labels, err);
        if (!table)
            return data_missing(r, "labels", m->c.labels, err);
    }
    result = photo_folder_read(&m->folder, d->source, &o, err);
    mem_free(table);
    return result;
}

/* Adds to the key what the names of the photos do not show. */
static void
add_findings(const struct images *m, struct prepared *p)
{
    const struct photo_folder *f = &m->folder;

    if (m->c.folder.rules == DATA_RULES_FIRST && !m->c.labels)
        return;
    prepared_add(p, f->note, strlen(f->note));
    for (size_t i = 0; i < f->n; i++) {
        const char *class = f->class[m->sample[i].file->label];

        prepared_add(p, class, strlen(class));
    }
}

static int
open_folder(struct images *m, struct dataset *d, const struct data_request *r,
            struct err *err)
{
    struct prepared *p;
    int result = 0;

    if (read_folder(m, d, r, err) != 0 || arrange(m, err) != 0)
        return -1;
    p = prepared_new(MAKER, r->data, err);
    if (!p)
        return -1;
    for (size_t i = 0; i < m->folder.n; i++) {
        const struct photo_file *f = m->sample[i].file;

        prepared_add_file(p, f->name, f->n_bytes, &f->changed);
    }
    add_findings(m, p);
    if (!prepared_find(p, d))
        result = make(m, d, r, p, err);
    prepared_free(p);
    return result;
}

/* Returns the number of a class among those of a model, or -1. */
static int32_t
find_learned(const json_t *classes, const char *name)
{
    json_t *text = json_text(name);
    int32_t i = (int32_t)json_array_size(classes) - 1;

    while (i >= 0 && !json_equal(json_array_get(classes, (size_t)i), text))
        i--;
    json_decref(text);
    return i;
}

/* Opens photos other than those that a model has learned from. All are for
 * testing, and their classes get the model's numbers. */
static int
open_other(struct images *m, struct dataset *d, const struct data_request *r,
           struct err *err)
{
    const json_t *classes = json_object_get(r->learned, "classes");
    struct data_room to[2];
    char shown[STR_SHOWN];

    if (read_folder(m, d, r, err) != 0)
        return -1;
    for (size_t i = 0; i < m->folder.n; i++) {
        struct photo_file *f = &m->folder.file[i];
        const char *class = m->folder.class[f->label];

        f->split = PHOTO_TEST;
        f->label = find_learned(classes, class);
        if (f->label < 0)
            return err_set(err, ERR_CONFIG, "%s: the model has no class \"%s\"",
                           d->source, str_show(shown, class));
    }
    m->folder.has_test = true;
    d->is_other = true;
    set_shape(m, d, json_array_size(classes));
    if (arrange(m, err) != 0 ||
        data_alloc(d, 0, m->n[PHOTO_TEST], to, err) != 0)
        return -1;
    share_room(m, to);
    if (read_all(m, false, err) != 0 || check_broken(m, d, err) != 0)
        return -1;
    d->test.n = close_gaps(m, PHOTO_TEST);
    return d->test.n > 0
               ? 0
               : err_set(err, ERR_CONFIG, "%s: %s", d->source, d->note);
}

static int
images_open(struct dataset *d, const struct data_request *r, struct err *err)
{
    struct images m = {0};
    int result;

    if (parse(&m.c, r->data, err) != 0)
        return -1;
    d->source = data_find(r, m.c.path, err);
    if (!d->source)
        return data_missing(r, "path", m.c.path, err);
    result =
        r->learned ? open_other(&m, d, r, err) : open_folder(&m, d, r, err);
    for (size_t i = 0; m.sample && i < m.folder.n; i++)
        mem_free(m.sample[i].why);
    mem_free(m.sample);
    photo_folder_release(&m.folder);
    return result;
}

const struct data_kind data_images = {"images", images_check, images_open};
