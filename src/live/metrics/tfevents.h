/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of a TensorBoard event file: records with checksums, each an Event
 * in protobuf encoding.  Appends to a buffer; buf_ok reports when it was too
 * small.
 *
 * Record: u64 length, u32 masked CRC-32C of these 8 bytes, the event, u32
 * masked CRC-32C of it; little endian.  Of Event only the members that scalars
 * need: wall_time 1, step 2, file_version 3, summary 5, session_log 7. */
#ifndef EBSP_LIVE_METRICS_TFEVENTS_H
#define EBSP_LIVE_METRICS_TFEVENTS_H

#include <stddef.h>
#include <stdint.h>

struct buf;

/* Castagnoli's polynomial, as in iSCSI (RFC 3720, B.4). */
uint32_t tfevents_crc32c(const void *p, size_t n);
/* Masks a checksum, so that it can be covered by another checksum. */
uint32_t tfevents_mask(uint32_t crc);

/* Puts the first record of a file.  wall_s: seconds since 1970. */
void tfevents_put_version(struct buf *to, double wall_s);
/* Marks points of earlier files with this step or a later one as outdated. */
void tfevents_put_start(struct buf *to, double wall_s, uint64_t step);
/* First collect scalars, then write them as one event. */
void tfevents_add_scalar(struct buf *scalars, const char *tag, double value);
void tfevents_put_scalars(struct buf *to, double wall_s, uint64_t step,
                          const struct buf *scalars);

#endif
