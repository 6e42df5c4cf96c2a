/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what the programs of earlier runs have written beside the directories
 * of these runs.  ultralytics and TensorBoard use the folder "runs", too, and a
 * user may keep scripts there.  So the time of a file decides. */
#include "hosts/launch/send/send.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "hosts/launch/send/place.h"

#include <string.h>
#include <sys/stat.h>

/* The events of a run are written from its start to its end. */
static void
add_run(struct send_outputs *o, const char *name)
{
    char *run = fs_join(o->folder, name);
    char *events = run ? fs_join(run, "events.jsonl") : NULL;
    int64_t begun_ns = run ? fs_get_birth_ns(run, "events.jsonl") : 0;
    struct stat st;

    if (events && begun_ns != 0 && fs_has(run, "job.json") &&
        stat(events, &st) == 0)
        o->run[o->n_runs++] =
            (struct send_span){begun_ns, send_get_ns(st.st_mtim)};
    mem_free(events);
    mem_free(run);
}

int
send_outputs_load(struct send_outputs *o, struct err *err)
{
    char **names = NULL;
    size_t n = 0;

    if (!o->folder || fs_list(o->folder, &names, &n, NULL) != 0)
        return 0;
    o->run = mem_alloc(n + 1, sizeof *o->run);
    for (size_t i = 0; o->run && i < n; i++)
        add_run(o, names[i]);
    fs_names_free(names, n);
    return o->run ? 0 : err_nomem(err);
}

/* Whether a word ends in the path of this file, or of a folder that has it, as
 * "model=runs/a/best.pt" does.  `name` is the file's path below "runs". */
static bool
is_named(const struct send_outputs *o, const char *name)
{
    for (const char *const *word = o->command; *word; word++) {
        const char *path = strstr(*word, "runs/");
        size_t n;

        if (!path)
            continue;
        path += strlen("runs/");
        n = strlen(path);
        if (!strncmp(name, path, n) &&
            (n == 0 || path[n - 1] == '/' || name[n] == '/' || !name[n]))
            return true;
    }
    return false;
}

bool
send_outputs_have(const struct send_outputs *o, const char *path,
                  const struct stat *st)
{
    size_t n = o->n_runs > 0 ? strlen(o->folder) : 0;
    int64_t ns = send_get_ns(st->st_mtim);

    if (n == 0 || strncmp(path, o->folder, n) != 0 || path[n] != '/')
        return false;
    for (size_t i = 0; i < o->n_runs; i++)
        if (ns >= o->run[i].first_ns && ns <= o->run[i].last_ns)
            return !is_named(o, path + n + 1);
    return false;
}

void
send_outputs_release(struct send_outputs *o)
{
    mem_free(o->run);
    *o = (struct send_outputs){0};
}
