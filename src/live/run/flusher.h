/* SPDX-License-Identifier: Apache-2.0 */
/* Flushes events before the loop waits, so that readers of the stream are up to
 * date and a crash loses few events. */
#ifndef EBSP_LIVE_RUN_FLUSHER_H
#define EBSP_LIVE_RUN_FLUSHER_H

#include "net/io/loop.h"

struct events;

struct flusher {
    struct events *events; /* set by the owner when the stream is open */
    uv_prepare_t flush;
    uv_timer_t later; /* wakes the loop for a flush that came too early */
    uint64_t flushed_ms;
};

void flusher_open(struct flusher *f, uv_loop_t *loop);
/* The loop has to run once more before f is freed. */
void flusher_close(struct flusher *f);

#endif
