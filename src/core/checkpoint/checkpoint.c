/* SPDX-License-Identifier: Apache-2.0 */
/* Taking and writing a checkpoint. */
#include "core/checkpoint/checkpoint.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "core/checkpoint/checkpoint_impl.h"
#include "core/checkpoint/manifest.h"
#include "core/checkpoint/program_state.h"
#include "core/checkpoint/trainings.h"
#include "core/rundir/journal.h"
#include "core/rundir/rundir.h"
#include "net/io/blob/blob.h"
#include "net/wire/frame.h"
#include "nn/tensors.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

struct snapshot {
    struct params *params;
    struct store_plane *plane;
    int n_planes;
    uint64_t version, seed, updates, outer_updates;
    struct checkpoint_state state;
    struct buf assignment; /* JSON */
    struct buf program;    /* members of state.json that only a program has */
    struct blob *program_state; /* in lockstep, in place of `params` */
    char *job_text;             /* NULL: the place has it, and the tensors */
    struct segtab t;
};

#define SUM(member) offsetof(struct checkpoint_state, member)
const struct checkpoint_sum checkpoint_sums[CHECKPOINT_SUMS] = {
    {"bytes_pushed", SUM(bytes_pushed)},
    {"bytes_pulled", SUM(bytes_pulled)},
    {"pushes", SUM(pushes)},
    {"dropped_pushes", SUM(dropped)},
    {"applied_pushes", SUM(applied)},
    {"max_staleness", SUM(max_staleness)},
    {"sum_staleness", SUM(sum_staleness)},
    {"max_gap", SUM(max_gap)},
    {"failed_checkpoints", SUM(failed_checkpoints)},
    {"bytes_exchanged", SUM(bytes_exchanged)},
};
#undef SUM

char *
checkpoint_plane_name(const char *plane)
{
    return mem_printf("optim-%s.safetensors", plane);
}

/* ---- taking ---- */

static int
copy_planes(struct snapshot *s, const struct job *job, struct store *store)
{
    size_t n_bytes = job_get_segments(job)->n_floats * sizeof(float);
    int n = store_count_planes(store);

    s->plane = mem_alloc((size_t)n, sizeof *s->plane);
    if (!s->plane)
        return -1;
    for (; s->n_planes < n; s->n_planes++) {
        struct store_plane *p = &s->plane[s->n_planes];
        struct store_plane from = store_get_plane(store, s->n_planes);

        *p = from;
        p->v = mem_alloc_aligned(n_bytes);
        if (!p->v)
            return -1;
        if (!store_is_remote(store))
            memcpy(p->v, from.v, n_bytes);
    }
    return 0;
}

static int
save_program(struct snapshot *s, const struct segtab *t, struct optim *o,
             struct err *err)
{
    const uint64_t *counts = optim_get_counts(o);

    if (!counts)
        return 0;
    s->program.max = JSON_MAX_BYTES;
    buf_addf(&s->program,
             " \"samples\": %" PRIu64 ", \"steps\": %" PRIu64
             ",\n \"tensor_updates\": [",
             s->state.samples, s->state.steps);
    for (size_t i = 0; i < t->n; i++)
        buf_addf(&s->program, "%s%" PRIu64, i ? ", " : "", counts[i]);
    buf_adds(&s->program, "],\n");
    return buf_ok(&s->program, err);
}

struct snapshot *
snapshot_new(const struct job *job, struct store *store,
             const struct assign *assign, const struct checkpoint_state *state,
             struct err *err)
{
    struct snapshot *s = mem_alloc(1, sizeof *s);

