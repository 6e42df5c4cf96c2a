/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/alarm.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"

#include <sys/timerfd.h>
#include <unistd.h>

struct alarm {
    uv_poll_t poll;
    int fd;
    int64_t at_ns;
    void (*on_due)(void *ctx);
    void *ctx;
};

static void
on_readable(uv_poll_t *p, int status, int events)
{
    struct alarm *a = p->data;
    uint64_t n_expired;

    (void)status, (void)events;
    if (read(a->fd, &n_expired, sizeof n_expired) <= 0)
        return; /* it was set again in this turn of the loop */
    a->at_ns = INT64_MAX;
    a->on_due(a->ctx);
}

static void
alarm_free(struct alarm *a)
{
    if (a->fd >= 0)
        close(a->fd);
    mem_free(a);
}

struct alarm *
alarm_new(uv_loop_t *loop, void (*on_due)(void *ctx), void *ctx,
          struct err *err)
{
    struct alarm *a = mem_alloc(1, sizeof *a);

    if (!a) {
        err_nomem(err);
        return NULL;
    }
    *a = (struct alarm){
        .poll.data = a, .at_ns = INT64_MAX, .on_due = on_due, .ctx = ctx};
    a->fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (a->fd < 0 || uv_poll_init(loop, &a->poll, a->fd) != 0) {
        err_errno(err, "a timer");
        alarm_free(a);
        return NULL;
    }
    uv_poll_start(&a->poll, UV_READABLE, on_readable);
    return a;
}

void
alarm_set(struct alarm *a, int64_t at_ns)
{
    int64_t now_ns = clock_now_ns(), ns = at_ns > now_ns ? at_ns - now_ns : 1;
    struct itimerspec t = {0}; /* zeros stop it */

    if (at_ns == a->at_ns)
        return;
    a->at_ns = at_ns;
    if (at_ns != INT64_MAX)
        t.it_value = (struct timespec){ns / NS_PER_S, ns % NS_PER_S};
    (void)timerfd_settime(a->fd, 0, &t, NULL);
}

static void
on_closed(uv_handle_t *h)
{
    alarm_free(h->data);
}

void
alarm_close(struct alarm *a)
{
    if (a)
        uv_close((uv_handle_t *)&a->poll, on_closed);
}
