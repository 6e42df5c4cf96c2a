/* SPDX-License-Identifier: Apache-2.0 */
/* A timer for moments that need more than the milliseconds of libuv. */
#ifndef EBSP_NET_IO_ALARM_H
#define EBSP_NET_IO_ALARM_H

#include "net/io/loop.h"

struct alarm;
struct err;

struct alarm *alarm_new(uv_loop_t *loop, void (*on_due)(void *ctx), void *ctx,
                        struct err *err);
/* It fires once, at this time of clock_now_ns.  INT64_MAX stops it. */
void alarm_set(struct alarm *a, int64_t at_ns);
/* The loop frees it later.  NULL is fine. */
void alarm_close(struct alarm *a);

#endif
