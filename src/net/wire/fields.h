/* SPDX-License-Identifier: Apache-2.0 */
/* The fields of messages, for the files that encode and decode them. */
#ifndef EBSP_NET_WIRE_FIELDS_H
#define EBSP_NET_WIRE_FIELDS_H

#include "base/rd.h"
#include "net/wire/msg.h"

#define WIRE_MAX_FLOATS (FRAME_MAX_BULK / sizeof(float))

/* Reads fields in their order and checks each; the first invalid one fills err,
 * and later fields change nothing. */
struct in {
    struct rd r;
    uint16_t type;
    struct err *err;
    bool bad;
};

struct in in_init(uint16_t type, const void *p, size_t n, struct err *err);
/* Fields after the end of the body read as zero: in_end reports that, not the
 * field. */
bool in_wrong(struct in *in, bool wrong);
uint64_t in_range(struct in *in, const char *field, uint64_t v, uint64_t min,
                  uint64_t max);
uint32_t in_u32(struct in *in, const char *field, uint32_t min, uint32_t max);
uint64_t in_u64(struct in *in, const char *field, uint64_t min, uint64_t max);
int64_t in_time(struct in *in, const char *field);
double in_number(struct in *in, const char *field, double min, double max);
void in_text(struct in *in, const char *field, char *to, size_t cap);
/* Checks that every field was valid and the body has no more bytes. */
int in_end(struct in *in);
void in_times(struct in *in, struct work_times *t);
void out_times(struct buf *b, const struct work_times *t);
void in_host(struct in *in, char to[WIRE_HOST_CAP]);
void in_address(struct in *in, struct msg_address *a);
void out_address(struct buf *b, const struct msg_address *a);
/* Replaces characters that could control a terminal: peers refuse them. */
void out_text(struct buf *b, const char *text, size_t cap);

#endif
