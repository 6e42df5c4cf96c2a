/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/cluster/findings.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "core/job/program.h"
#include "hosts/cluster/cluster.h"
#include "hosts/launch/send/place.h"

#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define MAX_KEYS 4096 /* of `versions`, and of `said` */
#define MAX_TEXT 1000
#define OFFLINE  "HF_HUB_OFFLINE"

static __attribute__((format(printf, 3, 4))) void
say(const struct findings *f, bool is_warning, const char *fmt, ...)
{
    char text[MAX_TEXT], safe[MAX_TEXT];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    f->on_text(f->ctx, is_warning,
               str_escape(safe, sizeof safe, text, strlen(text)));
}

/* Returns true only once for each pair of words. */
static bool
is_new(struct findings *f, const char *kind, const char *name)
{
    char key[MAX_TEXT];

    (void)str_printf(key, sizeof key, "%s %s", kind, name);
    return !json_object_get(f->said, key) &&
           json_object_size(f->said) < MAX_KEYS &&
           json_object_set_new(f->said, key, json_true()) == 0;
}

/* ---- packages and variables ---------------------------------------------- */

static void
take_versions(struct findings *f, const char *host, char *words)
{
    struct buf list = BUF_INIT(MAX_TEXT);

    while (words) {
        char *version = strsep(&words, " "), *name = strsep(&version, "=");
        const char *first, *at;

        if (!version)
            continue;
        if (json_unpack(json_object_get(f->versions, name), "[ss]", &first,
                        &at) != 0) {
            if (json_object_size(f->versions) < MAX_KEYS)
                (void)json_object_set_new(f->versions, name,
                                          json_pack("[ss]", version, host));
        } else if (strcmp(first, version) != 0 && is_new(f, "version", name)) {
            buf_addf(&list, "%s%s (%s on %s, %s on %s)", list.len ? ", " : "",
                     name, first, at, version, host);
        }
    }
    if (list.len > 0)
        say(f, false, "the hosts have imported other versions%s: %s",
            f->options->send_env ? "" : " (--send-env gives them yours)",
            list.data);
    buf_release(&list);
}

static void
take_variable(struct findings *f, const char *host, char *place)
{
    const char *name = strsep(&place, " ");
    char reason[MAX_TEXT];

    if (!place || !getenv(name) || !is_new(f, "variable", name))
        return;
    say(f, true,
        "%s reads %s, which is set here and not on %s, so the workers may "
        "train different things; --env %s passes it on",
        place, name, host, name);
    (void)str_printf(reason, sizeof reason,
                     "the program reads %s, which is not set on %s", name,
                     host);
    f->on_doubt(f->ctx, reason);
}

/* The name "-" stands for an import whose module is not known. */
static void
take_module(struct findings *f, const char *host, char *python)
{
    const char *name = strsep(&python, " ");
    char what[MAX_TEXT];

    if (!is_new(f, "lack", host))
        return;
    (void)str_printf(what, sizeof what, "%s cannot import %s", host,
                     strcmp(name, "-") != 0 ? name : "a package");
    if (f->options->send_env)
        say(f, true,
            "%s: either this machine lacks it, too, or --send-env has named "
            "its package above",
            what);
    else if (python && *python)
        say(f, true,
            "%s, but a login shell there can: write '%s python=%s' in --hosts, "
            "or let --send-env install your packages there",
            what, host, python);
    else
        say(f, true, "%s; --send-env installs your packages there", what);
}

/* ---- files --------------------------------------------------------------- */

/* A further folder of --send needs a first one. */
static const char *
name_option(const struct findings *f)
{
    return f->options->send ? "--send" : "--send . --send";
}

static bool
is_sent(const struct findings *f, const char *path)
{
    const char *const *sent = f->options->send;
    char *inside = NULL;

    for (; sent && *sent && !inside; sent++)
        inside = cluster_find_inside(*sent, path);
    mem_free(inside);
    return inside != NULL;
}

