/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/find.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/str.h"
#include "core/policy/lib.h"

#include <string.h>

int
policy_lib_list(char ***paths, size_t *n, struct err *err)
{
    return installed_list(INSTALLED_POLICIES, paths, n, err);
}

/* Sets "no policy "sspp", did you mean "ssp"?  (policies: asp, ...)". */
static void
report_unknown(const char *name, struct err *err)
{
    char **names, known[HINT_CAP];
    size_t n;

    if (installed_names(INSTALLED_POLICIES, &names, &n, err) != 0)
        return;
    err_set(err, ERR_USAGE, "no policy \"%.100s\"%s", name,
            hint(known, name, "policies", (const char *const *)names));
    fs_names_free(names, n);
}

char *
find_plugin(const char *name, size_t n, struct err *err)
{
    char *text = mem_printf("%.*s", (int)n, name), *path = NULL;

    if (!text) {
        err_nomem(err);
        return NULL;
    }
    if (installed_find(INSTALLED_POLICIES, text, &path, err) == 0 && !path)
        report_unknown(text, err);
    mem_free(text);
    return path;
}

const char *
find_meant(const char *file, char to[FIND_MEANT_CAP])
{
    const char *slash = strrchr(file, '/'), *base = slash ? slash + 1 : file;
    char stem[FIND_MEANT_CAP], **names;
    const char *near;
    size_t n;

    to[0] = '\0';
    if (fs_exists(file) ||
        !str_printf(stem, sizeof stem, "%.*s", (int)strcspn(base, "."), base) ||
        installed_names(INSTALLED_POLICIES, &names, &n, NULL) != 0)
        return to;
    near = hint_find(stem, (const char *const *)names);
    if (near)
        (void)str_printf(to, FIND_MEANT_CAP, ", did you mean \"%s\"?", near);
    fs_names_free(names, n);
    return to;
}