    if (!s || copy_planes(s, job, store) != 0) {
        snapshot_free(s);
        shortage_fail(err, "a checkpoint");
        return NULL;
    }
    s->version = store_get_version(store);
    s->seed = job->seed;
    s->updates = optim_get_count(store_get_optim(store));
    if (store_get_outer(store))
        s->outer_updates = optim_get_count(store_get_outer(store));
    s->state = *state;
    s->assignment.max = JSON_MAX_BYTES / 2; /* leaves room in state.json */
    if (assign_save(assign, &s->assignment, err) != 0 ||
        save_program(s, job_get_segments(job), store_get_optim(store), err) !=
            0) {
        err_wrap(err, "state of the assignment");
        snapshot_free(s);
        return NULL;
    }
    if (job->program.is_lockstep)
        return s;
    s->params =
        store_is_remote(store) ? store_alloc_params(store) : store_ref(store);
    if (s->params)
        return s;
    snapshot_free(s);
    shortage_fail(err, "a copy of the parameters");
    return NULL;
}

float *
snapshot_get_vector(struct snapshot *s, int i)
{
    if (i == 0)
        return s->params->v;
    return i <= s->n_planes ? s->plane[i - 1].v : NULL;
}

void
snapshot_lend_program_state(struct snapshot *s, struct blob *state)
{
    s->program_state = blob_ref(state);
}

int
snapshot_copy_layout(struct snapshot *s, const struct checkpoint_place *place,
                     struct err *err)
{
    s->t = *place->t;
    s->t.seg = mem_alloc(s->t.n, sizeof *s->t.seg);
    s->job_text = mem_strdup(place->job_text);
    if (!s->t.seg || !s->job_text)
        return err_nomem(err);
    memcpy(s->t.seg, place->t->seg, s->t.n * sizeof *s->t.seg);
    return 0;
}

void
snapshot_free(struct snapshot *s)
{
    if (!s)
        return;
    if (s->params)
        store_unref(s->params);
    for (int i = 0; i < s->n_planes; i++)
        mem_free(s->plane[i].v);
    mem_free(s->plane);
    buf_release(&s->assignment);
    buf_release(&s->program);
    blob_drop(&s->program_state);
    mem_free(s->job_text);
    mem_free(s->t.seg);
    mem_free(s);
}

uint64_t
snapshot_get_version(const struct snapshot *s)
{
    return s->version;
}

/* Copies a plane of the optimizer from the snapshot. Returns false if it is
 * missing and needed: as in checkpoint_load, an optimizer that has made no
 * update needs none. */
static bool
restore_plane(const struct snapshot *s, struct store_plane to, size_t n_bytes)
{
    for (int i = 0; i < s->n_planes; i++)
        if (!strcmp(s->plane[i].name, to.name)) {
            memcpy(to.v, s->plane[i].v, n_bytes);
            return true;
        }
    return to.is_optional || (s->updates == 0 && s->outer_updates == 0);
}

int
snapshot_restore(const struct snapshot *s, const struct job *job,
                 struct store *store, struct assign *assign, struct err *err)
{
    size_t n_bytes = job_get_segments(job)->n_floats * sizeof(float);
    struct optim *o = store_get_optim(store);
    struct json_doc doc = {0};
    struct jcur cursors;
    int r;

    for (int i = 0; i < store_count_planes(store); i++)
        if (!restore_plane(s, store_get_plane(store, i), n_bytes))
            return err_set(err, ERR_CONFIG, "another optimizer than before");
    r = json_doc_parse(&doc, "assignment", s->assignment.data,
                       s->assignment.len, err);
    if (r == 0) {
        cursors = jcur_root(&doc);
        r = assign_load(assign, &cursors, err);
        json_doc_release(&doc);
    }
    if (r != 0)
        return -1;
    memcpy(store_edit(store), s->params->v, n_bytes);
    optim_set_count(o, s->updates);
    if (store_get_outer(store))
        optim_set_count(store_get_outer(store), s->outer_updates);
    store_set_version(store, s->version);
    return 0;
}

/* ---- writing ---- */

static int
write_tensors(struct manifest *m, const char *dir, const char *name,
              const struct segtab *t, const float *v,
              const struct tensors_meta *meta, size_t n_meta, struct err *err)
{
    struct tensors_image f;
    int r;

    if (tensors_image_init(&f, t, v, meta, n_meta, err) != 0)
        return -1;
    r = manifest_add_file(m, dir, name, f.part, f.n_parts, err);
    tensors_image_release(&f);
    return r;
}

