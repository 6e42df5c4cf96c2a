/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/data_open.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "cmd/options/overrides.h"
#include "core/job/job.h"
#include "core/job/models/models.h"
#include "core/job/start.h"
#include "data/fetch/hub.h"
#include "data/sets/catalogue.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void
say(const char *text)
{
    char shown[STR_SHOWN];

    fprintf(stderr, "%s\n", str_show(shown, text));
}

/* Enter alone is a yes; the end of the input is none. */
static bool
is_wanted(const struct data_set *set, const char *why)
{
    char size[32], answer[16] = "n", shown[STR_SHOWN];

    fprintf(stderr, "%s\n%s: %s, licence: %s; fetch now? [Y/n] ",
            str_show(shown, why), set->name,
            str_bytes(size, (double)catalogue_bytes(set)), set->licence);
    if (!fgets(answer, sizeof answer, stdin))
        return false;
    return answer[0] == '\n' || answer[0] == 'y' || answer[0] == 'Y';
}

int
cmd_open_data(const struct job *j, struct dataset **data,
              struct augment_config *augment, struct err *err)
{
    const struct fetch_options o = fetch_defaults(say);
    struct err why = ERR_INIT;
    const struct data_set *set;

    if (job_open_data(j, NULL, data, augment, &why) == 0)
        return 0;
    set = isatty(STDIN_FILENO) && isatty(STDERR_FILENO) ? job_absent_data(j)
                                                        : NULL;
    if (!set || !is_wanted(set, why.text))
        return err_set(err, why.code, "%s", why.text);
    return fetch_set(set, &o, err) == 0
               ? job_open_data(j, NULL, data, augment, err)
               : -1;
}

/* `model` is "OWNER/NAME". */
static char *
fetch_folder(const char *model, struct err *err)
{
    const struct fetch_options o = fetch_defaults(say);
    char *folder = start_hub_folder(model, err);

    if (!folder || hub_fetch(model, folder, &o, err) == 0)
        return folder;
    err_wrap(err, "hf:%s", model);
    mem_free(folder);
    return NULL;
}

char *
cmd_fetch_folder(const char *name, struct err *err)
{
    return fetch_folder(strchr(name, ':') + 1, err);
}

int
cmd_fetch_model(const char *job, const struct overrides *set, struct err *err)
{
    char *model = start_find_hub_model(job, set->v, set->n);
    char *folder = model ? fetch_folder(model, err) : NULL;
    int r = model && !folder ? -1 : 0;

    mem_free(model);
    mem_free(folder);
    return r;
}

int
cmd_load_job(struct job *j, const char *name, const struct overrides *set,
             struct err *err)
{
    memset(j, 0, sizeof *j);
    return cmd_fetch_model(name, set, err) == 0
               ? job_load_named(j, name, set->v, set->n, err)
               : -1;
}

int
cmd_load_models(struct job *j, const char *const *names, size_t n,
                const struct overrides *set, struct err *err)
{
    memset(j, 0, sizeof *j);
    for (size_t i = 0; i < n; i++)
        if (cmd_fetch_model(names[i], set, err) != 0)
            return -1;
    return models_load(j, names, n, set->v, set->n, err);
}
