/* SPDX-License-Identifier: Apache-2.0 */
/* Joining a run, and leaving it.  The agent judges the values; this side checks
 * only what it needs to send them. */
#include "client/client_impl.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static const struct ebsp_tensor *
get_tensor(const struct ebsp_start *s, uint64_t i)
{
    return (const void *)((const char *)s->tensor + i * s->tensor_stride);
}

static int32_t
check_tensors(const struct ebsp_start *s)
{
    const size_t name_cap = sizeof((struct packet_tensor *)0)->name;

    if (!s->tensor || s->n_tensors < 1)
        return client_fail("0 tensors, expected 1 to %d", PACKET_MAX_TENSORS);
    if (s->n_tensors > PACKET_MAX_TENSORS)
        return client_fail("%" PRIu64
                           " tensors, expected 1 to %d: freeze some, or stack "
                           "those of equal shape into one",
                           s->n_tensors, PACKET_MAX_TENSORS);
    if (s->tensor_stride < SIZE_UP_TO(ebsp_tensor, reserved))
        return client_fail("tensor_stride is not that of struct ebsp_tensor");
    for (uint64_t i = 0; i < s->n_tensors; i++) {
        const struct ebsp_tensor *t = get_tensor(s, i);

        if (!t->name || strlen(t->name) >= name_cap)
            return client_fail(
                "tensor %" PRIu64
                ": expected a name of at most %zu bytes: shorten \"%.60s...\"",
                i, name_cap - 1, t->name ? t->name : "");
        if (t->n_dims > PACKET_MAX_DIMS || (t->n_dims > 0 && !t->dim))
            return client_fail(
                "tensor \"%s\": expected 0 to %d dimensions: store it with "
                "fewer, and reshape it where it is used",
                t->name, PACKET_MAX_DIMS);
    }
    return EBSP_OK;
}

static uint32_t
count_sources(const struct ebsp_start *s)
{
    return s->struct_size >= SIZE_UP_TO(ebsp_start, source_stride)
               ? s->n_sources
               : 0;
}

static int32_t
check_sources(const struct ebsp_start *s)
{
    if (count_sources(s) == 0)
        return EBSP_OK;
    if (!s->source || s->n_sources > EBSP_MAX_SOURCES)
        return client_fail("%" PRIu32
                           " sources, expected a pointer to at most %d",
                           s->n_sources, EBSP_MAX_SOURCES);
    return s->source_stride < sizeof(struct packet_source)
               ? client_fail("source_stride is not that of struct ebsp_source")
               : EBSP_OK;
}

