/* SPDX-License-Identifier: Apache-2.0 */
/* The data set of photos in folders: which are for testing, in which order, and
 * what happens where memory is short. */
#include "pictures.h"
#include "tap.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "data/sets/dataset.h"

#include <unistd.h>

#define SIDE 4

static char home[] = "/tmp/ebsp-images-XXXXXX";

/* A picture of one colour: `value`, by which a sample is known again. */
static void
put(const char *class, const char *name, int value)
{
    uint8_t pixel[SIDE * SIDE];
    struct picture p = {SIDE, SIDE, 1, .pixel = pixel};
    char *folder = mem_printf("%s/photos/%s", home, class);
    char *path = mem_printf("%s/%s.png", folder, name);
    FILE *to;

    memset(pixel, value, sizeof pixel);
    fs_mkdir(folder, true, NULL);
    to = fopen(path, "wb");
    picture_put_png(&p, to);
    fclose(to);
    mem_free(path);
    mem_free(folder);
}

static struct dataset *
open_photos(const char *more, struct err *err)
{
    char *text = mem_printf("{\"type\": \"images\", \"path\": \"photos\", "
                            "\"size\": 2, \"channels\": 1%s}",
                            more);
    struct json_doc doc;
    struct dataset *d = NULL;
    struct jcur root;

    if (text && json_doc_parse(&doc, "job", text, strlen(text), err) == 0) {
        root = jcur_root(&doc);
        d = dataset_open(&root, home, "", 1, err);
        json_doc_release(&doc);
    } else {
        err_nomem(err);
    }
    mem_free(text);
    return d;
}

/* The photos of a split that have each label and value. */
struct seen {
    size_t of_class[3];
    bool value[256];
};

static struct seen
look(const struct data_split *s)
{
    const uint8_t *x = s->x;
    struct seen seen = {0};

    for (size_t i = 0; i < s->n; i++, x += 4) {
        seen.of_class[s->label[i]]++;
        seen.value[x[0]] = true;
    }
    return seen;
}

static void
test_split(void)
{
    struct err err = ERR_INIT;
    struct dataset *d;
    struct seen train, test, later;
    int both = 0, left = 0;
    char name[16];

    for (int i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "%d", i);
        put(i < 60 ? "a" : i < 99 ? "b" : "c", name, i);
    }
    d = open_photos("", &err);
    if (!ok(d, "opened: %s", err.text))
        return;
    train = look(&d->train);
    test = look(&d->test);
    dataset_free(d);
    ok(test.of_class[0] == 12 && test.of_class[1] == 8 && test.of_class[2] == 0,
       "a fifth of each class is for testing, none of a single photo");
    for (int i = 0; i < 100; i++)
        both += train.value[i] == test.value[i];
    is_int(both, 0, "each photo is in one of them");

    for (int i = 100; i < 110; i++) {
        snprintf(name, sizeof name, "%d", i);
        put("a", name, i);
    }
    d = open_photos("", &err);
    later = look(&d->test);
    dataset_free(d);
    for (int i = 0; i < 100; i++)
        left += test.value[i] && !later.value[i];
    is_int(later.of_class[0], 14, "more photos");
    ok(left <= 2, "%d that were for testing no longer are", left);

    d = open_photos(", \"seed\": 2, \"test\": 0.5", &err);
    later = look(&d->test);
    dataset_free(d);
    is_int(later.of_class[0], 35, "another share");
    d = open_photos(", \"limit_train\": 7, \"limit_test\": 5", &err);
    ok(d->train.n == 7 && d->test.n == 5, "as many as the limits say");
    later = look(&d->train);
    ok(later.of_class[0] < 7, "of more than one class");
    dataset_free(d);
}

/* Mac OS would store the same names in other bytes. */
static void
test_names(void)
{
    static const char *const forms[2][2] = {{"é", "è"},
                                            {"e\xcc\x81", "e\xcc\x80"}};
    uint64_t hash[2] = {0};

    for (int f = 0; f < 2; f++) {
        char *photos = fs_join(home, "photos");
        struct err err = ERR_INIT;
        struct dataset *d;

        fs_remove(photos, NULL);
        for (int i = 0; i < 40; i++) {
            char name[16];

            snprintf(name, sizeof name, "%s%d", forms[f][i % 2], i);
            put(i % 3 ? forms[f][0] : "f", name, i);
        }
        d = open_photos("", &err);
        if (ok(d, "opened: %s", err.text))
            hash[f] = d->hash;
        dataset_free(d);
        mem_free(photos);
    }
    ok(hash[0] && hash[0] == hash[1], "the same data set");
}

/* A picture of 16 bits whose halves have these two values. */
static void
put_deep(const char *name, int upper, int lower)
{
    uint8_t pixel[2 * SIDE * SIDE];
    struct picture p = {SIDE, SIDE, 1, .bits = 16, .pixel = pixel};
    char *path = mem_printf("%s/photos/%s.png", home, name);
    FILE *to = fopen(path, "wb");

    for (size_t i = 0; i < sizeof pixel; i++)
        pixel[i] = (uint8_t)((i < sizeof pixel / 2 ? upper : lower) >>
                             (i % 2 ? 0 : 8));
    picture_put_png(&p, to);
    fclose(to);
    mem_free(path);
}

/* Do all training samples have these two values, and is there such a note? */
static bool
has_levels(const char *keys, int upper, int lower, const char *note)
{
    struct dataset *d = open_photos(keys, NULL);
    bool has = d && (note ? strstr(d->note, note) != NULL : !*d->note);

    for (size_t i = 0; has && i < d->train.n; i++) {
        const uint8_t *x = (const uint8_t *)d->train.x + 4 * i;

        has = x[0] == upper && x[3] == lower;
    }
    dataset_free(d);
    return has;
}

static void
test_range(void)
{
    static const char *const names[] = {"a/1", "a/2", "b/1", "b/2"};
    char *photos = fs_join(home, "photos");

    fs_remove(photos, NULL);
    put("a", "1", 0); /* makes the folders */
    put("b", "1", 0);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        put_deep(names[i], 30010, 30190);
    ok(has_levels(", \"rules\": 2", 0, 255, NULL),
       "a narrow range of 16 bits is stretched");
    ok(has_levels(", \"rules\": 2, \"range\": [30000, 30100]", 26, 255, NULL),
       "or the range that the job names");
    ok(has_levels("", 117, 117, "hardly any contrast"),
       "a stored run keeps its pixels, and is warned");
    mem_free(photos);
}

/* A step that can be left out may fail, too; nothing else. */
static void
test_memory(void)
{
    enum { TRIES = 800 };
    int opened = 0, odd = 0;

    setenv("XDG_CACHE_HOME", "/proc/none", 1);
    for (long n = 0; n < TRIES; n++) {
        struct err err = ERR_INIT;
        struct dataset *d;

        mem_fail_after(n);
        d = open_photos("", &err);
        mem_fail_after(-1);
        opened += d != NULL;
        odd += d ? d->train.n + d->test.n != 40 : err.code != ERR_NOMEM;
        dataset_free(d);
    }
    ok(opened > 0 && opened < TRIES - 100, "memory was short %d times",
       TRIES - opened);
    is_int(odd, 0, "and that was said");
}

int
main(void)
{
    if (!mkdtemp(home))
        return 1;
    setenv("XDG_CACHE_HOME", home, 1);
    test_split();
    test_range();
    test_names();
    test_memory();
    fs_remove(home, NULL);
    return done();
}
