/* SPDX-License-Identifier: Apache-2.0 */
/* Data sets that are kept from one run to the next. */
#include "tap.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "data/sets/prepared.h"
#include "data/sets/serialized.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define N_TRAIN 30
#define N_TEST  10

static char home[] = "/tmp/ebsp-prepared-XXXXXX";
static char *source, *folder;
static int made; /* how often a data set was made */

static void
fill(struct dataset *d, const struct data_room to[2])
{
    for (int s = 0; s < 2; s++) {
        uint8_t *x = to[s].x;
        size_t n = s ? N_TEST : N_TRAIN;

        for (size_t i = 0; i < n; i++) {
            to[s].label[i] = (int32_t)(i % 3);
            memset(x + 5 * i, (int)i + s, 5);
        }
    }
    snprintf(d->note, sizeof d->note, "two \"files\"");
    d->encoding = json_pack("{s:[s,s,s]}", "classes", "a", "ä", "c");
}

/* What a kind of data does with it. */
static struct dataset *
open_data(const char *json)
{
    struct dataset *d = mem_alloc(1, sizeof *d);
    struct err err = ERR_INIT;
    struct data_room to[2];
    struct prepared *p;
    struct json_doc doc;
    struct jcur root;
    struct stat st;

    d->kind = "test";
    d->source = mem_strdup(source);
    json_doc_parse(&doc, "data", json, strlen(json), &err);
    root = jcur_root(&doc);
    p = prepared_new("test 1", &root, &err);
    stat(source, &st);
    prepared_add_file(p, "source", (uint64_t)st.st_size, &st.st_mtim);
    if (!prepared_find(p, d)) {
        made++;
        d->shape = (struct shape){1, {5}};
        d->type = DATA_U8;
        d->n_classes = 3;
        if (prepared_alloc(p, d, N_TRAIN, N_TEST, to, &err) == 0) {
            fill(d, to);
            prepared_finish(p, d, &err);
        }
    }
    prepared_free(p);
    json_doc_release(&doc);
    if (err.code != ERR_OK)
        printf("# %s\n", err.text);
    return d;
}

static bool
is_right(const struct dataset *d)
{
    const uint8_t *x = d->test.x;

    return d->train.n == N_TRAIN && d->test.n == N_TEST && d->n_classes == 3 &&
           d->type == DATA_U8 && d->shape.dim[0] == 5 &&
           d->test.label[4] == 1 && x[5 * 4] == 5 && x[5 * 9 + 4] == 10 &&
           d->hash == data_fingerprint(d) &&
           !strncmp(d->note, "two \"files\"", 11) &&
           !strcmp(json_string_value(json_array_get(
                       json_object_get(d->encoding, "classes"), 1)),
                   "ä");
}

/* Opens it; `want`: how often it was made by then. */
static void
check(const char *json, int want, const char *what)
{
    struct dataset *d = open_data(json);

    ok(is_right(d), "%s", what);
    is_int(made, want, "made that often");
    dataset_free(d);
}

static size_t
count_files(void)
{
    char **names = NULL;
    size_t n = 0;

    fs_list(folder, &names, &n, NULL);
    fs_names_free(names, n);
    return n;
}

static void
test_kept(void)
{
    struct timespec past[2] = {{1000, 0}, {1000, 0}};

    check("{\"path\": \"here\"}", 1, "made");
    is_int(count_files(), 2, "two files are kept");
    check("{\"path\": \"here\"}", 1, "found");
    check("{\"path\": \"there\"}", 1, "the path does not matter");
    check("{\"size\": 3}", 2, "another key does");
    is_int(count_files(), 3, "equal data are kept once");
    utimensat(AT_FDCWD, source, past, 0);
    check("{\"size\": 3}", 3, "and so does the time of the file");
}

static void
test_shared(void)
{
    struct dataset *d = open_data("{}"), *e;
    struct err err = ERR_INIT;
    int fd = d->shared.fd;

    is_int(serialized_share(d, &err), 0, "shared");
    ok(fd >= 0 && d->shared.fd == fd, "as the file that it is in");
    e = serialized_attach(dup(fd), d->hash, &err);
    ok(e && !memcmp(e->train.x, d->train.x, 5 * N_TRAIN), "attached: %s",
       err.text);
    dataset_free(e);
    dataset_free(d);
}

