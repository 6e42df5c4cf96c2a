/* SPDX-License-Identifier: Apache-2.0 */
/* Offers values by the name that --help gives them, as in "--run-dir=DIR". */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/str.h"
#include "cmd/cmd.h"
#include "cmd/complete/complete.h"
#include "cmd/top/top.h"
#include "cmd/zipline/zipline.h"
#include "core/rundir/rundir.h"
#include "data/sets/catalogue.h"
#include "net/codec/codec.h"

#include <ctype.h>
#include <string.h>

/* ---- what comes with the program ----------------------------------------- */

static void
offer_installed(struct completion *c, enum installed what, const char *about)
{
    struct err err = ERR_INIT;
    char **names;
    size_t n;

    if (installed_names(what, &names, &n, &err) != 0)
        return;
    for (size_t i = 0; i < n; i++)
        complete_offer(c, names[i], about);
    fs_names_free(names, n);
}

static void
offer_jobs(struct completion *c)
{
    offer_installed(c, INSTALLED_JOBS, "installed job");
}

static void
offer_scenarios(struct completion *c)
{
    offer_installed(c, INSTALLED_SCENARIOS, "installed scenario");
}

static void
offer_subcommands(struct completion *c)
{
    for (const struct cmd_row *row = cmd_table; row->cmd; row++)
        if (!row->cmd->hidden)
            complete_offer(c, row->cmd->name, row->cmd->summary);
}

static void
offer_codecs(struct completion *c)
{
    for (size_t i = 0; codec_names[i]; i++)
        complete_offer(c, codec_names[i], NULL);
}

static void
offer_columns(struct completion *c)
{
    for (size_t i = 0; i < TOP_COLUMNS; i++)
        complete_offer(c, top_column_names[i], NULL);
}

static void
offer_algorithms(struct completion *c)
{
    for (const struct zipline_algorithm *a = zipline_algorithms; a->name; a++)
        complete_offer(c, a->name, NULL);
}

static void
offer_sets(struct completion *c)
{
    for (const struct data_set *s = catalogue; s->name; s++)
        complete_offer(c, s->name, s->about);
}

static void
offer_local(struct completion *c)
{
    complete_offer(c, "local", "this machine, without ssh");
}

/* ---- runs ---------------------------------------------------------------- */

/* Offers the runs in a folder, with `begin` in front of each name. */
static void
offer_runs_in(struct completion *c, const char *folder, const char *begin)
{
    struct err err = ERR_INIT;
    char **names = NULL;
    size_t n = 0;

    if (fs_list(folder, &names, &n, &err) != 0)
        return;
    for (size_t i = 0; i < n; i++) {
        char *text = mem_printf("%s%s", begin, names[i]);
        char *run = fs_join(folder, names[i]);

        if (text && run && complete_fits(c, text) &&
            rundir_check(run, &err) == 0)
            complete_offer(
                c, text, rundir_has_ended(run) ? "run that has ended" : "run");
        mem_free(text);
        mem_free(run);
    }
    fs_names_free(names, n);
}

/* Offers the runs of a folder, "runs/" or "~/x/". */
static void
offer_runs_behind(struct completion *c, const char *typed, size_t n)
{
    char *text = mem_printf("%.*s", (int)n, typed);
    char *folder = text ? fs_home(text) : NULL;

    c->value = typed + n;
    if (folder)
        offer_runs_in(c, folder, "");
    if (c->offers.len == 0)
        c->value = typed;
    mem_free(text);
    mem_free(folder);
}

/* When no run fits, the shell offers folders, which may contain some. */
static void
offer_runs(struct completion *c)
{
    const char *slash = strrchr(c->value, '/');

    if (slash) {
        offer_runs_behind(c, c->value, (size_t)(slash - c->value) + 1);
    } else {
        offer_runs_in(c, ".", "");
        offer_runs_in(c, "runs", "runs/");
    }
    if (c->offers.len > 0)
        c->files = ".";
}

/* ---- kinds --------------------------------------------------------------- */

static const struct kind {
    const char *name, *files; /* as in struct completion */
    void (*offer)(struct completion *c);
} kinds[] = {
    {"ALGORITHM", NULL, offer_algorithms},
    {"BENCH", "/", NULL},
    {"CODEC", NULL, offer_codecs},
    {"COLUMN", NULL, offer_columns},
    {"DATA", "*", offer_jobs},
    {"DIR", "/", NULL},
    {"FILE", "*", NULL},
    {"FILE.csv|-", ".csv", NULL},
    {"FILE|HOST[:N],...", "*", offer_local},
    {"JOB", ".json", offer_jobs},
    {"JOB_OR_CHECKPOINT", "*", offer_jobs},
    {"KEY.PATH=VALUE", NULL, complete_set},
    {"NAME|FILE.so[:OPTION=VALUE,...]", NULL, complete_policy},
    {"RUN", "/", offer_runs},
    {"RUN_OR_MODEL", "*", offer_runs},
    {"SCENARIO", ".json", offer_scenarios},
    {"SET", NULL, offer_sets},
    {"SET|URL", NULL, offer_sets},
    {"SPEC", NULL, complete_policy},
    {"SPEC,SPEC...", NULL, complete_policies},
    {"SUB", NULL, offer_subcommands},
};

/* Offers the values in "off|quick|full", n bytes. */
static void
offer_words(struct completion *c, const char *words, size_t n)
{
    for (size_t at = 0, len; at < n; at += len + 1) {
        char *word;

        len = strcspn(words + at, "|,");
        word = mem_printf("%.*s", (int)len, words + at);
        if (word)
            complete_offer(c, word, NULL);
        mem_free(word);
    }
}

static const struct kind *
find_kind(const char *name, size_t n)
{
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (strlen(kinds[i].name) == n && !strncmp(kinds[i].name, name, n))
            return &kinds[i];
    return NULL;
}

void
complete_kind(struct completion *c, const char *name)
{
    static const char list[] = ",...";
    size_t n = strlen(name), tail = sizeof list - 1;
    const struct kind *k = find_kind(name, n);

    if (!k && n > tail && !strcmp(name + n - tail, list)) {
        complete_behind(c, ',');
        n -= tail;
        k = find_kind(name, n);
    }
    if (!k && !isupper((unsigned char)*name)) {
        offer_words(c, name, n);
        return;
    }
    if (!k || (!k->offer && c->offers.len > 0)) /* has offers already */
        return;
    c->files = k->files;
    if (k->offer)
        k->offer(c);
}
