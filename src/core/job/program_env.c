/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/program_env.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/os/login.h"
#include "base/os/subprocess.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/job/env/copy.h"
#include "core/job/env/executable.h"
#include "core/job/program.h"
#include "net/wire/frame.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define BUNDLE          "EBSP_BUNDLE" /* names the folder of an ebsp that was sent */
#define GUESS_SECONDS   20
#define JOINS_BY_ITSELF 10 /* an exit status of ebsp_guess.py */
#define HOOK            "ebsp/_site"
#define MAX_FILE        ((size_t)16 << 20) /* larger ones are data, not compared */

static int64_t
hash_text(const struct buf *b, bool skips_interpreter)
{
    const char *end = skips_interpreter && !strncmp(b->data, "#!", 2)
                          ? memchr(b->data, '\n', b->len)
                          : NULL;
    size_t first = end ? (size_t)(end - b->data) : 0;

    return (int64_t)(wire_hash(b->data + first, b->len - first) >> 1 | 1);
}

static int64_t
hash_file(const char *dir, const char *name, bool skips_interpreter)
{
    struct buf b = BUF_INIT(MAX_FILE);
    char *path = fs_join(dir, name);
    int64_t hash = 0;

    if (path && fs_read_regular(path, &b, NULL) == 0 && b.len > 0 &&
        strncmp(b.data, "\177ELF", 4) != 0)
        hash = hash_text(&b, skips_interpreter);
    buf_release(&b);
    mem_free(path);
    return hash;
}

int64_t
program_env_hash_file(const char *dir, const char *name)
{
    return hash_file(dir, name, false);
}

int64_t
program_env_hash_for_hosts(const char *dir, const char *name)
{
    return hash_file(dir, name, true);
}

/* ---- describing ---------------------------------------------------------- */

/* word: "NAME=VALUE", or "NAME" for its value here. */
static int
add_variable(json_t *env, const char *word, struct err *err)
{
    size_t n = strcspn(word, "=");
    const char *value = word[n] ? word + n + 1 : getenv(word);
    char name[256];

    if (n == 0 || !str_printf(name, sizeof name, "%.*s", (int)n, word))
        return err_set(err, ERR_USAGE, "--env: expected NAME or NAME=VALUE");
    if (!value)
        return err_set(err, ERR_USAGE, "--env %s: it is not set here", name);
    if (json_object_set_new(env, name, json_string(value)) != 0)
        return err_set(err, ERR_USAGE, "the value of %s is not UTF-8", name);
    return 0;
}

int
program_env_describe(const struct program *p, struct buf *to, struct err *err)
{
    static const char *const always[] = {
        "PATH", "PYTHONPATH", "LD_LIBRARY_PATH", "VIRTUAL_ENV", "CONDA_PREFIX"};
    json_t *v = json_pack("{s:{}, s:{}, s:{}}", "inherited", "env", "files");
    json_t *env = json_object_get(v, "env");
    json_t *files = json_object_get(v, "files");
    const char *dir = fs_is_dir(p->dir) ? p->dir : ".";
    int r = v ? 0 : err_nomem(err);

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(always); i++)
        if (getenv(always[i]))
            r = add_variable(json_object_get(v, "inherited"), always[i], err);
    for (size_t i = 0; r == 0 && p->env[i]; i++)
        r = add_variable(env, p->env[i], err);
    for (size_t i = 0; r == 0 && p->argv[i]; i++) {
        json_int_t hash = program_env_hash_for_hosts(dir, p->argv[i]);

        if (hash && json_object_set_new(files, p->argv[i], json_integer(hash)))
            r = err_nomem(err);
    }
    if (r == 0)
        r = json_dump(v, 0, to, err);
    json_decref(v);
    return r;
}

/* The inode tells it from a folder with the same path on another host.  JSON
 * has no place for a path that is not UTF-8, so that is left out. */