static char *
find_file(const char *suffix)
{
    char **names = NULL, *path = NULL;
    size_t n = 0;

    fs_list(folder, &names, &n, NULL);
    for (size_t i = 0; i < n && !path; i++) {
        const char *dot = strchr(names[i], '.');

        if (dot ? !strcmp(dot, suffix) : !*suffix)
            path = fs_join(folder, names[i]);
    }
    fs_names_free(names, n);
    return path;
}

/* A file that is not what was written is made again. */
static void
test_damaged(void)
{
    char *data;

    fs_remove(folder, NULL);
    made = 0;
    check("{}", 1, "made");
    data = find_file("");
    is_int(truncate(data, 100), 0, "the data are cut short");
    check("{}", 2, "made again");
    unlink(data);
    check("{}", 3, "also when they are gone");
    mem_free(data);
    data = find_file(".json");
    fs_write(data, "{\"hash\": \"1\"}", 13, NULL);
    check("{}", 4, "or the entry is none");
    check("{}", 4, "and then it is there");
    mem_free(data);
}

/* An entry that says it is `gib` GiB long, last used long ago. */
static void
put_large(const char *name, int gib)
{
    struct timespec past[2] = {{1000, 0}, {1000, 0}};
    char *data = mem_printf("%s/%s", folder, name);
    char *entry = mem_printf("%s.json", data);
    char *text = mem_printf("{\"hash\": \"%s\"}", name);
    int fd = open(data, O_CREAT | O_WRONLY, 0600);

    ok(ftruncate(fd, (off_t)gib << 30) == 0, "%s of %d GiB", name, gib);
    close(fd);
    utimensat(AT_FDCWD, data, past, 0);
    fs_write(entry, text, strlen(text), NULL);
    mem_free(text);
    mem_free(entry);
    mem_free(data);
}

static bool
is_there(const char *name)
{
    char *path = fs_join(folder, name);
    bool there = fs_exists(path);

    mem_free(path);
    return there;
}

static void
test_removed(void)
{
    struct timespec past[2] = {{1000, 0}, {1000, 0}};
    char *part = mem_printf("%s/0000000000000001.part-abcdef", folder);

    fs_write(part, "x", 1, NULL);
    utimensat(AT_FDCWD, part, past, 0);
    put_large("00000000000000aa", 20);
    check("{\"n\": 1}", made + 1, "a new one");
    ok(is_there("00000000000000aa"), "all may stay");
    ok(!fs_exists(part), "but an abandoned part");
    put_large("00000000000000bb", 20);
    check("{\"n\": 2}", made + 1, "and another one");
    ok(is_there("00000000000000aa") + is_there("00000000000000bb") == 1 &&
           is_there("00000000000000aa.json") +
                   is_there("00000000000000bb.json") ==
               1,
       "too much: one goes");
    mem_free(part);
}

static void
test_together(void)
{
    pid_t child[4];
    int good = 0;

    fs_remove(folder, NULL);
    for (size_t i = 0; i < ARRAY_LEN(child); i++) {
        child[i] = fork();
        if (child[i] == 0) {
            struct dataset *d = open_data("{}");
            bool right = is_right(d);

            dataset_free(d);
            _exit(right ? 0 : 1);
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(child); i++) {
        int status;

        good += waitpid(child[i], &status, 0) == child[i] && status == 0;
    }
    is_int(good, ARRAY_LEN(child), "processes make the same one together");
    is_int(count_files(), 2, "and leave one");
}

static void
test_not_kept(void)
{
    struct dataset *d;

    setenv("XDG_CACHE_HOME", "/proc/none", 1);
    d = open_data("{}");
    ok(is_right(d) && !d->shared.base, "no folder: in memory");
    ok(strstr(d->note, "two \"files\"; not kept for the next run: /proc/none"),
       "%s", d->note);
    dataset_free(d);
}

int
main(void)
{
    struct err err = ERR_INIT;

    if (!mkdtemp(home))
        return 1;
    setenv("XDG_CACHE_HOME", home, 1);
    folder = prepared_folder(&err);
    source = fs_join(home, "source");
    fs_write(source, "abc", 3, &err);
    test_kept();
    test_shared();
    test_damaged();
    test_removed();
    test_together();
    test_not_kept();
    fs_remove(home, NULL);
    mem_free(source);
    mem_free(folder);
    return done();
}
