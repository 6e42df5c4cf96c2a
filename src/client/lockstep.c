/* SPDX-License-Identifier: Apache-2.0 */
/* The collective calls of a program in lockstep. */
#include "client/client_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

int32_t
ebsp_is_lockstep(void)
{
    const char *value = getenv(PACKET_LOCKSTEP);

    return value && *value;
}

int32_t
client_check_lockstep(const struct ebsp_run *run)
{
    if (client_check(run))
        return EBSP_FAILED;
    return run->start.lockstep
               ? EBSP_OK
               : client_fail("the program has not joined for lockstep");
}

/* ---- the call ------------------------------------------------------------ */

static bool
write_all(int fd, const char *bytes, size_t n)
{
    while (n > 0) {
        ssize_t written = write(fd, bytes, n);

        if (written < 0 && errno != EINTR)
            return false;
        if (written > 0) {
            bytes += written;
            n -= (size_t)written;
        }
    }
    return true;
}

/* Returns sealed memory with a long note, or -1.  It ends at a multiple of four
 * bytes, so that the agent can send it as it is. */
static int
write_note(const struct ebsp_collective *c, uint64_t n_bytes)
{
    int fd = memfd_create("ebsp-note", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    bool is_whole = fd >= 0;

    for (uint64_t i = 0; is_whole && i < c->n_parts; i++)
        is_whole = write_all(fd, c->note[i].at, c->note[i].n);
    if (is_whole && write_all(fd, "\0\0\0", -n_bytes % 4) &&
        fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0)
        return fd;
    (void)client_fail("memory for a note: %s", strerror(errno));
    if (fd >= 0)
        close(fd);
    return -1;
}

static int32_t
send_call(struct ebsp_run *run, const struct packet_collect *p,
          const struct ebsp_collective *c)
{
    char *arrays = run->scratch;
    size_t n = 0;
    int32_t r = EBSP_OK;
    int fd;

    for (; n < run->start.n_tensors; n++)
        arrays[n] = (char)(c->present && c->present[n]);
    if (p->n_note <= PACKET_MAX_INLINE) {
        for (uint64_t i = 0; i < c->n_parts; n += c->note[i++].n)
            if (c->note[i].n > 0)
                memcpy(arrays + n, c->note[i].at, c->note[i].n);
        return client_send(run, &p->head, arrays, n);
    }
    fd = write_note(c, p->n_note);
    if (fd < 0)
        return EBSP_FAILED;
    if (packet_send(run->fd, &p->head, arrays, n, &fd, 1) != 0)
        r = client_fail_send();
    close(fd);
    return r;
}

int32_t
ebsp_collect(struct ebsp_run *run, const struct ebsp_collective *call)
{
    const struct ebsp_collective *c = call;
    struct packet_collect p;
    int32_t r;

    if (client_check_lockstep(run) ||
        client_check_size(c, "ebsp_collective",
                          SIZE_UP_TO(ebsp_collective, n_parts)))
        return EBSP_FAILED;
    if (run->awaits_order)
        return client_fail("two calls without ebsp_result between them");
    if (c->kind < EBSP_COLLECT_ENTER || c->kind > EBSP_COLLECT_END)
        return client_fail("there is no collective call %u", c->kind);
    if ((c->flags & EBSP_COLLECT_NARROW) &&
        (!run->narrow.base || c->kind > EBSP_COLLECT_PLAIN))
        return client_fail("EBSP_COLLECT_NARROW is for sums of memory.narrow");
    client_shed_memory(run, c);
    p = (struct packet_collect){.head = {PACKET_COLLECT, sizeof p},
                                .kind = c->kind,
                                .flags = c->flags,
                                .batches = c->batches,
                                .steps = c->steps,
                                .mark = c->mark,
                                .epoch = c->epoch,
                                .uncut = c->uncut,
                                .samples = c->samples,
                                .total = c->total,
                                .factor = c->factor,
                                .weight = c->weight,
                                .loss = c->loss,
                                .data_ns = c->data_ns,
                                .away_ns = c->away_ns,
                                .ahead_ns = run->ahead_ns};
    if (c->struct_size >= SIZE_UP_TO(ebsp_collective, exchange_ns))
        p.exchange_ns = c->exchange_ns;
    (void)snprintf(p.what, sizeof p.what, "%s", c->what ? c->what : "");
    for (uint64_t i = 0; i < c->n_parts; i++)
        p.n_note += c->note[i].n;
    client_catch_signals(run); /* a trainer sets handlers of its own */
    r = send_call(run, &p, c);
    run->awaits_order = r == EBSP_OK;
    run->called_ns = client_now_ns();
    client_interrupt_window(run, c->kind);
    client_forget_notes(run);
    return r;
}

int32_t
ebsp_send_early(struct ebsp_run *run, const uint32_t *tensor, uint64_t n)
{
    const struct packet_head head = {PACKET_EARLY, sizeof head};

    if (client_check_lockstep(run))
        return EBSP_FAILED;
    if (n > run->start.n_tensors)
        return client_fail("more tensors than the program has");
    return client_send(run, &head, tensor, n * sizeof *tensor);
}

int32_t
ebsp_report(struct ebsp_run *run, uint32_t kind, const char *text,
            uint64_t samples)
{
    struct packet_report p = {
        .head = {PACKET_REPORT, sizeof p}, .kind = kind, .samples = samples};

    if (client_check(run))
        return EBSP_FAILED;
    (void)snprintf(p.text, sizeof p.text, "%s", text ? text : "");
    return client_send(run, &p.head, NULL, 0);
}

/* ---- the result ---------------------------------------------------------- */

void
client_begin_waiting(struct ebsp_run *run)
{
    if (run->called_ns > 0)
        run->ahead_ns = client_now_ns() - run->called_ns;
    run->called_ns = 0;
}

void
client_forget_notes(struct ebsp_run *run)
{
    if (run->notes)
        munmap(run->notes, run->n_notes);
    run->notes = NULL;
    if (run->has_state)
        close(run->state_fd);
    run->has_state = false;
}

static bool
map_notes(struct ebsp_run *run, int fd, uint64_t n_bytes)
{
    struct stat st;
    void *notes = MAP_FAILED;

    if (fstat(fd, &st) == 0 && (uint64_t)st.st_size >= n_bytes)
        notes = mmap(NULL, n_bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (notes == MAP_FAILED)
        return false;
    run->notes = notes;
    run->n_notes = n_bytes;
    return true;
}

/* Gives each member its note; the rest is the state. */
static bool
read_members(struct ebsp_run *run, const char *array, struct ebsp_result *r)
{
    for (uint32_t i = 0; i < r->n_members; i++) {
        struct packet_member m;

        memcpy(&m, array + i * sizeof m, sizeof m);
        if (m.n_note > r->state.n)
            return false;
        run->member[i] = (struct ebsp_member){.rank = m.rank,
                                              .flags = m.flags,
                                              .share = m.share,
                                              .most = m.most,
                                              .ahead = m.ahead,
                                              .note = {r->state.at, m.n_note}};
        r->state.at = (const char *)r->state.at + m.n_note;
        r->state.n -= m.n_note;
    }
    return true;
}

/* The packet is n bytes in run->packet, and fd has its notes if they are long.
 */
static bool
read_result(struct ebsp_run *run, size_t n, int fd, struct ebsp_result *r)
{
    struct packet_result p;
    struct packet_arrays in = packet_read(&p, sizeof p, run->packet, n);
    size_t members = p.n_members * sizeof(struct packet_member);
    size_t fixed = members + run->start.n_tensors;
    const float *sum = client_find_sum(run, p.region, p.offset);
    bool is_long = p.n_notes > PACKET_MAX_INLINE;

    if (p.n_members > PACKET_MAX_MEMBERS || !sum ||
        in.n < fixed + (is_long ? 0 : p.n_notes) ||
        (is_long && !map_notes(run, fd, p.n_notes)))
        return false;
    if (p.has_state && fd < 0)
        return false;
    run->has_state = p.has_state;
    run->state_fd = fd;
    *r = (struct ebsp_result){
        .flags = p.flags,
        .member_stride = sizeof *run->member,
        .n_members = p.n_members,
        .member = run->member,
        .from = p.from,
        .sum = sum,
        .present = (const uint8_t *)in.bytes + members,
        .state = {is_long ? run->notes : in.bytes + fixed, p.n_notes},
        .transfer_ns = p.transfer_ns,
        .steps = p.steps,
        .overlap = p.overlap};
    client_outdate_sums(run);
    return read_members(run, in.bytes, r);
}

/* Keeps the processor awake until a packet comes, and returns false if that was
 * in vain.  It yields, because the agent and the coordinator may need to run.
 */
static bool
spin_for_packet(int fd)
{
    int64_t began_ns = client_now_ns(), now_ns = began_ns;

    while (!client_poll(fd, 0)) {
        int64_t yielded_ns = now_ns;

        sched_yield();
        now_ns = client_now_ns();
        if (now_ns - began_ns > SPIN_NS || now_ns - yielded_ns > SPIN_YIELD_NS)
            return false;
    }
    return true;
}

int32_t
client_receive_answer(struct ebsp_run *run, uint32_t type, int64_t timeout_ms,
                      char *to, size_t *n, int *fds)
{
    for (;;) {
        int32_t r = client_receive(run->fd, type, timeout_ms, to, n, fds);

        if (r != EBSP_AGAIN || packet_get_type(to, *n) != PACKET_SUMS)
            return r;
        if (client_map_sums(run, fds[0]))
            return EBSP_FAILED;
        close(fds[0]);
        fds[0] = -1;
    }
}

int32_t
ebsp_result(struct ebsp_run *run, struct ebsp_result *result,
            int64_t timeout_ms)
{
    int fds[PACKET_FDS] = {-1, -1, -1, -1};
    struct ebsp_result got;
    size_t n = 0;
    int32_t r;

    if (client_check_lockstep(run) ||
        client_check_size(result, "ebsp_result",
                          SIZE_UP_TO(ebsp_result, transfer_ns)))
        return EBSP_FAILED;
    if (!run->awaits_order)
        return client_fail("no result comes before ebsp_collect");
    client_begin_waiting(run);
    run->has_asked = false;
    if (spin_is_due(&run->spin, client_now_ns() - run->answered_ns, timeout_ms))
        spin_count(&run->spin, spin_for_packet(run->fd));
    r = client_receive_answer(run, PACKET_RESULT, timeout_ms, run->packet, &n,
                              fds);
    run->awaits_order = r == EBSP_AGAIN;
    if (r == EBSP_OK)
        run->answered_ns = client_now_ns();
    if (r == EBSP_OK && read_result(run, n, fds[0], &got))
        client_fill(result, &got, sizeof got);
    else if (r == EBSP_OK)
        r = client_fail("a result has come without its notes; see "
                        "\"ulimit -n\" and \"ulimit -v\"");
    if (fds[0] >= 0 && !run->has_state)
        close(fds[0]);
    return r;
}
