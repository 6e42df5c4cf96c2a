/* SPDX-License-Identifier: Apache-2.0 */
/* The states that an agent holds, and its side of wire/msg_blob.h. */
#ifndef EBSP_LIVE_WORKER_AGENT_BLOBS_H
#define EBSP_LIVE_WORKER_AGENT_BLOBS_H

#include "base/err.h"
#include "net/io/blob/flow.h"

/* All zeros: it holds none. */
struct agent_blobs {
    struct blob *given; /* with the call under way */
    struct blob *kept;  /* of an earlier call, while it travels */
    bool is_orphaned;   /* the program has ended */
    struct blob_in taken;
    uint32_t serial; /* of the offer of `taken` */
    char *landing;   /* for blob_place */
};

int agent_blobs_on_frame(struct agent_blobs *b, struct conn *c,
                         const struct frame_head *h, const void *body,
                         struct err *err);
/* Returns the state that belongs to a result, or NULL if that has not come. */
const struct blob *agent_blobs_get_taken(const struct agent_blobs *b);
/* The program has got a result with these flags. */
void agent_blobs_end_call(struct agent_blobs *b, uint32_t flags);
/* Is called for each new connection, and when the program has ended. */
void agent_blobs_report(const struct agent_blobs *b, struct conn *c);
/* The connection is lost. */
void agent_blobs_cut_off(struct agent_blobs *b);
void agent_blobs_release(struct agent_blobs *b);

#endif
