/* SPDX-License-Identifier: Apache-2.0 */
#include "live/run/flusher.h"

#include "core/rundir/events.h"

/* The shortest time between two flushes.  Pushes may take microseconds, and
 * each flush is a system call. */
#define FLUSH_MS 5

/* Only wakes the loop: on_flush runs before it sleeps again. */
static void
on_later(uv_timer_t *t)
{
    (void)t;
}

static void
on_flush(uv_prepare_t *h)
{
    struct flusher *f = h->data;
    uint64_t now = uv_now(h->loop);

    if (now - f->flushed_ms >= FLUSH_MS) {
        f->flushed_ms = now;
        events_flush(f->events);
    } else if (!uv_is_active((uv_handle_t *)&f->later)) {
        uv_timer_start(&f->later, on_later, FLUSH_MS, 0);
    }
}

void
flusher_open(struct flusher *f, uv_loop_t *loop)
{
    f->flush.data = f;
    uv_timer_init(loop, &f->later);
    uv_prepare_init(loop, &f->flush);
    uv_prepare_start(&f->flush, on_flush);
}

void
flusher_close(struct flusher *f)
{
    uv_close((uv_handle_t *)&f->flush, NULL);
    uv_close((uv_handle_t *)&f->later, NULL);
}
