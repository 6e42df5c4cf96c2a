/* SPDX-License-Identifier: Apache-2.0 */
/* The socket of an agent, and its messages.  The input is a row of packets,
 * each behind its length as u32. */
#include "base/buf.h"
#include "core/job/program.h"
#include "live/worker/agent/packet_in.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/msg_program.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

static void
read_model(struct program_model *m, json_t *v)
{
    char name[] = "fuzz";
    struct json_doc doc = {.name = name, .root = v};
    struct jcur root = jcur_root(&doc);

    if (program_model_read(m, &root, NULL) != 0)
        program_model_release(m);
    else if (program_model_compare(m, m, "itself", NULL) != 0 ||
             m->t.n_floats > FRAME_MAX_BULK / sizeof(float))
        abort();
}

/* The coordinator can read what the agent makes of a packet. */
static void
relay(const struct program_model *m, const void *bytes, size_t n)
{
    struct buf arrays = BUF_INIT(FRAME_MAX_BODY),
               body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_used used = {.n_groups = m->n_groups,
                            .n_tensors = (uint32_t)m->t.n};
    struct msg_number number;
    struct packet_push p;
    struct rd r;

    if (packet_in_push(&p, m, bytes, n, &arrays, NULL) == 0 && p.samples > 0) {
        used.weight = p.weight;
        used.notice_size = (uint32_t)p.notice_size;
        msg_put_used(&body, &used);
        buf_add(&body, arrays.data, arrays.len);
        if (msg_get_used(&used, body.data, body.len, NULL) != 0)
            abort();
    }
    buf_clear(&body);
    if (packet_in_tell(bytes, n, &body, NULL) == 0 && body.len > 0)
        for (rd_init(&r, body.data, body.len); !rd_done(&r);)
            if (msg_get_number(&number, &r, NULL) != 0)
                abort();
    buf_release(&arrays);
    buf_release(&body);
}

/* What the agent passes on of a collective call lies within the packet. */
static void
relay_collect(const struct program_model *m, const void *bytes, size_t n)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_collect call;
    int64_t ahead_ns;

    if (packet_in_collect(&call, &ahead_ns, (uint32_t)m->t.n, bytes, n, NULL) !=
        0)
        return;
    msg_put_collect(&body, &call);
    if (call.n_note <= PACKET_MAX_INLINE)
        buf_add(&body, call.present + call.n_tensors, call.n_note);
    buf_release(&body);
}

static void
read_passes(const void *bytes, size_t n)
{
    struct buf passes = BUF_INIT(FRAME_MAX_BODY);
    struct packet_passes p;

    if (packet_in_passes(&p, bytes, n, &passes, NULL) == 0 && passes.len > n)
        abort();
    buf_release(&passes);
}

static void
relay_journal(const void *bytes, size_t n)
{
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_journal m;

    if (packet_in_journal(&m, bytes, n, NULL) != 0)
        return;
    msg_put_journal(&body, &m);
    if (msg_get_journal(&m, body.data, body.len, NULL) != 0)
        abort();
    buf_release(&body);
}

static void
read_messages(const void *bytes, size_t n)
{
    struct msg_setting setting;
    struct msg_used used;
    struct msg_deal deal;
    struct msg_ask ask;

    (void)msg_get_ask(&ask, bytes, n, NULL);
    (void)msg_get_deal(&deal, bytes, n, NULL);
    if (msg_get_used(&used, bytes, n, NULL) == 0)
        (void)msg_get_setting(&setting, &used.settings, NULL);
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct program_model model = {0};
    struct model_in in = {0};
    struct rd r;

    for (rd_init(&r, data, n);;) {
        uint32_t len = rd_u32(&r);
        const void *bytes = rd_skip(&r, len);

        if (r.bad)
            break;
        read_messages(bytes, len);
        if (packet_get_type(bytes, len) == PACKET_PASSES)
            read_passes(bytes, len);
        else if (packet_get_type(bytes, len) == PACKET_WRITE_JOURNAL ||
                 packet_get_type(bytes, len) == PACKET_READ_JOURNAL)
            relay_journal(bytes, len);
        else if (model.t.n > 0 && packet_get_type(bytes, len) == PACKET_COLLECT)
            relay_collect(&model, bytes, len);
        else if (model.t.n > 0 && packet_get_type(bytes, len) != 0)
            relay(&model, bytes, len);
        else if (packet_in_model(&in, bytes, len, NULL) == 0 &&
                 in.n_missing == 0)
            read_model(&model, in.v);
    }
    program_model_release(&model);
    model_in_clear(&in);
    return 0;
}
