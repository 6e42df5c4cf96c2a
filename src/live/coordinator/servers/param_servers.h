/* SPDX-License-Identifier: Apache-2.0 */
/* The parameter servers of a run (paramserver/param_server.h), seen from the
 * coordinator: each holds a range of the parameters and of the optimizer's
 * planes.  All get the same commands in the same order, and return their ranges
 * on request.  The range of a lost server is lost, too, so that ends the
 * session (run/recovery.h). */
#ifndef EBSP_LIVE_COORDINATOR_SERVERS_PARAM_SERVERS_H
#define EBSP_LIVE_COORDINATOR_SERVERS_PARAM_SERVERS_H

#include "base/err.h"
#include "net/wire/msg_servers.h"
#include "nn/range.h"

struct buf;
struct conn;
struct job;
struct param_servers;
struct store;

struct param_servers_handlers {
    /* All servers listen; workers may get their addresses
     * (param_servers_describe). */
    void (*on_ready)(void *ctx);
    /* Follows param_servers_load: the servers can take commands. */
    void (*on_loaded)(void *ctx);
    /* Optional. */
    void (*on_have)(void *ctx, uint32_t k, const struct msg_have *m);
    /* Server k is lost; why->text names it and the reason.  Called once.  After
     * a lost connection it is called a moment later, because the end of the
     * process may give a better reason. */
    void (*on_lost)(void *ctx, uint32_t k, const struct err *why);
};

/* One server and its traffic, for logs and summary. */
struct param_servers_server {
    const char *host, *address; /* name, listening address; "" if unknown */
    uint64_t pid;
    struct range range;
    uint64_t received, sent; /* bytes, from and to workers */
};

struct param_servers *param_servers_new(uint32_t n,
                                        const struct param_servers_handlers *h,
                                        void *ctx, struct err *err);
/* Gives the servers their ranges of the job's tensors, whose numbers belong to
 * this remote store.  Both are borrowed.  ERR_CONFIG if there are more servers
 * than ranges can be. */
int param_servers_assign(struct param_servers *f, const struct job *job,
                         struct store *store, struct err *err);
/* Sends ready servers the store's numbers, unless that has begun. */
void param_servers_load(struct param_servers *f);
/* Call it when the loop is empty. */
void param_servers_free(struct param_servers *f);

/* No handler is called from here on. */
void param_servers_close(struct param_servers *f);
/* Sends STOP to all servers. */
void param_servers_stop(struct param_servers *f);
void param_servers_command(struct param_servers *f,
                           const struct msg_command *c);
/* Sends server k a message. */
void param_servers_tell(struct param_servers *f, uint32_t k, uint16_t type,
                        struct buf *body);
/* Reports servers that are silent or not ready in time as lost.  excused_ns:
 * silence before this time does not count. */
void param_servers_tick(struct param_servers *f, int64_t now_ns,
                        int64_t excused_ns, int64_t silence_ns,
                        int64_t start_ns);

/* Attaches a connected server, which listens on `address`. */
int param_servers_attach(struct param_servers *f, struct conn *c,
                         const struct msg_hello *hello, const char *address,
                         bool tls, struct err *err);
/* The process of server k has ended or could not be started. */
void param_servers_exited(struct param_servers *f, uint32_t k,
                          enum err_code code, const char *how);

/* Report disconnected servers as lost now: they may be why the run is
 * ending. */
void param_servers_settle(struct param_servers *f);

bool param_servers_is_ready(const struct param_servers *f);
bool param_servers_is_loaded(const struct param_servers *f);
uint32_t param_servers_get_size(const struct param_servers *f);
void param_servers_describe(const struct param_servers *f,
                            struct msg_servers *to);
void param_servers_get_server(const struct param_servers *f, uint32_t k,
                              struct param_servers_server *to);

/* Gathers the numbers as they are after all commands so far: the parameters
 * into v[0], planes of the optimizers into the other vectors.
 * `done` is called once, in the order of the calls: with true when all have
 * arrived, with false when param_servers_close ends it. */
#define PARAM_SERVERS_VECTORS (1 + WIRE_MAX_PLANE)
typedef void param_servers_done_fn(void *ctx, bool arrived);
int param_servers_gather(struct param_servers *f, float *const v[], uint32_t n,
                         param_servers_done_fn *done, void *ctx,
                         struct err *err);

#endif
