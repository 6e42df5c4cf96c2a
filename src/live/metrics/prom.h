/* SPDX-License-Identifier: Apache-2.0 */
/* The metrics of a run in the text format of Prometheus, version 0.0.4. */
#ifndef EBSP_LIVE_METRICS_PROM_H
#define EBSP_LIVE_METRICS_PROM_H

struct buf;
struct run_stats;

#define PROM_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

#define PROM_SURE_S 1 /* older events are in struct run_stats */

/* Appends all metrics.  start_s: start of the program, seconds since 1970; now:
 * seconds since then.  Unknown values are left out. */
void prom_put(struct buf *to, const struct run_stats *t, double start_s,
              double now);

#endif
