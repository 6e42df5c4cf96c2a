/* SPDX-License-Identifier: Apache-2.0 */
#include "live/metrics/run_stats_file.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/rundir/events_read.h"
#include "live/metrics/run_stats_impl.h"

#include <math.h>
#include <stddef.h>
#include <string.h>

#define FILE_NAME "stats.json"

/* A member of a struct.  Numbers are written as lists, because some members are
 * arrays. */
struct field {
    const char *key;
    size_t offset, size;
    enum { U32, U64, REAL, FLAG, TEXT } type;
};

#define FIELD(owner, member, kind)                                             \
    {                                                                          \
        .key = #member, .offset = offsetof(struct owner, member),              \
        .size = sizeof((struct owner *)0)->member, .type = (kind)              \
    }
#define OF_RUN(member, type)    FIELD(run_stats, member, type)
#define OF_WORKER(member, type) FIELD(run_stats_worker, member, type)

static const struct field of_run[] = {
    OF_RUN(t, REAL),
    OF_RUN(name, TEXT),
    OF_RUN(policy, TEXT),
    OF_RUN(phase, U32),
    OF_RUN(samples, U64),
    OF_RUN(total, U64),
    OF_RUN(epochs, U64),
    OF_RUN(per_epoch, U64),
    OF_RUN(samples_before, U64),
    OF_RUN(workers, U32),
    OF_RUN(version, U64),
    OF_RUN(updates, U64),
    OF_RUN(pushes, U64),
    OF_RUN(dropped, U64),
    OF_RUN(rejected, U64),
    OF_RUN(lost, U64),
    OF_RUN(started, REAL),
    OF_RUN(ended, REAL),
    OF_RUN(loss_sum, REAL),
    OF_RUN(loss_one, REAL),
    OF_RUN(lr, REAL),
    OF_RUN(accuracy, REAL),
    OF_RUN(best_accuracy, REAL),
    OF_RUN(test_loss, REAL),
    OF_RUN(error, REAL),
    OF_RUN(best_error, REAL),
    OF_RUN(eval_samples, U64),
    OF_RUN(stale, U64),
    OF_RUN(stale_count, U64),
    OF_RUN(stale_sum, U64),
    OF_RUN(stale_max, U64),
    OF_RUN(supersteps, U64),
    OF_RUN(superstep_s, REAL),
    OF_RUN(gain.times, REAL),
    OF_RUN(gain.rank, U32),
    OF_RUN(gain.is_bound, FLAG),
    OF_RUN(gain.lost, REAL),
    OF_RUN(checkpoints, U64),
    OF_RUN(failed_checkpoints, U64),
    OF_RUN(stopped, TEXT),
    OF_RUN(failure, TEXT),
    OF_RUN(has_peers, FLAG),
    OF_RUN(peers.mixes, U64),
    OF_RUN(peers.bytes, U64),
    OF_RUN(peers.cuts, U64),
    OF_RUN(peers.distance, REAL),
    OF_RUN(peers.own_accuracy, REAL),
    {0},
};

static const struct field of_worker[] = {
    OF_WORKER(known, FLAG),
    OF_WORKER(state, U32),
    OF_WORKER(host, TEXT),
    OF_WORKER(alias, TEXT),
    OF_WORKER(starts, U64),
    OF_WORKER(iterations, U64),
    OF_WORKER(rejected, U64),
    OF_WORKER(part, REAL),
    OF_WORKER(since, REAL),
    OF_WORKER(present_s, REAL),
    OF_WORKER(joined, REAL),
    OF_WORKER(last_push, REAL),
    OF_WORKER(staleness, REAL),
    OF_WORKER(share, REAL),
    OF_WORKER(suspicion, REAL),
    OF_WORKER(votes, U64),
    OF_WORKER(base, U64),
    OF_WORKER(mixed, U64),
    {0},
};

static_assert(sizeof(enum run_stats_phase) == sizeof(uint32_t) &&
                  sizeof(enum run_stats_state) == sizeof(uint32_t),
              "they are U32 in the tables");

static size_t
count_values(const struct field *f)
{
    return f->type == U64 || f->type == REAL ? f->size / sizeof(uint64_t) : 1;
}

/* ---- writing ------------------------------------------------------------- */

static json_t *
dump_value(const struct field *f, const void *member, size_t i)
{
    switch (f->type) {
    case U32:
        return json_integer(*(const uint32_t *)member);
    case U64:
        return json_integer((json_int_t)((const uint64_t *)member)[i]);
    case REAL:
        return isfinite(((const double *)member)[i])
                   ? json_real(((const double *)member)[i])
                   : json_null();
    case FLAG:
        return json_boolean(*(const bool *)member);
    default:
        return json_text(member);
    }
}

