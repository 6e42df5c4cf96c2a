/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the client library share: client.c (errors, waiting),
 * open.c (joining), exchange.c (pushes, orders, numbers), batch.c (data),
 * total.c (sums over workers), lockstep.c (collective calls), early.c (sums
 * ahead of a call), cut.c (shares), grants.c (planned windows), memory.c (the
 * vectors), state.c (states), journal.c (the journal).
 *
 * The library lives in the user's process and needs only libc. */
#ifndef EBSP_CLIENT_CLIENT_IMPL_H
#define EBSP_CLIENT_CLIENT_IMPL_H

#include "client/packet.h"
#include "client/spin.h"

#pragma GCC visibility push(default)
#include <ebsp/client.h>
#pragma GCC visibility pop

#include <stdatomic.h>
#include <sys/types.h>

/* The size that a struct has in ABI 1.0, whose last field this is. */
#define SIZE_UP_TO(type, field)                                                \
    (offsetof(struct type, field) + sizeof(((struct type *)0)->field))

struct region {
    char *base;
    size_t n_bytes;
};

struct ebsp_run {
    pid_t pid; /* that has opened it */
    pid_t agent;
    int fd, deal_fd;
    struct region region[PACKET_FD_DEALS];
    struct mapped_sums *sums; /* of each PACKET_SUMS, the newest first */
    struct region narrow;     /* as in struct ebsp_memory */
    uint64_t *narrow_offset;
    bool was_narrow; /* the last push */
    struct packet_open start;
    uint64_t *offset; /* [start.n_tensors] */
    uint64_t n_floats;

    bool awaits_order;
    atomic_bool has_joined, is_over; /* the first, the last order has come */
    struct packet_order order;       /* the newest */
    uint64_t n_pushed;               /* mini-batches that pushes stood for */
    int64_t away_since_ns;           /* 0: it does not evaluate */
    int64_t away_ns;                 /* since the order */
    int64_t adds_since_ns;           /* 0: it waits for no total */
    char notice[PACKET_MAX_NOTICE];  /* of the newest order */
    size_t notice_size;
    char packet[PACKET_MAX_BYTES];
    char scratch[PACKET_MAX_BYTES]; /* for one call; too large for a stack */

    /* What the last ebsp_result points to, besides `packet`. */
    struct ebsp_member member[PACKET_MAX_MEMBERS];
    void *notes; /* their mapping; NULL: they are in the packet */
    size_t n_notes;
    bool has_state; /* that ebsp_take_state can map from state_fd */
    int state_fd;
    int64_t called_ns;   /* of ebsp_collect; 0: ebsp_result has followed */
    int64_t ahead_ns;    /* between these two */
    int64_t answered_ns; /* when the last result came */
    struct spin spin;
    struct ebsp_part part[PACKET_MAX_PARTS]; /* of the last packet PARTS */
    bool has_asked; /* ASK_PARTS is still to be answered */

    struct {
        struct packet_passes told; /* the last one */
        bool is_open;              /* no STEP has ended it */
        bool takes_grants;
        bool has_called; /* since it has last told of passes */
        uint64_t n_granted;
        struct ebsp_grant news; /* struct_size 0: none has come */
    } window;

    struct {
        bool
            is_reading; /* from `offset` on, and the answer will come on `fd` */
        int fd;
        uint64_t offset;
    } journal;

    /* The rest belongs to ebsp_batch. */
    struct packet_batch queue[PACKET_MAX_HAND]; /* ring of dealt mini-batches */
    uint64_t n_dealt, n_taken;
    struct packet_ask asked; /* `wants`: the answer is still to come */
    struct packet_ask told;  /* the last hash of an epoch */
    char deal[PACKET_MAX_BYTES];
};

/* Both set the text of ebsp_client_error, and return EBSP_FAILED, EBSP_LOST. */
int32_t client_fail(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
int32_t client_lose(void);
/* EBSP_OK if this process may use the run. */
int32_t client_check(const struct ebsp_run *run);
/* EBSP_OK if `s`, which begins with its struct_size, has `least` bytes. */
int32_t client_check_size(const void *s, const char *name, size_t least);
/* Fills the caller's struct behind its struct_size, with zeros in fields that
 * this version lacks. */
void client_fill(void *to, const void *from, size_t size);

/* Turns errno of a failed packet_send into a result. */
int32_t client_fail_send(void);
int32_t client_send(const struct ebsp_run *run, const struct packet_head *head,
                    const void *arrays, size_t n_bytes);
/* Waits until a packet or the end of the socket can be read, and returns
 * whether it can. */
bool client_poll(int fd, int64_t timeout_ms);
/* Waits for a packet of this type; *n gets its length.  REFUSE is a failure,
 * another type EBSP_AGAIN.  fds: as for packet_receive. */
int32_t client_receive(int fd, uint32_t type, int64_t timeout_ms, char *to,
                       size_t *n, int *fds);
int64_t client_now_ns(void);

/* lockstep.c */
/* EBSP_OK if this process may use the run, and has joined it for lockstep. */
int32_t client_check_lockstep(const struct ebsp_run *run);
/* The program stops to work beside its call, if it has made one. */
void client_begin_waiting(struct ebsp_run *run);
/* Like client_receive from the agent, but maps each PACKET_SUMS that comes
 * first. */
int32_t client_receive_answer(struct ebsp_run *run, uint32_t type,
                              int64_t timeout_ms, char *to, size_t *n,
                              int *fds);
/* Frees the notes and the state of the last result. */
void client_forget_notes(struct ebsp_run *run);

/* memory.c */
/* Maps the descriptors of PACKET_MEMORY. */
int32_t client_map_memory(struct ebsp_run *run, const int *fds);
void client_unmap_memory(struct ebsp_run *run);
/* Maps the descriptor of a PACKET_SUMS. */
int32_t client_map_sums(struct ebsp_run *run, int fd);
/* NULL: the region has no vector at that byte. */
const float *client_find_sum(const struct ebsp_run *run, uint32_t region,
                             uint64_t offset);
/* A result has come, so the sums in earlier memory are no longer valid. */
void client_outdate_sums(struct ebsp_run *run);
/* Gives back what the program no longer needs when it makes this call.  NULL:
 * it announces parts. */
void client_shed_memory(struct ebsp_run *run, const struct ebsp_collective *c);

/* grants.c */
/* The program has made a collective call of this kind. */
void client_interrupt_window(struct ebsp_run *run, uint32_t kind);

/* journal.c */
void client_end_reading(struct ebsp_run *run);

/* signals.c */
/* Puts a handler before those that the program has now. */
void client_catch_signals(const struct ebsp_run *run);
void client_release_signals(const struct ebsp_run *run);

#endif
