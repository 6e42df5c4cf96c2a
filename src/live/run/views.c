/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/views.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "live/metrics/http.h"
#include "live/metrics/metrics_thread.h"
#include "live/metrics/prom.h"
#include "live/metrics/tensorboard.h"

#include <stdio.h>
#include <unistd.h>

int
views_listen(struct views *v, const struct views_options *o, struct err *err)
{
    const char *address = o->metrics_address;

    if (!o->metrics)
        return 0;
    v->fd = http_listen(address ? address : "127.0.0.1", o->metrics_port, err);
    if (v->fd < 0)
        return err_wrap(err, "metrics");
    v->port = http_get_port(v->fd);
    return 0;
}

static void
put_metrics(void *ctx, struct buf *to)
{
    metrics_thread_put_metrics(ctx, to);
}

static int
serve(struct views *v, bool quiet, struct log *log, struct err *err)
{
    char url[128];
    bool local = http_is_local(v->fd);

    http_url(v->fd, url, sizeof url);
    v->http = http_new(v->fd, PROM_CONTENT_TYPE, put_metrics, v->viewer, err);
    v->fd = -1;
    if (!v->http)
        return -1;
    if (!quiet)
        fprintf(stderr, "metrics: %s\n", url);
    log_info(log, "metrics", "%s", url);
    if (!local)
        log_warn(log, "metrics",
                 "anyone who can reach %s can read the metrics of this run",
                 url);
    return 0;
}

int
views_start(struct views *v, const struct views_options *o, const char *run,
            int64_t start_ns, bool quiet, struct log *log, struct err *err)
{
    if (o->tensorboard &&
        !(v->board = tensorboard_new(run, clock_unix(start_ns), err)))
        return -1;
    v->viewer = metrics_thread_new(run, start_ns, o->metrics || o->tensorboard,
                                   v->board, err);
    if (!v->viewer)
        return -1;
    return o->metrics ? serve(v, quiet, log, err) : 0;
}

void
views_stop(struct views *v, struct log *log)
{
    struct err why = ERR_INIT;

    http_free(v->http);
    if (v->fd >= 0)
        close(v->fd);
    if (metrics_thread_stop(v->viewer, &why) != 0)
        log_warn(log, "metrics", "%s", why.text);
    err_clear(&why);
    if (tensorboard_free(v->board, &why) != 0)
        log_warn(log, "tensorboard", "%s", why.text);
    metrics_thread_free(v->viewer);
    *v = (struct views)VIEWS_INIT;
}