int
program_env_add_run(struct buf *text, const char *run, struct err *err)
{
    char path[PATH_MAX];
    struct stat folder;
    json_t *v;
    int r;

    if (!realpath(run, path) || stat(path, &folder) != 0)
        return err_errno(err, "%s", run);
    v = json_loads(text->data, 0, NULL);
    (void)json_object_set_new(
        json_object_get(v, "env"), "EBSP_HOOK_RUN",
        json_sprintf("%llu %s", (unsigned long long)folder.st_ino, path));
    buf_clear(text);
    r = v ? json_dump(v, 0, text, err) : err_nomem(err);
    json_decref(v);
    return r;
}

/* Two machines get the same number only if they share the file system that has
 * both the folder and the witness.  0: it lacks one of them. */
static json_int_t
identify_folder(const char *dir, const char *witness)
{
    struct stat folder, file;

    if (!witness || stat(dir, &folder) != 0 || stat(witness, &file) != 0 ||
        folder.st_dev != file.st_dev)
        return 0;
    return (json_int_t)(rng_hash(folder.st_ino, file.st_ino,
                                 (uint64_t)file.st_mtim.tv_nsec) >>
                            1 |
                        1);
}

static json_t *
describe_witness(const char *dir, const char *witness)
{
    char path[PATH_MAX];

    if (!witness || !realpath(witness, path))
        return NULL;
    return json_pack("[s, I]", path, identify_folder(dir, path));
}

/* These describe a machine or a terminal, so passing them on would be wrong. */
static bool
is_of_machine(const char *name)
{
    static const char *const patterns[] = {"EBSP_*",
                                           "SLURM*",
                                           "SSH_*",
                                           "XDG_*",
                                           "*_VISIBLE_DEVICES",
                                           "CONDA_*",
                                           "VIRTUAL_ENV",
                                           "TMPDIR",
                                           "DISPLAY",
                                           "TERM*",
                                           "COLUMNS",
                                           "LINES",
                                           "RANK",
                                           "WORLD_SIZE",
                                           "LOCAL_RANK",
                                           "LOCAL_WORLD_SIZE",
                                           "MASTER_ADDR",
                                           "MASTER_PORT",
                                           "*[!A-Za-z0-9_]*"};

    for (size_t i = 0; i < ARRAY_LEN(patterns); i++)
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    return false;
}

/* A host learns only their names, because a value may be secret. */
static json_t *
list_variables(void)
{
    json_t *names = json_array();
    char name[256];

    for (char **v = environ; *v; v++)
        if (str_printf(name, sizeof name, "%.*s", (int)strcspn(*v, "="), *v) &&
            *name && !is_of_machine(name))
            (void)json_array_append_new(names, json_string(name));
    return names;
}

/* Returns the description with the keys of `own`, which it takes. */
static char *
update(const char *text, json_t *own, struct err *err)
{
    struct buf adapted = BUF_INIT(JSON_MAX_BYTES);
    json_t *v = json_loads(text, 0, NULL);
    int r = json_object_update_new(v, own) == 0 ? json_dump(v, 0, &adapted, err)
                                                : err_nomem(err);

    json_decref(v);
    if (r != 0)
        buf_release(&adapted);
    return buf_take(&adapted, NULL);
}

char *
program_env_adapt(const char *text, const struct program *p,
                  const struct program_host *host, struct err *err)
{
    json_t *own = json_pack("{s:s*, s:s*, s:b, s:b, s:o*, s:o}", "dir",
                            host->dir, "python", host->python, "gets_folder",
                            host->gets_folder, "gets_ebsp", host->gets_ebsp,
                            "witness", describe_witness(p->dir, host->witness),
                            "variables", list_variables());

    return update(text, own, err);
}

char *
program_env_place(const char *text, const struct program_place *place,
                  struct err *err)
{
    return update(text,
                  json_pack("{s:s*, s:s*, s:O*, s:s*}", "dir", place->dir,
                            "claim", place->claim, "copy", place->copy,
                            "python", place->python),
                  err);
}

/* ---- entering ------------------------------------------------------------ */

/* Returns -1 also if there is no copy; *claim is NULL then. */
static int
open_claim(const json_t *env, const char **claim)
{
    char *path;
    int fd;

    *claim = json_string_value(json_object_get(env, "claim"));
    path = *claim ? fs_home(*claim) : NULL;
    fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    mem_free(path);
    return fd;
}

