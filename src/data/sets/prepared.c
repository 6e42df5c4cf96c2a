/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/prepared.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/cache.h"
#include "base/rng.h"
#include "base/str.h"
#include "data/sets/serialized.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MAX_KEPT ((uint64_t)32 << 30)
#define OLD_S    3600 /* age of an abandoned KEY.part-NUMBER */

struct prepared {
    uint64_t key;
    char *folder;   /* NULL: nothing is kept */
    char *part;     /* being filled, NULL: none */
    bool is_named;  /* there is a file `part`, else only its descriptor */
    struct err why; /* nothing is kept */
};

char *
prepared_folder(struct err *err)
{
    return cache_folder("data", err);
}

/* ---- the key ------------------------------------------------------------- */

void
prepared_add(struct prepared *p, const void *bytes, size_t n)
{
    p->key = data_hash_bytes(p->key, bytes, n);
}

static int
add_options(struct prepared *p, const struct jcur *data, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    json_t *options = json_copy(data->v);
    int r = -1;

    if (!options) {
        err_nomem(err);
    } else {
        (void)json_object_del(options, "path");
        (void)json_object_del(options, "validation"); /* of what is here */
        r = json_dump(options, 0, &text, err);
        prepared_add(p, text.data, text.len);
    }
    json_decref(options);
    buf_release(&text);
    return r;
}

struct prepared *
prepared_new(const char *maker, const struct jcur *data, struct err *err)
{
    struct prepared *p = mem_alloc(1, sizeof *p);

    if (!p) {
        err_nomem(err);
        return NULL;
    }
    prepared_add(p, maker, strlen(maker));
    if (add_options(p, data, err) != 0) {
        prepared_free(p);
        return NULL;
    }
    p->folder = prepared_folder(&p->why);
    return p;
}

void
prepared_add_file(struct prepared *p, const char *name, uint64_t n_bytes,
                  const struct timespec *changed)
{
    int64_t number[3] = {(int64_t)n_bytes, changed->tv_sec, changed->tv_nsec};

    prepared_add(p, name, strlen(name) + 1);
    prepared_add(p, number, sizeof number);
}

static void
forget_part(struct prepared *p)
{
    if (p->part && p->is_named)
        (void)unlink(p->part);
    mem_free(p->part);
    p->part = NULL;
    p->is_named = false;
}

void
prepared_free(struct prepared *p)
{
    if (!p)
        return;
    forget_part(p);
    mem_free(p->folder);
    mem_free(p);
}

/* ---- entries ------------------------------------------------------------- */

static char *
entry_path(const struct prepared *p)
{
    return mem_printf("%s/%016" PRIx64 ".json", p->folder, p->key);
}

static char *
data_path(const struct prepared *p, uint64_t hash)
{
    return mem_printf("%s/%016" PRIx64, p->folder, hash);
}

/* KEY.json; false: none that can be used.  The document must be released. */
static bool
read_entry(const char *path, struct json_doc *doc, uint64_t *hash)
{
    static const char *const known[] = {"hash", "note", "encoding", "found",
                                        NULL};
    const char *text = NULL;
    struct jcur root;
    char *end = NULL;

    memset(doc, 0, sizeof *doc);
    if (json_doc_load(doc, path, NULL) != 0)
        return false;
    root = jcur_root(doc);
    if (jcur_object(&root, known, NULL) != 0 ||
        jcur_str(&root, "hash", &text, NULL) != 0)
        return false;
    *hash = strtoull(text, &end, 16);
    return strlen(text) == 16 && !*end;
}

/* A data set that was begun goes, what the caller had set stays. */
static void
clear(struct dataset *d)
{
    struct dataset empty = {.kind = d->kind, .source = d->source};

    shm_release(&d->shared);
    json_decref(d->encoding);
    json_decref(d->found);
    *d = empty;
}

static bool
take_entry(const struct prepared *p, struct dataset *d,
           const struct json_doc *doc, uint64_t hash)
{
    struct jcur root = jcur_root(doc);
    char *path = data_path(p, hash);
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    const char *note = "";

    mem_free(path);
    if (fd < 0)
        return false;
    (void)futimens(fd, NULL); /* the last use */
    if (serialized_map(d, fd, hash, NULL) != 0 ||
        jcur_str_or(&root, "note", &note, NULL) != 0) {
        clear(d);
        return false;
    }
    (void)str_printf(d->note, sizeof d->note, "%s", note);
    d->encoding = json_incref(json_object_get(root.v, "encoding"));
    d->found = json_incref(json_object_get(root.v, "found"));
    return true;
}

