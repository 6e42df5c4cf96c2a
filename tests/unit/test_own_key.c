/* SPDX-License-Identifier: Apache-2.0 */
/* Keys that are good for one rank and life: whom a listener lets in with them,
 * and what a joiner makes of a listener with another protocol. */
#include "base/buf.h"
#include "base/err.h"
#include "hosts/join/joiner.h"
#include "net/io/conn_priv.h"
#include "net/wire/msg_joiner.h"
#include "net/wire/msg_servers.h"
#include "tap.h"

#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static const uint8_t run_key[AUTH_KEY_BYTES] = {1, 2, 3};
static uv_loop_t loop;

static struct sockaddr_in
loopback(uint16_t port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons(port),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* ---- a client that says in TLS and in HELLO whatever it is told ---------- */

struct client {
    const uint8_t *key;
    struct auth_holder in_hello;
    struct conn *conn;
    bool is_welcome, is_closed;
};

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)ctx, (void)c, (void)h, (void)body, (void)bulk, (void)err;
    return 0;
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct client *k = ctx;
    struct msg_hello m = {.rank = k->in_hello.rank, .life = k->in_hello.life};
    struct auth_talk talk = {.rank = m.rank, .life = m.life};
    struct buf b = BUF_INIT(WIRE_MAX_HELLO);

    (void)bulk;
    k->is_welcome |= h->type == MSG_WELCOME;
    if (h->type != MSG_CHALLENGE)
        return 0;
    memcpy(talk.challenge, body, sizeof talk.challenge);
    auth_prove_hello(k->key, &talk, m.proof, err);
    msg_put_hello(&b, &m);
    conn_send_or_close(c, MSG_HELLO, &b);
    buf_release(&b);
    return 0;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct client *k = ctx;

    (void)c, (void)why;
    k->is_closed = true;
}

static void
on_connected(uv_connect_t *req, int status)
{
    struct client *k = req->data;

    if (status < 0 || conn_start(k->conn, NULL) != 0)
        conn_close(k->conn, false);
}

static int
on_peer(void *ctx, struct conn *c, const struct msg_hello *hello,
        struct err *err)
{
    (void)ctx, (void)c, (void)hello;
    return err_set(err, ERR_FAIL, "WELCOME was all");
}

/* in_tls NULL: the client claims to have the listener's own key. */
static bool
gets_in(const uint8_t *listener_key, const uint8_t *key,
        const struct auth_holder *in_tls, struct auth_holder in_hello)
{
    static const struct conn_handlers handlers = {on_body, on_frame, on_closed};
    static const struct listener_handlers peers = {.on_peer = on_peer};
    struct listener *l =
        listener_new(&loop, "127.0.0.1", 0, listener_key,
                     (struct io_security){.tls = true}, &peers, NULL, NULL);
    struct sockaddr_in at = loopback(listener_get_port(l));
    struct client k = {key, in_hello, conn_new(&loop, NULL), false, false};
    struct tls_ctx *tls = tls_ctx_new(key, false, NULL);
    uv_connect_t req = {.data = &k};

    if (in_tls)
        tls_ctx_set_holder(tls, *in_tls);
    conn_set_tls(k.conn, tls, NULL);
    tls_ctx_free(tls);
    conn_set_handlers(k.conn, &handlers, &k);
    uv_tcp_connect(&req, conn_get_tcp(k.conn), (struct sockaddr *)&at,
                   on_connected);
    while (!k.is_closed)
        uv_run(&loop, UV_RUN_ONCE);
    listener_close(l);
    uv_run(&loop, UV_RUN_DEFAULT);
    return k.is_welcome;
}

