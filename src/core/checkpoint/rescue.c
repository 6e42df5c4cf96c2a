/* SPDX-License-Identifier: Apache-2.0 */
#include "core/checkpoint/rescue.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/checkpoint/checkpoint_impl.h"
#include "core/checkpoint/manifest.h"
#include "core/checkpoint/program_state.h"
#include "core/job/share.h"
#include "core/rundir/rundir.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ORIGIN "rescue.json"

/* The other files of a run have secrets, or are about its machine. */
static const char *const carried[] = {"job.json", "seeds.json", "sent.json"};

/* ---- the record ---------------------------------------------------------- */

int
rescue_draw_name(char name[RESCUE_CAP_NAME], const char *run, struct err *err)
{
    char path[PATH_MAX], safe[RUNDIR_SAFE_CAP];
    uint32_t session;

    if (!realpath(run, path) || rng_secret(&session, sizeof session) != 0)
        return err_errno(err, "%s", run);
    rundir_safe_name(strrchr(path, '/') + 1, safe, sizeof safe);
    (void)str_printf(name, RESCUE_CAP_NAME, "%s-%08" PRIx32, safe, session);
    return 0;
}

static int
add_file(json_t *files, const char *run, const char *name, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(run, name);
    int r = path ? fs_read_regular(path, &text, err) : err_nomem(err);

    if (r == 0 &&
        json_object_set_new(files, name, json_stringn(text.data, text.len)))
        r = err_set(err, ERR_CONFIG, "%s: expected text", path);
    buf_release(&text);
    mem_free(path);
    return r;
}

static int
add_files(json_t *record, const char *run, const char *name, struct err *err)
{
    if (json_object_update_new(
            record, json_pack("{s:s, s:{}}", "name", name, "files")) != 0)
        return err_nomem(err);
    for (size_t i = 0; i < ARRAY_LEN(carried); i++)
        if (fs_has(run, carried[i]) &&
            add_file(json_object_get(record, "files"), run, carried[i], err))
            return -1;
    return 0;
}

/* A program in lockstep counts the updates of its tensors itself. */
static int
add_state(json_t *record, const struct snapshot *s, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    int r = snapshot_describe(s, 0, &text, err);
    json_t *state = r == 0 ? json_loadb(text.data, text.len, 0, NULL) : NULL;

    (void)json_object_del(state, "tensor_updates");
    buf_release(&text);
    return json_object_set_new(record, "state", state) == 0 ? 0
                                                            : err_nomem(err);
}

int
rescue_put_record(struct buf *to, const char *run, const char *name,
                  const struct snapshot *s, struct err *err)
{
    json_t *record = json_object();
    int r = add_state(record, s, err);

    if (r == 0 && run)
        r = add_files(record, run, name, err);
    if (r == 0)
        r = json_dump(record, 0, to, err);
    json_decref(record);
    return r;
}

static const char *
get_name(const json_t *record)
{
    return json_string_value(json_object_get(record, "name"));
}

/* Hidden names are those of drafts. */
static bool
is_whole(const json_t *record)
{
    const char *name = get_name(record);

    return name && *name && *name != '.' && !strchr(name, '/') &&
           strlen(name) < RESCUE_CAP_NAME &&
           json_is_object(json_object_get(record, "files")) &&
           json_is_object(json_object_get(record, "state"));
}

int
rescue_take_record(json_t **record, const void *text, size_t n, struct err *err)
{
    json_t *merged = json_loadb(text, n, 0, NULL);

    if (*record)
        (void)json_object_update_missing(merged, *record);
    if (!is_whole(merged)) {
        json_decref(merged);
        return err_set(err, ERR_PROTO, "RESCUE: malformed record");
    }
    json_decref(*record);
    *record = merged;
    return 0;
}

/* ---- folders ------------------------------------------------------------- */

char *
rescue_make_home(struct err *err)
{
    const char *xdg = getenv("XDG_STATE_HOME");
    char *home =
        xdg && *xdg == '/' ? fs_join(xdg, "ebsp") : fs_home(RESCUE_HOME);

    if (home && fs_mkdir(home, true, err) == 0)
        return home;
    err_nomem(err);
    mem_free(home);
    return NULL;
}

char *
rescue_get_folder(const json_t *record, const char *home)
{
    return mem_printf("%s/%s", home, get_name(record));
}

bool
rescue_has_version(const char *folder, uint64_t version)
{
    uint64_t *v = NULL;
    size_t n = 0;
    bool has = rundir_list_checkpoints(folder, &v, &n, NULL) == 0 && n > 0 &&
               v[n - 1] >= version;

    mem_free(v);
    return has;
}

static void
keep_newest(const char *folder)
{
    uint64_t *v = NULL;
    size_t n = 0;

    if (rundir_list_checkpoints(folder, &v, &n, NULL) == 0)
        for (size_t i = 0; i + 1 < n; i++)
            (void)rundir_remove_checkpoint(folder, v[i], NULL);
    mem_free(v);
}

/* ---- writing ------------------------------------------------------------- */

static int
write_text(const char *dir, const char *name, const char *text, struct err *err)
{
    char *path = fs_join(dir, name);
    int r = path ? fs_write(path, text, strlen(text), err) : err_nomem(err);

    mem_free(path);
    return r;
}

