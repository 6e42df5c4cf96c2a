/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/tuning.h"

#include "config.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/cache.h"
#include "nn/cpu/tune.h"
#include "nn/net.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define MAX_CACHE_BYTES ((size_t)1 << 20)
/* Raise it with each new algorithm, and when one rounds differently.  Machines
 * then measure again, and a replay expects other bits of older runs. */
#define ALGORITHMS_REVISION 3

void
tuning_describe_build(struct buf *to)
{
    buf_addf(to, "ebsp " PACKAGE_VERSION ", algorithms %d, ",
             ALGORITHMS_REVISION);
    tune_machine(to);
}

/* Everything that the result depends on, as one text. */
static int
make_key(const struct job *j, const struct tuning *t, struct buf *key,
         struct err *err)
{
    json_t *root = j->doc.root;

    tuning_describe_build(key);
    buf_addf(key, ", %s%s, batch %u, threads %d, input ",
             t->effort == TUNING_FULL ? "full" : "quick",
             t->exact ? " exact" : "", j->batch,
             net_limit_threads((int)j->threads));
    if (json_dump(json_object_get(root, "input"), 0, key, err) != 0)
        return -1;
    buf_adds(key, ", layers ");
    if (json_dump(json_object_get(root, "layers"), 0, key, err) != 0)
        return -1;
    if (json_object_get(root, "freeze")) {
        buf_adds(key, ", freeze ");
        if (json_dump(json_object_get(root, "freeze"), 0, key, err) != 0)
            return -1;
    }
    return buf_ok(key, err);
}

/* FNV-1a; two keys with the same file only cost a measurement. */
static uint64_t
hash(const char *s)
{
    uint64_t h = 0xcbf29ce484222325u;

    for (; *s; s++)
        h = (h ^ (unsigned char)*s) * 0x100000001b3u;
    return h;
}

uint64_t
tuning_hash_build(void)
{
    struct buf text = BUF_INIT(512);
    uint64_t h;

    tuning_describe_build(&text);
    h = text.bad ? 0 : hash(text.data);
    buf_release(&text);
    return h;
}

/* False when the file is absent, damaged or of another key. */
static bool
read_cache(struct graph *g, const char *path, const char *key)
{
    static const char *const keys[] = {"key", "ways", NULL};
    struct buf text = BUF_INIT(MAX_CACHE_BYTES);
    struct err err = ERR_INIT;
    const char *was = NULL, *ways = NULL;
    struct json_doc doc = {0};
    struct jcur root;
    bool ok;

    ok = fs_read_regular(path, &text, &err) == 0 &&
         json_doc_parse(&doc, path, text.data, text.len, &err) == 0;
    buf_release(&text);
    if (!ok)
        return false;
    root = jcur_root(&doc);
    ok = jcur_object(&root, keys, &err) == 0 &&
         jcur_str(&root, "key", &was, &err) == 0 &&
         jcur_str(&root, "ways", &ways, &err) == 0 && !strcmp(was, key) &&
         graph_set_ways(g, ways, &err) == 0;
    json_doc_release(&doc);
    return ok;
}

/* Writes the file atomically, so that no process reads half of it.  If that
 * fails, the next run measures again. */
static void
write_cache(const char *folder, const char *path, const char *key,
            const char *ways)
{
    json_t *v = json_object();
    struct buf text = BUF_INIT(MAX_CACHE_BYTES);
    struct err err = ERR_INIT;

    if (v && json_object_set_new(v, "key", json_text(key)) == 0 &&
        json_object_set_new(v, "ways", json_text(ways)) == 0 &&
        json_dump(v, 2, &text, &err) == 0 && fs_mkdir(folder, true, &err) == 0)
        (void)fs_write(path, text.data, text.len, &err);
    json_decref(v);
    buf_release(&text);
}

struct tuning_task {
    struct job *job;
    struct tune_options options;
    struct buf key;
    char *folder, *path; /* of the cache; may be NULL */
    enum tuning_source source;
    bool is_ahead; /* the thread has the graph's ways, `result` and `err` */
    pthread_t thread;
    int result;
    bool is_cut_short;
    struct err err;
};