void
program_env_keep_copy(const char *text, const char *run)
{
    json_t *v = json_loads(text, 0, NULL);
    const char *claim;
    int fd = open_claim(v, &claim);

    if (fd >= 0) {
        (void)fs_write_all(fd, run, strlen(run) + 1, NULL);
        close(fd);
    }
    json_decref(v);
}

/* The descriptor stays open, because the lock ends with it. */
int
program_env_hold_copy(const char *text, struct err *err)
{
    json_t *v = json_loads(text, 0, NULL);
    const char *claim;
    int fd = open_claim(v, &claim), r = 0;

    if (claim && fd < 0)
        r = err_set(err, ERR_CONFIG,
                    "the copy of the folder was removed, or given to another "
                    "run: %s: %s",
                    claim, strerror(errno));
    if (fd >= 0) {
        (void)flock(fd, LOCK_SH);
        (void)!ftruncate(fd, 1);
    }
    json_decref(v);
    return r;
}

/* A copy lacks the folders that are empty. */
static int
change_folder(const char *dir, bool is_in_copy, struct err *err)
{
    char *path = fs_home(dir);
    int r = path ? 0 : err_nomem(err);

    if (path && is_in_copy)
        (void)fs_mkdir(path, true, NULL);
    if (path && (chdir(path) != 0 || setenv("PWD", path, true) != 0))
        r = err_set(err, ERR_CONFIG,
                    "folder %s: %s; --chdir names one that every host has, and "
                    "--send copies one there",
                    path, strerror(errno));
    mem_free(path);
    return r;
}

/* The host's own PATH stays behind the user's. */
static int
set_variable(const char *name, const char *value, struct err *err)
{
    const char *own = strcmp(name, "PATH") == 0 ? getenv(name) : NULL;
    char *both = own && strcmp(own, value) != 0
                     ? mem_printf("%s:%s", value, own)
                     : mem_strdup(value);
    int r = both && setenv(name, both, true) == 0 ? 0 : err_nomem(err);

    mem_free(both);
    return r;
}

/* Puts the folder `top` + `sub` in front of a list of folders, or behind it. */
static int
add_to_list(const char *name, const char *top, const char *sub, bool is_first,
            struct err *err)
{
    const char *old = getenv(name);
    char *list = !old || !*old ? mem_printf("%s%s", top, sub)
                 : is_first    ? mem_printf("%s%s:%s", top, sub, old)
                               : mem_printf("%s:%s%s", old, top, sub);
    int r = list && setenv(name, list, true) == 0 ? 0 : err_nomem(err);

    mem_free(list);
    return r;
}

static bool
is_in_list(const char *list, const char *folder, size_t n)
{
    for (size_t len;; list += len + 1) {
        len = strcspn(list, ":");
        if (len == n && strncmp(list, folder, n) == 0)
            return true;
        if (!list[len])
            return false;
    }
}

/* Puts in front of PATH the folders with which the user's begins, up to the
 * first that the host has in its own.  These are an activated environment,
 * which this host may have, too. */
static int
add_activated(const char *users, struct err *err)
{
    const char *own = getenv("PATH"), *end = users;
    char *front;
    int r;

    while (*end && own && !is_in_list(own, end, strcspn(end, ":"))) {
        end += strcspn(end, ":");
        end += *end == ':';
    }
    if (end == users)
        return 0;
    front = mem_printf("%.*s", (int)(end - users) - (end[-1] == ':'), users);
    r = front ? add_to_list("PATH", front, "", true, err) : err_nomem(err);
    mem_free(front);
    return r;
}

/* Sets a variable that the user has not asked for by name.  A host that is sent
 * nothing shares the user's installations, and one that is sent ebsp has only
 * its own.  One that is sent the folder may have either. */
