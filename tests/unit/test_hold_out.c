/* SPDX-License-Identifier: Apache-2.0 */
/* Training samples that are held out for validation. */
#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "data/sets/loader.h"
#include "data/sets/serialized.h"
#include "tap.h"

#include <math.h>

#define N        600
#define CLASSES  3
#define FEATURES 4

/* Clouds of points, of which the share "validation" is held out, if any. */
static struct dataset *
make(const char *validation, uint64_t seed, struct err *err)
{
    char text[200];
    struct json_doc doc;
    struct dataset *d;
    struct jcur root;

    snprintf(text, sizeof text,
             "{\"type\": \"blobs\", \"seed\": 5, \"classes\": %d, "
             "\"features\": %d, \"train\": %d, \"test\": 30%s%s}",
             CLASSES, FEATURES, N, *validation ? ", \"validation\": " : "",
             validation);
    if (json_doc_parse(&doc, "data", text, strlen(text), err) != 0)
        return NULL;
    root = jcur_root(&doc);
    d = dataset_open(&root, NULL, ".", 5, err);
    json_object_del(doc.root, "seed"); /* that of the job counts then */
    if (d && dataset_hold_out(d, &root, seed, err) != 0) {
        dataset_free(d);
        d = NULL;
    }
    json_doc_release(&doc);
    return d;
}

static void
count_classes(const struct data_split *s, int count[CLASSES])
{
    memset(count, 0, CLASSES * sizeof *count);
    for (size_t i = 0; i < s->n; i++)
        count[s->label[s->row ? s->row[i] : i]]++;
}

static void
a_share_of_each_class_is_held_out(void)
{
    struct dataset *all = make("", 1, NULL), *d = make("0.1", 1, NULL);
    int of_all[CLASSES], held[CLASSES], seen[N] = {0}, n_once = 0;
    bool even = true;

    count_classes(&all->train, of_all);
    count_classes(&d->validation, held);
    for (int i = 0; i < CLASSES; i++)
        even &= fabs(held[i] - 0.1 * of_all[i]) <= 1;
    ok(even, "a tenth of each class: %d, %d and %d", held[0], held[1], held[2]);
    for (size_t i = 0; i < d->train.n; i++)
        seen[d->train.row[i]]++;
    for (size_t i = 0; i < d->validation.n; i++)
        seen[d->validation.row[i]]++;
    for (int i = 0; i < N; i++)
        n_once += seen[i] == 1;
    is_int(n_once, N, "each sample is either for training or for validation");
    ok(d->test.n == all->test.n && !d->test.row &&
           !memcmp(d->test.x, all->test.x,
                   d->test.n * FEATURES * sizeof(float)),
       "the test samples are the same");
    ok(all->validation.n == 0 && !all->train.row &&
           dataset_get_split_hash(all) == all->hash,
       "nothing is held out without the key");
    dataset_free(all);
    dataset_free(d);
}

static void
the_seed_decides(void)
{
    struct dataset *a = make("0.25", 1, NULL), *b = make("0.25", 1, NULL),
                   *other = make("0.25", 2, NULL);

    ok(a->train.n == b->train.n && !memcmp(a->held, b->held, N * 4) &&
           dataset_get_split_hash(a) == dataset_get_split_hash(b),
       "the same seed, the same samples");
    ok(memcmp(a->held, other->held, N * 4) != 0 &&
           dataset_get_split_hash(a) != dataset_get_split_hash(other) &&
           a->hash == other->hash,
       "another seed, other samples of the same data");
    dataset_free(a);
    dataset_free(b);
    dataset_free(other);
}

/* Number of a sample, by its content. */
static int
find(const struct dataset *all, const float *x)
{
    const float *v = all->train.x;

    for (int i = 0; i < N; i++)
        if (!memcmp(v + i * FEATURES, x, FEATURES * sizeof *x))
            return i;
    return -1;
}

/* Loads each sample once, in an epoch of training or in order, and counts where
 * it comes from. */
