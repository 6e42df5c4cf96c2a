/* SPDX-License-Identifier: Apache-2.0 */
/* For tests that write frames without a connection. */
#ifndef EBSP_FRAME_ENCODE_H
#define EBSP_FRAME_ENCODE_H

#include "net/wire/frame.h"

/* Fills `to` for a complete body and bulk. */
static inline void
frame_encode(uint8_t to[FRAME_HEAD_BYTES], uint16_t type, const void *body,
             uint32_t body_len, const void *bulk, uint64_t bulk_len)
{
    frame_encode_summed(to, type, body, body_len, bulk_len,
                        wire_hash(bulk, bulk_len));
}

#endif