static int
inherit(const char *name, const char *value, const struct program_host *host,
        struct err *err)
{
    if (!host->gets_folder && !host->gets_ebsp)
        return set_variable(name, value, err);
    if (!strstr(name, "PATH")) /* it names the folder of an environment */
        return !host->gets_ebsp && fs_is_dir(value)
                   ? set_variable(name, value, err)
                   : 0;
    if (host->gets_ebsp)
        return add_to_list(name, value, "", false, err);
    if (strcmp(name, "PATH") != 0)
        return add_to_list(name, value, "", true, err);
    return add_activated(value, err) == 0
               ? add_to_list(name, value, "", false, err)
               : -1;
}

void
program_env_hide_bundled_libraries(void)
{
    const char *list = getenv("LD_LIBRARY_PATH");
    const char *rest = list ? strchr(list, ':') : NULL;

    if (!getenv(BUNDLE))
        return;
    if (rest)
        (void)setenv("LD_LIBRARY_PATH", rest + 1, true);
    else
        (void)unsetenv("LD_LIBRARY_PATH");
}

/* Lets the program find the Python package and the library of that ebsp. */
static int
offer_bundle(const char *bundle, struct err *err)
{
    if (add_to_list("PYTHONPATH", bundle, "/tree/python", true, err) != 0 ||
        add_to_list("LD_LIBRARY_PATH", bundle, "/tree", false, err) != 0)
        return -1;
    return unsetenv(BUNDLE);
}

/* A host keeps an ebsp that has both, but its Python need not know of them. */
static int
offer_installed(struct err *err)
{
    char *folder = NULL, *library = NULL;
    int r =
        installed_find_folder(INSTALLED_PYTHON, "ebsp/__init__", &folder, err);

    if (r == 0)
        r = installed_find(INSTALLED_LIBRARIES, "libebsp", &library, err);
    if (r == 0 && folder && library)
        r = setenv("EBSP_LIBRARY", library, false) == 0
                ? add_to_list("PYTHONPATH", folder, "", true, err)
                : err_nomem(err);
    mem_free(folder);
    mem_free(library);
    return r;
}

static int
put_folder_first(const char *file, struct err *err)
{
    const char *slash = strrchr(file, '/');
    char folder[PATH_MAX];

    if (!slash)
        return 0;
    (void)str_printf(folder, sizeof folder, "%.*s", (int)(slash - file), file);
    return add_to_list("PATH", folder, "", true, err);
}

/* The interpreter replaces a command such as python3.  Its folder comes first
 * in PATH, for commands that call Python themselves. */
static int
use_python(struct program *p, const char *python, struct err *err)
{
    mem_free(p->python);
    p->python = fs_home(python);
    if (!p->python)
        return err_nomem(err);
    if (program_env_find_executable(p->python, err) != 0)
        return err_wrap(err, "python= of this host");
    if (executable_is_python(p))
        p->argv[0] = p->python;
    return put_folder_first(p->python, err);
}

static int
find_hook(char **folder, struct err *err)
{
    return installed_find_folder(INSTALLED_PYTHON, HOOK "/sitecustomize",
                                 folder, err);
}

char *
program_env_find_python_file(const char *name)
{
    struct err ignored = ERR_INIT;
    char *folder = NULL, *path = NULL;

    if (find_hook(&folder, &ignored) == 0 && folder)
        path = fs_join(folder, name);
    mem_free(folder);
    return path;
}

bool
program_env_has_hook(void)
{
    char *path = program_env_find_python_file(HOOK);
    const bool has = path;

    mem_free(path);
    return has;
}

/* Where no library comes with this program, the hook loads the system's.  A
 * script that imports ebsp keeps the library of its own package, and needs no
 * hook. */