static void
the_loader_finds_them(enum assign_kind kind)
{
    struct dataset *all = make("", 1, NULL), *d = make("0.2", 1, NULL);
    struct assign_config c = {kind, 1.0, false};
    struct augment_config none = {0};
    int seen[N] = {0}, n_once = 0, n_right = 0, at;
    struct loader *l;
    struct net_batch b;
    struct shards s;

    if (shards_init_for(&s, &c, 3, d, 1, NULL) != 0)
        exit(1);
    l = loader_new(d, &s, &none, 1, NULL);
    for (uint32_t shard = 0; shard < s.n; shard++) {
        struct data_cursor whole = {
            .shard = shard, .count = s.start[shard + 1] - s.start[shard]};

        if (loader_train(l, &whole, &b, NULL) != 0)
            exit(1);
        for (size_t i = 0; i < b.n; i++) {
            at = find(all, b.x + i * FEATURES);
            seen[at]++;
            n_right += b.label[i] == all->train.label[at];
        }
    }
    ok(n_right == (int)d->train.n, "%s: training with the right labels",
       assign_kind_names[kind]);
    for (size_t first = 0; first < d->validation.n; first += b.n) {
        size_t left = d->validation.n - first;

        if (loader_plain(l, &d->validation, first, left < 7 ? left : 7, &b,
                         NULL) != 0)
            exit(1);
        for (size_t i = 0; i < b.n; i++) {
            at = find(all, b.x + i * FEATURES);
            seen[at]++;
            n_right += b.label[i] == all->train.label[at];
        }
    }
    for (int i = 0; i < N; i++)
        n_once += seen[i] == 1;
    ok(n_right == N && n_once == N, "%s: validation with all others",
       assign_kind_names[kind]);
    loader_free(l);
    shards_release(&s);
    dataset_free(all);
    dataset_free(d);
}

/* Data with numbers to predict: they are found by the same rows. */
static void
targets_are_found(void)
{
    static const char text[] = "{\"validation\": 0.5}";
    float x[20], target[40];
    struct dataset d = {.type = DATA_F32, .shape = {1, {1}}, .n_targets = 2};
    struct augment_config none = {0};
    struct shards empty = {0};
    struct json_doc doc;
    struct net_batch b;
    struct loader *l;
    struct jcur root;
    int n_right = 0;

    for (int i = 0; i < 20; i++) {
        x[i] = (float)i;
        target[2 * i] = (float)i + 100;
        target[2 * i + 1] = (float)i + 200;
    }
    d.train = (struct data_split){.n = 20, .x = x, .target = target};
    json_doc_parse(&doc, "data", text, strlen(text), NULL);
    root = jcur_root(&doc);
    is_int(dataset_hold_out(&d, &root, 1, NULL), 0, "half of 20");
    json_doc_release(&doc);
    l = loader_new(&d, &empty, &none, 1, NULL);
    if (loader_plain(l, &d.validation, 0, 10, &b, NULL) != 0)
        exit(1);
    for (int i = 0; i < 10; i++)
        n_right += b.target[2 * i] == b.x[i] + 100 &&
                   b.target[2 * i + 1] == b.x[i] + 200;
    is_int(n_right, 10, "each with its targets");
    loader_free(l);
    mem_free(d.held);
}

/* What is sent to other machines is the whole data set. */
static void
it_is_sent_as_a_whole(void)
{
    struct dataset *all = make("", 1, NULL), *d = make("0.3", 1, NULL);
    uint8_t head[2][SERIALIZED_HEAD_BYTES];

    serialized_make_head(all, head[0]);
    serialized_make_head(d, head[1]);
    ok(!memcmp(head[0], head[1], sizeof head[0]), "the same head");
    ok(serialized_share(d, NULL) == 0 && d->validation.x == d->train.x &&
           find(all, (const float *)d->validation.x) == 0,
       "moved with the other samples");
    dataset_free(all);
    dataset_free(d);
}

static void
too_small_a_share_is_refused(void)
{
    static const char *const shares[] = {"0.001", "1e-300", "0.95", "-0.1"};

    for (size_t i = 0; i < ARRAY_LEN(shares); i++) {
        struct err err = ERR_INIT;

        ok(!make(shares[i], 1, &err) && err.code == ERR_CONFIG &&
               strstr(err.text, "validation"),
           "%s", err.text);
    }
}

int
main(void)
{
    a_share_of_each_class_is_held_out();
    the_seed_decides();
    the_loader_finds_them(ASSIGN_DYNAMIC);
    the_loader_finds_them(ASSIGN_DIRICHLET);
    targets_are_found();
    it_is_sent_as_a_whole();
    too_small_a_share_is_refused();
    return done();
}
