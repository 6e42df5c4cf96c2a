/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/command/command.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/str.h"
#include "core/job/program.h"
#include "core/job/program_env.h"

#include <limits.h>
#include <string.h>

/* ---- describing ---------------------------------------------------------- */

/* Finds the file of "python3 -m a.b", unless that module is installed. */
static int64_t
hash_module(const char *dir, const char *module)
{
    static const char *const ends[] = {".py", "/__main__.py"};
    int64_t hash = 0;

    for (size_t i = 0; hash == 0 && i < ARRAY_LEN(ends); i++) {
        char path[PATH_MAX];

        if (!str_printf(path, sizeof path, "%s%s", module, ends[i]))
            break;
        for (size_t k = 0; module[k]; k++)
            if (path[k] == '.')
                path[k] = '/';
        hash = program_env_hash_for_hosts(dir, path);
    }
    return hash;
}

/* The length of "--data=" in "--data=PATH"; 0 for a word without a name. */
static size_t
measure_name(const char *word)
{
    const char *equals = strchr(word, '=');

    return equals ? (size_t)(equals - word) + 1 : 0;
}

static struct command_word
describe_word(const char *text, bool is_module, const char *dir)
{
    struct command_word w = {.text = text};

    w.hash = is_module
                 ? hash_module(dir, text)
                 : program_env_hash_for_hosts(dir, text + measure_name(text));
    w.is_script = w.hash && (is_module || program_is_script(text));
    return w;
}

int
command_init(struct command *c, const char *const *argv, const char *dir,
             struct err *err)
{
    bool has_script = false;
    size_t n = 1;

    while (argv[n])
        n++;
    *c = (struct command){.word = mem_alloc(n, sizeof *c->word)};
    if (!c->word)
        return err_nomem(err);
    for (; c->n < n; c->n++) {
        c->word[c->n] = describe_word(
            argv[c->n], c->n > 0 && !strcmp(argv[c->n - 1], "-m"), dir);
        has_script |= c->word[c->n].is_script;
    }
    /* The first word is a script without a suffix, such as ./train, or a
     * launcher that each machine has its own of. */
    if (!has_script && !strncmp(argv[0], "./", 2))
        c->word->is_script = c->word->hash != 0;
    if (!c->word->is_script)
        c->word->hash = 0;
    return 0;
}

void
command_release(struct command *c)
{
    mem_free(c->word);
    json_doc_release(&c->doc);
    *c = (struct command){0};
}

int
command_dump(const struct command *c, struct buf *to, struct err *err)
{
    json_t *list = json_array();
    int r = 0;

    for (const struct command_word *w = c->word; w < c->word + c->n; w++)
        r |= json_array_append_new(list, json_pack("{s:o, s:I, s:b}", "word",
                                                   json_text(w->text), "hash",
                                                   (json_int_t)w->hash,
                                                   "script", w->is_script));
    r = r == 0 ? json_dump(list, 0, to, err) : err_nomem(err);
    json_decref(list);
    return r;
}

int
command_parse(struct command *c, const char *text, size_t n_bytes,
              struct err *err)
{
    struct jcur list;
    size_t n = 0;

    *c = (struct command){0};
    if (json_doc_parse(&c->doc, "SCRIPT", text, n_bytes, err) != 0)
        return -1;
    list = jcur_root(&c->doc);
    if (jcur_array(&list, 1, &n, err) != 0)
        return -1;
    c->word = mem_alloc(n, sizeof *c->word);
    if (!c->word)
        return err_nomem(err);
    for (; c->n < n; c->n++) {
        struct command_word *w = &c->word[c->n];
        struct jcur at = jcur_at(&list, c->n);
        struct jcur word = jcur_key(&at, "word");

        /* jcur_str would refuse an empty argument. */
        w->text = json_string_value(word.v);
        if (!w->text)
            return jcur_fail(&word, err, "expected a string");
        if (jcur_int(&at, "hash", 0, INT64_MAX, &w->hash, err) != 0 ||
            jcur_bool_or(&at, "script", &w->is_script, err) != 0)
            return -1;
    }
    return 0;
}

