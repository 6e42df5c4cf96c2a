/* SPDX-License-Identifier: Apache-2.0 */
/* sent.json of a run: the name of its folder on the hosts, and a number for
 * each of its sessions.  A host knows which session has had a copy last, so a
 * run finds its files from any machine and path.  Two copies of a run directory
 * become two runs when they are resumed. */
#include "hosts/cluster/cluster.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"
#include "net/wire/frame.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME     "sent.json"
#define CACHE    "~/.cache/ebsp/sent/"
#define CAP_NAME 40 /* of the folder's own name, and of the hash behind it */

static char *
name_in_cache(const char *name)
{
    char *path = mem_printf(CACHE "%.*s", 2 * CAP_NAME, name);

    for (char *p = path ? path + strlen(CACHE) : NULL; p && *p; p++)
        if (!isascii((unsigned char)*p) || !isalnum((unsigned char)*p))
            *p = '-';
    return path;
}

/* Each folder of each machine has its own place on a host, and finds it again
 * in the next run.  A copy that begins `depth` bytes above it has another. */
static char *
choose_place(const char *machine, const char *folder, size_t depth)
{
    char origin[HOST_NAME_MAX + 16 + PATH_MAX], name[2 * CAP_NAME];

    (void)str_printf(origin, sizeof origin, "%s%s%.0zu", machine, folder,
                     depth);
    (void)str_printf(name, sizeof name, "%.*s-%08x", CAP_NAME - 1,
                     strrchr(folder, '/') + 1,
                     (unsigned)wire_hash(origin, strlen(origin)));
    return name_in_cache(name);
}

/* The oldest sessions are forgotten. */
static void
add_session(struct send_run *run, uint64_t id)
{
    if (run->n_sessions > 0 && run->session[run->n_sessions - 1] == id)
        return;
    if (run->n_sessions == SEND_MAX_SESSIONS)
        memmove(run->session, run->session + 1,
                --run->n_sessions * sizeof *run->session);
    run->session[run->n_sessions++] = id;
}

/* Returns the stored name of the folder, or NULL.  An earlier version has
 * written no such file.  If the file system does not know when such a run has
 * made its log, all files that were changed on a host count as its own. */
static char *
read_stored(struct send_run *run, const char *dir)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(dir, NAME), *there = NULL;
    json_t *v = NULL, *sessions;
    json_int_t begun_ns = -1;
    const char *name;

    if (path && fs_read_regular(path, &text, NULL) == 0)
        v = json_loadb(text.data, text.len, 0, NULL);
    if (json_unpack(v, "{s:s, s:o, s?I}", "folder", &name, "sessions",
                    &sessions, "begun_ns", &begun_ns) == 0 &&
        *name) {
        there = name_in_cache(name);
        run->begun_ns = begun_ns;
        for (size_t i = 0; i < json_array_size(sessions); i++) {
            const char *id = json_string_value(json_array_get(sessions, i));

            if (id)
                add_session(run, strtoull(id, NULL, 16));
        }
    } else {
        run->begun_ns = fs_get_birth_ns(dir, "log");
    }
    json_decref(v);
    buf_release(&text);
    mem_free(path);
    return there;
}

int
cluster_identify(const struct cluster *c, const char *first, struct err *err)
{
    struct remotes *all = c->remotes;
    struct send_run *run = &all->identity;

    *run =
        (struct send_run){.owner = send_owner_describe(
                              c->options->is_supervised ? getppid() : getpid()),
                          .begun_ns = -1};
    if (c->options->resumed)
        all->there = read_stored(run, c->options->resumed);
    add_session(run, send_owner_get_id(&run->owner));
    if (!all->there)
        all->there = choose_place(run->owner.host, first,
                                  strlen(first) - strlen(all->folder));
    return all->there ? 0 : err_nomem(err);
}

int
cluster_write_identity(const struct cluster *c, struct err *err)
{
    const struct remotes *all = c->remotes;
    const struct send_run *run = &all->identity;
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    char *path = fs_join(all->run, NAME);
    int r;

    buf_addf(&text, "{\"folder\": \"%s\", \"sessions\": [",
             all->there + strlen(CACHE));
    for (uint32_t i = 0; i < run->n_sessions; i++)
        buf_addf(&text, "%s\"%016" PRIx64 "\"", i ? ", " : "", run->session[i]);
    buf_adds(&text, "]");
    if (run->begun_ns >= 0)
        buf_addf(&text, ", \"begun_ns\": %" PRId64, run->begun_ns);
    buf_adds(&text, "}\n");
    r = path ? buf_ok(&text, err) : err_nomem(err);
    if (r == 0)
        r = fs_write(path, text.data, text.len, err);
    buf_release(&text);
    mem_free(path);
    return r;
}
