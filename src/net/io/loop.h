/* SPDX-License-Identifier: Apache-2.0 */
/* Gives other folders access to libuv: loop, timers, signals, threads. */
#ifndef EBSP_NET_IO_LOOP_H
#define EBSP_NET_IO_LOOP_H

#include <signal.h>
#include <uv.h>

/* Starts a timer that fires once, ms from now.  libuv counts from the start of
 * the current turn of its loop, which may have been busy since.  Moving its
 * clock (uv_update_time) would be wrong: timers that must let one turn pass, so
 * that sockets are read, would fire in this one. */
static inline void
loop_start_timer(uv_timer_t *t, uv_timer_cb cb, int64_t ms)
{
    int64_t now = (int64_t)(uv_hrtime() / 1000000);
    int64_t late = now - (int64_t)uv_now(t->loop);

    uv_timer_start(t, cb, (uint64_t)(late > 0 ? ms + late : ms), 0);
}

/* Watches a signal, unless the caller of this process ignores it, as nohup and
 * the background jobs of a script do. */
static inline void
loop_watch_signal(uv_signal_t *h, uv_signal_cb cb, int signum)
{
    struct sigaction now;

    if (sigaction(signum, NULL, &now) == 0 && now.sa_handler != SIG_IGN)
        uv_signal_start(h, cb, signum);
}

#endif
