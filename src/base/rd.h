/* SPDX-License-Identifier: Apache-2.0 */
/* A little-endian reader for untrusted bytes: read all fields, then check `bad`
 * once. */
#ifndef EBSP_BASE_RD_H
#define EBSP_BASE_RD_H

#include <stddef.h>
#include <stdint.h>

struct rd {
    const uint8_t *p, *end;
    bool bad; /* set by the first read past the end; never cleared */
};

void rd_init(struct rd *r, const void *mem, size_t n);
uint8_t rd_u8(struct rd *r);
uint32_t rd_u32(struct rd *r);
uint64_t rd_u64(struct rd *r);
int64_t rd_i64(struct rd *r);
float rd_f32(struct rd *r);
double rd_f64(struct rd *r);
/* Copies n bytes to `to`; zeros if fewer are left. */
void rd_bytes(struct rd *r, void *to, size_t n);
/* Returns n bytes in place, or NULL. */
const void *rd_skip(struct rd *r, size_t n);
/* Reads a u32 length and the bytes into `to` as a string; a length above cap -
 * 1 or an embedded zero sets `bad`. */
void rd_str(struct rd *r, char *to, size_t cap);
/* True if all bytes were read, and none past the end. */
bool rd_done(const struct rd *r);

#endif
