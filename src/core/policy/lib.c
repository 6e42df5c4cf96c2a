/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/lib.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/policy/description.h"
#include "core/policy/find.h"
#include "core/policy/spec.h"

#include <dlfcn.h>
#include <string.h>

#define ENTRY "ebsp_policy_entry"

static int
load(struct policy_lib *lib, struct err *err)
{
    ebsp_policy_entry_fn *entry;
    char meant[FIND_MEANT_CAP];
    void *symbol;

    /* NOW: reports a missing symbol here and not during a run.  LOCAL: keeps
     * the symbols of plugins apart. */
    lib->dl = dlopen(lib->path, RTLD_NOW | RTLD_LOCAL);
    if (!lib->dl)
        return err_set(err, ERR_POLICY, "cannot load plugin: %s%s", dlerror(),
                       find_meant(lib->path, meant));
    symbol = dlsym(lib->dl, ENTRY);
    if (!symbol)
        return err_set(err, ERR_POLICY,
                       "plugin \"%s\": not an ebsp policy: no symbol " ENTRY,
                       lib->path);
    memcpy(&entry, &symbol, sizeof entry); /* ISO C lacks this cast */
    if (description_take(lib, entry(), err) != 0)
        return err_wrap(err, "plugin \"%s\"", lib->path);
    return 0;
}

static char *
get_file(const char *spec, size_t n, struct err *err)
{
    /* dlopen looks for a name without '/' among installed libraries. */
    char *name =
        mem_printf("%s%.*s", memchr(spec, '/', n) ? "" : "./", (int)n, spec);
    char *path = name ? fs_home(name) : NULL;

    mem_free(name);
    if (!path)
        err_nomem(err);
    return path;
}

bool
policy_lib_is_path(const char *spec)
{
    return spec_is_path(spec);
}

int
policy_lib_open(struct policy_lib *lib, const char *spec, struct err *err)
{
    const char *options;
    size_t n = spec_split(spec, &options);
    bool is_path = spec_is_path(spec);

    *lib = (struct policy_lib){0};
    if (n == 0 || n > 4096)
        return err_set(err, ERR_USAGE,
                       "policy \"%.100s\", expected NAME[:option=value,...]",
                       spec);
    if (is_path) {
        lib->path = get_file(spec, n, err);
    } else {
        lib->path = find_plugin(spec, n, err);
    }
    if (!lib->path || load(lib, err) != 0)
        goto fail;
    if (!is_path &&
        (strlen(lib->p.name) != n || strncmp(lib->p.name, spec, n))) {
        err_set(err, ERR_POLICY, "plugin \"%s\": calls itself \"%s\"",
                lib->path, lib->p.name);
        goto fail;
    }
    if (spec_apply(lib, options, err) == 0)
        return 0;
fail:
    policy_lib_close(lib);
    return -1;
}

void
policy_lib_close(struct policy_lib *lib)
{
    spec_release(lib);
    mem_free(lib->options);
    mem_free(lib->path);
    if (lib->dl)
        dlclose(lib->dl);
    *lib = (struct policy_lib){0};
}
