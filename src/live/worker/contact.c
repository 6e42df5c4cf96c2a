/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/contact.h"

/* The coordinator has warned the user about a run without TLS. */
static struct io_security
get_security(const struct msg_address *a)
{
    return (struct io_security){.tls = a->tls, .insecure = !a->tls};
}

struct listener *
contact_listen(uv_loop_t *loop, const struct join *j, const struct conn *up,
               const struct msg_address *at, const struct listener_handlers *h,
               void *ctx, struct err *err)
{
    char own[CONN_CAP_HOST];

    conn_get_own_host(up, own);
    return listener_new(loop, listener_choose_host(at->host, own), 0, j->key,
                        get_security(at), h, ctx, err);
}

struct conn_request
contact_make_request(const struct join *j, const struct msg_address *to,
                     const uint8_t *ticket, int64_t timeout_ms)
{
    return (struct conn_request){.host = to->host,
                                 .port = to->port,
                                 .how = get_security(to),
                                 .key = ticket ? ticket : j->key,
                                 .is_own_key = ticket || j->is_joiner,
                                 .rank = j->rank,
                                 .life = j->life,
                                 .timeout_ms = timeout_ms};
}