static bool
has_env(const struct findings *f, const char *name)
{
    for (const char **word = f->program->env; word && *word; word++)
        if (strcspn(*word, "=") == strlen(name) &&
            strncmp(*word, name, strlen(name)) == 0)
            return true;
    return false;
}

/* The first row whose variable is set says where the hub's cache is. */
static const struct hub_cache {
    const char *variable, *below;
} hub_caches[] = {{"HF_HUB_CACHE", ""},
                  {"HF_HOME", "/hub"},
                  {"HOME", "/.cache/huggingface/hub"}};

static void
add_hub_options(const struct findings *f, const char *folder, struct buf *to)
{
    const struct hub_cache *c = hub_caches;
    const struct hub_cache *home = c + ARRAY_LEN(hub_caches) - 1;
    const char *top;
    char path[PATH_MAX];

    while (!(top = getenv(c->variable)) && c < home)
        c++;
    (void)str_printf(path, sizeof path, "%s%s/%s", top ? top : "", c->below,
                     folder);
    if (!is_sent(f, path))
        buf_addf(to, " %s %s%s%s/%s", name_option(f), c == home ? "~" : "$",
                 c == home ? "" : c->variable, c->below, folder);
    if (!has_env(f, OFFLINE))
        buf_adds(to, " --env " OFFLINE "=1");
    if (c != home && !has_env(f, c->variable))
        buf_addf(to, " --env %s", c->variable);
}

static void
take_model(struct findings *f, const char *host, char *folder)
{
    const char *name = strsep(&folder, " ");
    struct buf options = BUF_INIT(MAX_TEXT);

    if (!folder || !is_new(f, "lack", host))
        return;
    add_hub_options(f, folder, &options);
    say(f, true, "%s cannot download %s from the hub. %s%s", host, name,
        options.len > 0 ? "Once this machine has it, add:"
                        : "Download all of it on this machine first",
        options.len > 0 ? options.data : "");
    buf_release(&options);
}

/* Without a wait for the hub, the host's copy has lacked a file. */
static void
take_cached(struct findings *f, const char *host, char *words)
{
    if (has_env(f, OFFLINE))
        take_model(f, host, words);
    else if (is_new(f, "cached", host))
        say(f, true,
            "%s cannot reach the hub, and tries for minutes before it takes "
            "its own copy of %s; --env " OFFLINE "=1 spares that wait",
            host, strsep(&words, " "));
}

/* Does a word of the command name this path, or a folder above it? */
static bool
is_in_command(const struct program *p, const char *path)
{
    for (size_t i = 0; p->argv[i]; i++) {
        const char *word = strchr(p->argv[i], '/');

        if (word && word[1] && fs_is_below(word, path))
            return true;
    }
    return false;
}

/* Returns the length of what is worth sending: the top folder of a relative
 * path, or else the folder of the file, unless the program runs below that. */
static size_t
measure_folder(const struct program *p, const char *path, bool is_folder)
{
    const char *slash = strrchr(path, '/');
    char parent[PATH_MAX], *inside;
    size_t n = 0;

    if (!strchr("/~", *path)) {
        while (!strncmp(path + n, "../", 3) || !strncmp(path + n, "./", 2))
            n += strcspn(path + n, "/") + 1;
        return n + strcspn(path + n, "/");
    }
    if (is_folder || !slash || slash == path ||
        !str_printf(parent, sizeof parent, "%.*s", (int)(slash - path), path))
        return strlen(path);
    inside = cluster_find_inside(parent, p->dir);
    n = inside || !strcmp(parent, "~") ? strlen(path) : strlen(parent);
    mem_free(inside);
    return n;
}

/* An absolute path in the command moves into the copy (job/env/copy.h).
 * One in a script or a configuration needs a link. */