bool
prepared_find(struct prepared *p, struct dataset *d)
{
    char *path = p->folder ? entry_path(p) : NULL;
    struct json_doc doc;
    uint64_t hash;
    bool found;

    if (!path || !fs_exists(path)) {
        mem_free(path);
        return false;
    }
    found = read_entry(path, &doc, &hash) && take_entry(p, d, &doc, hash);
    json_doc_release(&doc);
    mem_free(path);
    return found;
}

/* ---- making one ---------------------------------------------------------- */

/* Without a name where the file system can do that: nothing is left of it,
 * however the process ends. */
static int
open_part(struct prepared *p, struct err *err)
{
    uint32_t unique;
    int fd;

    if (rng_secret(&unique, sizeof unique) != 0)
        return err_errno(err, "random numbers");
    p->part = mem_printf("%s/%016" PRIx64 ".part-%08" PRIx32, p->folder, p->key,
                         unique);
    if (!p->part)
        return err_nomem(err);
    fd = open(p->folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0) {
        fd = open(p->part, O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
        p->is_named = fd >= 0;
    }
    if (fd < 0)
        return err_errno(err, "%s", p->folder);
    return fd;
}

static int
name_part(struct prepared *p, int fd)
{
    char path[32];

    if (p->is_named)
        return 0;
    (void)str_printf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (linkat(AT_FDCWD, path, AT_FDCWD, p->part, AT_SYMLINK_FOLLOW) != 0)
        return -1;
    p->is_named = true;
    return 0;
}

/* A file with room for d->n_bytes, mapped into d->shared.  It takes at most
 * half of what is free: others need the disk, too. */
static int
make_part(struct prepared *p, struct dataset *d, struct err *err)
{
    size_t n_bytes = SERIALIZED_HEAD_BYTES + d->n_bytes;
    uint64_t room;
    int fd;

    if (!p->folder || fs_mkdir(p->folder, true, err) != 0 ||
        fs_space(p->folder, &room, err) != 0)
        return -1;
    if (room / 2 < n_bytes) {
        char need[32], have[32];

        return err_set(err, ERR_SYS, "%s: %s free, twice %s is needed",
                       p->folder, str_bytes(have, (double)room),
                       str_bytes(need, (double)n_bytes));
    }
    fd = open_part(p, err);
    if (fd >= 0 && shm_new_file(&d->shared, fd, n_bytes, err) == 0)
        return 0;
    forget_part(p);
    return -1;
}

int
prepared_alloc(struct prepared *p, struct dataset *d, size_t n_train,
               size_t n_test, struct data_room to[2], struct err *err)
{
    if (data_measure(d, n_train, n_test, err) != 0)
        return -1;
    if (make_part(p, d, &p->why) != 0)
        return data_alloc(d, n_train, n_test, to, err);
    return data_place(d, n_train, n_test,
                      d->shared.base + SERIALIZED_HEAD_BYTES, d->n_bytes, to,
                      err);
}

/* To a lower address, up to the next multiple of 64 bytes. */
static void
move(void *to, const void *from, size_t n)
{
    if (!from)
        return;
    memmove(to, from, n);
    memset((char *)to + n, 0, -n % 64);
}

static void
move_split(struct data_room *to, const struct data_split *from, size_t n,
           const struct dataset *d)
{
    move(to->x, from->x, n * data_sample_bytes(d));
    move(to->label, from->label, n * sizeof *to->label);
    move(to->target, from->target,
         n * (size_t)d->n_targets * sizeof *to->target);
}

int
prepared_trim(struct prepared *p, struct dataset *d, size_t n_train,
              size_t n_test, struct err *err)
{
    struct data_split train = d->train, test = d->test;
    struct data_room to[2];

    if (n_train == train.n && n_test == test.n)
        return 0;
    if (data_measure(d, n_train, n_test, err) != 0 ||
        data_place(d, n_train, n_test, d->memory, d->n_bytes, to, err) != 0)
        return -1;
    move_split(&to[0], &train, n_train, d);
    move_split(&to[1], &test, n_test, d);
    if (p->part && ftruncate(d->shared.fd,
                             (off_t)(SERIALIZED_HEAD_BYTES + d->n_bytes)) != 0)
        return err_errno(err, "%s", p->part);
    return 0;
}

/* KEY.json. */
static int
write_entry(const struct prepared *p, const struct dataset *d, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = entry_path(p), hash[17];
    json_t *entry = NULL;
    int r = -1;

    (void)str_printf(hash, sizeof hash, "%016" PRIx64, d->hash);
    if (path)
        entry = json_pack("{s:s, s:O*, s:O*}", "hash", hash, "encoding",
                          d->encoding, "found", d->found);
    if (!entry || (*d->note &&
                   json_object_set_new(entry, "note", json_text(d->note)) != 0))
        err_nomem(err);
    else if (json_dump(entry, 2, &text, err) == 0 && buf_ok(&text, err) == 0)
        r = fs_write(path, text.data, text.len, err);
    json_decref(entry);
    buf_release(&text);
    mem_free(path);
    return r;
}

/* The part becomes HASH, which is then mapped in its place. */
static int
keep(struct prepared *p, struct dataset *d, struct err *err)
{
    char *path = data_path(p, d->hash);
    struct dataset was = *d;
    int fd = -1;

    if (!path)
        return err_nomem(err);
    serialized_make_head(d, (uint8_t *)d->shared.base);
    if (fsync(d->shared.fd) != 0 || name_part(p, d->shared.fd) != 0 ||
        (fd = open(p->part, O_RDONLY | O_CLOEXEC)) < 0 ||
        rename(p->part, path) != 0) {
        err_errno(err, "%s", p->part);
        if (fd >= 0)
            close(fd);
        mem_free(path);
        return -1;
    }
    mem_free(path);
    p->is_named = false;
    forget_part(p);
    /* The pages stay in the file, and do not count for both mappings. */
    (void)madvise(was.shared.base, was.shared.n_bytes, MADV_DONTNEED);
    d->shared = SHM_NONE;
    if (serialized_map(d, fd, was.hash, err) != 0) {
        *d = was;
        return -1;
    }
    shm_release(&was.shared);
    return write_entry(p, d, err);
}

/* ---- removing old ones --------------------------------------------------- */

struct kept {
    char *entry, *data;
    uint64_t hash, n_bytes;
    time_t used;
};

/* The last used first. */
static int
by_use(const void *a, const void *b)
{
    const struct kept *x = a, *y = b;

    if (x->used != y->used)
        return x->used < y->used ? 1 : -1;
    return (x->hash > y->hash) - (x->hash < y->hash);
}

/* One file of the folder; true if it is an entry.  Removes what nobody will
 * ever use: an entry without its data, a part whose maker was killed. */
static bool
look_at(const struct prepared *p, const char *name, struct kept *k)
{
    const char *end = strchr(name, '.');
    char *path = fs_join(p->folder, name);
    struct json_doc doc = {0};
    struct stat st;
    bool is_entry = false;

    memset(k, 0, sizeof *k);
    if (!path || !end || end - name != 16) {
        mem_free(path);
        return false;
    }
    if (!strncmp(end, ".part-", 6) && stat(path, &st) == 0 &&
        time(NULL) - st.st_mtime > OLD_S)
        (void)unlink(path);
    if (!strcmp(end, ".json") && read_entry(path, &doc, &k->hash)) {
        k->data = data_path(p, k->hash);
        is_entry = k->data && stat(k->data, &st) == 0;
        if (!is_entry && k->data)
            (void)unlink(path);
    }
    json_doc_release(&doc);
    if (!is_entry) {
        mem_free(k->data);
        mem_free(path);
        return false;
    }
    k->entry = path;
    k->used = st.st_mtime;
    k->n_bytes = (uint64_t)st.st_size;
    return true;
}

/* Keeps the data set with the hash `own`, whatever its size. */
static void
remove_old(const struct prepared *p, uint64_t own)
{
    char **names = NULL;
    struct kept *kept;
    uint64_t sum = 0;
    size_t n_names = 0, n = 0;

    (void)fs_list(p->folder, &names, &n_names, NULL);
    kept = mem_alloc(n_names, sizeof *kept);
    for (size_t i = 0; kept && i < n_names; i++)
        n += look_at(p, names[i], &kept[n]);
    if (n > 0)
        qsort(kept, n, sizeof *kept, by_use);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || kept[i].hash != kept[i - 1].hash)
            sum += kept[i].n_bytes;
        if (sum > MAX_KEPT && kept[i].hash != own) {
            (void)unlink(kept[i].entry);
            (void)unlink(kept[i].data);
        }
    }
    for (size_t i = 0; i < n; i++) {
        mem_free(kept[i].entry);
        mem_free(kept[i].data);
    }
    mem_free(kept);
    fs_names_free(names, n_names);
}

int
prepared_finish(struct prepared *p, struct dataset *d, struct err *err)
{
    size_t n = strlen(d->note);

    d->hash = data_fingerprint(d);
    if (p->part && keep(p, d, &p->why) == 0) {
        remove_old(p, d->hash);
        return 0;
    }
    if (p->why.code == ERR_NOMEM)
        return err_nomem(err);
    str_printf(d->note + n, sizeof d->note - n,
               "%snot kept for the next run: %s", n ? "; " : "", p->why.text);
    return 0;
}
