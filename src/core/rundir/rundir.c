/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/rundir.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/str.h"
#include "base/text.h"
#include "core/job/models/models.h"
#include "core/rundir/outputs.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX         "checkpoint-"
#define SUMMARY        "summary.json"
#define MAX_CHARACTERS 63 /* of a job's name in a file name */

static char *
rundir_named(const char *wanted, struct err *err)
{
    char **names;
    size_t n;

    if (outputs_check_one(wanted, NULL, err) != 0 ||
        fs_mkdir(wanted, true, err) != 0 ||
        fs_list(wanted, &names, &n, err) != 0) {
        err_wrap(err, "run directory");
        return NULL;
    }
    fs_names_free(names, n);
    if (n > 0) {
        err_set(err, ERR_SYS,
                "run directory %s is not empty; choose another one, or "
                "continue it with --resume",
                wanted);
        return NULL;
    }
    if (access(wanted, W_OK | X_OK) != 0) {
        err_errno(err, "run directory %s", wanted);
        return NULL;
    }
    return mem_strdup(wanted);
}

/* Spaces of other scripts, and invisible characters. */
static bool
is_gap(const char *c, size_t n)
{
    static const char *const spaces[] = {"\xc2\xa0", "\xe2\x80\xaf",
                                         "\xe2\x81\x9f", "\xe3\x80\x80"};
    char shown[8];

    for (size_t i = 0; i < ARRAY_LEN(spaces); i++)
        if (!strncmp(c, spaces[i], n))
            return true;
    return (!strncmp(c, "\xe2\x80", 2) && (unsigned char)c[2] <= 0x8b) ||
           strncmp(str_escape(shown, sizeof shown, c, n), c, n) != 0;
}

void
rundir_safe_name(const char *job_name, char *to, size_t cap)
{
    const char *p = job_name, *end = p + strlen(p);
    size_t len = 0, size;

    for (int i = 0; p < end && i < MAX_CHARACTERS; i++, p += size) {
        unsigned char c = (unsigned char)*p;

        size = text_character(p, end);
        size = size ? size : 1;
        if (len + size >= cap)
            break;
        if (size > 1 && !is_gap(p, size)) {
            memcpy(to + len, p, size);
            len += size;
        } else {
            bool stays = isascii(c) && (isalnum(c) || c == '-' || c == '_' ||
                                        (c == '.' && len > 0));

            to[len++] = stays ? (char)c : '_';
        }
    }
    to[len] = '\0';
}

char *
rundir_new(const char *wanted, const char *job_name, struct err *err)
{
    char stamp[32], safe[RUNDIR_SAFE_CAP];

    if (wanted) {
        char *path = rundir_named(wanted, err);

        if (!path)
            err_nomem(err);
        return path;
    }
    rundir_safe_name(job_name, safe, sizeof safe);
    clock_stamp(stamp);
    if (fs_mkdir("runs", false, err) != 0) {
        err_wrap(err, "run directory");
        return NULL;
    }
    for (int i = 0; i < 1000; i++) {
        char *path = i ? mem_printf("runs/%s-%s-%d", safe, stamp, i)
                       : mem_printf("runs/%s-%s", safe, stamp);

        if (!path) {
            err_nomem(err);
            return NULL;
        }
        if (mkdir(path, 0777) == 0)
            return path;
        if (errno != EEXIST) {
            err_errno(err, "run directory %s", path);
            mem_free(path);
            return NULL;
        }
        mem_free(path);
    }
    err_set(err, ERR_SYS, "run directory: 1000 runs of this second exist");
    return NULL;
}

int
rundir_write(const char *dir, const char *name, const struct buf *text,
             struct err *err)
{
    char *path = fs_join(dir, name);
    int r = path ? fs_write(path, text->data, text->len, err) : err_nomem(err);

    mem_free(path);
    return r;
}

char *
rundir_model(const char *run, const char *name)
{
    return mem_printf("%s/" MODELS_FOLDER "/%s", run, name);
}