/* Any user can bind an abstract name that has become free. */
static int32_t
connect_to(struct ebsp_run *run, const char *name)
{
    struct sockaddr_un address;
    socklen_t len = packet_address(&address, name), size = sizeof(struct ucred);
    struct ucred peer;

    run->fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (run->fd < 0 ||
        connect(run->fd, (struct sockaddr *)&address, len) != 0 ||
        getsockopt(run->fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
        return client_fail("no \"ebsp worker\" answers at " PACKET_SOCKET
                           ": %s; has it ended, or has the program a network "
                           "namespace of its own?",
                           strerror(errno));
    if (peer.uid != geteuid())
        return client_fail(PACKET_SOCKET " names a socket of another user");
    run->agent = peer.pid;
    return EBSP_OK;
}

static size_t
get_narrow_size(const struct packet_tensor *p)
{
    bool is_half = p->precision == EBSP_PRECISION_BFLOAT16 ||
                   p->precision == EBSP_PRECISION_FLOAT16;

    return is_half && p->kind == EBSP_TENSOR_TRAINED ? sizeof(uint16_t)
                                                     : sizeof(float);
}

static int32_t
send_tensor(struct ebsp_run *run, const struct ebsp_start *s, uint64_t i)
{
    const struct ebsp_tensor *t = get_tensor(s, i);
    struct packet_tensor p = {.head = {PACKET_TENSOR, sizeof p},
                              .n_dims = t->n_dims,
                              .kind = t->kind,
                              .group = t->group};
    uint64_t count = 1;

    if (s->struct_size >= SIZE_UP_TO(ebsp_start, precision) && s->precision)
        p.precision = s->precision[i];
    memcpy(p.name, t->name, strlen(t->name) + 1);
    for (uint32_t d = 0; d < t->n_dims; d++) {
        p.dim[d] = t->dim[d];
        count *= (uint64_t)t->dim[d];
    }
    run->offset[i] = run->n_floats;
    run->n_floats += (count + PACKET_ALIGN - 1) / PACKET_ALIGN * PACKET_ALIGN;
    run->narrow_offset[i + 1] =
        run->narrow_offset[i] +
        (run->n_floats - run->offset[i]) * get_narrow_size(&p);
    return client_send(run, &p.head, NULL, 0);
}

static int32_t
send_open(struct ebsp_run *run, const struct ebsp_start *s)
{
    const size_t size = sizeof(struct packet_source), n = count_sources(s);

    for (size_t i = 0; i < n; i++)
        memcpy(run->scratch + i * size,
               (const char *)s->source + i * s->source_stride, size);
    return client_send(run, &run->start.head, run->scratch, n * size);
}

static int32_t
send_start(struct ebsp_run *run, const struct ebsp_start *s)
{
    int32_t r;

    run->start = (struct packet_open){.head = {PACKET_OPEN, sizeof run->start},
                                      .major = EBSP_CLIENT_ABI_MAJOR,
                                      .minor = EBSP_CLIENT_ABI_MINOR,
                                      .constants = s->constants,
                                      .data = s->data,
                                      .batches = s->batches,
                                      .samples = s->samples,
                                      .epochs = s->epochs,
                                      .n_tensors = (uint32_t)s->n_tensors,
                                      .ahead = s->ahead,
                                      .optimizer = s->optimizer,
                                      .n_groups = s->n_groups};
    if (s->struct_size >= SIZE_UP_TO(ebsp_start, batch)) {
        run->start.lockstep = s->lockstep;
        run->start.least = s->least;
        run->start.batch = s->batch;
    }
    if (s->struct_size >= SIZE_UP_TO(ebsp_start, sketch)) {
        run->start.code = s->code;
        memcpy(run->start.sketch, s->sketch, sizeof s->sketch);
    }
    if (s->struct_size >= SIZE_UP_TO(ebsp_start, flags))
        run->start.flags = s->flags;
    if (s->struct_size >= SIZE_UP_TO(ebsp_start, constant_sketch)) {
        run->start.constant_types = s->constant_types;
        memcpy(run->start.constant_sketch, s->constant_sketch,
               sizeof s->constant_sketch);
    }
    run->narrow_offset = calloc(s->n_tensors + 1, sizeof *run->narrow_offset);
    run->offset = calloc(s->n_tensors, sizeof *run->offset);
    if (!run->offset || !run->narrow_offset)
        return client_fail("out of memory");
    r = send_open(run, s);
    for (uint64_t i = 0; r == EBSP_OK && i < s->n_tensors; i++)
        r = send_tensor(run, s, i);
    return r == EBSP_LOST ? EBSP_OK : r; /* a refusal may wait to be read */
}

static int32_t
receive_memory(struct ebsp_run *run, struct ebsp_memory *to)
{
    int fds[PACKET_FDS] = {-1, -1, -1, -1};
    struct packet_memory p = {0};
    struct ebsp_memory m;
    size_t n = 0;
    int32_t r;

    do
        r = client_receive(run->fd, PACKET_MEMORY, -1, run->packet, &n, fds);
    while (r == EBSP_AGAIN);
    run->deal_fd = fds[PACKET_FD_DEALS];
    if (r == EBSP_OK) {
        (void)packet_read(&p, sizeof p, run->packet, n);
        r = p.last_type >= PACKET_LAST
                ? client_map_memory(run, fds)
                : client_fail("the ebsp on this host is older than its "
                              "libebsp: install both from the same release");
    }
    for (int i = 0; i < PACKET_FD_DEALS; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    if (r != EBSP_OK)
        return r;
    m = (struct ebsp_memory){.rank = p.rank,
                             .workers = p.workers,
                             .push = (void *)run->region[PACKET_FD_PUSH].base,
                             .offset = run->offset,
                             .n_floats = p.n_floats,
                             .seed = p.seed,
                             .narrow = run->narrow.base,
                             .narrow_offset = run->narrow_offset,
                             .first_step = p.first_step};
    client_fill(to, &m, sizeof m);
    return EBSP_OK;
}

int32_t
ebsp_open(struct ebsp_run **run, const struct ebsp_start *start,
          struct ebsp_memory *memory)
{
    const char *name = getenv(PACKET_SOCKET);
    struct ebsp_run *fresh;
    int32_t r;

    *run = NULL;
    if (!name || !*name)
        return EBSP_ALONE;
    if (client_check_size(start, "ebsp_start", SIZE_UP_TO(ebsp_start, data)) ||
        client_check_size(memory, "ebsp_memory",
                          SIZE_UP_TO(ebsp_memory, seed)) ||
        check_tensors(start) || check_sources(start))
        return EBSP_FAILED;
    fresh = calloc(1, sizeof *fresh);
    if (!fresh)
        return client_fail("out of memory");
    fresh->pid = getpid();
    fresh->deal_fd = -1;
    r = connect_to(fresh, name);
    if (r == EBSP_OK)
        r = send_start(fresh, start);
    if (r == EBSP_OK)
        r = receive_memory(fresh, memory);
    if (r != EBSP_OK) {
        ebsp_close(fresh);
        return r;
    }
    client_catch_signals(fresh);
    *run = fresh;
    return EBSP_OK;
}

void
ebsp_close(struct ebsp_run *run)
{
    if (!run)
        return;
    client_release_signals(run);
    client_unmap_memory(run);
    if (run->fd >= 0)
        close(run->fd);
    if (run->deal_fd >= 0)
        close(run->deal_fd);
    client_forget_notes(run);
    client_end_reading(run);
    free(run->offset);
    free(run->narrow_offset);
    free(run);
}
