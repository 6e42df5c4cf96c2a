/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/options/words.h"

#include "base/err.h"
#include "base/hint.h"
#include "base/str.h"
#include "base/synonym.h"
#include "core/job/keys.h"

#include <ctype.h>
#include <string.h>

#define MAX_OPTION 40 /* characters of an option in a message */

/* argp adds the first four itself, cmd_parse the last one. */
const struct argp_option words_common[] = {
    {"help", '?', NULL, 0, "print this list", -1},
    {"usage", 0x10001, NULL, 0, "print a short form of it", -1},
    {"version", 'V', NULL, 0, "print the version", -1},
    {NULL, 'h', NULL, OPTION_HIDDEN, NULL, -1},
    {NULL, 0, NULL, 0, NULL, 0},
};

/* ---- the options --------------------------------------------------------- */

static void
add_options(struct word_table *t, const struct argp_option *o)
{
    const struct argp_option *real = o;

    for (; o && (o->name || o->key || o->doc); o++) {
        if (!(o->flags & OPTION_ALIAS))
            real = o;
        if ((o->name || o->key) && t->n < WORDS_MAX_OPTIONS)
            t->v[t->n++] = (struct word_option){o, real};
    }
}

void
word_table_add(struct word_table *t, const struct argp *argp)
{
    add_options(t, argp->options);
    for (const struct argp_child *c = argp->children; c && c->argp; c++)
        word_table_add(t, c->argp);
}

void
word_table_init(struct word_table *t, const struct argp *argp)
{
    t->n = 0;
    word_table_add(t, argp);
    add_options(t, words_common);
}

const struct word_option *
word_table_long(const struct word_table *t, const char *word, size_t len)
{
    const struct word_option *begins = NULL;

    for (size_t i = 0; i < t->n; i++) {
        const char *name = t->v[i].name->name;

        if (!name || strncmp(name, word, len) != 0)
            continue;
        if (strlen(name) == len)
            return &t->v[i];
        if (!begins)
            begins = &t->v[i];
    }
    return begins;
}

const struct word_option *
word_table_short(const struct word_table *t, int key)
{
    for (size_t i = 0; isgraph(key) && i < t->n; i++)
        if (t->v[i].name->key == key)
            return &t->v[i];
    return NULL;
}

/* ---- the words ----------------------------------------------------------- */

static bool
takes_value(const struct word_option *o)
{
    return o && o->real->arg && !(o->real->flags & OPTION_ARG_OPTIONAL);
}

/* Takes the next word of the command line as the value, if there is one. */
static void
take_next(struct words *w, struct word *word)
{
    if (w->next < w->argc) {
        word->value_at = w->next++;
        word->value_begin = 0;
    }
}

/* "--name" or "--name=value" */
static void
read_long(struct words *w, struct word *word)
{
    const char *text = w->argv[w->next++];

    word->name = text + 2;
    word->name_len = strcspn(word->name, "=");
    word->option = word_table_long(w->table, word->name, word->name_len);
    if (word->name[word->name_len]) {
        word->value_at = word->at;
        word->value_begin = 2 + word->name_len + 1;
    } else if (takes_value(word->option)) {
        take_next(w, word);
    }
}

/* "-n4", "-n 4", "-qv": reads one letter per call. */
static void
read_short(struct words *w, struct word *word)
{
    const char *text = w->argv[w->next];
    size_t i = w->in_group ? w->in_group : 1;
    bool is_last = !text[i + 1];

    word->is_short = true;
    word->name = text + i;
    word->name_len = 1;
    word->option = word_table_short(w->table, (unsigned char)text[i]);
    w->in_group = i + 1;
    if (is_last || takes_value(word->option)) {
        w->in_group = 0;
        w->next++;
    }
    if (!takes_value(word->option))
        return;
    if (is_last) {
        take_next(w, word);
    } else {
        word->value_at = word->at;
        word->value_begin = i + 1;
    }
}

bool
words_next(struct words *w, struct word *word)
{
    const char *text;

    if (w->next >= w->argc)
        return false;
    *word = (struct word){.at = w->next};
    text = w->argv[w->next];
    if (!w->are_arguments && !w->in_group && !strcmp(text, "--")) {
        w->are_arguments = true;
        w->next++;
        return words_next(w, word);
    }
    if (w->are_arguments || text[0] != '-' || !text[1]) {
        word->value_at = w->next++;
    } else if (text[1] == '-') {
        read_long(w, word);
    } else {
        read_short(w, word);
    }
    return true;
}

/* ---- errors -------------------------------------------------------------- */

/* True for "-epochs 3", where --epochs was meant: getopt takes it as a group
 * of letters, -e with -p and so on. */