char *
rundir_find_owner(const char *dir, char name[RUNDIR_SAFE_CAP])
{
    static const char folder[] = "/" MODELS_FOLDER;
    char *full = realpath(dir, NULL), *run = NULL;
    const char *last = full ? strrchr(full, '/') : NULL;
    int len = last ? (int)(last - full) - (int)strlen(folder) : -1;

    if (len > 0 && !strncmp(full + len, folder, strlen(folder)) &&
        str_printf(name, RUNDIR_SAFE_CAP, "%s", last + 1))
        run = mem_printf("%.*s", len, full);
    free(full);
    if (run && fs_has(run, "events.jsonl") && !fs_has(dir, "events.jsonl"))
        return run;
    *name = '\0';
    mem_free(run);
    return NULL;
}

int
rundir_check(const char *run, struct err *err)
{
    static const char *const files[] = {"job.json", "events.jsonl"};
    char name[RUNDIR_SAFE_CAP], *owner = rundir_find_owner(run, name);

    if (owner) {
        err_set(err, ERR_CONFIG,
                "%s: this is one model of a run; expected the run, %s", run,
                owner);
        mem_free(owner);
        return -1;
    }
    if (!fs_exists(run))
        return errno == EACCES
                   ? err_errno(err, "%s", run)
                   : err_set(err, ERR_CONFIG, "%s: no such run directory", run);
    if (!fs_is_dir(run))
        return err_set(err, ERR_CONFIG,
                       "%s: not a folder; expected a run directory", run);
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        char *path = fs_join(run, files[i]);
        bool there = path && fs_exists(path);
        int r =
            path && !there && errno == EACCES ? err_errno(err, "%s", path) : 0;

        mem_free(path);
        if (!path)
            return err_nomem(err);
        if (r != 0)
            return r;
        if (!there)
            return err_set(err, ERR_CONFIG,
                           "%s: not the directory of a run that has begun: "
                           "there is no %s in it",
                           run, files[i]);
    }
    return 0;
}

/* ---- jobs of earlier sessions ---- */

char *
rundir_old_job(const char *run, uint32_t number)
{
    return mem_printf("%s/job-%" PRIu32 ".json", run, number);
}

static bool
has_text(const char *path, const char *text, size_t len)
{
    struct buf b = BUF_INIT(JSON_MAX_BYTES);
    bool same = fs_read(path, &b, NULL) == 0 && b.len == len &&
                memcmp(b.data, text, len) == 0;

    buf_release(&b);
    return same;
}

/* Copies, so that job.json exists at every moment.  A process that ended before
 * it replaced job.json has left the copy already, and no second one is made. */
static int
copy_aside(const char *run, const char *now, uint32_t *number, struct err *err)
{
    struct buf b = BUF_INIT(JSON_MAX_BYTES);
    char *before = rundir_old_job(run, *number - 1);
    char *to = rundir_old_job(run, *number);
    int r = before && to ? fs_read(now, &b, err) : err_nomem(err);

    if (r == 0 && (*number == 1 || !has_text(before, b.data, b.len))) {
        r = fs_write(to, b.data, b.len, err);
        ++*number;
    }
    buf_release(&b);
    mem_free(before);
    mem_free(to);
    return r;
}

int
rundir_put_job_aside(const char *run, const char *text, size_t len,
                     uint32_t *number, struct err *err)
{
    char *now = fs_join(run, "job.json"), *old;
    bool there = true;
    int r = now ? 0 : err_nomem(err);

    for (*number = 0; there && r == 0;) {
        old = rundir_old_job(run, ++*number);
        there = old && fs_exists(old);
        r = old ? 0 : err_nomem(err);
        mem_free(old);
    }
    if (r == 0 && !has_text(now, text, len))
        r = copy_aside(run, now, number, err);
    mem_free(now);
    return r;
}

/* ---- checkpoints ---- */

char *
rundir_checkpoint(const char *run, uint64_t version)
{
    return mem_printf("%s/" PREFIX "%012" PRIu64, run, version);
}

char *
rundir_checkpoint_draft(const char *run, uint64_t version)
{
    return mem_printf("%s/." PREFIX "%012" PRIu64 ".new", run, version);
}

