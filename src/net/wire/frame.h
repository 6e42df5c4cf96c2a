/* SPDX-License-Identifier: Apache-2.0 */
/* Frames: what travels over every connection.  Pure bytes, never a descriptor.
 *
 *   offset size
 *        0    4  magic "EBSP" (little endian 0x50534245)
 *        4    2  protocol version
 *        6    2  message type
 *        8    4  body length, see frame_get_max_body
 *       12    4  reserved, zero
 *       16    8  bulk length in bytes, a multiple of 4
 *       24    8  XXH3-64 of the bulk; zero in TLS, which authenticates it
 *       32    8  XXH3-64 of header bytes 0..31 followed by the body
 *       40       body, then bulk
 *
 * All integers little endian.  A body holds the fields of a message (msg.h); a
 * bulk holds floats and goes straight to where it belongs. */
#ifndef EBSP_NET_WIRE_FRAME_H
#define EBSP_NET_WIRE_FRAME_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* How the error begins for a frame of another version. */
#define FRAME_OTHER_VERSION "peer speaks protocol"

#define WIRE_VERSION     17
#define FRAME_MAGIC      UINT32_C(0x50534245)
#define FRAME_HEAD_BYTES 40
#define FRAME_MAX_BODY   ((uint32_t)1 << 20)
#define FRAME_MAX_BULK   ((uint64_t)1 << 36)

struct frame_head {
    uint16_t version, type;
    uint32_t body_len;
    uint64_t bulk_len;
    uint64_t bulk_sum;
    uint64_t head_sum;
};

/* Returns FRAME_MAX_BODY, or more for MODEL and RESCUE, which name all tensors.
 * A reader whose limit is FRAME_MAX_BODY takes as much. */
uint32_t frame_get_max_body(uint16_t type);
/* Fills `to` for a complete body and a bulk whose sum is known: a bulk for many
 * peers is hashed once. */
void frame_encode_summed(uint8_t to[FRAME_HEAD_BYTES], uint16_t type,
                         const void *body, uint32_t body_len, uint64_t bulk_len,
                         uint64_t bulk_sum);
/* Checks magic, version ("peer speaks protocol 2, this is 1") and limits; the
 * next two functions check the sums.  ERR_PROTO. */
int frame_decode(struct frame_head *h, const uint8_t from[FRAME_HEAD_BYTES],
                 uint32_t max_body, uint64_t max_bulk, struct err *err);
int frame_check_body(const struct frame_head *h,
                     const uint8_t from[FRAME_HEAD_BYTES], const void *body,
                     struct err *err);
/* sum: of the bulk that was received. */
int frame_check_bulk(const struct frame_head *h, uint64_t sum, struct err *err);

/* The hash of frames, which files and parameters use, too. It is computed at
 * once, or over bytes as they arrive, while they are still in the cache. */
uint64_t wire_hash(const void *p, size_t n);
struct wire_sum;
struct wire_sum *wire_sum_new(void); /* NULL: out of memory */
void wire_sum_free(struct wire_sum *s);
void wire_sum_clear(struct wire_sum *s);
void wire_sum_add(struct wire_sum *s, const void *p, size_t n);
uint64_t wire_sum_get(const struct wire_sum *s);

#endif