int
program_env_add_hook(enum program_hook hook, struct err *err)
{
    static const char *const names[] = {[PROGRAM_HOOK_DDP] = "ddp",
                                        [PROGRAM_HOOK_AUTO] = "auto",
                                        [PROGRAM_HOOK_CHECK] = "check",
                                        [PROGRAM_HOOK_SEEDS] = "seeds"};
    bool is_ddp = hook == PROGRAM_HOOK_DDP;
    const char *variable = is_ddp ? "EBSP_LIBRARY" : "EBSP_HOOK_LIBRARY";
    const char *old = getenv("PYTHONPATH");
    char *folder = NULL, *library = NULL, *path = NULL;
    int r = find_hook(&folder, err);

    if (r == 0 && !folder && is_ddp)
        r = err_set(err, ERR_CONFIG,
                    "--ddp: " HOOK " is not installed with ebsp on this host");
    if (r == 0)
        r = installed_find(INSTALLED_LIBRARIES, "libebsp", &library, err);
    if (r == 0 && folder) {
        path = old && *old ? mem_printf("%s/" HOOK ":%s", folder, old)
                           : fs_join(folder, HOOK);
        if (!path || setenv("PYTHONPATH", path, true) != 0 ||
            setenv("EBSP_HOOK", names[hook], true) != 0 ||
            (library && setenv(variable, library, false) != 0))
            r = err_nomem(err);
    }
    mem_free(folder);
    mem_free(library);
    mem_free(path);
    return r;
}

/* Returns only if it fails. */
static void
exec_guess(struct program *p, const char *text, const char *script)
{
    struct buf notes = BUF_INIT(1 << 16);
    struct err ignored = ERR_INIT;
    const char **argv;
    size_t n = 1;
    int null;

    if (program_env_enter(p, text, PROGRAM_AT_HOME, &notes, &ignored) != 0)
        return;
    while (p->argv[n])
        n++;
    argv = mem_alloc(n + 4, sizeof *argv);
    if (!argv)
        return;
    argv[0] = executable_is_python(p) ? p->argv[0] : "python3";
    argv[1] = "-I";
    argv[2] = script;
    memcpy(argv + 3, p->argv, n * sizeof *argv);
    alarm(GUESS_SECONDS);
    null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null >= 0) {
        subprocess_exec(argv[0], argv, null, null, null);
        close(null);
    }
    mem_free(argv);
}

bool
program_env_may_join_by_itself(struct program *p, const char *text)
{
    char *script = program_env_find_python_file(HOOK "/ebsp_guess.py");
    int status;
    pid_t pid;

    pid = script ? subprocess_fork(SIGKILL) : -1;
    if (pid == 0) {
        exec_guess(p, text, script);
        _exit(ERR_SYS);
    }
    mem_free(script);
    status = subprocess_wait(pid);
    return WIFEXITED(status) && WEXITSTATUS(status) == JOINS_BY_ITSELF;
}

static const char *
advise_on_script(const char *name, enum program_site site, bool gets_folder)
{
    if (site == PROGRAM_AT_JOINER)
        return "get the coordinator's copy, and join again";
    if (!gets_folder)
        return "copy it there, or use --send";
    if (*name == '/')
        return "--send copies the folder to another place, so name the script "
               "by a relative path";
    return fs_exists(name) ? "--send does not replace what was changed there, "
                             "so remove it there"
                           : "--send leaves out what git ignores or lies "
                             "outside the folder";
}

static int
compare_file(const char *name, json_int_t expected, const char *advice,
             struct buf *notes, struct err *err)
{
    const char *how =
        fs_exists(name) ? "another one than the coordinator's" : "missing";

    if (program_env_hash_for_hosts("", name) == expected)
        return 0;
    if (program_is_script(name))
        return err_set(err, ERR_CONFIG, "%s on this host is %s: %s", name, how,
                       advice);
    buf_addf(notes, "%s on this host is %s\n", name, how);
    return 0;
}

/* People activate their environment in a start-up file of the shell, which a
 * command of ssh does not run to its end. */
static int
find_on_host(const struct program *p, const struct program_host *host,
             struct buf *notes, struct err *err)
{
    const char *name = p->argv[0];
    char path[PATH_MAX];

    if (executable_search(name, path))
        return 0;
    if (fs_exists(name) && !fs_is_dir(name))
        return program_env_find_executable(name, err);
    if (!host->python && !strchr(name, '/') && login_find_command(name, path)) {
        buf_addf(
            notes,
            "the run uses %s, which only a login shell finds on this host; "
            "python= behind the host names an environment\n",
            path);
        return put_folder_first(path, err);
    }
    return err_set(err, ERR_CONFIG,
                   "\"%s\": no such program on this host; --send-env installs "
                   "your Python packages there, and python= behind the host "
                   "names an environment that it has",
                   name);
}