/* Frees `v` and returns NULL if something could not be added to it. */
static json_t *
keep_if(bool is_whole, json_t *v)
{
    if (is_whole)
        return v;
    json_decref(v);
    return NULL;
}

static json_t *
dump_fields(const struct field *f, const void *owner)
{
    json_t *object = json_object();
    int r = 0;

    for (; f->key; f++) {
        json_t *list = json_array();

        for (size_t i = 0; i < count_values(f); i++)
            r |= json_array_append_new(
                list, dump_value(f, (const char *)owner + f->offset, i));
        r |= json_object_set_new(object, f->key, list);
    }
    return keep_if(r == 0, object);
}

static json_t *
dump_sums(const struct run_stats *t)
{
    json_t *v = dump_fields(of_run, t), *workers = json_array();
    int r = 0;

    for (uint32_t i = 0; i < t->n; i++)
        r |= json_array_append_new(workers,
                                   dump_fields(of_worker, &t->worker[i]));
    r |= json_object_set_new(v, "worker", workers);
    r |= json_object_set_new(v, "measured", json_string(t->measured));
    return keep_if(r == 0, v);
}

int
run_stats_save(const struct run_stats *t, int64_t offset, const char *run,
               struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    json_t *v = dump_sums(t), *models = json_array();
    char *path = fs_join(run, FILE_NAME);
    int r = 0;

    for (uint32_t m = 0; m < t->n_models; m++)
        r |= json_array_append_new(models, dump_sums(&t->model[m]));
    r |= json_object_set_new(v, "model", models);
    r |= json_object_set_new(v, "offset", json_integer(offset));
    r = r == 0 && path ? json_dump(v, 0, &text, err) : err_nomem(err);
    if (r == 0)
        r = fs_write(path, text.data, text.len, err);
    json_decref(v);
    buf_release(&text);
    mem_free(path);
    return r;
}

/* ---- reading ------------------------------------------------------------- */

static void
read_value(const struct field *f, void *member, size_t i, const json_t *v)
{
    switch (f->type) {
    case U32:
        *(uint32_t *)member = (uint32_t)json_integer_value(v);
        break;
    case U64:
        ((uint64_t *)member)[i] = (uint64_t)json_integer_value(v);
        break;
    case REAL:
        ((double *)member)[i] = json_is_number(v) ? json_number_value(v) : NAN;
        break;
    case FLAG:
        *(bool *)member = json_is_true(v);
        break;
    default:
        run_stats_copy_text(member, f->size,
                            json_is_string(v) ? json_string_value(v) : "");
    }
}

/* False if one is missing, as in a file of another version. */
static bool
read_fields(const struct field *f, void *owner, const json_t *object)
{
    for (; f->key; f++) {
        const json_t *list = json_object_get(object, f->key);

        if (json_array_size(list) != count_values(f))
            return false;
        for (size_t i = 0; i < count_values(f); i++)
            read_value(f, (char *)owner + f->offset, i,
                       json_array_get(list, i));
    }
    return true;
}

static bool
read_sums(struct run_stats *t, const json_t *v)
{
    const char *measured = json_string_value(json_object_get(v, "measured"));
    const json_t *workers = json_object_get(v, "worker");

    if (!measured || !read_fields(of_run, t, v) || t->phase > RUN_OVER)
        return false;
    t->measured = strcmp(measured, "validation") ? "test" : "validation";
    for (uint32_t i = 0; i < json_array_size(workers); i++) {
        struct run_stats_worker *w = run_stats_get_worker(t, i, NULL);

        if (!w || !read_fields(of_worker, w, json_array_get(workers, i)) ||
            w->state > RUN_IDLE)
            return false;
    }
    return true;
}

static bool
read_models(struct run_stats *t, const json_t *models)
{
    for (uint32_t m = 0; m < json_array_size(models); m++) {
        struct run_stats *model = run_stats_add_model(t, NULL);

        if (!model || !read_sums(model, json_array_get(models, m)))
            return false;
    }
    return true;
}

int
run_stats_load(struct run_stats *t, struct events_reader *in, const char *run,
               struct err *err)
{
    char *path = fs_join(run, FILE_NAME);
    struct json_doc doc = {0};
    int64_t offset = 0;

    if (path && json_doc_load(&doc, path, NULL) == 0)
        offset = json_integer_value(json_object_get(doc.root, "offset"));
    /* After a crash of the machine the stream may be shorter than it was. */
    if (offset <= 0 || offset > events_lines_measure(&in->lines) ||
        !read_sums(t, doc.root) ||
        !read_models(t, json_object_get(doc.root, "model"))) {
        run_stats_release(t);
        run_stats_init(t);
        offset = 0;
    }
    json_doc_release(&doc);
    mem_free(path);
    return events_lines_seek(&in->lines, offset, err);
}
