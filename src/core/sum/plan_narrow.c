/* SPDX-License-Identifier: Apache-2.0 */
/* Narrow paths may all cross the same line, so a second one is taken to gain
 * nothing.  Drafts use only those of a widest spanning tree. */
#include "core/sum/plan_impl.h"

#include <math.h>

static double
get_width(const struct sum_network *net, uint32_t a, uint32_t b)
{
    double narrow = sum_get_narrow(net, a, b);

    if (!net->reaches[(size_t)a * net->n + b])
        return 0;
    return narrow > 0 ? narrow : fmin(net->host[a].rate, net->host[b].rate);
}

/* Prim's algorithm.  Hosts that are not trusted become leaves. */
void
plan_find_widest(struct plan_draft *d)
{
    const struct sum_network *net = d->net;
    double width[PLAN_MAX_HOSTS] = {0};
    bool is_inside[PLAN_MAX_HOSTS] = {false};

    for (uint32_t next = 0; net->narrow && next < net->n;) {
        uint32_t last = next;

        is_inside[last] = true;
        next = SUM_ABSENT;
        for (uint32_t h = 0; h < net->n; h++) {
            if (is_inside[h])
                continue;
            if (get_width(net, last, h) > width[h]) {
                width[h] = get_width(net, last, h);
                d->widest[h] = last;
            }
            if (net->host[h].is_trusted &&
                (next == SUM_ABSENT || width[h] > width[next]))
                next = h;
        }
    }
}

static void
add_time(struct plan_bottleneck *worst, double *total, struct plan_bottleneck x)
{
    total[x.host] += x.seconds;
    x.seconds = total[x.host];
    if (x.seconds > worst->seconds)
        *worst = x;
}

struct plan_bottleneck
plan_time_narrow(const struct plan_draft *d, double n_bytes)
{
    struct plan_bottleneck worst = {0};
    double total[PLAN_MAX_HOSTS] = {0};

    for (const struct plan_tree *t = d->tree; t < d->tree + d->n_trees; t++)
        for (uint32_t a = 0; a < d->net->n; a++) {
            uint32_t b = t->parent[a];
            double seconds;

            if (b >= d->net->n || !(sum_get_narrow(d->net, a, b) > 0))
                continue;
            seconds =
                t->part * n_bytes / sum_get_narrow(d->net, a, b) / SUM_PARTS;
            add_time(&worst, total, (struct plan_bottleneck){a, b, seconds});
            add_time(&worst, total, (struct plan_bottleneck){b, a, seconds});
        }
    return worst;
}
