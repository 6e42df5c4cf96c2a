/* SPDX-License-Identifier: Apache-2.0 */
/* The body of a message: the first byte says of which type, the rest is it. */
#include "base/buf.h"
#include "base/err.h"
#include "net/wire/msg_joiner.h"
#include "net/wire/msg_links.h"
#include "net/wire/msg_lockstep.h"
#include "net/wire/msg_peers.h"
#include "net/wire/msg_program.h"
#include "net/wire/msg_servers.h"
#include "net/wire/msg_wait.h"
#include "net/wire/msg_windows.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Decodes, and encodes again what was accepted. */
#define TRY(kind)                                                              \
    do {                                                                       \
        struct msg_##kind m;                                                   \
                                                                               \
        rc = msg_get_##kind(&m, data, size, &err);                             \
        if (rc == 0)                                                           \
            msg_put_##kind(&b, &m);                                            \
    } while (0)

static int
try_process(uint16_t type, const uint8_t *data, size_t size, struct buf *b,
            struct err *err)
{
    struct msg_process m;
    int rc = msg_get_process(&m, type, data, size, err);

    if (rc == 0)
        msg_put_process(b, &m);
    return rc;
}

static int
try_order(const uint8_t *data, size_t size, struct buf *b, struct err *err)
{
    struct msg_order m;
    int rc = msg_get_order(&m, data, size, err);

    if (rc == 0)
        msg_put_order(b, &m);
    else if (m.step)
        abort(); /* nobody would free it */
    msg_order_release(&m);
    return rc;
}

static int
try_peers(uint16_t type, const uint8_t *data, size_t size, struct buf *b,
          struct err *err)
{
    struct msg_mix m;
    double weight;

    if (type == MSG_SETTLE) {
        if (msg_get_settle(&weight, data, size, err) != 0)
            return -1;
        msg_put_settle(b, weight);
        return 0;
    }
    if (msg_get_mix(&m, data, size, err) != 0)
        return -1;
    msg_put_mix(b, &m);
    msg_mix_release(&m);
    return 0;
}

static int
try_result(const uint8_t *data, size_t size, struct buf *b, struct err *err)
{
    struct msg_result m;

    if (msg_get_result(&m, data, size, err) != 0)
        return -1;
    msg_put_result(b, &m);
    for (uint32_t i = 0; i < m.n_members; i++) {
        struct msg_member member = msg_get_member(&m.members);

        msg_put_member(b, &member);
    }
    buf_add(b, m.present, m.n_tensors);
    return 0;
}

static int
try_passes(const uint8_t *data, size_t size, struct buf *b, struct err *err)
{
    struct msg_passes m;

    if (msg_get_passes(&m, data, size, err) != 0)
        return -1;
    msg_put_passes(b, &m);
    for (uint32_t i = 0; i < m.n_passes; i++) {
        struct ebsp_pass pass = msg_get_pass(&m.passes);

        if (pass.batch >= m.batches || pass.ns < 0)
            abort();
        msg_put_pass(b, &pass);
    }
    return 0;
}

/* A sender may repeat weights, so the same entries have several encodings. */
static int
try_pieces(const uint8_t *data, size_t size, struct buf *b, struct err *err)
{
    const uint32_t n_pieces = 1000;
    struct in in = in_init(MSG_PIECES, data, size, err);
    struct msg_pieces head = msg_read_pieces(&in);
    struct msg_entry e = {0};

    while (msg_read_entry(&in, n_pieces, &e))
        if (e.piece >= n_pieces || e.form > MSG_FORM_NARROW ||
            e.precision > 2 || !(e.factor >= 0 && e.weight >= 0))
            abort();
    if (in_end(&in) != 0)
        return -1;
    msg_put_pieces(b, &head);
    buf_add(b, data + b->len, size - b->len);
    return 0;
}

static int
try_round(uint16_t type, const uint8_t *data, size_t size, struct buf *b,
          struct err *err)
{
    struct msg_round m;

