/* SPDX-License-Identifier: Apache-2.0 */
/* Photos in folders, one folder for each class. */
#include "base/err.h"
#include "base/mem.h"
#include "base/os/machine.h"
#include "base/os/thread_pool.h"
#include "base/rng.h"
#include "base/str.h"
#include "data/formats/photo_folder.h"
#include "data/photo.h"
#include "data/prepared.h"
#include "data/progress.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Raise this number when a change makes other samples from the same photos, so
 * that cached samples are not used. */
#define MAKER "images 1"
#define TOLD  3  /* broken photos that are named */
#define AHEAD 64 /* photos per thread between looks at the clock */

struct images_config {
    const char *path;
    struct image_size size;
    double test, broken;
    int64_t seed;
};

/* A photo on its way into the data set. */
struct sample {
    const struct photo_file *file;
    uint64_t rank; /* samples are in this order */
    bool is_test;
    char *why; /* why it could not be read, or NULL */
};

struct images {
    struct images_config c;
    struct photo_folder folder;
    struct sample *sample; /* those for training come first */
    size_t n[2];
    size_t sample_bytes;
    struct data_room to[2];
    bool no_memory;
};

static int
parse(struct images_config *c, const struct jcur *data, struct err *err)
{
    static const char *const known[] = {DATA_KEYS, PHOTO_KEYS, "path", "test",
                                        "seed",    "broken",   NULL};

    *c = (struct images_config){.test = 0.2, .broken = 0.05};
    if (jcur_object(data, known, err) != 0 ||
        jcur_str(data, "path", &c->path, err) != 0 ||
        photo_size(&c->size, data, err) != 0 ||
        jcur_num_or(data, "test", 0.001, 0.9, &c->test, err) != 0 ||
        jcur_num_or(data, "broken", 0, 1, &c->broken, err) != 0 ||
        jcur_int_or(data, "seed", 0, INT64_MAX, &c->seed, err) != 0)
        return -1;
    return 0;
}

static int
images_check(const struct jcur *data, struct err *err)
{
    struct images_config c;

    return parse(&c, data, err);
}

/* ---- order and split ----------------------------------------------------- */

static int
by_rank(const void *a, const void *b)
{
    const struct sample *x = a, *y = b;

    if (x->is_test != y->is_test)
        return x->is_test ? 1 : -1;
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
            s->is_test = true;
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
            .is_test = f->is_test};
    }
    qsort(m->sample, n, sizeof *m->sample, by_rank);
    if (!m->folder.has_test) {
        if (draw_test(m, err) != 0)
            return -1;
        qsort(m->sample, n, sizeof *m->sample, by_rank);
    }
    for (size_t i = 0; i < n; i++)
        m->n[m->sample[i].is_test]++;
    return 0;
}

/* ---- decoding ------------------------------------------------------------ */

struct round {
    struct images *m;
    size_t first;
};

static void
read_one(void *ctx, unsigned part)
{
    const struct round *round = ctx;
    struct images *m = round->m;
    size_t i = round->first + part;
    struct sample *s = &m->sample[i];
    size_t at = s->is_test ? i - m->n[0] : i;
    const struct data_room *to = &m->to[s->is_test];
    struct err err = ERR_INIT;

    to->label[at] = s->file->label;
    if (photo_read(s->file->path, &m->c.size,
                   (uint8_t *)to->x + at * m->sample_bytes, &err) == 0)
        return;
    s->why = mem_strdup(err.text);
    if (!s->why || err.code == ERR_NOMEM)
        __atomic_store_n(&m->no_memory, true, __ATOMIC_RELAXED);
}

static int
read_all(struct images *m, struct err *err)
{
    struct thread_pool *pool = thread_pool_new(machine_count_cpus(), err);
    size_t n = m->n[0] + m->n[1], ahead;
    struct data_progress progress = data_progress_begin("photos", n);
    struct round round = {.m = m};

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

/* ---- broken photos ------------------------------------------------------- */

/* Fills the place of each unreadable photo with the last sample. Returns the
 * number of samples that are left. */
static size_t
close_gaps(struct images *m, int split)
{
    const struct sample *s = m->sample + (split ? m->n[0] : 0);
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
    size_t n = m->n[0] + m->n[1], len, told = 0;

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
    size_t n = m->n[0] + m->n[1], n_broken = 0;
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

static int
make(struct images *m, struct dataset *d, const struct data_request *r,
     struct prepared *p, struct err *err)
{
    set_shape(m, d, m->folder.n_classes);
    /* Photos beyond a limit are not read. */
    memmove(m->sample + data_min(m->n[0], r->limit[0]), m->sample + m->n[0],
            m->n[1] * sizeof *m->sample);
    for (int i = 0; i < 2; i++)
        m->n[i] = data_min(m->n[i], r->limit[i]);
    if (prepared_alloc(p, d, m->n[0], m->n[1], m->to, err) != 0 ||
        read_all(m, err) != 0 || check_broken(m, d, err) != 0 ||
        prepared_trim(p, d, close_gaps(m, 0), close_gaps(m, 1), err) != 0 ||
        describe(m, d, err) != 0)
        return -1;
    return prepared_finish(p, d, err);
}

static int
open_folder(struct images *m, struct dataset *d, const struct data_request *r,
            struct err *err)
{
    struct prepared *p;
    int result = 0;

    if (photo_folder_read(&m->folder, d->source, err) != 0 ||
        arrange(m, err) != 0)
        return -1;
    p = prepared_new(MAKER, r->data, err);
    if (!p)
        return -1;
    for (size_t i = 0; i < m->folder.n; i++) {
        const struct photo_file *f = m->sample[i].file;

        prepared_add_file(p, f->name, f->n_bytes, &f->changed);
    }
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
open_other(struct images *m, struct dataset *d, const json_t *learned,
           struct err *err)
{
    const json_t *classes = json_object_get(learned, "classes");
    char shown[STR_SHOWN];

    if (photo_folder_read(&m->folder, d->source, err) != 0)
        return -1;
    for (size_t i = 0; i < m->folder.n; i++) {
        struct photo_file *f = &m->folder.file[i];
        const char *class = m->folder.class[f->label];

        f->is_test = true;
        f->label = find_learned(classes, class);
        if (f->label < 0)
            return err_set(err, ERR_CONFIG, "%s: the model has no class \"%s\"",
                           d->source, str_show(shown, class));
    }
    m->folder.has_test = true;
    d->is_other = true;
    set_shape(m, d, json_array_size(classes));
    if (arrange(m, err) != 0 || data_alloc(d, 0, m->n[1], m->to, err) != 0 ||
        read_all(m, err) != 0 || check_broken(m, d, err) != 0)
        return -1;
    d->test.n = close_gaps(m, 1);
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
    result = r->learned ? open_other(&m, d, r->learned, err)
                        : open_folder(&m, d, r, err);
    for (size_t i = 0; m.sample && i < m.folder.n; i++)
        mem_free(m.sample[i].why);
    mem_free(m.sample);
    photo_folder_release(&m.folder);
    return result;
}

const struct data_kind data_images = {"images", images_check, images_open};
