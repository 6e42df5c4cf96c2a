/* SPDX-License-Identifier: Apache-2.0 */
/* A program tells one hash for all its modules.  When that has changed, the
 * times of the files show which of them the user has edited. */
#include "core/job/command/command.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#define MOST_NAMES 5

struct search {
    const char *dir;
    int64_t since_ns;
    unsigned n_found;
    struct buf *to;
};

static bool
is_module(const char *name)
{
    return fnmatch("*.py", name, 0) == 0;
}

/* Any other folder may hold a million samples. */
static bool
is_package(const char *path)
{
    struct stat st;

    return lstat(path, &st) == 0 && S_ISDIR(st.st_mode) &&
           (fs_has(path, "__init__.py") || fs_has(path, "__pycache__"));
}

static void
add_if_edited(struct search *s, const char *name, const char *path)
{
    char shown[STR_SHOWN];
    struct stat st;

    if (stat(path, &st) != 0 ||
        st.st_mtim.tv_sec * NS_PER_S + st.st_mtim.tv_nsec <= s->since_ns)
        return;
    buf_addf(s->to, "%s%s", s->n_found > 0 ? ", " : "",
             s->n_found < MOST_NAMES ? str_show(shown, name) : "...");
    s->n_found++;
}

/* `folder` is named from s->dir on. */
/* NOLINTBEGIN(misc-no-recursion): a package has a few levels. */
static void
search_folder(struct search *s, const char *folder)
{
    char *top = fs_join(s->dir, folder), **names = NULL;
    size_t n = 0;

    if (top)
        (void)fs_list(top, &names, &n, NULL);
    for (size_t i = 0; i < n && s->n_found <= MOST_NAMES; i++) {
        char *name = fs_join(folder, names[i]), *path = fs_join(top, names[i]);

        if (name && path && is_module(names[i]))
            add_if_edited(s, name, path);
        else if (name && path && !strchr(names[i], '.') && is_package(path))
            search_folder(s, name);
        mem_free(name);
        mem_free(path);
    }
    fs_names_free(names, n);
    mem_free(top);
}
/* NOLINTEND(misc-no-recursion) */

/* Under "python3 -m" and below a shell script it is the current folder. */
static char *
name_script_folder(const struct command *c)
{
    for (const struct command_word *w = c->word; w < c->word + c->n; w++) {
        const char *slash = strrchr(w->text, '/');

        if (w->is_script && is_module(w->text))
            return mem_printf("%.*s", slash ? (int)(slash - w->text) : 0,
                              w->text);
    }
    return mem_strdup("");
}

void
command_list_edited(const struct command *c, const char *dir, int64_t since_ns,
                    struct buf *to)
{
    struct search s = {.dir = dir, .since_ns = since_ns, .to = to};
    char *folder = name_script_folder(c);

    if (folder)
        search_folder(&s, folder);
    mem_free(folder);
}
