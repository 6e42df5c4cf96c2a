/* SPDX-License-Identifier: Apache-2.0 */
/* What the kernel needs for the bytes of `ebsp bench sync --transport tcp`:
 * 40 MB go to each of 4 workers over the loopback, and 40 MB come back.  Each
 * end of a connection has a thread, which only reads and writes.  Prints JSON.
 *
 * Not built by `make`; see bench/internals.md. */
#include "base/clock.h"
#include "base/mem.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define BYTES   ((size_t)40000000)
#define WORKERS 4
#define ROUNDS  31

/* One end of a connection. */
struct end {
    int fd;
    char *in;
    const char *out;
};

/* The threads of the coordinator and the clock meet here after each round. */
static pthread_barrier_t round_end;

static void
check(bool is_ok, const char *what)
{
    if (!is_ok) {
        perror(what);
        exit(1);
    }
}

static char *
new_vector(void)
{
    char *v = mem_alloc_aligned(BYTES);

    check(v != NULL, "memory");
    return v;
}

static void
send_vector(const struct end *e)
{
    check(send(e->fd, e->out, BYTES, 0) == (ssize_t)BYTES, "send");
}

static void
receive_vector(const struct end *e)
{
    check(recv(e->fd, e->in, BYTES, MSG_WAITALL) == (ssize_t)BYTES, "recv");
}

static void *
coordinate(void *end)
{
    for (int i = 0; i < ROUNDS; i++) {
        send_vector(end);
        receive_vector(end);
        pthread_barrier_wait(&round_end);
    }
    return NULL;
}

static void *
work(void *end)
{
    for (int i = 0; i < ROUNDS; i++) {
        receive_vector(end);
        send_vector(end);
    }
    return NULL;
}

/* Sets the options that src/net/io/conn.c sets. */
static void
set_options(int fd)
{
    const int on = 1;

    if (setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5) < 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

static void
connect_ends(struct end *coordinator, struct end *worker)
{
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct sockaddr *any = (struct sockaddr *)&a;
    socklen_t n = sizeof a;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    check(listener >= 0 && bind(listener, any, n) == 0 &&
              listen(listener, 1) == 0 && getsockname(listener, any, &n) == 0,
          "listen");
    worker->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    check(worker->fd >= 0 && connect(worker->fd, any, n) == 0, "connect");
    coordinator->fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    check(coordinator->fd >= 0, "accept");
    close(listener);
    set_options(coordinator->fd);
    set_options(worker->fd);
}

static void
start(void *(*run)(void *end), struct end *e)
{
    pthread_t thread;

    errno = pthread_create(&thread, NULL, run, e);
    check(errno == 0, "thread");
    pthread_detach(thread);
}

static int
by_value(const void *a, const void *b)
{
    const double *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

int
main(void)
{
    static struct end coordinator[WORKERS], worker[WORKERS];
    const char *params = new_vector();
    double ms[ROUNDS];

    pthread_barrier_init(&round_end, NULL, WORKERS + 1);
    for (int k = 0; k < WORKERS; k++) {
        coordinator[k] = (struct end){.in = new_vector(), .out = params};
        worker[k] = (struct end){.in = new_vector(), .out = new_vector()};
        connect_ends(&coordinator[k], &worker[k]);
        start(coordinate, &coordinator[k]);
        start(work, &worker[k]);
    }
    for (int i = 0; i < ROUNDS; i++) {
        int64_t began = clock_now_ns();

        pthread_barrier_wait(&round_end);
        ms[i] = (double)(clock_now_ns() - began) * 1e3 / (double)NS_PER_S;
    }
    qsort(ms, ROUNDS, sizeof *ms, by_value);
    printf("{\"sockets\": %d, \"median_ms\": %.4f}\n", WORKERS, ms[ROUNDS / 2]);
    return 0;
}
