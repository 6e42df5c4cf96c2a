/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/run_address.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"

#include <stdlib.h>
#include <unistd.h>

#define NAME      "coordinator.json"
#define MAX_BYTES 4096

static void
copy_env(char *to, size_t cap, const char *name)
{
    const char *v = getenv(name);

    if (!v || !str_printf(to, cap, "%s", v))
        *to = '\0';
}

void
run_address_get_own(struct run_address *c)
{
    *c = (struct run_address){{0}, {0}, {0}};
    if (gethostname(c->host, sizeof c->host - 1) != 0)
        c->host[0] = '\0';
    copy_env(c->slurm_job, sizeof c->slurm_job, "SLURM_JOB_ID");
    if (*c->slurm_job)
        copy_env(c->slurm_node, sizeof c->slurm_node, "SLURMD_NODENAME");
}

int
run_address_write(const char *run, const struct run_address *c, struct err *err)
{
    struct buf text = BUF_INIT(MAX_BYTES);
    char *path = fs_join(run, NAME);
    json_t *v = json_pack("{s:o, s:I}", "host", json_text(c->host), "pid",
                          (json_int_t)getpid());
    int r = -1;

    if (v && *c->slurm_job)
        (void)json_object_set_new(v, "slurm_job", json_text(c->slurm_job));
    if (v && *c->slurm_node)
        (void)json_object_set_new(v, "slurm_node", json_text(c->slurm_node));
    if (!path || !v)
        err_nomem(err);
    else if (json_dump(v, 0, &text, err) == 0)
        r = fs_write(path, text.data, text.len, err);
    json_decref(v);
    buf_release(&text);
    mem_free(path);
    return r;
}

static void
copy(char *to, size_t cap, const json_t *root, const char *key)
{
    const char *v = json_string_value(json_object_get(root, key));

    if (!v || !str_printf(to, cap, "%s", v))
        *to = '\0';
}

bool
run_address_read(const char *run, struct run_address *c)
{
    struct buf text = BUF_INIT(MAX_BYTES);
    char *path = fs_join(run, NAME);
    struct json_doc doc = {0};
    bool ok = path && fs_read_regular(path, &text, NULL) == 0 &&
              json_doc_parse(&doc, NAME, text.data, text.len, NULL) == 0;

    if (ok) {
        copy(c->host, sizeof c->host, doc.root, "host");
        copy(c->slurm_job, sizeof c->slurm_job, doc.root, "slurm_job");
        copy(c->slurm_node, sizeof c->slurm_node, doc.root, "slurm_node");
    }
    json_doc_release(&doc);
    buf_release(&text);
    mem_free(path);
    return ok;
}