/* The command may name the folders of --send by their paths at home. */
static int
enter_copy(struct program *p, const json_t *copy, struct buf *notes,
           struct err *err)
{
    if (!copy)
        return 0;
    if (!p->moved && !(p->moved = json_array()))
        return err_nomem(err);
    env_copy_link(copy, notes);
    env_copy_export(copy);
    for (size_t i = 0; p->argv[i]; i++)
        p->argv[i] = env_copy_move(copy, p->argv[i], p->moved);
    return 0;
}

int
program_env_enter(struct program *p, const char *text, enum program_site site,
                  struct buf *notes, struct err *err)
{
    const char *sent = getenv(BUNDLE), *name;
    char bundle[PATH_MAX]; /* a copy, since setenv may invalidate `sent` */
    struct program_host host;
    struct json_doc doc;
    json_t *v, *copy;
    int r;

    if (!p->argv)
        return err_set(err, ERR_PROTO, "stdin: a job without a command");
    if (json_doc_parse(&doc, "stdin", text, strlen(text), err) != 0)
        return -1;
    (void)str_printf(bundle, sizeof bundle, "%s", sent ? sent : "");
    host = (struct program_host){
        .dir = json_string_value(json_object_get(doc.root, "dir")),
        .python = json_string_value(json_object_get(doc.root, "python")),
        .gets_folder = json_is_true(json_object_get(doc.root, "gets_folder")),
        .gets_ebsp = json_is_true(json_object_get(doc.root, "gets_ebsp"))};
    copy = site == PROGRAM_ON_HOST ? json_object_get(doc.root, "copy") : NULL;
    r = change_folder(host.dir ? host.dir : p->dir, copy != NULL, err);
    if (r == 0)
        r = enter_copy(p, copy, notes, err);
    program_env_hide_bundled_libraries();
    json_object_foreach(json_object_get(doc.root, "inherited"), name, v)
    {
        if (r == 0 && json_is_string(v) &&
            !json_object_get(json_object_get(doc.root, "env"), name))
            r = inherit(name, json_string_value(v), &host, err);
    }
    json_object_foreach(json_object_get(doc.root, "env"), name, v)
    {
        if (r == 0 && json_is_string(v))
            r = set_variable(
                name, env_copy_move(copy, json_string_value(v), p->moved), err);
    }
    if (r == 0 && *bundle)
        r = offer_bundle(bundle, err);
    else if (r == 0 && host.gets_ebsp)
        r = offer_installed(err);
    if (r == 0 && host.python)
        r = use_python(p, host.python, err);
    json_object_foreach(json_object_get(doc.root, "files"), name, v)
    {
        if (r == 0 && site != PROGRAM_AT_HOME)
            r = compare_file(
                env_copy_move(copy, name, p->moved), json_integer_value(v),
                advise_on_script(name, site, host.gets_folder), notes, err);
    }
    if (r == 0)
        r = site == PROGRAM_ON_HOST
                ? find_on_host(p, &host, notes, err)
                : program_env_find_executable(p->argv[0], err);
    json_doc_release(&doc);
    return r;
}

void
program_env_list_unset(const char *text, struct buf *to)
{
    json_t *v = json_loads(text, 0, NULL), *name;
    size_t i;

    json_array_foreach(json_object_get(v, "variables"), i, name)
    {
        if (json_is_string(name) && !getenv(json_string_value(name)))
            buf_addf(to, "%s%s", to->len > 0 ? " " : "",
                     json_string_value(name));
    }
    json_decref(v);
}

bool
program_env_shares_folder(const char *text)
{
    json_t *v = json_loads(text, 0, NULL);
    const char *witness;
    json_int_t folder;
    bool shares =
        json_unpack(v, "{s:[s, I]}", "witness", &witness, &folder) == 0 &&
        folder != 0 && identify_folder(".", witness) == folder;

    json_decref(v);
    return shares;
}
