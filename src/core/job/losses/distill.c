/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/losses/distill.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"

#include <stdlib.h>
#include <string.h>

#define COPY_PREFIX "teacher-"

static const char *
get_teacher(const json_t *job)
{
    return json_string_value(
        json_object_get(json_object_get(job, "distill"), "teacher"));
}

static const char *
get_last_part(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

int
distill_set_teacher(json_t *job, const char *path, struct err *err)
{
    json_t *distill;

    if (!path || !get_teacher(job))
        return 0;
    distill = json_copy(json_object_get(job, "distill"));
    if (json_object_set_new(distill, "teacher", json_text(path)) != 0) {
        json_decref(distill);
        return err_nomem(err);
    }
    return json_object_set_new(job, "distill", distill) == 0 ? 0
                                                             : err_nomem(err);
}

int
distill_forget_folder(json_t *job, struct err *err)
{
    const char *path = get_teacher(job);

    return path ? distill_set_teacher(job, get_last_part(path), err) : 0;
}

int
distill_find(struct json_doc *job, const char *job_dir, struct err *err)
{
    const char *named = get_teacher(job->root);
    char *path, *full;
    int r;

    if (!named)
        return 0;
    path =
        fs_join(json_doc_origin(job, "distill.teacher") ? "" : job_dir, named);
    if (!path)
        return err_nomem(err);
    full = realpath(path, NULL);
    r = distill_set_teacher(job->root, full ? full : path, err);
    free(full);
    mem_free(path);
    return r;
}

int
distill_read(struct distill *d, const struct jcur *job, struct err *err)
{
    static const char *const keys[] = {"teacher", "weight", "temperature",
                                       NULL};
    struct jcur at = jcur_key(job, "distill");
    const char *teacher;

    *d = (struct distill){.weight = 0.5, .temperature = 3};
    if (!at.v)
        return 0;
    if (jcur_object(&at, keys, err) != 0 ||
        jcur_str(&at, "teacher", &teacher, err) != 0 ||
        jcur_num_or(&at, "weight", 0, 1, &d->weight, err) != 0 ||
        jcur_num_or(&at, "temperature", 0.01, 1000, &d->temperature, err) != 0)
        return -1;
    if (d->weight == 0)
        return 0;
    d->teacher = mem_strdup(teacher);
    return d->teacher ? 0 : err_nomem(err);
}

void
distill_release(struct distill *d)
{
    mem_free(d->teacher);
    d->teacher = NULL;
}

void
distill_name_copy(char to[DISTILL_COPY_CAP], uint64_t checksum)
{
    str_printf(to, DISTILL_COPY_CAP, COPY_PREFIX "%016llx.safetensors",
               (unsigned long long)checksum);
}

bool
distill_read_checksum(const char *path, uint64_t *checksum)
{
    const char *name = get_last_part(path);
    char copy[DISTILL_COPY_CAP];

    if (strncmp(name, COPY_PREFIX, strlen(COPY_PREFIX)) != 0)
        return false;
    *checksum = strtoull(name + strlen(COPY_PREFIX), NULL, 16);
    distill_name_copy(copy, *checksum);
    return strcmp(name, copy) == 0;
}