static int
write_planes(struct manifest *m, const char *dir, const struct segtab *t,
             const struct snapshot *s, struct err *err)
{
    for (int i = 0; i < s->n_planes; i++) {
        char *name = checkpoint_plane_name(s->plane[i].name);
        int r =
            name ? write_tensors(m, dir, name, t, s->plane[i].v, NULL, 0, err)
                 : err_nomem(err);

        mem_free(name);
        if (r != 0)
            return -1;
    }
    return 0;
}

int
checkpoint_write_program_state(struct manifest *m, const char *dir,
                               const struct checkpoint_place *place,
                               const struct blob *b, struct err *err)
{
    const struct segtab *t = place->t;
    struct tensors_meta meta[CHECKPOINT_META];
    size_t n_meta = checkpoint_fill_meta(place, meta);
    struct program_state s;
    struct tensors_image f;
    int r;

    if (program_state_read(&s, b, t, err) != 0 ||
        tensors_image_init_typed(&f, t, &s.values, meta, n_meta, err) != 0)
        return -1;
    r = manifest_add_file(m, dir, CHECKPOINT_MODEL, f.part, f.n_parts, err);
    tensors_image_release(&f);
    if (r != 0)
        return -1;
    return manifest_add_file(
        m, dir, CHECKPOINT_PROGRAM,
        &(struct fs_part){b->shm.base + s.note_at, s.n_note}, 1, err);
}

/* *hash gets that of the parameters. */
static int
write_numbers(struct manifest *m, const char *dir,
              const struct checkpoint_place *place, const struct snapshot *s,
              uint64_t *hash, struct err *err)
{
    const struct segtab *t = place->t;
    const struct blob *state = s->program_state;
    struct tensors_meta meta[CHECKPOINT_META];
    size_t n_meta = checkpoint_fill_meta(place, meta);
    size_t n_bytes = t->n_floats * sizeof(float);

    if (place->progress) {
        place->progress->total =
            state ? state->shm.n_bytes : n_bytes * (1 + (size_t)s->n_planes);
        m->n_written = &place->progress->done;
    }
    if (state)
        return program_state_hash(state, t, hash, err) == 0
                   ? checkpoint_write_program_state(m, dir, place, state, err)
                   : -1;
    *hash = wire_hash(s->params->v, n_bytes);
    if (write_tensors(m, dir, CHECKPOINT_MODEL, t, s->params->v, meta, n_meta,
                      err) != 0)
        return -1;
    return write_planes(m, dir, t, s, err);
}

/* Without it a resumed run only says that it is not checked, so a lack of
 * memory does not fail the checkpoint. */
static void
add_verdict(struct buf *b, const struct verdict *v)
{
    json_t *object = v->kind == VERDICT_NONE ? NULL : verdict_to_json(v);
    char text[2 * VERDICT_CAP_LINE];
    size_t n = object ? json_dumpb(object, text, sizeof text, 0) : 0;

    if (n > 0 && n <= sizeof text)
        buf_addf(b, " \"verdict\": %.*s,\n", (int)n, text);
    json_decref(object);
}

/* A notice that is no text is left out. */
static void
add_notice(struct buf *b, const char *notice)
{
    json_t *string = *notice ? json_string(notice) : NULL;

    if (!string)
        return;
    buf_adds(b, " \"notice\": ");
    (void)json_dump(string, 0, b, NULL); /* the caller checks b */
    buf_adds(b, ",\n");
    json_decref(string);
}

