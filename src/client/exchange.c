/* SPDX-License-Identifier: Apache-2.0 */
/* Contributions and numbers out, orders in. */
#include "client/client_impl.h"

#include <inttypes.h>
#include <string.h>

static_assert(sizeof(struct packet_setting) ==
                  SIZE_UP_TO(ebsp_setting, reserved),
              "settings travel as ABI 1.0 has them");
static_assert(EBSP_MAX_NOTICE == PACKET_MAX_NOTICE &&
                  sizeof(struct packet_push) +
                          PACKET_MAX_GROUPS * sizeof(struct packet_setting) +
                          PACKET_MAX_TENSORS + PACKET_MAX_NOTICE <=
                      PACKET_MAX_BYTES,
              "a PUSH has to fit");

/* Copies and checks the caller's struct.  `d` is zero, and stays so in the
 * fields that the caller's version lacks. */
static int32_t
read_done(const struct ebsp_run *run, const struct ebsp_done *given,
          struct ebsp_done *d)
{
    uint64_t taken = run->n_taken - run->n_pushed;

    if (client_check_size(given, "ebsp_done", SIZE_UP_TO(ebsp_done, absent)))
        return EBSP_FAILED;
    memcpy(d, given,
           given->struct_size < sizeof *d ? given->struct_size : sizeof *d);
    if (!(d->weight >= 0))
        return client_fail("a push with the weight %g", d->weight);
    if (d->notice_size > (d->notice ? EBSP_MAX_NOTICE : 0))
        return client_fail("a notice of %" PRIu64
                           " bytes, expected a pointer to at most %d",
                           d->notice_size, EBSP_MAX_NOTICE);
    if (run->start.batches > 0 &&
        (d->batches > taken || (d->batches == 0 && d->samples > 0 &&
                                !(run->start.flags & EBSP_START_WHOLE_STEPS))))
        return client_fail("a push for %" PRIu64 " mini-batches, but %" PRIu64
                           " were taken since the last one",
                           d->batches, taken);
    if (d->samples > 0 && run->start.n_groups > 0 &&
        (!d->setting || d->setting_stride < sizeof(struct packet_setting)))
        return client_fail("a push without setting or setting_stride");
    return EBSP_OK;
}

/* Puts the arrays of PUSH into run->packet; returns their bytes. */
static size_t
put_arrays(struct ebsp_run *run, const struct ebsp_done *d)
{
    const size_t size = sizeof(struct packet_setting);
    char *to = run->packet;

    for (size_t g = 0; g < run->start.n_groups; g++, to += size)
        memcpy(to, (const char *)d->setting + g * d->setting_stride, size);
    for (size_t i = 0; i < run->start.n_tensors; i++)
        *to++ = (char)(d->absent && d->absent[i]);
    if (d->notice_size > 0)
        memcpy(to, d->notice, d->notice_size);
    return (size_t)(to - run->packet) + d->notice_size;
}

int32_t
ebsp_push(struct ebsp_run *run, const struct ebsp_done *done)
{
    struct packet_push p = {.head = {PACKET_PUSH, sizeof p}};
    struct ebsp_done d = {0};

    if (client_check(run))
        return EBSP_FAILED;
    if (run->is_over)
        return EBSP_OK;
    if (run->awaits_order)
        return client_fail("two pushes without ebsp_wait between them");
    if (run->has_joined) {
        if (read_done(run, done, &d))
            return EBSP_FAILED;
        p.batches = run->start.batches > 0 ? d.batches : 0;
        p.samples = d.samples;
        p.loss = d.loss;
        p.has_loss = d.has_loss;
        p.steps = d.steps;
        p.data_ns = d.data_ns;
        p.away_ns = run->away_ns;
        p.weight = d.weight;
        p.notice_size = d.notice_size;
        p.epoch_end = d.epoch_end;
    }
    run->n_pushed += p.batches;
    run->away_ns = run->away_since_ns = 0;
    run->awaits_order = true;
    return client_send(run, &p.head, run->packet,
                       p.samples > 0 ? put_arrays(run, &d) : 0);
}

static int32_t
receive_order(struct ebsp_run *run, int64_t timeout_ms)
{
    struct packet_order *p = &run->order;
    struct packet_arrays notice;
    size_t n = 0;
    int32_t r = client_receive(run->fd, PACKET_ORDER, timeout_ms, run->packet,
                               &n, NULL);

    if (r != EBSP_OK)
        return r;
    notice = packet_read(p, sizeof *p, run->packet, n);
    run->notice_size = notice.n <= sizeof run->notice ? notice.n : 0;
    memcpy(run->notice, notice.bytes, run->notice_size);
    if (p->region >= PACKET_FD_DEALS ||
        p->offset >
            run->region[p->region].n_bytes - run->n_floats * sizeof(float))
        return client_fail("an order with parameters outside of the memory");
    run->awaits_order = false;
    run->has_joined = true;
    run->is_over = (p->flags & EBSP_ORDER_OVER) != 0;
    return EBSP_OK;
}

int32_t
ebsp_wait(struct ebsp_run *run, struct ebsp_order *order, int64_t timeout_ms)
{
    const struct packet_order *p;
    struct ebsp_order o;
    int32_t r;

    if (client_check(run) ||
        client_check_size(order, "ebsp_order",
                          SIZE_UP_TO(ebsp_order, limit_ns)))
        return EBSP_FAILED;
    if (!run->is_over && !run->awaits_order)
        return client_fail("no order comes before ebsp_push");
    r = run->is_over ? EBSP_OK : receive_order(run, timeout_ms);
    if (r != EBSP_OK)
        return r;
    p = &run->order;
    o = (struct ebsp_order){
        .flags = p->flags,
        .steps = p->steps,
        .params = (const void *)(run->region[p->region].base + p->offset),
        .lr_factor = p->lr_factor,
        .version = p->version,
        .steps_done = p->steps_done,
        .limit_ns = p->limit_ns,
        .steps_each = p->steps_each,
        .workers = p->workers,
        .notice = run->notice,
        .notice_size = run->notice_size};
    client_fill(order, &o, sizeof o);
    return EBSP_OK;
}

int32_t
ebsp_evaluates(struct ebsp_run *run)
{
    if (client_check(run))
        return EBSP_FAILED;
    if (run->order.evaluates && run->away_since_ns == 0)
        run->away_since_ns = client_now_ns();
    return run->order.evaluates != 0;
}

int32_t
ebsp_tell(struct ebsp_run *run, const struct ebsp_number *number, uint64_t n)
{
    const struct packet_head head = {PACKET_TELL, sizeof head};
    struct packet_number told[PACKET_MAX_NUMBERS];

    if (client_check(run))
        return EBSP_FAILED;
    if (n > PACKET_MAX_NUMBERS)
        return client_fail("%" PRIu64 " numbers at once, expected at most %d",
                           n, PACKET_MAX_NUMBERS);
    for (uint64_t i = 0; i < n; i++) {
        struct packet_number p = {.value = number[i].value};
        const char *name = number[i].name ? number[i].name : "";

        if (!*name || strlen(name) >= sizeof p.name)
            return client_fail("\"%s\": expected a name of 1 to %zu bytes",
                               name, sizeof p.name - 1);
        memcpy(p.name, name, strlen(name) + 1);
        told[i] = p;
    }
    return client_send(run, &head, told, n * sizeof *told);
}