    if (type == MSG_RECEIPT) {
        if (msg_get_receipt(&m.id, data, size, err) != 0)
            return -1;
        msg_put_receipt(b, m.id);
        return 0;
    }
    if (msg_get_repeat(&m, data, size, err) != 0)
        return -1;
    msg_put_round(b, &m);
    return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf b = BUF_INIT(FRAME_MAX_BODY);
    struct err err = ERR_INIT;
    uint16_t type;
    int rc = -1;

    if (!size)
        return 0;
    type = *data++;
    size--;
    switch (type) {
    case MSG_CHALLENGE:
        TRY(challenge);
        break;
    case MSG_HELLO:
        TRY(hello);
        break;
    case MSG_WELCOME:
        TRY(welcome);
        break;
    case MSG_READY:
        TRY(ready);
        break;
    case MSG_ORDER:
        rc = try_order(data, size, &b, &err);
        break;
    case MSG_PUSH:
        TRY(push);
        break;
    case MSG_VALUES:
        TRY(values);
        break;
    case MSG_BYE:
        TRY(bye);
        break;
    case MSG_ERROR:
        TRY(error);
        break;
    case MSG_FETCH:
        TRY(fetch);
        break;
    case MSG_DATA:
        TRY(data);
        break;
    case MSG_PIECE:
        TRY(piece);
        break;
    case MSG_EMULATE:
        TRY(emulate);
        break;
    case MSG_SERVE:
        TRY(serve);
        break;
    case MSG_SERVING:
        TRY(serving);
        break;
    case MSG_SERVERS:
        TRY(servers);
        break;
    case MSG_COMMAND:
        TRY(command);
        break;
    case MSG_HAVE:
        TRY(have);
        break;
    case MSG_MISSING:
        TRY(missing);
        break;
    case MSG_SQUARE:
        TRY(square);
        break;
    case MSG_OPEN:
        TRY(open);
        break;
    case MSG_PEERS:
        TRY(peers);
        break;
    case MSG_SUMMED:
        TRY(summed);
        break;
    case MSG_WANT:
        TRY(want);
        break;
    case MSG_GIVE:
        TRY(give);
        break;
    case MSG_SETTLE:
    case MSG_MIX:
        rc = try_peers(type, data, size, &b, &err);
        break;
    case MSG_COLLECT:
        TRY(collect);
        break;
    case MSG_RESULT:
        rc = try_result(data, size, &b, &err);
        break;
    case MSG_PASSES:
        rc = try_passes(data, size, &b, &err);
        break;
    case MSG_GRANT:
        TRY(grant);
        break;
    case MSG_BLOB:
        TRY(blob);
        break;
    case MSG_PIECES:
        rc = try_pieces(data, size, &b, &err);
        break;
    case MSG_PLAN:
        TRY(plan);
        break;
    case MSG_REPEAT:
    case MSG_RECEIPT:
        rc = try_round(type, data, size, &b, &err);
        break;
    case MSG_MEMORY:
        TRY(memory);
        break;
    case MSG_BEAT:
        TRY(wait);
        break;
    case MSG_REPORT:
        TRY(report);
        break;
    case MSG_TOTAL:
        TRY(total);
        break;
    case MSG_JOURNAL:
        TRY(journal);
        break;
    case MSG_LINK:
        TRY(link);
        break;
    case MSG_LINKED:
        TRY(linked);
        break;
    case MSG_GAUGE:
        TRY(gauge);
        break;
    case MSG_OFFER:
        TRY(offer);
        break;
    case MSG_ADMIT:
        TRY(admit);
        break;
    case MSG_OUTPUT:
        TRY(output);
        break;
    case MSG_ENDED:
        TRY(ended);
        break;
    case MSG_START:
    case MSG_KILL:
        rc = try_process(type, data, size, &b, &err);
        break;
    default:
        return 0;
    }
    if (rc == 0 && (b.len != size || memcmp(b.data, data, size) != 0))
        abort();
    if (rc < 0 && (err.code != ERR_PROTO ||
                   strncmp(err.text, msg_name(type), strlen(msg_name(type)))))
        abort();
    buf_release(&b);
    return 0;
}
