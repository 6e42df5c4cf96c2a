/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/script_seeds.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/str.h"
#include "core/job/job.h"
#include "net/wire/join.h"

#include <stdlib.h>
#include <string.h>

#define ASSIGNMENT JOIN_HASH_SEED "="

static int
load(struct script_seeds *s, const char *path, struct err *err)
{
    int64_t generators = 0, hashes = 0;
    struct json_doc doc;
    struct jcur root;
    int r;

    if (json_doc_load(&doc, path, err) != 0)
        return -1;
    root = jcur_root(&doc);
    r = jcur_int(&root, "generators", 0, UINT32_MAX, &generators, err);
    if (r == 0)
        r = jcur_int(&root, "hashes", 0, UINT32_MAX, &hashes, err);
    *s = (struct script_seeds){(uint32_t)generators, (uint32_t)hashes};
    json_doc_release(&doc);
    return r;
}

static int
store(const struct script_seeds *s, const char *path, struct err *err)
{
    char text[64];

    str_printf(text, sizeof text, "{\"generators\": %u, \"hashes\": %u}\n",
               s->generators, s->hashes);
    return fs_write(path, text, strlen(text), err);
}

static void
take_users_hash_seed(struct script_seeds *s, const struct program *p)
{
    const char *text = getenv(JOIN_HASH_SEED);
    uint64_t seed;

    for (size_t i = 0; p->env[i]; i++)
        if (strncmp(p->env[i], ASSIGNMENT, strlen(ASSIGNMENT)) == 0)
            text = p->env[i] + strlen(ASSIGNMENT);
    if (text && str_u64(text, &seed) && seed <= UINT32_MAX)
        s->hashes = (uint32_t)seed;
}

int
script_seeds_choose(struct script_seeds *s, const struct job *j,
                    const char *run, struct err *err)
{
    bool is_stored;
    char *path;
    int r;

    if (rng_secret(s, sizeof *s) != 0)
        return err_errno(err, "random numbers for the script");
    if (!program_shares_seeds(&j->program))
        return 0;
    path = fs_join(run, "seeds.json");
    if (!path)
        return err_nomem(err);
    is_stored = fs_exists(path);
    r = is_stored ? load(s, path, err) : 0;
    take_users_hash_seed(s, &j->program);
    if (!is_stored)
        r = store(s, path, err);
    mem_free(path);
    return r;
}