static int
write_origin(const char *dir, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *cwd = getcwd(NULL, 0);
    json_t *v = json_pack("{s:o*}", "chdir", cwd ? json_string(cwd) : NULL);
    int r = v ? json_dump(v, 1, &text, err) : err_nomem(err);

    if (r == 0)
        r = rundir_write(dir, ORIGIN, &text, err);
    json_decref(v);
    free(cwd);
    buf_release(&text);
    return r;
}

static int
write_small_files(const char *dir, const json_t *record, struct err *err)
{
    const json_t *files = json_object_get(record, "files");

    for (size_t i = 0; i < ARRAY_LEN(carried); i++) {
        const char *text =
            json_string_value(json_object_get(files, carried[i]));

        if (text && write_text(dir, carried[i], text, err) != 0)
            return -1;
    }
    return write_text(dir, "events.jsonl", "", err) == 0
               ? write_origin(dir, err)
               : -1;
}

static int
describe(const json_t *record, const struct rescue_checkpoint *c,
         struct buf *to, struct err *err)
{
    json_t *state = json_copy(json_object_get(record, "state"));
    char now[32], hex[20];
    uint64_t hash = 0;
    int r = program_state_hash(c->state, job_get_segments(c->job), &hash, err);

    clock_iso(now);
    (void)str_printf(hex, sizeof hex, "%016" PRIx64, hash);
    if (r == 0 && json_object_update_new(
                      state, json_pack("{s:s, s:s, s:I, s:I, s:I}", "written",
                                       now, "params_hash", hex, "version",
                                       (json_int_t)c->version, "samples",
                                       (json_int_t)c->samples, "steps",
                                       (json_int_t)c->steps)) != 0)
        r = err_nomem(err);
    if (r == 0)
        r = json_dump(state, 1, to, err);
    json_decref(state);
    return r;
}

static int
write_checkpoint(const char *dir, const json_t *record,
                 const struct rescue_checkpoint *c, struct err *err)
{
    struct buf job = BUF_INIT(2 * JSON_MAX_BYTES);
    struct buf state = BUF_INIT(JSON_MAX_BYTES);
    struct manifest m;
    int r = -1;

    manifest_init(&m);
    if (job_dump_shared(c->job, &job, err) == 0 &&
        describe(record, c, &state, err) == 0 &&
        fs_mkdir(dir, false, err) == 0 &&
        checkpoint_write_program_state(
            &m, dir,
            &(struct checkpoint_place){.job_text = job.data,
                                       .t = job_get_segments(c->job)},
            c->state, err) == 0 &&
        manifest_add_file(&m, dir, CHECKPOINT_STATE,
                          &(struct fs_part){state.data, state.len}, 1,
                          err) == 0)
        r = manifest_write(&m, dir, c->version, err);
    manifest_release(&m);
    buf_release(&job);
    buf_release(&state);
    return r;
}

/* It is no error if another worker has come first.  `dir` is the parent of
 * `to`. */
static int
move_unless_there(const char *from, const char *to, const char *dir,
                  struct err *err)
{
    if (rename(from, to) == 0)
        return fs_sync_dir(dir, err);
    return errno == ENOTEMPTY || errno == EEXIST ? 0 : err_errno(err, "%s", to);
}

/* Moves the whole draft into place, or else only its checkpoint. */
static int
write_and_move(const json_t *record, const char *home, const char *draft,
               const struct rescue_checkpoint *c, struct err *err)
{
    char *folder = rescue_get_folder(record, home);
    char *from = rundir_checkpoint(draft, c->version);
    char *to = folder ? rundir_checkpoint(folder, c->version) : NULL;
    int r = -1;

    if (!from || !to)
        err_nomem(err);
    else if (write_checkpoint(from, record, c, err) == 0 &&
             write_small_files(draft, record, err) == 0 &&
             move_unless_there(draft, folder, home, err) == 0)
        r = fs_exists(from) ? move_unless_there(from, to, folder, err) : 0;
    if (r == 0)
        keep_newest(folder);
    mem_free(folder);
    mem_free(from);
    mem_free(to);
    return r;
}

int
rescue_write(const json_t *record, const char *home,
             const struct rescue_checkpoint *c, struct err *err)
{
    char *draft = mem_printf("%s/.%s.XXXXXX", home, get_name(record));
    int r = -1;

    if (!draft) {
        err_nomem(err);
    } else if (!mkdtemp(draft)) {
        err_errno(err, "%s", home);
    } else {
        r = write_and_move(record, home, draft, c, err);
        (void)fs_remove(draft, NULL);
    }
    mem_free(draft);
    return r;
}

/* ---- resuming ------------------------------------------------------------ */

char *
rescue_read_program_dir(const char *run)
{
    char *path = fs_join(run, ORIGIN), *dir = NULL;
    struct json_doc doc = {0};
    const char *found = NULL;

    if (path && json_doc_load(&doc, path, NULL) == 0 &&
        json_unpack(doc.root, "{s:s}", "chdir", &found) == 0)
        dir = mem_strdup(found);
    json_doc_release(&doc);
    mem_free(path);
    return dir;
}