static void
test_listener(void)
{
    const struct auth_holder one = {1, 0}, later = {1, 1}, two = {2, 0};
    const struct auth_holder server = {WIRE_SERVER_RANK, 0};
    uint8_t of_one[AUTH_KEY_BYTES], of_two[AUTH_KEY_BYTES];
    uint8_t of_server[AUTH_KEY_BYTES], ticket[AUTH_KEY_BYTES];

    auth_derive_own(run_key, one, of_one, NULL);
    auth_derive_own(run_key, two, of_two, NULL);
    auth_derive_own(run_key, server, of_server, NULL);
    auth_derive_own(of_two, one, ticket, NULL);
    ok(gets_in(run_key, run_key, NULL, two), "the run key is for any rank");
    ok(gets_in(run_key, of_one, &one, one), "an own key is for its rank");
    ok(!gets_in(run_key, of_one, &two, two), "not for another one");
    ok(!gets_in(run_key, of_one, &one, two), "nor if only HELLO names that");
    ok(!gets_in(run_key, of_one, &one, later), "nor for the next life");
    ok(!gets_in(run_key, of_one, NULL, one), "and it is not the run key");
    ok(!gets_in(run_key, of_server, &server, server), "no server has one");
    ok(gets_in(of_two, ticket, &one, one), "a ticket opens a peer's listener");
    ok(!gets_in(of_two, of_one, &one, one), "which an own key does not");
    ok(!gets_in(run_key, ticket, &one, one), "and a ticket opens no other");
}

/* ---- another version ----------------------------------------------------- */

static bool
find_secret(void *arg, struct auth_holder of, uint8_t key[AUTH_KEY_BYTES])
{
    memcpy(key, arg, AUTH_KEY_BYTES);
    return of.rank == WIRE_INVITED_RANK;
}

/* Makes the handshake of TLS, and sends the head of a frame of protocol 255. */
static void
serve_other_version(int listener, uint8_t *secret)
{
    const char head[FRAME_HEAD_BYTES] = "EBSP\377";
    struct tls_ctx *ctx = tls_ctx_new(run_key, true, NULL);
    int fd = accept(listener, NULL, NULL), greeted = 0;
    struct tls *t;
    char in[4096];
    ssize_t got;

    tls_ctx_accept_holders(ctx, find_secret, secret);
    t = tls_new(ctx, NULL);
    while ((got = read(fd, in, sizeof in)) > 0) {
        const void *out;
        size_t n;

        if (greeted)
            continue;
        tls_feed(t, in, (size_t)got);
        greeted = tls_greet(t, NULL);
        if (greeted == 1)
            tls_write(t, head, sizeof head, NULL);
        out = tls_take(t, &n);
        if (n > 0 && write(fd, out, n) < 0)
            break;
    }
    _exit(0);
}

static void
ignore_note(void *ctx, const char *line)
{
    (void)ctx, (void)line;
}

static void
test_other_version(void)
{
    static char word[] = "true";
    static const struct joiner_handlers handlers = {.on_note = ignore_note};
    char *const command[] = {word, NULL};
    struct invitation v = {.at.host = "127.0.0.1", .number = 1, .secret = {9}};
    const struct joiner_config c = {.invitation = &v,
                                    .n_seats = 1,
                                    .command = command,
                                    .patience_s = 20,
                                    .handlers = &handlers};
    struct sockaddr_in at = loopback(0);
    int fd = socket(AF_INET, SOCK_STREAM, 0), signum;
    socklen_t len = sizeof at;
    struct err err = ERR_INIT;
    pid_t pid;

    if (!ok(fd >= 0 && bind(fd, (struct sockaddr *)&at, len) == 0 &&
                listen(fd, 1) == 0 &&
                getsockname(fd, (struct sockaddr *)&at, &len) == 0,
            "a listener")) {
        close(fd);
        return;
    }
    v.at.port = ntohs(at.sin_port);
    fflush(stdout);
    pid = fork();
    if (pid == 0)
        serve_other_version(fd, v.secret);
    close(fd);
    joiner_run(&c, &signum, &err);
    waitpid(pid, NULL, 0);
    ok(err.code == ERR_PROTO && strstr(err.text, "another version") &&
           strstr(err.text, "protocol 255"),
       "a joiner does not try another version again: %s", err.text);
}

int
main(void)
{
    signal(SIGPIPE, SIG_IGN);
    uv_loop_init(&loop);
    test_listener();
    uv_loop_close(&loop);
    test_other_version();
    return done();
}