static void
tell_of_file(const struct findings *f, const char *host, const char *path,
             bool is_folder)
{
    static const char remedy[] = "name it by a relative path, or with ~";
    bool needs_link = *path == '/' && !is_in_command(f->program, path);
    size_t skip = strncmp(path, "~/", 2) == 0 ? 2 : 0;
    struct buf word = BUF_INIT(4 * PATH_MAX);
    char folder[PATH_MAX];

    if (needs_link && is_sent(f, path)) {
        say(f, true, "%s lacks %s, and its copy is at another path: %s", host,
            path, remedy);
        return;
    }
    (void)str_printf(folder, sizeof folder, "%.*s",
                     (int)measure_folder(f->program, path, is_folder), path);
    buf_add(&word, folder, skip);
    shell_add_word(&word, folder + skip);
    say(f, true, "%s lacks %s, which this machine has: add %s %s%s%s", host,
        path, name_option(f), word.data ? word.data : "",
        needs_link ? "; unless the host's user may create that path, also "
                   : "",
        needs_link ? remedy : "");
    buf_release(&word);
}

/* Returns whether the path lies in a further folder of --send, and leads out of
 * all of them.  Writes where it leads. */
static bool
leads_outside(const struct findings *f, const char *path, char real[PATH_MAX])
{
    const char *const *sent = f->options->send;
    char above[PATH_MAX], *slash, *inside = NULL;

    if (!sent || !realpath(path, real) || is_sent(f, real) ||
        !str_printf(above, sizeof above, "%s", path))
        return false;
    while (!inside && (slash = strrchr(above, '/'))) {
        *slash = '\0';
        for (size_t i = 1; sent[i] && !inside; i++)
            inside = cluster_find_inside(sent[i], above);
    }
    mem_free(inside);
    return inside != NULL;
}

/* No host could have been sent a file that is younger than the run. */
static void
take_file(struct findings *f, const char *host, char *path)
{
    char *joined = fs_join(f->program->dir, path);
    char *here = joined ? fs_home(joined) : NULL;
    char *inside = here && !f->options->send && *path == '/'
                       ? cluster_find_inside(f->program->dir, here)
                       : NULL;
    char real[PATH_MAX];
    struct stat st;

    if (*path && here && stat(here, &st) == 0 && is_new(f, "lack", host)) {
        if (S_ISREG(st.st_mode) && send_get_ns(st.st_mtim) > f->begun_ns)
            say(f, true,
                "%s lacks %s, which a worker on this machine has written: let "
                "every worker make the file, or use it only in the lead",
                host, path);
        else if (leads_outside(f, here, real))
            say(f, true,
                "%s lacks %s, because a link leads out of what is sent: add "
                "--send for a folder that holds %s",
                host, path, real);
        else
            tell_of_file(f, host, inside && *inside ? inside : path,
                         S_ISDIR(st.st_mode));
    }
    mem_free(inside);
    mem_free(here);
    mem_free(joined);
}

/* ---- lines --------------------------------------------------------------- */

void
findings_take(struct findings *f, const char *host, const char *line)
{
    static const struct {
        const char *name;
        void (*take)(struct findings *f, const char *host, char *rest);
    } kinds[] = {{"versions", take_versions}, {"variable", take_variable},
                 {"module", take_module},     {"model", take_model},
                 {"cached", take_cached},     {"file", take_file}};
    char text[2 * PIPE_BUF], *rest = text;
    const char *kind;

    if (!f->versions)
        f->versions = json_object();
    if (!f->said)
        f->said = json_object();
    if (!str_printf(text, sizeof text, "%s", line))
        return;
    kind = strsep(&rest, " ");
    for (size_t i = 0; rest && i < ARRAY_LEN(kinds); i++)
        if (strcmp(kind, kinds[i].name) == 0)
            kinds[i].take(f, host, rest);
}

void
findings_release(struct findings *f)
{
    json_decref(f->versions);
    json_decref(f->said);
    f->versions = f->said = NULL;
}
