/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/data_open.h"

#include "base/err.h"
#include "base/str.h"
#include "core/job/job.h"
#include "data/fetch/fetch.h"
#include "data/sets/catalogue.h"
#include "data/sets/dataset.h"

#include <stdio.h>
#include <unistd.h>

void
cmd_tell_fetch(const char *text)
{
    char shown[STR_SHOWN];

    fprintf(stderr, "%s\n", str_show(shown, text));
}

void
cmd_warn_of_data(const char *command, const struct dataset *d)
{
    const char *text;

    for (size_t i = 0; (text = dataset_get_warning(d, i)); i++)
        fprintf(stderr, "ebsp %s: warning: %s\n", command, text);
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
    const struct fetch_options o = fetch_defaults(cmd_tell_fetch);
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
