/* SPDX-License-Identifier: Apache-2.0 */
/* Sums over the workers of a run that deals mini-batches. */
#include "client/client_impl.h"

#include <inttypes.h>
#include <string.h>

static_assert(EBSP_MAX_ADDENDS == PACKET_MAX_ADDENDS, "one packet has all");

static int32_t
send_addends(struct ebsp_run *run, const struct ebsp_total *t)
{
    struct packet_total p = {.head = {PACKET_TOTAL, sizeof p},
                             .key = t->key,
                             .epoch = t->epoch < UINT32_MAX ? (uint32_t)t->epoch
                                                            : UINT32_MAX};

    if (run->start.lockstep || !run->has_joined || run->awaits_order)
        return client_fail("ebsp_add_up comes after ebsp_wait");
    run->adds_since_ns = client_now_ns();
    return client_send(run, &p.head, t->value, t->n * sizeof *t->value);
}

int32_t
ebsp_add_up(struct ebsp_run *run, struct ebsp_total *total, int64_t timeout_ms)
{
    struct packet_arrays sums;
    struct packet_total p;
    int32_t r = EBSP_OK;
    size_t n = 0;

    if (client_check(run) ||
        client_check_size(total, "ebsp_total", SIZE_UP_TO(ebsp_total, n)))
        return EBSP_FAILED;
    if (!total->value || total->n < 1 || total->n > EBSP_MAX_ADDENDS)
        return client_fail("%" PRIu64 " numbers, expected a pointer to 1 to %d",
                           total->n, EBSP_MAX_ADDENDS);
    if (run->adds_since_ns == 0)
        r = send_addends(run, total);
    if (r == EBSP_OK)
        r = client_receive(run->fd, PACKET_TOTAL, timeout_ms, run->packet, &n,
                           NULL);
    if (r != EBSP_OK)
        return r;
    if (run->away_since_ns == 0) /* waiting for others is not computing */
        run->away_ns += client_now_ns() - run->adds_since_ns;
    run->adds_since_ns = 0;
    sums = packet_read(&p, sizeof p, run->packet, n);
    if (sums.n != total->n * sizeof *total->value)
        return client_fail("the sums are of another call of ebsp_add_up");
    memcpy(total->value, sums.bytes, sums.n);
    total->workers = p.workers;
    return EBSP_OK;
}
