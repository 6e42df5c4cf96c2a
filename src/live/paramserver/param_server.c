/* SPDX-License-Identifier: Apache-2.0 */
#include "live/paramserver/param_server.h"

#include "base/clock.h"
#include "base/mem.h"
#include "live/paramserver/param_server_impl.h"

#include <string.h>

/* A silent coordinator may come back, and the parameters are only here. */
static int64_t
on_beat(void *ctx, int64_t now_ns)
{
    (void)now_ns;
    clients_beat(ctx);
    return JOIN_ABSENCE_S * NS_PER_S;
}

static void
on_end(void *ctx)
{
    clients_close(ctx);
}

int
param_server_run(const struct join *j, struct err *err)
{
    static const struct uplink_handlers h = {
        .frames = &param_server_control, .on_beat = on_beat, .on_end = on_end};
    struct param_server *s = mem_alloc(1, sizeof *s);
    int r = -1;

    if (!s)
        return err_nomem(err);
    if (job_parse_any(&s->job, "job.json", j->job_dir, j->job, strlen(j->job),
                      err) == 0 &&
        uplink_open(&s->up, j, &h, s, err) == 0) {
        r = uplink_run(&s->up, err);
        uplink_release(&s->up);
    }
    if (s->role)
        s->role->release(s);
    clients_release(s);
    job_release(&s->job);
    mem_free(s);
    return r;
}