/* Finds the source of the ways, and reads them if that is the cache. */
static int
look_up(struct tuning_task *k, const struct tuning *t, struct err *err)
{
    k->source = TUNING_JOB;
    if (json_object_get(k->job->doc.root, "ways"))
        return 0;
    k->source = TUNING_RULES;
    if (t->effort == TUNING_OFF || !tune_is_useful(k->job->graph, &k->options))
        return 0;
    if (make_key(k->job, t, &k->key, err) != 0)
        return -1;
    k->folder = cache_folder(NULL, NULL);
    if (k->folder)
        k->path = mem_printf("%s/ways-%016llx.json", k->folder,
                             (unsigned long long)hash(k->key.data));
    k->source = k->path && read_cache(k->job->graph, k->path, k->key.data)
                    ? TUNING_CACHE
                    : TUNING_MEASURED;
    return 0;
}

static struct tuning_task *
task_new(struct job *j, const struct tuning *t, struct err *err)
{
    struct tuning_task *k = mem_alloc(1, sizeof *k);

    if (!k) {
        err_nomem(err);
        return NULL;
    }
    *k = (struct tuning_task){.job = j,
                              .options = {.batch = j->batch,
                                          .threads = (int)j->threads,
                                          .full = t->effort == TUNING_FULL,
                                          .exact = t->exact,
                                          .progress = t->progress,
                                          .ctx = t->ctx},
                              .key = BUF_INIT(MAX_CACHE_BYTES),
                              .err = ERR_INIT};
    if (look_up(k, t, err) == 0)
        return k;
    tuning_free(k);
    return NULL;
}

static void *
measure(void *task)
{
    struct tuning_task *k = task;

    k->result =
        tune_graph(k->job->graph, &k->options, &k->is_cut_short, &k->err);
    return NULL;
}

/* Several threads are timed by the wall clock, which the caller's work would
 * disturb.  A long measurement would keep the caller's errors waiting. */
struct tuning_task *
tuning_begin(struct job *j, const struct tuning *t, struct err *err)
{
    struct tuning_task *k = task_new(j, t, err);

    if (k && k->source == TUNING_MEASURED && j->threads == 1 &&
        tune_seconds(j->graph, &k->options) <= TUNE_SLOW_S)
        k->is_ahead = pthread_create(&k->thread, NULL, measure, k) == 0;
    return k;
}

static int
store_ways(const struct tuning_task *k, struct err *err)
{
    struct buf ways = BUF_INIT(1 << 16);
    int r;

    graph_get_ways(k->job->graph, &ways);
    r = buf_ok(&ways, err);
    if (r == 0 && k->path && k->source == TUNING_MEASURED)
        write_cache(k->folder, k->path, k->key.data, ways.data);
    if (r == 0)
        r = job_set_string(k->job, "ways", ways.data, "tuned", err);
    buf_release(&ways);
    return r;
}

int
tuning_end(struct tuning_task *k, enum tuning_source *source, struct err *err)
{
    *source = k->source;
    if (k->source == TUNING_JOB || k->source == TUNING_RULES)
        return 0;
    if (k->is_ahead)
        pthread_join(k->thread, NULL);
    else if (k->source == TUNING_MEASURED)
        measure(k);
    k->is_ahead = false;
    if (k->result != 0)
        return err_set(err, k->err.code, "%s", k->err.text);
    if (k->is_cut_short)
        *source = k->source = TUNING_IN_PART;
    return store_ways(k, err);
}

void
tuning_free(struct tuning_task *k)
{
    if (!k)
        return;
    if (k->is_ahead)
        pthread_join(k->thread, NULL);
    buf_release(&k->key);
    mem_free(k->path);
    mem_free(k->folder);
    mem_free(k);
}

int
tuning_choose(struct job *j, const struct tuning *t, enum tuning_source *source,
              struct err *err)
{
    struct tuning_task *k = task_new(j, t, err);
    int r = k ? tuning_end(k, source, err) : -1;

    tuning_free(k);
    return r;
}

int
tuning_remove(struct job *j, struct err *err)
{
    if (json_object_get(j->doc.root, "ways"))
        json_object_del(j->doc.root, "ways");
    return graph_set_ways(j->graph, NULL, err);
}
