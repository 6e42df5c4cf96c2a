/* SPDX-License-Identifier: Apache-2.0 */
/* The body that a BEAT may have during a long wait. */
#ifndef EBSP_NET_WIRE_MSG_WAIT_H
#define EBSP_NET_WIRE_MSG_WAIT_H

#include "net/wire/msg.h"

enum msg_wait_kind {
    MSG_WAIT_WORK,   /* the program has moved `done`, and written `total` */
    MSG_WAIT_PARAMS, /* so many bytes of the parameters have arrived */
    MSG_WAIT_FRAME,  /* or of a RESULT, or of a push to servers */
    MSG_WAIT_SUM,    /* so many numbers of a sum have arrived */
    MSG_WAIT_LINE,   /* to a joiner: the text is for its user */
    MSG_WAIT_TURN    /* the text names a block of main_process_first */
};

struct msg_wait {
    uint32_t kind;
    uint64_t done, total;
    char text[WIRE_TEXT_CAP];
};

void msg_put_wait(struct buf *b, const struct msg_wait *m);
int msg_get_wait(struct msg_wait *m, const void *p, size_t n, struct err *err);

#endif
