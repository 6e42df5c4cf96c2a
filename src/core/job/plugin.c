/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/plugin.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/policy/lib.h"
#include "core/policy/spec.h"

#include <stdlib.h>
#include <string.h>

/* Looks for the plugin's file in the current folder and that of the job.
 * Memory of realpath; NULL: in neither. */
static char *
find_plugin(const struct job *j, const char *name)
{
    char *here = fs_home(name), *beside = fs_join(j->dir, name);
    char *full = here ? realpath(here, NULL) : NULL;

    if (!full && beside)
        full = realpath(beside, NULL);
    mem_free(here);
    mem_free(beside);
    return full;
}

/* Keeps a relative path where the folder is not UTF-8, which JSON requires. */
static int
replace_policy(struct job *j, const char *file, const char *options,
               struct err *err)
{
    char *spec = mem_printf("%s%s", file, options);
    json_t *v = spec ? json_string(spec) : NULL;

    if (!spec)
        return err_nomem(err);
    mem_free(spec);
    if (v && json_object_set_new(j->doc.root, "policy", v) != 0)
        return err_nomem(err);
    if (v)
        j->policy = json_string_value(v);
    return 0;
}

int
job_find_policy(struct job *j, struct err *err)
{
    const char *options;
    size_t n = spec_split(j->policy, &options);
    char *name, *full;
    int r = 0;

    if (!spec_is_path(j->policy) || *j->policy == '/')
        return 0;
    name = mem_printf("%.*s", (int)n, j->policy);
    if (!name)
        return err_nomem(err);
    full = find_plugin(j, name);
    if (full)
        r = replace_policy(j, full, j->policy + n, err);
    mem_free(name);
    free(full);
    return r;
}

/* A program runs in lockstep if the policy can divide its mini-batches. */
static int
choose_way(struct job *j, struct policy_lib *lib, struct err *err)
{
    if (!job_is_program(j) ||
        program_set_lockstep(j, lib->p.offers & EBSP_OFFERS_SHARES, err) == 0)
        return 0;
    policy_lib_close(lib);
    return -1;
}

int
job_open_policy(struct job *j, struct policy_lib *lib, struct err *err)
{
    struct jcur root = jcur_root(&j->doc), at = jcur_key(&root, "policy");
    struct err why = ERR_INIT;

    if (policy_lib_open(lib, j->policy, &why) == 0)
        return choose_way(j, lib, err);
    if (why.code == ERR_USAGE && !json_doc_origin(&j->doc, "policy"))
        return jcur_fail(&at, err, "%s", why.text);
    return err_set(err, why.code, "%s", why.text);
}
