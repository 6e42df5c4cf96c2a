/* SPDX-License-Identifier: Apache-2.0 */
/* Parts of a push that are added up before their call is complete.  The agent
 * tells of such sums only when it is asked, so that they never fill the socket
 * of a program that computes. */
#include "client/client_impl.h"

#include <float.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static_assert(sizeof(struct packet_part) == sizeof(struct ebsp_part),
              "the program reads the parts of a packet where they are");

static int32_t
check(const struct ebsp_run *run, const struct ebsp_parts *parts)
{
    return client_check_lockstep(run) ||
                   client_check_size(parts, "ebsp_parts",
                                     SIZE_UP_TO(ebsp_parts, sum))
               ? EBSP_FAILED
               : EBSP_OK;
}

/* Sends n <= PACKET_MAX_PARTS parts from number `first` on. */
static int32_t
send_parts(struct ebsp_run *run, const struct ebsp_parts *parts, uint64_t first,
           size_t n)
{
    bool has_flags = parts->struct_size >= SIZE_UP_TO(ebsp_parts, flags);
    const struct packet_parts p = {.head = {PACKET_PARTS, sizeof p},
                                   .flags =
                                       has_flags ? (uint32_t)parts->flags : 0,
                                   .factor = parts->factor,
                                   .weight = parts->weight};

    for (size_t i = 0; i < n; i++) {
        const struct ebsp_part *x =
            (const void *)((const char *)parts->part +
                           (first + i) * parts->part_stride);

        if (x->tensor >= run->start.n_tensors)
            return client_fail("there is no tensor %u", x->tensor);
        run->part[i] = (struct ebsp_part){x->tensor, 0, x->count};
    }
    return client_send(run, &p.head, run->part, n * sizeof *run->part);
}

int32_t
ebsp_sum_early(struct ebsp_run *run, const struct ebsp_parts *parts)
{
    uint64_t first = 0;
    int32_t r;

    if (check(run, parts))
        return EBSP_FAILED;
    if (run->awaits_order)
        return client_fail("ebsp_sum_early comes before ebsp_collect");
    if (parts->n_parts > 0 && parts->part_stride < sizeof *parts->part)
        return client_fail("struct ebsp_parts: part_stride is too small");
    if (!(parts->factor >= 0 && parts->factor <= FLT_MAX &&
          parts->weight >= 0 && parts->weight <= FLT_MAX))
        return client_fail("struct ebsp_parts: factor and weight are numbers "
                           "from 0");
    client_shed_memory(run, NULL);
    do {
        uint64_t left = parts->n_parts - first;
        size_t n = left < PACKET_MAX_PARTS ? (size_t)left : PACKET_MAX_PARTS;

        r = send_parts(run, parts, first, n);
        first += n;
    } while (r == EBSP_OK && first < parts->n_parts);
    return r;
}

static int32_t
read_sums(struct ebsp_run *run)
{
    int fds[PACKET_FDS] = {-1, -1, -1, -1};
    size_t n;
    int32_t r = client_receive(run->fd, PACKET_SUMS, 0, run->scratch, &n, fds);

    if (r == EBSP_OK)
        r = client_map_sums(run, fds[0]);
    if (fds[0] >= 0)
        close(fds[0]);
    return r;
}

/* Returns EBSP_OK when PARTS is next in the socket, and EBSP_END when anything
 * else is, which ebsp_result will read. */
static int32_t
await_parts(struct ebsp_run *run, int64_t timeout_ms)
{
    while (client_poll(run->fd, timeout_ms)) {
        struct packet_head head = {0};
        int32_t r;

        (void)recv(run->fd, &head, sizeof head, MSG_PEEK | MSG_DONTWAIT);
        if (head.type != PACKET_SUMS)
            return head.type == PACKET_PARTS ? EBSP_OK : EBSP_END;
        if ((r = read_sums(run)) != EBSP_OK)
            return r;
    }
    return EBSP_AGAIN;
}

static int32_t
read_parts(struct ebsp_run *run, struct ebsp_parts *parts)
{
    char *packet = run->scratch; /* run->packet holds the last result */
    struct ebsp_parts got = {.part_stride = sizeof *run->part,
                             .part = run->part};
    struct packet_arrays in;
    struct packet_parts p;
    size_t n;
    int32_t r = client_receive(run->fd, PACKET_PARTS, 0, packet, &n, NULL);

    if (r != EBSP_OK)
        return r;
    run->has_asked = false;
    in = packet_read(&p, sizeof p, packet, n);
    got.sum = client_find_sum(run, p.region, 0);
    if (!got.sum || in.n > sizeof run->part)
        return client_fail("\"ebsp worker\" has sent a malformed packet");
    memcpy(run->part, in.bytes, in.n);
    got.n_parts = in.n / sizeof *run->part;
    client_fill(parts, &got, sizeof got);
    return EBSP_OK;
}

int32_t
ebsp_early_result(struct ebsp_run *run, struct ebsp_parts *parts,
                  int64_t timeout_ms)
{
    const struct packet_head ask = {PACKET_ASK_PARTS, sizeof ask};
    int32_t r;

    if (check(run, parts))
        return EBSP_FAILED;
    client_begin_waiting(run);
    if (!run->has_asked && (r = client_send(run, &ask, NULL, 0)) != EBSP_OK)
        return r;
    run->has_asked = true;
    r = await_parts(run, timeout_ms);
    return r == EBSP_OK ? read_parts(run, parts) : r;
}
