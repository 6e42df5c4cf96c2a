/* SPDX-License-Identifier: Apache-2.0 */
/* The messages about a window that the coordinator plans (ebsp_tell_passes).
 *
 *   coordinator                      agent
 *              <------------------  PASSES    between two calls
 *   GRANT      ------------------>            at any time */
#ifndef EBSP_NET_WIRE_MSG_WINDOWS_H
#define EBSP_NET_WIRE_MSG_WINDOWS_H

#include "base/rd.h"
#include "net/wire/msg.h"

#include <ebsp/client.h>

#define WIRE_MAX_PASSES   (4 * EBSP_MAX_PLANNED)
#define WIRE_MAX_ELEMENTS (INT64_C(1) << 50)
#define WIRE_MAX_PASS_NS  (INT64_C(1) << 48) /* three days */

struct msg_passes {
    uint64_t serial; /* counts the program's windows from 1 */
    uint64_t window;
    uint32_t batches, flags;
    int64_t load_ns;
    /* The `sent_ns` of the last GRANT plus the time since it came, so it lags
     * one round trip behind the coordinator's clock.  0: none has come. */
    int64_t echo_ns;
    uint32_t slowness; /* emulated, as `factor` of PUSH */
    uint32_t n_passes;
    struct rd passes;
};

/* Values of `batch` that grant nothing. */
#define MSG_GRANT_ADVICE UINT32_MAX
#define MSG_GRANT_CLOSED (UINT32_MAX - 1) /* and nothing more will be */

struct msg_grant {
    uint64_t serial;
    uint32_t flags, batch, kept;
    uint64_t kept_size, most_size;
    int64_t sent_ns;
};

/* The caller appends the passes. */
void msg_put_passes(struct buf *b, const struct msg_passes *m);
void msg_put_pass(struct buf *b, const struct ebsp_pass *p);
void msg_put_grant(struct buf *b, const struct msg_grant *m);

/* ERR_PROTO. */
int msg_get_passes(struct msg_passes *m, const void *p, size_t n,
                   struct err *err);
/* Reads the next pass, which msg_get_passes has checked. */
struct ebsp_pass msg_get_pass(struct rd *passes);
int msg_get_grant(struct msg_grant *m, const void *p, size_t n,
                  struct err *err);

#endif
