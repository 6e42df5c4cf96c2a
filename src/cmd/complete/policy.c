/* SPDX-License-Identifier: Apache-2.0 */
/* Completes policies with options, "ssp:staleness=3", and lists of them. */
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "cmd/complete/complete.h"
#include "core/policy/lib.h"
#include "core/policy/spec.h"
#include "study/experiment/experiment.h"

#include <string.h>

/* ---- names --------------------------------------------------------------- */

static void
offer_name(struct completion *c, const char *name)
{
    struct policy_lib lib;
    struct err err = ERR_INIT;
    char *more = NULL;

    if (!complete_fits(c, name) || policy_lib_open(&lib, name, &err) != 0)
        return;
    complete_offer(c, name, lib.p.summary);
    if (!strcmp(c->value, name) && lib.p.n_options > 0)
        more = mem_printf("%s:", name);
    if (more)
        complete_offer(c, more, "the same with options");
    mem_free(more);
    policy_lib_close(&lib);
}

static void
offer_names(struct completion *c)
{
    struct err err = ERR_INIT;
    char **names;
    size_t n;

    c->files = ".so";
    if (installed_names(INSTALLED_POLICIES, &names, &n, &err) != 0)
        return;
    for (size_t i = 0; i < n; i++)
        offer_name(c, names[i]);
    fs_names_free(names, n);
}

/* ---- options ------------------------------------------------------------- */

/* Offers "staleness=". */
static void
offer_options(struct completion *c, const struct policy_lib *lib)
{
    for (size_t i = 0; i < lib->p.n_options; i++) {
        char *text = mem_printf("%s=", lib->options[i].name);

        if (text)
            complete_offer(c, text, lib->options[i].help);
        mem_free(text);
    }
}

/* Offers the words of an option, behind "objective=". */
static void
offer_words(struct completion *c, const struct policy_lib *lib)
{
    const char *name = c->value;
    size_t n = strcspn(name, "=");

    complete_behind(c, '=');
    for (size_t i = 0; i < lib->p.n_options; i++) {
        const struct ebsp_option *o = &lib->options[i];

        if (strlen(o->name) == n && !strncmp(o->name, name, n) &&
            o->type == EBSP_OPTION_WORD)
            complete_kind(c, o->words);
    }
}

/* Completes the options of a policy. The n bytes at `name` are its name or its
 * file. */
static void
offer_inside(struct completion *c, const char *name, size_t n)
{
    struct policy_lib lib;
    struct err err = ERR_INIT;
    char *spec = mem_printf("%.*s", (int)n, name);

    complete_behind(c, ',');
    if (spec && policy_lib_open(&lib, spec, &err) == 0) {
        if (strchr(c->value, '='))
            offer_words(c, &lib);
        else
            offer_options(c, &lib);
        policy_lib_close(&lib);
    }
    mem_free(spec);
}

void
complete_policy(struct completion *c)
{
    const char *spec = c->value, *options;
    size_t n = spec_split(spec, &options);

    if (!options) {
        offer_names(c);
        return;
    }
    c->value = options;
    offer_inside(c, spec, n);
}

/* ---- lists --------------------------------------------------------------- */

/* In "bsp,ssp:staleness=3,s" the last part may be a policy or an option of
 * ssp. */
void
complete_policies(struct completion *c)
{
    const char *last = strrchr(c->value, ',');

    for (const char *at = c->value; (at = strchr(at, ',')); at++)
        if (at != last && !experiment_is_option(at + 1))
            c->value = at + 1;
    if (last && !experiment_is_option(last + 1)) {
        if (memchr(c->value, ':', (size_t)(last - c->value)))
            complete_policy(c);
        c->value = last + 1;
    }
    complete_policy(c);
}
