/* SPDX-License-Identifier: Apache-2.0 */
#include "live/metrics/tfevents.h"

#include "base/proto.h"

#include <string.h>

#define SESSION_START 1

enum event {
    EVENT_WALL = 1,
    EVENT_STEP,
    EVENT_VERSION,
    EVENT_SUMMARY = 5,
    EVENT_SESSION = 7
};
enum summary { SUMMARY_VALUE = 1 };
enum value { VALUE_TAG = 1, VALUE_SIMPLE };
enum session_log { SESSION_STATUS = 1 };

/* ---- checksums ----------------------------------------------------------- */

/* Bit by bit: one point per second needs no table. */
uint32_t
tfevents_crc32c(const void *p, size_t n)
{
    const uint8_t *b = p;
    uint32_t crc = UINT32_MAX;

    for (size_t i = 0; i < n; i++) {
        crc ^= b[i];
        for (int k = 0; k < 8; k++)
            crc = crc & 1 ? crc >> 1 ^ UINT32_C(0x82f63b78) : crc >> 1;
    }
    return ~crc;
}

uint32_t
tfevents_mask(uint32_t crc)
{
    return (crc >> 15 | crc << 17) + UINT32_C(0xa282ead8);
}

/* ---- records ------------------------------------------------------------- */

static void
put_record(struct buf *to, const struct buf *event)
{
    uint8_t length[8];

    for (size_t i = 0; i < sizeof length; i++)
        length[i] = (uint8_t)((uint64_t)event->len >> 8 * i);
    buf_add(to, length, sizeof length);
    buf_u32(to, tfevents_mask(tfevents_crc32c(length, sizeof length)));
    buf_add(to, event->data, event->len);
    buf_u32(to, tfevents_mask(tfevents_crc32c(event->data, event->len)));
    to->bad |= event->bad;
}

/* Puts an event with one member of bytes. */
static void
put_event(struct buf *to, double wall_s, uint64_t step, enum event member,
          const void *p, size_t n)
{
    struct buf e = BUF_INIT(n + 64);

    proto_double(&e, EVENT_WALL, wall_s);
    proto_integer(&e, EVENT_STEP, (int64_t)step);
    proto_bytes(&e, (int)member, p, n);
    put_record(to, &e);
    buf_release(&e);
}

void
tfevents_put_version(struct buf *to, double wall_s)
{
    static const char version[] = "brain.Event:2";

    put_event(to, wall_s, 0, EVENT_VERSION, version, sizeof version - 1);
}

void
tfevents_put_start(struct buf *to, double wall_s, uint64_t step)
{
    struct buf log = BUF_INIT(8);

    proto_integer(&log, SESSION_STATUS, SESSION_START);
    put_event(to, wall_s, step, EVENT_SESSION, log.data, log.len);
    buf_release(&log);
}

void
tfevents_add_scalar(struct buf *scalars, const char *tag, double value)
{
    struct buf v = BUF_INIT(strlen(tag) + 32);

    proto_text(&v, VALUE_TAG, tag);
    proto_real(&v, VALUE_SIMPLE, (float)value);
    proto_message(scalars, SUMMARY_VALUE, &v);
    buf_release(&v);
}

void
tfevents_put_scalars(struct buf *to, double wall_s, uint64_t step,
                     const struct buf *scalars)
{
    put_event(to, wall_s, step, EVENT_SUMMARY, scalars->data, scalars->len);
    to->bad |= scalars->bad;
}
