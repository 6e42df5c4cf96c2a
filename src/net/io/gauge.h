/* SPDX-License-Identifier: Apache-2.0 */
/* Measures the latency of a connection, and its rate in both directions.  One
 * end sends GAUGEs and times the ECHOs.  The other end keeps no state, and
 * reports no number that would have to be believed. */
#ifndef EBSP_NET_IO_GAUGE_H
#define EBSP_NET_IO_GAUGE_H

#include "net/io/conn.h"
#include "net/wire/msg_links.h"

/* Bytes in each direction that are enough for a precise rate up to
 * GAUGE_PRECISE_RATE.  A slow link gets those of about a tenth of a second. */
#define GAUGE_MAX_BYTES    ((uint32_t)8 << 20)
#define GAUGE_PRECISE_RATE 3e8

struct gauge;

/* Sends the first GAUGE.  Free the result with mem_free.  Any failure of these
 * functions to allocate or send closes the connection; this one may return NULL
 * then. */
struct gauge *gauge_start(struct conn *c, uint32_t max_bytes);
int gauge_on_echo(struct gauge *g, const struct frame_head *h, struct err *err);
/* NULL: further ECHOs are to come. */
const struct msg_path *gauge_get_path(const struct gauge *g);
/* The bytes of filling that this end has sent. */
uint64_t gauge_get_sent(const struct gauge *g);

/* Handles a GAUGE at the other end. */
int gauge_answer(struct conn *c, const struct frame_head *h, const void *body,
                 struct err *err);

#endif
