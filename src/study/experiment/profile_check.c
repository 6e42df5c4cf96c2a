/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a profile from what the probes of ebsp check have measured on the
 * hosts. */
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "hosts/check/check.h"
#include "study/experiment/advice.h"

#include <inttypes.h>
#include <math.h>

/* A probe times one worker alone for half a second, so the scatter of its
 * iterations is unknown.  A few per cent are usual. */
#define SCATTER 0.05

/* Slowdown of workers that share processors: they take turns. */
static double
get_crowd(const struct check *c, const struct check_node *n)
{
    double wanted = (double)n->workers * c->job.threads;

    return n->facts.cpus > 0 && wanted > n->facts.cpus ? wanted / n->facts.cpus
                                                       : 1;
}

/* The link between this machine and a host. */
static struct sim_path
get_path(const struct check *c, size_t node)
{
    struct sim_path path = {0, 0};

    for (size_t i = 0; i < c->n_links; i++) {
        const struct check_link *l = &c->link[i];
        double rate = fmin(l->up_bytes_per_s, l->down_bytes_per_s);

        if (!l->measured || (l->from != 0 && l->to != 0) ||
            (l->from != node && l->to != node))
            continue;
        if (l->rtt_s > 0)
            path.latency_ns = speed_clamp(l->rtt_s / 2 * 1e9);
        if (rate > 0)
            path.bytes_per_s = rate;
    }
    return path;
}

/* Appends the speeds of all workers, and sets their links. */
static int
add_nodes(struct profile *p, const struct check *c, struct buf *speeds,
          bool *is_crowded, struct err *err)
{
    uint32_t rank = 0;

    p->path = mem_alloc(p->n, sizeof *p->path);
    if (!p->path)
        return err_nomem(err);
    for (size_t i = 0; i < c->n_nodes; i++) {
        const struct check_node *n = &c->node[i];
        double crowd = get_crowd(c, n);

        if (n->workers == 0)
            continue;
        if (!(n->facts.step_s > 0))
            return err_set(err, ERR_FAIL, "%s has not reported its speed: %s",
                           n->name, n->facts.no_speed);
        *is_crowded |= crowd > 1;
        buf_addf(speeds, "%s%" PRIu32 "-%" PRIu32 ":lognormal(%.9g,%g)",
                 rank ? ";" : "", rank, rank + n->workers - 1,
                 n->facts.step_s * 1e3 * n->slow * crowd, SCATTER);
        for (uint32_t k = 0; k < n->workers; k++)
            p->path[rank++] = i > 0 ? get_path(c, i) : (struct sim_path){0, 0};
    }
    return buf_ok(speeds, err);
}

int
profile_take_check(struct profile *p, const struct check *c, bool *is_crowded,
                   struct err *err)
{
    struct buf speeds = BUF_INIT((size_t)16 << 20);
    int r;

    p->n = c->job.workers;
    p->unit_ns = 1e6;
    p->fixed = SPEED_FIXED;
    p->is_measured = true;
    *is_crowded = false;
    r = add_nodes(p, c, &speeds, is_crowded, err);
    if (r == 0)
        r = speeds_parse(&p->speeds, p->n, speeds.data, 1, err);
    buf_release(&speeds);
    return r;
}
