/* SPDX-License-Identifier: Apache-2.0 */
/* States in memory of their own.  The agent has written or checked their
 * tables. */
#include "client/client_impl.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#ifndef MADV_POPULATE_WRITE
#    define MADV_POPULATE_WRITE 23
#endif

#define PIECE ((uint64_t)256 << 20)

static int32_t
check_call(const struct ebsp_run *run, const struct ebsp_state *state)
{
    if (client_check_lockstep(run) ||
        client_check_size(state, "ebsp_state",
                          SIZE_UP_TO(ebsp_state, note_offset)))
        return EBSP_FAILED;
    return run->awaits_order ? client_fail("a call still waits for ebsp_result")
                             : EBSP_OK;
}

/* Closes the descriptor.  The processes of a loader must not inherit the
 * mapping, or they would keep its memory alive. */
static int32_t
map_state(const struct ebsp_run *run, int fd, int sharing,
          struct ebsp_state *state)
{
    uint64_t *table = MAP_FAILED;
    struct stat st;

    if (fstat(fd, &st) == 0)
        table = mmap(NULL, (size_t)st.st_size, PROT_READ | PROT_WRITE,
                     sharing | MAP_NORESERVE, fd, 0);
    if (table == MAP_FAILED)
        (void)client_fail("memory for the state: %s", strerror(errno));
    if (fd >= 0)
        close(fd);
    if (table == MAP_FAILED)
        return EBSP_FAILED;
    (void)madvise(table, (size_t)st.st_size, MADV_DONTFORK);
    state->base = table;
    state->n_bytes = (uint64_t)st.st_size;
    state->note_offset = table[0];
    state->n_note = table[1];
    state->offset = table + 2;
    state->precision = (const uint8_t *)(state->offset + run->start.n_tensors);
    return EBSP_OK;
}

/* This is faster than a fault for each page, but still takes about a second for
 * each gigabyte.  So the run hears how far it is. */
static void
populate(struct ebsp_run *run, const struct ebsp_state *state)
{
    const uint64_t n = state->n_bytes;

    for (uint64_t at = 0; at < n; at += PIECE) {
        if (at == PIECE)
            (void)ebsp_report(run, EBSP_REPORT_TASK,
                              "it allocates the bytes of its state", n);
        if (at > 0)
            (void)ebsp_report(run, EBSP_REPORT_PROGRESS, NULL, at);
        (void)madvise((char *)state->base + at, n - at < PIECE ? n - at : PIECE,
                      MADV_POPULATE_WRITE);
    }
    if (n > PIECE)
        (void)ebsp_report(run, EBSP_REPORT_TASK, NULL, 0);
}

int32_t
ebsp_make_state(struct ebsp_run *run, struct ebsp_state *state)
{
    struct packet_state p = {.head = {PACKET_STATE, sizeof p}};
    int fds[PACKET_FDS] = {-1, -1, -1, -1};
    size_t n = 0;
    int32_t r;

    if (check_call(run, state))
        return EBSP_FAILED;
    if (!state->precision)
        return client_fail("a state needs the precision of each tensor");
    p.flags = state->flags;
    p.n_note = state->n_note;
    r = client_send(run, &p.head, state->precision, run->start.n_tensors);
    if (r != EBSP_OK)
        return r;
    do
        r = client_receive_answer(run, PACKET_STATE, -1, run->scratch, &n, fds);
    while (r == EBSP_AGAIN);
    if (r == EBSP_OK)
        r = map_state(run, fds[0], MAP_SHARED, state);
    if (r == EBSP_OK)
        populate(run, state);
    return r;
}

int32_t
ebsp_take_state(struct ebsp_run *run, struct ebsp_state *state)
{
    if (check_call(run, state))
        return EBSP_FAILED;
    if (!run->has_state)
        return EBSP_END;
    run->has_state = false;
    return map_state(run, run->state_fd, MAP_PRIVATE, state);
}

void
ebsp_free_state(struct ebsp_state *state)
{
    if (!state || !state->base)
        return;
    munmap(state->base, state->n_bytes);
    state->base = NULL;
}
