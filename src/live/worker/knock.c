/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/knock.h"

#include "base/err.h"
#include "base/os/machine.h"
#include "net/io/conn.h"
#include "net/wire/join.h"
#include "net/wire/msg_servers.h"

#include <string.h>
#include <unistd.h>

#define CONNECT_MS (JOIN_DIRECT_S * 1000)
#define WELCOME_MS 10000 /* the coordinator may be busy */
/* No process has this rank, so a listener closes the connection after its
 * WELCOME. */
#define KNOCK_RANK (WIRE_SERVER_RANK + 0xffff)

static void
on_answer(void *ctx, struct conn *c, const struct err *why)
{
    static const struct conn_handlers none = {.on_closed = NULL};

    (void)why;
    *(bool *)ctx = c != NULL;
    if (!c)
        return;
    conn_set_handlers(c, &none, NULL);
    conn_close(c, false);
}

static bool
is_answered(const struct join *j)
{
    const struct conn_request to = {.host = j->host,
                                    .port = j->port,
                                    .how = {.tls = j->tls, .insecure = !j->tls},
                                    .key = j->key,
                                    .rank = KNOCK_RANK,
                                    .timeout_ms = CONNECT_MS,
                                    .welcome_ms = WELCOME_MS};
    bool has_answer = false;
    uv_loop_t loop;

    if (uv_loop_init(&loop) != 0)
        return false;
    (void)conn_connect(&loop, &to, on_answer, &has_answer, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    return has_answer;
}

void
worker_knock(const struct join *j)
{
    char own[MACHINE_CAP_NETWORK];

    if (!j->knock)
        return;
    machine_name_network(own);
    if ((!*own || strcmp(own, j->knock) != 0) && !is_answered(j))
        _exit(JOIN_UNREACHED);
}
