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

struct gauge_result {
    struct msg_path path; /* its latency is that of the shortest round trip */
    /* Bytes per second from and to this end; WIRE_MAX_RATE: not measured. */
    double out_rate, in_rate;
    double median_round_trip; /* seconds */
    uint64_t n_sent;          /* bytes of filling that this end has sent */
};

/* Sends the first GAUGE.  The sizes limit the two directions, and an in_bytes
 * of 0 leaves that one out.  Free the gauge with mem_free.  Any failure of
 * these functions to allocate or send closes the connection; this one may
 * return NULL then. */
struct gauge *gauge_start(struct conn *c, uint32_t out_bytes,
                          uint32_t in_bytes);
int gauge_on_echo(struct gauge *g, const struct frame_head *h, struct err *err);
/* NULL: further ECHOs are to come. */
const struct gauge_result *gauge_get_result(const struct gauge *g);

/* Handles a GAUGE at the other end. */
int gauge_answer(struct conn *c, const struct frame_head *h, const void *body,
                 struct err *err);

#endif