static bool
lacks_dash(const struct word_table *t, const struct word *w, const char *text)
{
    const struct word_option *o =
        word_table_long(t, text + 1, strlen(text + 1));

    return w->is_short && w->name == text + 1 && o &&
           !strcmp(o->name->name, text + 1);
}

/* Finds the key of a job for a short name: "lr" is optimizer.lr, "optimizer"
 * is optimizer.type.  NULL: none. */
static const char *
find_key(const char *word)
{
    const char *found = NULL;

    for (const char *const *p = job_keys_get_places(); *p; p++) {
        const char *dot = strrchr(*p, '.'), *name = dot ? dot + 1 : *p;
        char parent[MAX_OPTION];

        /* Every command that uses hosts has --hosts. */
        if (job_key_is_object(*p) || !strcmp(*p, "hosts"))
            continue;
        if (dot && !strcmp(name, "type") &&
            str_printf(parent, sizeof parent, "%.*s", (int)(dot - *p), *p))
            name = parent;
        if (synonym_means(word, name) && (!found || !dot))
            found = *p;
    }
    return found;
}

/* False if the help of the option begins with an action, as "show: ..." does,
 * and the command line does not name that action. */
static bool
applies(const struct words *words, const struct argp_option *o)
{
    size_t n = o->doc ? strcspn(o->doc, ": ") : 0;

    if (n == 0 || o->doc[n] != ':')
        return true;
    for (int i = 1; i < words->argc; i++)
        if (strlen(words->argv[i]) == n && !strncmp(words->argv[i], o->doc, n))
            return true;
    return false;
}

/* The key of a job that `word` means, if --set is available, or NULL. */
static const char *
find_setting(const struct words *words, const char *word)
{
    const struct word_option *set = word_table_long(words->table, "set", 3);

    return set && !strcmp(set->name->name, "set") && applies(words, set->real)
               ? find_key(word)
               : NULL;
}

static bool
is_among(const char *word, size_t n, const char *words)
{
    for (; words; words = strchr(words, '|')) {
        words += *words == '|';
        if (strcspn(words, "|") == n && !strncmp(words, word, n))
            return true;
    }
    return false;
}

/* Refuses "--lr 0.1": it is short for --lr-scaling, which has no value 0.1,
 * and optimizer.lr was meant. */
static int
check_short_form(const struct words *words, const struct word *w,
                 struct err *err)
{
    const struct argp_option *o = w->option->real;
    const char *value =
        w->value_at ? words->argv[w->value_at] + w->value_begin : NULL;
    const char *key;
    char word[MAX_OPTION];

    if (w->is_short || !value || !o->arg || !strchr(o->arg, '|') ||
        strlen(w->option->name->name) == w->name_len ||
        is_among(value, strlen(value), o->arg) ||
        !str_printf(word, sizeof word, "%.*s", (int)w->name_len, w->name))
        return 0;
    key = find_setting(words, word);
    if (!key)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "--%s is short for --%s=%s, did you mean \"--set %s=%s\"?",
                   word, w->option->name->name, o->arg, key, value);
}

/* Sets the error for an unknown option; suggests a key of the job or the
 * nearest long option. */
static void
refuse(const struct words *words, const char *word, struct err *err)
{
    const struct word_table *t = words->table;
    char dashed[WORDS_MAX_OPTIONS][MAX_OPTION], known[HINT_CAP];
    const char *names[WORDS_MAX_OPTIONS + 1] = {NULL}, *near, *key;
    size_t n = 0;

    for (size_t i = 0; i < t->n; i++) {
        const struct argp_option *o = t->v[i].name;

        if (!o->name || (o->flags & OPTION_HIDDEN))
            continue;
        (void)str_printf(dashed[n], MAX_OPTION, "--%s", o->name);
        names[n] = dashed[n];
        n++;
    }
    near = hint_find(word, names);
    key = near && synonym_means(word, near) ? NULL : find_setting(words, word);
    if (key)
        err_set(err, ERR_USAGE,
                "unknown option \"%s\", did you mean \"--set %s=VALUE\"?", word,
                key);
    else
        err_set(err, ERR_USAGE, "unknown option \"%s\"%s", word,
                hint(known, word, "options", names));
}

int
words_check(const struct words *words, const struct word *w, struct err *err)
{
    const char *text = words->argv[w->at];
    char word[MAX_OPTION];

    if (!w->name)
        return 0;
    if (lacks_dash(words->table, w, text))
        return err_set(err, ERR_USAGE,
                       "unknown option \"%s\", did you mean \"-%s\"?", text,
                       text);
    if (w->option)
        return check_short_form(words, w, err);
    (void)str_printf(word, sizeof word, "%s%.*s", w->is_short ? "-" : "--",
                     (int)w->name_len, w->name);
    refuse(words, word, err);
    return -1;
}
