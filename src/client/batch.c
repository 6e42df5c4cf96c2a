/* SPDX-License-Identifier: Apache-2.0 */
/* The numbers of mini-batches.  They come ahead of each order, so the program
 * has to ask only at the end of an epoch, and when it takes more than it did
 * for its last push. */
#include "client/client_impl.h"

#include <string.h>

static int32_t
receive_deal(struct ebsp_run *run, int64_t timeout_ms)
{
    const size_t size = sizeof *run->queue;
    struct packet_arrays batches;
    struct packet_deal p;
    size_t n = 0;
    int32_t r = client_receive(run->deal_fd, PACKET_DEAL, timeout_ms, run->deal,
                               &n, NULL);

    if (r != EBSP_OK)
        return r;
    batches = packet_read(&p, sizeof p, run->deal, n);
    for (size_t i = 0; i < batches.n / size; i++)
        memcpy(&run->queue[run->n_dealt++ % PACKET_MAX_HAND],
               batches.bytes + i * size, size);
    if (p.answers)
        run->asked.wants = false;
    return EBSP_OK;
}

/* Returns EBSP_OK once a dealt mini-batch waits in `run->queue`, or the
 * coordinator has none to deal. */
static int32_t
fill_queue(struct ebsp_run *run, const struct packet_ask *ask,
           int64_t timeout_ms)
{
    bool has_asked = run->asked.wants && run->asked.epoch == ask->epoch;
    int32_t r;

    while ((r = receive_deal(run, 0)) == EBSP_OK)
        continue;
    if (r != EBSP_AGAIN)
        return r;
    for (r = EBSP_OK; r == EBSP_OK && run->n_taken == run->n_dealt;) {
        if (run->asked.wants) {
            r = receive_deal(run, timeout_ms);
        } else if (has_asked) {
            break;
        } else {
            run->asked = *ask;
            run->asked.wants = has_asked = true;
            r = client_send(run, &run->asked.head, NULL, 0);
        }
    }
    return r;
}

static int32_t
tell_order(struct ebsp_run *run, const struct packet_ask *ask)
{
    if (ask->order == 0 ||
        (ask->epoch == run->told.epoch && ask->order == run->told.order))
        return EBSP_OK;
    run->told = *ask;
    return client_send(run, &ask->head, NULL, 0);
}

int32_t
ebsp_batch(struct ebsp_run *run, struct ebsp_dealt *dealt, int64_t timeout_ms)
{
    struct packet_ask ask = {.head = {PACKET_ASK, sizeof ask}};
    const struct packet_batch *next;
    int32_t r;

    if (client_check(run) ||
        client_check_size(dealt, "ebsp_dealt", SIZE_UP_TO(ebsp_dealt, index)))
        return EBSP_FAILED;
    if (!run->has_joined)
        return client_fail("no mini-batch comes before the first order");
    if (run->away_since_ns)
        run->away_ns += client_now_ns() - run->away_since_ns;
    run->away_since_ns = 0;
    if (run->is_over || run->start.batches == 0)
        return EBSP_END;
    if (run->n_taken - run->n_pushed >= PACKET_MAX_HAND)
        return client_fail("%d mini-batches were taken without a step",
                           PACKET_MAX_HAND);
    ask.epoch = dealt->epoch < UINT32_MAX ? (uint32_t)dealt->epoch : UINT32_MAX;
    ask.order = dealt->order;
    r = tell_order(run, &ask);
    if (r == EBSP_OK)
        r = fill_queue(run, &ask, timeout_ms);
    if (r != EBSP_OK)
        return r;
    next = &run->queue[run->n_taken % PACKET_MAX_HAND];
    if (run->n_taken == run->n_dealt || next->epoch > ask.epoch)
        return EBSP_END;
    dealt->from = next->epoch;
    dealt->index = next->index;
    run->n_taken++;
    return EBSP_OK;
}