static void
add_sums(struct buf *b, const struct checkpoint_state *st)
{
    for (size_t i = 0; i < CHECKPOINT_SUMS; i++) {
        uint64_t v;

        memcpy(&v, (const char *)st + checkpoint_sums[i].offset, sizeof v);
        buf_addf(b, " \"%s\": %" PRIu64 ",\n", checkpoint_sums[i].key, v);
    }
    if (!isnan(st->best_accuracy))
        buf_addf(b, " \"best_accuracy\": %.17g,\n", st->best_accuracy);
    if (st->peak.samples) {
        buf_adds(b, " \"peak\": {");
        score_write(&st->peak, b);
        buf_adds(b, "},\n");
    }
    if (st->patience.best.samples) {
        buf_adds(b, " \"patience\": {");
        score_write(&st->patience.best, b);
        buf_addf(b, ", \"evaluations\": %" PRIu32 "},\n", st->patience.n);
    }
    add_verdict(b, &st->verdict);
    add_notice(b, st->notice);
    if (st->earlier_trainings > 0)
        buf_addf(b, " \"earlier_trainings\": %" PRIu64 ",\n",
                 st->earlier_trainings);
    if (!st->cancels_weights)
        buf_adds(b, " \"weights_act\": true,\n");
    buf_adds(b, " \"staleness_histogram\": [");
    for (int i = 0; i < POLICY_HOST_HISTOGRAM; i++)
        buf_addf(b, "%s%" PRIu64, i ? ", " : "", st->histogram[i]);
    buf_adds(b, "],\n");
}

int
snapshot_describe(const struct snapshot *s, uint64_t params_hash, struct buf *b,
                  struct err *err)
{
    char now[32];

    clock_iso(now);
    buf_addf(b, "{\"format\": %d, \"written\": \"%s\",\n", CHECKPOINT_FORMAT,
             now);
    buf_addf(b, " \"version\": %" PRIu64 ", \"seed\": %" PRIu64 ",\n",
             s->version, s->seed);
    buf_addf(b, " \"optimizer_updates\": %" PRIu64 ",\n", s->updates);
    if (s->outer_updates > 0)
        buf_addf(b, " \"outer_updates\": %" PRIu64 ",\n", s->outer_updates);
    buf_addf(b, " \"params_hash\": \"%016" PRIx64 "\",\n", params_hash);
    buf_addf(b, " \"data_hash\": \"%016" PRIx64 "\",\n", s->state.data_hash);
    buf_addf(b, " \"wall_seconds\": %.9f,\n", s->state.wall_seconds);
    add_sums(b, &s->state);
    buf_adds(b, s->program.data ? s->program.data : "");
    buf_addf(b, " \"assignment\": %s}\n", s->assignment.data);
    return buf_ok(b, err);
}

static int
write_state(struct manifest *m, const char *dir, uint64_t params_hash,
            const struct snapshot *s, struct err *err)
{
    struct buf b = BUF_INIT(JSON_MAX_BYTES);
    int r = snapshot_describe(s, params_hash, &b, err);

    if (r == 0) {
        struct fs_part part = {b.data, b.len};

        r = manifest_add_file(m, dir, CHECKPOINT_STATE, &part, 1, err);
    }
    buf_release(&b);
    return r;
}

size_t
checkpoint_fill_meta(const struct checkpoint_place *place,
                     struct tensors_meta meta[CHECKPOINT_META])
{
    meta[0] = (struct tensors_meta){"format", "pt"};
    meta[1] = (struct tensors_meta){"ebsp_job", place->job_text};
    meta[2] = (struct tensors_meta){"ebsp_data", place->encoding};
    return place->encoding ? 3 : 2;
}

static int
add_mark(const char *dir, const char *mark, struct err *err)
{
    char *path = fs_join(dir, mark);
    int r = path ? fs_write(path, "", 0, err) : err_nomem(err);

    mem_free(path);
    return r;
}

/* It is of no use unless the ends of all trainings before it are kept. */
static bool
keeps_end(const char *run, const struct snapshot *s)
{
    return s->state.is_ended &&
           checkpoint_trainings_have_room(run, s->program_state->shm.n_bytes) &&
           checkpoint_trainings_count(run, s->version) + 1 ==
               s->state.earlier_trainings;
}