/* ---- comparing ----------------------------------------------------------- */

/* A module, and a script without a suffix, are taken to be Python. */
static const char *
get_language(const struct command_word *script)
{
    return program_is_script(script->text) ? strrchr(script->text, '.') : ".py";
}

/* Finds a script of `c` in a language that `known` has a script in.  Any other
 * may be a wrapper, which prepares its machine and starts the run's script. */
static const struct command_word *
find_rival(const struct command *c, const struct command *known)
{
    for (const struct command_word *k = known->word; k < known->word + known->n;
         k++)
        for (size_t i = 0; k->is_script && i < c->n; i++)
            if (c->word[i].is_script &&
                !strcmp(get_language(&c->word[i]), get_language(k)))
                return &c->word[i];
    return NULL;
}

/* Finds the first script of `known` that `c` has, too, under any name. */
static bool
find_common_script(const struct command *c, const struct command *known,
                   size_t *own, size_t *other)
{
    for (size_t k = 0; k < known->n; k++)
        for (size_t i = 0; known->word[k].is_script && i < c->n; i++)
            if (c->word[i].hash == known->word[k].hash) {
                *own = i;
                *other = k;
                return true;
            }
    return false;
}

static const struct command_word *
find_word(const struct command *c, const char *text)
{
    for (const struct command_word *w = c->word; w < c->word + c->n; w++)
        if (!strcmp(w->text, text))
            return w;
    return NULL;
}

const struct command_word *
command_find_other_file(const struct command *c, const struct command *known,
                        size_t *i)
{
    while (*i < known->n) {
        const struct command_word *k = &known->word[(*i)++];
        const struct command_word *w = k->hash ? find_word(c, k->text) : NULL;

        if (w && w->hash != k->hash)
            return k;
    }
    return NULL;
}

static int
refuse(const struct command_word *w, struct err *err)
{
    char shown[STR_SHOWN];

    return err_set(err, ERR_CONFIG,
                   "its script %s is %s: copy the run's script to its machine",
                   str_show(shown, w->text),
                   w->hash ? "another one than the coordinator's" : "missing");
}

int
command_check_script(const struct command *c, const struct command *known,
                     struct err *err)
{
    const struct command_word *k, *rival = find_rival(c, known);
    size_t i = 0, own, other;

    while ((k = command_find_other_file(c, known, &i)))
        if (k->is_script)
            return refuse(find_word(c, k->text), err);
    if (rival && !find_common_script(c, known, &own, &other))
        return refuse(rival, err);
    return 0;
}

static void
quote_from(const struct command *c, size_t first, struct buf *to)
{
    for (size_t i = first; i < c->n; i++) {
        buf_adds(to, i > first ? " " : "");
        shell_add_word(to, c->word[i].text);
    }
}

static bool
is_path(const char *value)
{
    return *value == '/' || !strncmp(value, "~/", 2) ||
           !strncmp(value, "./", 2) || !strncmp(value, "../", 3);
}

/* Each machine has its own places for folders and for files of data.  The
 * comparison of the samples shows whether those hold the same. */
static bool
is_equal(const struct command_word *a, const struct command_word *b)
{
    size_t n = measure_name(a->text);

    if (!strcmp(a->text, b->text))
        return true;
    if (a->hash || b->hash)
        return a->hash == b->hash;
    return n == measure_name(b->text) && !strncmp(a->text, b->text, n) &&
           (is_path(a->text + n) || is_path(b->text + n));
}

bool
command_has_other_arguments(const struct command *c,
                            const struct command *known, struct buf *own,
                            struct buf *other)
{
    size_t i = 0, k = 0;

    (void)find_common_script(c, known, &i, &k);
    do
        i++, k++;
    while (i < c->n && k < known->n && is_equal(&c->word[i], &known->word[k]));
    if (i == c->n && k == known->n)
        return false;
    /* An option belongs to the value that differs. */
    if (*c->word[i - 1].text == '-')
        i--, k--;
    quote_from(c, i, own);
    quote_from(known, k, other);
    return true;
}
