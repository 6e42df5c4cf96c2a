/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp complete: lists what may stand at the cursor.  The scripts in
 * completions/ call it; cmd/README.md describes the output.  It comes from the
 * tables of options and their usage lines.
 * Errors are not printed: they would appear in the line that the user is
 * typing. */
#include "cmd/complete/complete.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/options/words.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define MAX_OFFERS  ((size_t)1 << 20)
#define MAX_SECONDS 5 /* limit for a folder or a plugin that hangs */

/* ---- offers -------------------------------------------------------------- */

bool
complete_fits(const struct completion *c, const char *text)
{
    return strncmp(text, c->value, strlen(c->value)) == 0;
}

/* True if `text` has been offered already. */
static bool
is_there(const struct buf *offers, const char *text)
{
    size_t n = strlen(text);

    for (const char *line = offers->len > 0 ? offers->data : NULL; line;
         line = strchr(line, '\n')) {
        line += *line == '\n';
        if (!strncmp(line, text, n) && line[n] == '\t')
            return true;
    }
    return false;
}

void
complete_offer(struct completion *c, const char *text, const char *about)
{
    char shown[STR_SHOWN];

    if (!complete_fits(c, text) || is_there(&c->offers, text) ||
        strcmp(str_show(shown, text), text) != 0)
        return;
    buf_addf(&c->offers, "%s\t", text);
    buf_addf(&c->offers, "%s\n", about ? str_show(shown, about) : "");
}

void
complete_behind(struct completion *c, char separator)
{
    const char *last = strrchr(c->value, separator);

    if (last)
        c->value = last + 1;
}

/* ---- options ------------------------------------------------------------- */

static void
offer_option(struct completion *c, const struct word_option *o)
{
    char *text;

    if (o->name->name) {
        text = mem_printf("--%s%s", o->name->name, o->real->arg ? "=" : "");
        if (text)
            complete_offer(c, text, o->real->doc);
        mem_free(text);
    }
    if (!c->value[1] && isgraph(o->name->key)) { /* only "-" is typed */
        text = mem_printf("-%c", o->name->key);
        if (text)
            complete_offer(c, text, o->real->doc);
        mem_free(text);
    }
}

static void
offer_options(struct completion *c, const struct word_table *t)
{
    for (size_t i = 0; i < t->n; i++) {
        const struct argp_option *o = t->v[i].name;
        bool is_first =
            !o->name ||
            word_table_long(t, o->name, strlen(o->name)) == &t->v[i];

        if (is_first && !(o->flags & OPTION_HIDDEN))
            offer_option(c, &t->v[i]);
    }
}

/* ---- the command line ---------------------------------------------------- */

/* argv[0] is the subcommand, the last element the word at the cursor. */
static void
complete_words(struct completion *c, const struct word_table *t,
               const char *usage, int argc, char **argv)
{
    struct words words = WORDS_INIT(t, argc, argv);
    const char **before = mem_alloc((size_t)argc, sizeof *before);
    struct word w = {0};
    size_t n = 0;

    if (!before)
        return;
    while (words_next(&words, &w) && w.at < argc - 1 && w.value_at < argc - 1)
        if (!w.name)
            before[n++] = argv[w.at];
    if (words.are_arguments && usage && strstr(usage, "-- COMMAND")) {
        c->files = "*";
    } else if (w.name && w.value_at == argc - 1) {
        c->value += w.value_begin;
        if (w.option && w.option->real->arg)
            complete_kind(c, w.option->real->arg);
    } else if (!w.value_at || (*c->word == '-' && !words.are_arguments)) {
        offer_options(c, t);
    } else if (usage) {
        complete_argument(c, usage, before, n);
    }
    mem_free(before);
}

/* Index of the first "--" before the cursor; 0: none. */
static int
find_dashes(int argc, char **argv)
{
    for (int i = 1; i < argc - 1; i++)
        if (!strcmp(argv[i], "--"))
            return i;
    return 0;
}

/* Completes the words of the subcommand c, whose name is argv[0]. */
static void
complete_command(struct completion *to, const struct cmd *c, int argc,
                 char **argv)
{
    static const struct argp none = {.args_doc = NULL};
    const char *usage = c->argp ? c->argp->args_doc : c->args;
    int dashes = c->inner ? find_dashes(argc, argv) : 0;
    struct word_table table;

    for (size_t i = 0; c->parts && c->parts[i]; i++) {
        if (argc == 2)
            complete_offer(to, c->parts[i]->name, c->parts[i]->summary);
        else if (!strcmp(argv[1], c->parts[i]->name)) {
            complete_command(to, c->parts[i], argc - 1, argv + 1);
            return;
        }
    }
    if (dashes > 0) {
        word_table_init(&table, c->inner->argp);
        complete_words(to, &table, NULL, argc - dashes, argv + dashes);
        return;
    }
    word_table_init(&table, c->argp ? c->argp : &none);
    if (c->inner)
        word_table_add(&table, c->inner->argp);
    complete_words(to, &table, usage, argc, argv);
}

/* Completes a whole command line; argv[0] is the program. */
static void
complete(struct completion *to, int argc, char **argv)
{
    static const struct cmd program = {.args = "SUB"};
    const struct cmd *c = argc > 2 ? cmd_find(argv[1]) : &program;

    to->word = to->value = argv[argc - 1];
    if (c == &program)
        complete_command(to, c, argc, argv);
    else if (c)
        complete_command(to, c, argc - 1, argv + 1);
}

/* ---- the output ---------------------------------------------------------- */

/* Prints the offers. `head` is the number of bytes of the word that the shell
 * keeps. */
static void
print(const struct completion *c, size_t head)
{
    printf("%s\n%.*s\n%s\n%.*s\n%s", c->files ? c->files : "-",
           (int)(c->value - c->word), c->word, c->value, (int)head, c->word,
           c->offers.len > 0 && !c->offers.bad ? c->offers.data : "");
}

static void
answer(int argc, char **argv, size_t head)
{
    struct completion c = {.offers = BUF_INIT(MAX_OFFERS)};

    if (argc > 1 && !strchr(argv[argc - 1], '\n')) { /* the output has lines */
        complete(&c, argc, argv);
        print(&c, head);
    }
    buf_release(&c.offers);
}

/* ebsp complete words WORD...: a whole command line, the last word at the
 * cursor.
 * ebsp complete line LINE TEXT: from bash, see line.c. */
static int
run(int argc, char **argv, struct err *err)
{
    struct complete_line line;

    (void)err;
    alarm(MAX_SECONDS);
    if (argc > 3 && !strcmp(argv[1], "words"))
        answer(argc - 2, argv + 2, 0);
    if (argc == 4 && !strcmp(argv[1], "line") &&
        complete_line_read(&line, argv[2], argv[3])) {
        answer((int)line.n, line.word, line.head);
        complete_line_release(&line);
    }
    return 0;
}

const struct cmd cmd_complete = {
    .name = "complete",
    .args = "",
    .summary = "tell a shell what may stand at the cursor",
    .hidden = 1,
    .run = run,
};