static int
write_files(const char *dir, const struct checkpoint_place *place,
            const struct snapshot *s, struct err *err)
{
    const struct checkpoint_place own = {
        .job_text = s->job_text, .t = &s->t, .progress = place->progress};
    uint64_t hash = 0;
    struct manifest m;
    int r = -1;

    manifest_init(&m);
    if (fs_mkdir(dir, false, err) == 0 &&
        write_numbers(&m, dir, s->job_text ? &own : place, s, &hash, err) ==
            0 &&
        write_state(&m, dir, hash, s, err) == 0 &&
        (!s->state.is_timed || add_mark(dir, CHECKPOINT_TIMED, err) == 0) &&
        (!keeps_end(place->run, s) ||
         add_mark(dir, CHECKPOINT_ENDED, err) == 0))
        r = manifest_write(&m, dir, s->version, err);
    manifest_release(&m);
    return r;
}

bool
checkpoint_has_mark(const char *run, uint64_t version, const char *mark)
{
    char *dir = rundir_checkpoint(run, version);
    bool is_marked = dir && fs_has(dir, mark);

    mem_free(dir);
    return is_marked;
}

/* Best effort: a superfluous old checkpoint is no reason to fail. */
static void
remove_old(const struct checkpoint_place *place, uint64_t version)
{
    uint64_t *v = NULL;
    bool is_new_timed =
        checkpoint_has_mark(place->run, version, CHECKPOINT_TIMED);
    bool spares_next = is_new_timed && place->keep > 1;
    size_t n, n_kept = 1;

    if (rundir_list_checkpoints(place->run, &v, &n, NULL) != 0)
        n = 0;
    for (size_t i = n; i-- > 0;) {
        bool stays = false;

        if (v[i] >= version) /* the new one, and damaged ones after it */
            continue;
        if (!place->last_good || v[i] <= *place->last_good) {
            if (checkpoint_has_mark(place->run, v[i], CHECKPOINT_ENDED))
                stays = true;
            else if (checkpoint_has_mark(place->run, v[i], CHECKPOINT_TIMED))
                stays = spares_next;
            else
                stays = is_new_timed || ++n_kept <= place->keep;
            spares_next = false;
        }
        if (!stays)
            (void)rundir_remove_checkpoint(place->run, v[i], NULL);
    }
    mem_free(v);
}

/* Is there a whole checkpoint of this version?  Its content would be the same.
 * A damaged one is replaced once the draft is complete, and so is a timed one
 * if the new one is not.  The end of a training replaces any other kind. */
static int
find_same(const char *dir, const struct snapshot *s, bool *same,
          struct err *err)
{
    struct err why = ERR_INIT;

    *same = !s->state.is_revised && fs_exists(dir) &&
            (!s->state.is_ended || fs_has(dir, CHECKPOINT_ENDED)) &&
            (s->state.is_timed || !fs_has(dir, CHECKPOINT_TIMED)) &&
            checkpoint_check(dir, &why) == 0;
    return why.code == ERR_NOMEM ? err_nomem(err) : 0;
}

int
checkpoint_write(const struct checkpoint_place *place, const struct snapshot *s,
                 struct err *err)
{
    uint64_t version = s->version;
    char *dir = rundir_checkpoint(place->run, version);
    char *draft = rundir_checkpoint_draft(place->run, version);
    bool same = false;
    int r = dir && draft ? find_same(dir, s, &same, err) : err_nomem(err);

    journal_sync(place->run); /* a program that resumes reads it up to here */
    if (r == 0 && !same &&
        (fs_remove(draft, err) != 0 || write_files(draft, place, s, err) != 0 ||
         rundir_remove_checkpoint(place->run, version, err) != 0))
        r = -1;
    if (r == 0 && !same)
        r = rename(draft, dir) == 0 ? fs_sync_dir(place->run, err)
                                    : err_errno(err, "%s", dir);
    if (r == 0)
        remove_old(place, version);
    else if (draft)
        (void)fs_remove(draft, NULL); /* frees the space on a full disk */
    mem_free(dir);
    mem_free(draft);
    return r == 0 ? 0 : err_wrap(err, "checkpoint");
}
