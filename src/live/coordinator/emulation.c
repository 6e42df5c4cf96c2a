/* SPDX-License-Identifier: Apache-2.0 */
/* Changes what workers emulate while they run. */
#include "core/job/emulation.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "core/speed/ranked.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/io/link.h"

#include <string.h>

static bool
is_link(const char *net, struct link_spec *l)
{
    return net && link_parse(l, net, NULL) == 0 && !link_is_none(l);
}

bool
coordinator_get_link(const struct coordinator *co, uint32_t rank,
                     struct link_spec *to)
{
    char *slow = NULL, *net = NULL;
    bool has = false;

    if (emulation_get(co->c.emulation, rank, &slow, &net, NULL) == 0) {
        has = is_link(net, to);
        mem_free(slow);
        mem_free(net);
    }
    return has;
}

/* Sends the worker all its emulation settings.  A failed send closes the
 * connection. */
static int
send_settings(struct worker_slot *w, struct err *err)
{
    struct emulation *e = w->coordinator->c.emulation;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_emulate m = {.pace_ms = e->pace_ms};
    char *slow, *net;
    int r;

    if (emulation_get(e, w->rank, &slow, &net, err) != 0)
        return -1;
    m.slow = slow;
    m.slow_len = slow ? (uint32_t)strlen(slow) : 0;
    m.net = net;
    m.net_len = net ? (uint32_t)strlen(net) : 0;
    w->has_link = is_link(net, &(struct link_spec){0});
    w->n_emulations = w->coordinator->n_emulations;
    msg_put_emulate(&body, &m);
    r = buf_ok(&body, err);
    if (r == 0)
        conn_send_or_close(w->conn, MSG_EMULATE, &body);
    buf_release(&body);
    mem_free(slow);
    mem_free(net);
    return r;
}

void
coordinator_send_emulation(struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    struct err err = ERR_INIT;

    if (w->n_emulations != co->n_emulations && send_settings(w, &err) != 0)
        log_warn(co->c.log, "run", "worker %u emulates as before: %s", w->rank,
                 err.text);
}

/* Absent workers get the settings when they connect. */
static int
send_to_all(struct coordinator *co, struct err *err)
{
    for (uint32_t i = 0; i < co->n_slots; i++) {
        struct worker_slot *w = &co->slot[i];

        if (w->conn && !conn_is_closing(w->conn) && w->state != SLOT_STOPPING &&
            send_settings(w, err) != 0)
            return -1;
    }
    return 0;
}

static void
change_event(struct events *e, enum emulation_key key, const char *text)
{
    events_begin(e, clock_now_ns(), "emulate");
    if (key == EMULATE_SLOW)
        events_str(e, "slow", text);
    else if (key == EMULATE_PACE)
        events_str(e, "pace", text);
    else
        events_str(e, "net", text);
    events_end(e);
}

int
coordinator_emulate(struct coordinator *co, enum emulation_key key,
                    const char *text, struct err *err)
{
    struct emulation new = {0};
    int r;

    if (co->state.phase >= COORDINATOR_ENDING)
        return err_set(err, ERR_FAIL, "the run is ending");
    if (key == EMULATE_NET && co->c.servers > 0)
        return err_set(err, ERR_FAIL,
                       "net: links are not emulated in a run with parameter "
                       "servers");
    if (key == EMULATE_NET && co->c.job->program.is_ddp)
        return err_set(err, ERR_FAIL,
                       "net: links are not emulated with --ddp, where PyTorch "
                       "carries the gradients");
    r = emulation_set(&new, key, text, NULL, err);
    if (r == 0)
        r = emulation_check_ranks(&new, co->n_slots, err);
    emulation_release(&new);
    if (r != 0 || emulation_change(co->c.emulation, key, text, NULL, err) != 0)
        return -1;
    co->n_emulations++;
    change_event(co->c.events, key, text);
    return send_to_all(co, err);
}

bool
coordinator_find_absent(const struct coordinator *co, const char *text,
                        uint32_t *first, uint32_t *last)
{
    struct ranked r;

    while (ranked_next(&text, &r, NULL) == 1) {
        uint32_t i = r.first;

        while (i < co->n_slots && i <= r.last &&
               !slot_is(&co->slot[i], SLOT_IN_RUN))
            i++;
        if (r.last == UINT32_MAX || (i < co->n_slots && i <= r.last))
            continue;
        *first = r.first;
        *last = r.last;
        return true;
    }
    return false;
}
