/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp policy new: writes a plugin to start from, and how to build it. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/os/shell.h"
#include "cmd/policy/policy.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define MAX_NAME 32
#define MAX_FILE ((size_t)1 << 16)

static bool
is_name(const char *s)
{
    if (strlen(s) > MAX_NAME || !islower((unsigned char)*s))
        return false;
    for (; *s; s++)
        if (!islower((unsigned char)*s) && !isdigit((unsigned char)*s) &&
            *s != '-')
            return false;
    return true;
}

/* ---- values of the placeholders ------------------------------------------ */

enum word { NAME, INCLUDE, PLUGINS, N_WORDS };
static const char *const marks[] = {
    [NAME] = "@NAME@",
    [INCLUDE] = "@INCLUDE@", /* compiler option that finds the header, or "" */
    [PLUGINS] = "@PLUGINS@", /* folder of the installed policies */
};

struct words {
    char *text[N_WORDS];
};

static void
words_release(struct words *w)
{
    for (int i = 0; i < N_WORDS; i++)
        mem_free(w->text[i]);
}

/* "-I/opt/ebsp/include ", or "" where compilers find the header by
 * themselves. */
static int
find_header(char **option, struct err *err)
{
    char *folder, *flag, *word;

    if (installed_find_folder(INSTALLED_HEADERS, "ebsp/policy", &folder, err) !=
        0)
        return -1;
    if (!folder)
        fprintf(stderr, "ebsp policy: note: the header ebsp/policy.h is not "
                        "installed; on Debian and Ubuntu the package ebsp-dev "
                        "has it\n");
    if (!folder || !strcmp(folder, "/usr/include")) {
        *option = mem_strdup("");
    } else {
        flag = mem_printf("-I%s", folder);
        word = flag ? str_quote(flag) : NULL;
        *option = word ? mem_printf("%s ", word) : NULL;
        mem_free(word);
        mem_free(flag);
    }
    mem_free(folder);
    return *option ? 0 : err_nomem(err);
}

/* Finds the folder of the policies that come with ebsp. */
static int
find_plugins(char **word, struct err *err)
{
    char *folder;

    if (installed_find_folder(INSTALLED_POLICIES, "bsp", &folder, err) != 0)
        return -1;
    *word = str_quote(folder ? folder : ".");
    mem_free(folder);
    return *word ? 0 : err_nomem(err);
}

static int
words_find(struct words *w, const char *name, struct err *err)
{
    *w = (struct words){{mem_strdup(name)}};
    if (!w->text[NAME])
        return err_nomem(err);
    return find_header(&w->text[INCLUDE], err) == 0
               ? find_plugins(&w->text[PLUGINS], err)
               : -1;
}

/* ---- files --------------------------------------------------------------- */

static void
add_line(struct buf *b, const char *line, const struct words *w)
{
    while (*line) {
        int i = 0;

        while (i < N_WORDS && strncmp(line, marks[i], strlen(marks[i])) != 0)
            i++;
        if (i == N_WORDS) {
            buf_add(b, line++, 1);
        } else {
            buf_adds(b, w->text[i]);
            line += strlen(marks[i]);
        }
    }
    buf_adds(b, "\n");
}

static int
write_file(const char *path, const char *const *lines, const struct words *w,
           struct err *err)
{
    struct buf b = BUF_INIT(MAX_FILE);
    int r;

    for (; *lines; lines++)
        add_line(&b, *lines, w);
    r = buf_ok(&b, err) == 0 ? fs_write(path, b.data, b.len, err) : -1;
    buf_release(&b);
    return r;
}

/* Writes both files or none, and overwrites nothing. */
static int
write_both(const char *source, const char *readme, const struct words *w,
           struct err *err)
{
    const char *there = fs_exists(source)   ? source
                        : fs_exists(readme) ? readme
                                            : NULL;

    if (there)
        return err_set(err, ERR_FAIL, "%s: exists already", there);
    if (write_file(source, policy_template, w, err) != 0)
        return -1;
    if (write_file(readme, policy_readme, w, err) != 0) {
        fs_remove(source, NULL);
        return -1;
    }
    printf("wrote %s and %s\n", source, readme);
    return 0;
}

/* Prints commands that can be pasted. */
static int
print_commands(const char *source, const char *plugin, const struct words *w,
               struct err *err)
{
    char *from = str_quote(source), *to = str_quote(plugin);
    char *program = str_quote(program_invocation_name);
    bool is_ok = from && to && program;

    if (is_ok)
        printf("To build and check it:\n\n"
               "    cc %s-O2 -shared -fPIC %s -o %s\n"
               "    %s policy check %s\n",
               w->text[INCLUDE], from, to, program, to);
    mem_free(program);
    mem_free(to);
    mem_free(from);
    return is_ok ? 0 : err_nomem(err);
}

int
policy_new(const struct policy_args *args, struct err *err)
{
    const char *folder = args->folder ? args->folder : "";
    char *stem, *source = NULL, *readme = NULL, *plugin = NULL;
    struct words words = {{NULL}};
    int r = -1;

    if (!is_name(args->name))
        return err_set(err, ERR_USAGE,
                       "new: \"%.100s\" is no name for a policy, expected "
                       "a-z, 0-9 and -, at most %d, a letter first",
                       args->name, MAX_NAME);
    stem = fs_join(folder, args->name);
    if (stem) {
        source = mem_printf("%s.c", stem);
        readme = mem_printf("%s.README", stem);
        plugin = mem_printf("%s.so", stem);
    }
    if (!source || !readme || !plugin)
        err_nomem(err);
    else if (words_find(&words, args->name, err) == 0 &&
             write_both(source, readme, &words, err) == 0)
        r = print_commands(source, plugin, &words, err);
    words_release(&words);
    mem_free(stem);
    mem_free(plugin);
    mem_free(source);
    mem_free(readme);
    return r;
}
