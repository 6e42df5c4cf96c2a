/* SPDX-License-Identifier: Apache-2.0 */
/* Measures and prints rates, such as samples per second.  A run may make a
 * thousand updates in a second, or one in an hour. */
#ifndef EBSP_BASE_RATE_H
#define EBSP_BASE_RATE_H

#include <stdint.h>

#define RATE_RISES 32

/* The last rises of a counter.  A window of fixed length would mostly be empty
 * where the counter rises seldom.  An all-zero struct is a new meter. */
struct rate_meter {
    struct rate_rise {
        int64_t ns;
        uint64_t count;
    } rise[RATE_RISES]; /* a ring */
    uint64_t n;         /* rises so far; the first reading counts as one */
    bool is_paused, was_paused;
};

/* Takes a reading of the counter.  If it has fallen, the meter begins anew. */
void rate_meter_take(struct rate_meter *m, int64_t now_ns, uint64_t count);
/* The time from the last rise to the next one is not typical, and does not
 * count. */
void rate_meter_pause(struct rate_meter *m);
/* Returns the counts per second, or NAN before the counter has risen.  The rate
 * falls while the next rise is overdue, and at last it is 0. */
double rate_meter_get(const struct rate_meter *m, int64_t now_ns);

/* The last seconds of a counter that rises in many small pieces, as that of a
 * transfer.  An all-zero struct is a new window. */
struct rate_window {
    struct rate_rise older, newer;
};

/* Takes a reading of the counter: its first one, or one after a rise. */
void rate_window_take(struct rate_window *w, int64_t now_ns, uint64_t count);
/* Returns the counts per second up to this reading. */
double rate_window_get(const struct rate_window *w, int64_t now_ns,
                       uint64_t count);

/* The decimals that show two digits of a rate, but at least `least`. */
int rate_decimals(double rate, int least);
/* "0.021", "3.5", "62", "431.1k"; "-" for NAN. */
const char *rate_text(char to[32], double rate);

#endif
