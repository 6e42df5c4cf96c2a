/* SPDX-License-Identifier: Apache-2.0 */
/* Windows that the run plans.  Grants come on a socket of their own, so that no
 * other function meets them.  Each names its window by a serial number. */
#include "client/client_impl.h"

#include <string.h>

#define NS_PER_MS 1000000

static_assert(sizeof(struct packet_pass) == SIZE_UP_TO(ebsp_pass, ns),
              "passes are copied as they are");

void
client_interrupt_window(struct ebsp_run *run, uint32_t kind)
{
    run->window.has_called = true;
    if (kind != EBSP_COLLECT_PLAIN)
        run->window.is_open = run->window.takes_grants = false;
}

/* ---- telling ------------------------------------------------------------- */

static const struct ebsp_pass *
get_pass(const struct ebsp_passes *p, uint64_t i)
{
    return (const void *)((const char *)p->pass + i * p->pass_stride);
}

static int32_t
check_passes(const struct ebsp_passes *p)
{
    if (client_check_size(p, "ebsp_passes", SIZE_UP_TO(ebsp_passes, load_ns)))
        return EBSP_FAILED;
    if (p->batches < 1 || p->batches > EBSP_MAX_PLANNED)
        return client_fail("a window of %u mini-batches, expected 1 to %d",
                           p->batches, EBSP_MAX_PLANNED);
    if (p->n_passes > (uint64_t)4 * EBSP_MAX_PLANNED)
        return client_fail("more than %d passes at once", 4 * EBSP_MAX_PLANNED);
    if (p->n_passes > 0 && p->pass_stride < SIZE_UP_TO(ebsp_pass, ns))
        return client_fail("struct ebsp_passes: pass_stride is too small");
    for (uint64_t i = 0; i < p->n_passes; i++) {
        const struct ebsp_pass *x = get_pass(p, i);

        if (x->batch >= p->batches)
            return client_fail("the window has no mini-batch %u", x->batch);
        if (x->state < EBSP_PASS_OFFERED || x->state > EBSP_PASS_NO_MEMORY)
            return client_fail("a pass has no state %u", x->state);
    }
    return EBSP_OK;
}

static int32_t
send_passes(struct ebsp_run *run, const struct ebsp_passes *passes)
{
    struct packet_passes *p = &run->window.told;
    struct packet_pass array[PACKET_MAX_PASSES];
    uint64_t i = 0;
    int32_t r;

    p->head = (struct packet_head){PACKET_PASSES, sizeof *p};
    p->told_ns = client_now_ns();
    run->window.has_called = false;
    do {
        size_t n = 0;

        while (n < PACKET_MAX_PASSES && i < passes->n_passes)
            memcpy(&array[n++], get_pass(passes, i++), sizeof *array);
        p->has_more = i < passes->n_passes;
        r = client_send(run, &p->head, n ? array : NULL, n * sizeof *array);
    } while (r == EBSP_OK && p->has_more);
    return r;
}

int32_t
ebsp_tell_passes(struct ebsp_run *run, const struct ebsp_passes *passes)
{
    struct packet_passes *p;

    if (client_check_lockstep(run) || check_passes(passes))
        return EBSP_FAILED;
    p = &run->window.told;
    if (!run->window.is_open || p->window != passes->window ||
        p->batches != passes->batches) {
        *p = (struct packet_passes){.serial = p->serial + 1,
                                    .window = passes->window,
                                    .batches = passes->batches};
        run->window.is_open = run->window.takes_grants = true;
        run->window.n_granted = run->window.news.flags = 0;
    }
    p->flags = passes->flags;
    p->load_ns = passes->load_ns;
    if (p->flags & EBSP_PASSES_DONE)
        run->window.takes_grants = false;
    return send_passes(run, passes);
}

/* ---- taking -------------------------------------------------------------- */

/* Returns whether the packet grants a mini-batch.  Its advice counts even if
 * its window is over. */
static bool
take_packet(struct ebsp_run *run, const struct packet_grant *p)
{
    struct ebsp_grant *news = &run->window.news;

    news->struct_size = sizeof *news;
    news->kept = p->kept;
    news->kept_size = p->kept_size;
    news->most_size = p->most_size;
    if (p->serial != run->window.told.serial || !run->window.takes_grants)
        return false;
    news->flags = p->flags;
    run->window.takes_grants = p->batch != PACKET_CLOSED;
    if (p->batch >= run->window.told.batches)
        return false;
    news->batch = p->batch;
    run->window.n_granted++;
    return true;
}

/* Reads what has come, up to the first mini-batch. */
static int32_t
read_grants(struct ebsp_run *run)
{
    struct packet_grant p;
    ptrdiff_t n;

    while ((n = packet_receive(run->deal_fd, run->deal, NULL)) > 0) {
        if (packet_get_type(run->deal, (size_t)n) != PACKET_GRANT)
            continue;
        (void)packet_read(&p, sizeof p, run->deal, (size_t)n);
        if (take_packet(run, &p))
            return EBSP_OK;
    }
    if (n < 0)
        return client_lose();
    return run->window.takes_grants ? EBSP_AGAIN : EBSP_END;
}

static int32_t
await_grant(struct ebsp_run *run, int64_t timeout_ms)
{
    const struct packet_idle idle = {{PACKET_IDLE, sizeof idle},
                                     run->window.n_granted};
    int64_t began_ns = client_now_ns(), left_ms = timeout_ms;
    int32_t r;

    do {
        if ((r = client_send(run, &idle.head, NULL, 0)) != EBSP_OK)
            return r;
        if (!client_poll(run->deal_fd, left_ms))
            return EBSP_AGAIN;
        r = read_grants(run);
        if (timeout_ms > 0)
            left_ms = timeout_ms - (client_now_ns() - began_ns) / NS_PER_MS;
    } while (r == EBSP_AGAIN && (timeout_ms < 0 || left_ms > 0));
    return r;
}

int32_t
ebsp_take_grant(struct ebsp_run *run, struct ebsp_grant *grant,
                int64_t timeout_ms)
{
    struct ebsp_grant got;
    int32_t r;

    if (client_check_lockstep(run) ||
        client_check_size(grant, "ebsp_grant",
                          SIZE_UP_TO(ebsp_grant, most_size)))
        return EBSP_FAILED;
    /* After a call the run plans without this member until it hears of it. */
    if (run->window.takes_grants && run->window.has_called &&
        (r = send_passes(run, &(struct ebsp_passes){0})) != EBSP_OK)
        return r;
    r = read_grants(run);
    if (r == EBSP_AGAIN && timeout_ms != 0)
        r = await_grant(run, timeout_ms);
    got = run->window.news;
    run->window.news.flags &= ~EBSP_GRANT_FORCED;
    if (got.struct_size == 0)
        got.most_size = UINT64_MAX;
    if (r == EBSP_END)
        got.flags = EBSP_GRANT_LAST;
    client_fill(grant, &got, sizeof got);
    return r;
}