bool
rundir_version_of(const char *name, uint64_t *version)
{
    const char *slash = strrchr(name, '/');
    const char *own = slash ? slash + 1 : name;
    const char *digits = own + strlen(PREFIX);

    return strncmp(own, PREFIX, strlen(PREFIX)) == 0 && strlen(digits) >= 12 &&
           (digits[0] != '0' || strlen(digits) == 12) &&
           strspn(digits, "0123456789") == strlen(digits) &&
           str_u64(digits, version);
}

char *
rundir_best(const char *run)
{
    return fs_join(run, "best.safetensors");
}

int
rundir_list_checkpoints(const char *run, uint64_t **version, size_t *n,
                        struct err *err)
{
    char **names;
    size_t n_names;

    *version = NULL;
    *n = 0;
    if (fs_list(run, &names, &n_names, err) != 0)
        return -1;
    *version = mem_alloc(n_names, sizeof **version);
    for (size_t i = 0; *version && i < n_names; i++)
        if (rundir_version_of(names[i], &(*version)[*n]))
            ++*n;
    fs_names_free(names, n_names);
    if (!*version)
        return err_nomem(err);
    sort_u64(*version, *n);
    return 0;
}

/* Renames and syncs before it removes the content, so that a folder with the
 * name of a checkpoint is never incomplete, even after a power failure. */
int
rundir_remove_checkpoint(const char *run, uint64_t version, struct err *err)
{
    char *path = rundir_checkpoint(run, version);
    char *old = mem_printf("%s/." PREFIX "%012" PRIu64 ".old", run, version);
    int r = -1;

    if (!path || !old) {
        err_nomem(err);
    } else if (fs_remove(old, err) == 0) { /* left by an interrupted removal */
        if (rename(path, old) == 0)
            r = fs_sync_dir(run, err) == 0 ? fs_remove(old, err) : -1;
        else
            r = errno == ENOENT ? 0 : err_errno(err, "%s", path);
    }
    mem_free(path);
    mem_free(old);
    return r;
}

/* ".checkpoint-*", "*.tmp-PID" (fs_write) */
static bool
is_leftover(const char *name)
{
    const char *tmp = strstr(name, ".tmp-");

    if (strncmp(name, "." PREFIX, strlen("." PREFIX)) == 0)
        return true;
    return tmp && tmp[5] && strspn(tmp + 5, "0123456789") == strlen(tmp + 5);
}

int
rundir_check_any(const char *dir, struct err *err)
{
    char name[RUNDIR_SAFE_CAP], *owner = rundir_find_owner(dir, name);
    int r = rundir_check(owner ? owner : dir, err);

    mem_free(owner);
    return r;
}

bool
rundir_has_ended(const char *run)
{
    char *path = fs_join(run, SUMMARY);
    bool there = path && fs_exists(path);

    mem_free(path);
    return there;
}

static void
remove_entry(const char *run, const char *name, struct log *log)
{
    char *path = fs_join(run, name);
    struct err err = ERR_INIT;

    if (!path)
        err_nomem(&err);
    if (!path || fs_remove(path, &err) != 0)
        log_warn(log, "run", "cannot be removed: %s", err.text);
    else if (is_leftover(name))
        log_warn(log, "run", "%s: unfinished when the run was cut off: removed",
                 path);
    mem_free(path);
}

void
rundir_reopen(const char *run, struct log *log)
{
    struct err err = ERR_INIT;
    char **names;
    size_t n;

    if (fs_list(run, &names, &n, &err) != 0) {
        log_warn(log, "run", "leftovers: %s", err.text);
        return;
    }
    for (size_t i = 0; i < n; i++)
        if (is_leftover(names[i]) || !strcmp(names[i], SUMMARY))
            remove_entry(run, names[i], log);
    fs_names_free(names, n);
}

const char *
rundir_get_command(const char *run)
{
    char *path = fs_join(run, "job.json");
    struct json_doc job = {0};
    bool is_program = path && json_doc_load(&job, path, NULL) == 0 &&
                      json_object_get(job.root, "command");

    json_doc_release(&job);
    mem_free(path);
    return is_program ? "ebsp run" : "ebsp train";
}
