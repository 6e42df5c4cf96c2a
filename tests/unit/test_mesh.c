/* SPDX-License-Identifier: Apache-2.0 */
/* Two meshes on the loopback, with this test in the coordinator's place. */
#include "base/buf.h"
#include "base/err.h"
#include "live/worker/routes/mesh.h"
#include "net/wire/join.h"
#include "net/wire/msg_links.h"
#include "tap.h"

#include <signal.h>
#include <unistd.h>

/* Its address also stands for its connection to the coordinator. */
static struct agent {
    struct join join;
    struct mesh *mesh;
    struct msg_linked news; /* its last report */
    int n_frames, n_closed;
} a = {.join.rank = 0}, b = {.join.rank = 1};
static uv_loop_t loop;
static uint64_t id;

void __wrap_conn_get_own_host(const struct conn *c, char *to);
void __wrap_conn_send_or_close(void *c, uint16_t type, const struct buf *body);
void __real_conn_send_or_close(void *c, uint16_t type, const struct buf *body);

void
__wrap_conn_get_own_host(const struct conn *c, char *to)
{
    (void)c;
    *to = '\0';
}

void
__wrap_conn_send_or_close(void *c, uint16_t type, const struct buf *body)
{
    if (type != MSG_LINKED)
        __real_conn_send_or_close(c, type, body);
    else if (msg_get_linked(&((struct agent *)c)->news, body->data, body->len,
                            NULL) != 0)
        abort();
}

static int
on_body(void *ctx, uint32_t rank, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    (void)ctx, (void)rank, (void)h, (void)body, (void)bulk, (void)err;
    return 0;
}

static int
on_frame(void *ctx, uint32_t rank, const struct frame_head *h, const void *body,
         struct err *err)
{
    (void)rank, (void)h, (void)body, (void)err;
    ((struct agent *)ctx)->n_frames++;
    return 0;
}

static void
on_closed(void *ctx, uint32_t rank)
{
    struct agent *x = ctx;

    x->n_closed += !mesh_get(x->mesh, rank);
}

static int
order(struct agent *x, struct msg_link m)
{
    struct buf body = BUF_INIT(256);
    int r;

    m.id = id;
    msg_put_link(&body, &m);
    r = mesh_on_order(x->mesh, (struct conn *)x,
                      &(struct frame_head){.body_len = (uint32_t)body.len},
                      body.data, NULL);
    buf_release(&body);
    return r;
}

static void
await(const struct agent *x, uint32_t state)
{
    while (x->news.id != id || x->news.state != state)
        uv_run(&loop, UV_RUN_ONCE);
}

/* b dials a, which awaits this rank and life. */
static void
dial(uint32_t rank, uint32_t life)
{
    struct msg_address at = {.host = WIRE_LOOPBACK, .tls = true};

    id++;
    order(&a, (struct msg_link){.verb = MSG_LINK_ACCEPT,
                                .rank = rank,
                                .life = life,
                                .address = at});
    at.port = a.news.port;
    order(&b, (struct msg_link){.verb = MSG_LINK_DIAL, .address = at});
}

static void
connect_both(void)
{
    dial(1, 0);
    await(&a, MSG_LINKED_OPEN);
    await(&b, MSG_LINKED_OPEN);
    a.n_closed = b.n_closed = 0;
}

static void
test_unannounced(uint32_t rank, uint32_t life)
{
    dial(rank, life);
    while (a.news.state == MSG_LINKED_WAITING &&
           (b.news.id != id || b.news.state != MSG_LINKED_CLOSED))
        uv_run(&loop, UV_RUN_ONCE);
    ok(!mesh_get(a.mesh, 1) && strstr(b.news.why, "not awaited"),
       "no other worker gets in for rank %u, life %u", rank, life);
}

static void
test_connection(void)
{
    connect_both();
    mesh_tick(b.mesh, INT64_MIN);
    conn_send_type(mesh_get(b.mesh, 0), MSG_PIECES);
    order(&a, (struct msg_link){.verb = MSG_LINK_MEASURE, .rank = 1});
    await(&a, MSG_LINKED_MEASURED);
    ok(a.n_frames == 1 && b.n_frames == 0, "handlers get only unknown frames");
    mesh_tick(a.mesh, INT64_MAX);
    await(&b, MSG_LINKED_CLOSED);
    is_str(a.news.why, "no sign of life", "silence breaks a connection");
    ok(a.n_closed == 1 && b.n_closed == 1, "both handlers hear of it once");

    connect_both();
    conn_send_type(mesh_get(b.mesh, 0), MSG_GAUGE);
    await(&a, MSG_LINKED_CLOSED);
    await(&b, MSG_LINKED_CLOSED);
    is_str(a.news.why, "unexpected GAUGE", "the dialling end cannot measure");
}

static void
test_joiner(void)
{
    struct msg_link m = {.address = {.host = "127.0.0.2", .tls = true}};

    b.join.is_joiner = true;
    ok(order(&b, m) != 0, "a joiner listens at no other address");
    m.address = (struct msg_address){.host = WIRE_LOOPBACK};
    ok(order(&b, m) != 0, "nor without TLS");
    m.address.tls = true;
    ok(order(&b, m) == 0, "but on the loopback with TLS");
    b.join.is_joiner = false;
}

int
main(void)
{
    static const struct mesh_handlers handlers = {on_body, on_frame, on_closed};

    signal(SIGPIPE, SIG_IGN);
    alarm(120);
    uv_loop_init(&loop);
    a.mesh = mesh_new(&loop, &a.join);
    b.mesh = mesh_new(&loop, &b.join);
    mesh_set_handlers(a.mesh, &handlers, &a);
    mesh_set_handlers(b.mesh, &handlers, &b);
    test_unannounced(2, 0);
    test_unannounced(1, 1);
    test_connection();
    test_joiner();
    dial(1, 0);
    mesh_close_all(a.mesh, false);
    mesh_close_all(b.mesh, false);
    uv_run(&loop, UV_RUN_DEFAULT);
    is_int(uv_loop_close(&loop), 0, "an end during a try leaves nothing open");
    mesh_free(a.mesh);
    mesh_free(b.mesh);
    return done();
}
