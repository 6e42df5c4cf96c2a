/* SPDX-License-Identifier: Apache-2.0 */
/* Packets between the client library and its agent, the "ebsp worker" on the
 * same machine.  The two are installed apart, so these layouts are as stable as
 * ebsp/client.h: a later minor version appends fields and types, and the reader
 * ignores what it does not know.  The library refuses an agent that lacks one
 * of its types.
 *
 *   program                          agent
 *   OPEN, a TENSOR each  ---------->
 *                        <----------  MEMORY with descriptors, or REFUSE
 *   PUSH                 ---------->
 *                        <----------  ORDER              and so on
 *   TELL, ASK            ---------->
 *                        <----------  DEAL, on a socket of its own, so that
 *                                     another thread can wait for it
 *   TOTAL                ---------->
 *                        <----------  TOTAL
 *   WRITE_JOURNAL        ---------->  these two also in lockstep
 *   READ_JOURNAL         ---------->  with a socket
 *                        <----------  READ_JOURNAL, on that socket
 *
 * In lockstep MEMORY is followed by:
 *
 *   EARLY, PARTS         ---------->
 *   ASK_PARTS            ---------->  also after COLLECT
 *                        <----------  PARTS, unless RESULT comes first
 *   STATE                ---------->
 *                        <----------  STATE with a descriptor, or REFUSE
 *   COLLECT              ---------->
 *                        <----------  RESULT, or REFUSE  and so on
 *                        <----------  SUMS, before a PARTS or RESULT in it
 *   TELL, REPORT, SIGNAL ---------->
 *   PASSES, IDLE         ---------->
 *                        <----------  GRANT, at any time, on the socket of DEAL
 *
 * The Python package may send TRAINER before OPEN (_client/policy.py).
 *
 * A packet is one message of SOCK_SEQPACKET: a struct, then its arrays. */
#ifndef EBSP_CLIENT_PACKET_H
#define EBSP_CLIENT_PACKET_H

#include <stddef.h>
#include <stdint.h>

/* The variable with the name of the agent's abstract socket. */
#define PACKET_SOCKET "EBSP_WORKER"

/* The variable that is set for a program in lockstep. */
#define PACKET_LOCKSTEP "EBSP_LOCKSTEP"

#define PACKET_MAX_MEMBERS 1024
/* Longer notes come as a descriptor of sealed memory, not as an array. */
#define PACKET_MAX_INLINE ((size_t)16 << 10)
/* A socket of Linux takes messages of 208 KiB by default. */
#define PACKET_MAX_BYTES   ((size_t)192 << 10)
#define PACKET_MAX_TENSORS 131072
#define PACKET_MAX_DIMS    8
#define PACKET_MAX_GROUPS  1024
#define PACKET_MAX_NUMBERS 256
#define PACKET_MAX_NOTICE  8000
#define PACKET_MAX_ADDENDS 1024
#define PACKET_MAX_PARTS   4096
#define PACKET_MAX_PASSES  1024
#define PACKET_MAX_JOURNAL ((size_t)128 << 10)
#define PACKET_MAX_HAND    8192 /* mini-batches dealt and not yet pushed */
#define PACKET_ALIGN       16   /* floats: each tensor begins at a multiple */

enum packet_type {
    PACKET_OPEN = 1,
    PACKET_TENSOR,
    PACKET_MEMORY,
    PACKET_REFUSE, /* a head, then the reason as text */
    PACKET_PUSH,
    PACKET_ORDER,
    PACKET_ASK,
    PACKET_DEAL,
    PACKET_TELL, /* a head, then struct packet_number[] */
    PACKET_COLLECT,
    PACKET_RESULT,
    PACKET_EARLY, /* a head, then the numbers of tensors as uint32_t[] */
    PACKET_REPORT,
    PACKET_TOTAL,
    PACKET_PARTS,
    PACKET_ASK_PARTS, /* only a head */
    PACKET_SIGNAL,
    PACKET_TRAINER, /* only a head */
    PACKET_PASSES,
    PACKET_IDLE,
    PACKET_GRANT,
    /* Only a head, with the descriptor of PACKET_REGION_SUMS.  That holds until
     * the next such packet, or a call ENTER. */
    PACKET_SUMS,
    PACKET_STATE,
    PACKET_WRITE_JOURNAL,
    PACKET_READ_JOURNAL,
    PACKET_LAST = PACKET_READ_JOURNAL
};

struct packet_head {
    uint32_t type;
    uint32_t size; /* of the struct that it begins: the arrays follow there */
};

#define PACKET_SKETCH_SIZE 16

struct packet_source {
    uint64_t name, content;
};

/* As in struct ebsp_start.  Every major version begins with head and major.
 * Then struct packet_source[]. */
struct packet_open {
    struct packet_head head;
    uint32_t major, minor;
    uint64_t constants, data, batches, samples, epochs;
    uint32_t n_tensors, ahead, optimizer, n_groups;
    uint32_t lockstep, least;
    uint64_t batch;
    uint64_t code;
    double sketch[PACKET_SKETCH_SIZE];
    uint64_t flags;
    uint64_t constant_types;
    double constant_sketch[2];
};

struct packet_tensor {
    struct packet_head head;
    char name[256];
    int64_t dim[PACKET_MAX_DIMS];
    uint32_t n_dims, kind, group, reserved;
    uint32_t precision, reserved2;
};

/* The descriptors of MEMORY. */
enum {
    PACKET_FD_PUSH,
    PACKET_FD_PULLED,    /* parameters that came over a connection */
    PACKET_FD_PUBLISHED, /* those of a coordinator on this machine */
    PACKET_FD_DEALS,     /* the socket for DEAL and GRANT */
    PACKET_FDS
};

/* A sum lies in the memory of one of these, or in that of PACKET_SUMS. */
#define PACKET_REGION_SUMS PACKET_FDS

struct packet_memory {
    struct packet_head head;
    uint32_t rank, workers;
    uint64_t n_floats, seed;
    uint64_t last_type; /* of packets that the agent knows */
    uint64_t first_step;
};

struct packet_setting {
    double lr, decay, momentum, beta1, beta2, epsilon;
    uint32_t nesterov, reserved;
};

/* Then, if it has samples: struct packet_setting[n_groups], a byte for each
 * tensor (1: absent), and the notice. */
struct packet_push {
    struct packet_head head;
    uint64_t batches, samples;
    double loss;
    uint32_t has_loss, steps;
    int64_t data_ns, away_ns; /* away: evaluating */
    double weight;
    uint64_t notice_size;
    uint64_t epoch_end;
};

/* Then the notice. */
struct packet_order {
    struct packet_head head;
    uint32_t flags, steps;
    uint32_t evaluates;
    uint32_t region; /* PACKET_FD_* of the parameters */
    uint64_t offset; /* bytes into it */
    double lr_factor;
    uint64_t version, steps_done;
    int64_t limit_ns;
    uint64_t steps_each, workers;
};

struct packet_ask {
    struct packet_head head;
    uint32_t epoch;
    uint32_t wants; /* a mini-batch; else it only tells `order` */
    uint64_t order; /* as in struct ebsp_dealt */
};

struct packet_batch {
    uint32_t epoch, index;
};

/* Then struct packet_batch[]. */
struct packet_deal {
    struct packet_head head;
    uint32_t answers; /* an ASK; else it precedes an ORDER */
    uint32_t reserved;
};

struct packet_number {
    char name[64];
    double value;
};

/* As in struct ebsp_total.  Then double[]. */
struct packet_total {
    struct packet_head head;
    uint64_t key;
    uint32_t epoch, workers;
};

/* Then the bytes that are written, or those that were read. */
struct packet_journal {
    struct packet_head head;
    uint64_t offset;
};

/* As in struct ebsp_collective.  Then a byte for each tensor, 1: present, and
 * the note. */
struct packet_collect {
    struct packet_head head;
    uint32_t kind, flags, batches, reserved;
    char what[48];
    uint64_t steps, mark, epoch, uncut, samples, total;
    double factor, weight, loss;
    int64_t data_ns, away_ns;
    uint64_t n_note;
    /* The time from the call before this one until the program
     * asked for its result. */
    int64_t ahead_ns;
    int64_t exchange_ns;
};

struct packet_member {
    uint32_t rank, flags, share, most, ahead, reserved;
    uint64_t n_note;
};

/* Then struct packet_member[], a byte for each tensor, 1: present, and the
 * notes: those of the members, then the state. */
struct packet_result {
    struct packet_head head;
    uint32_t flags, n_members;
    uint32_t region, reserved; /* PACKET_FD_* of the sum */
    uint64_t from, n_notes;
    int64_t transfer_ns;
    uint32_t steps, reserved2;
    uint32_t overlap, reserved3;
    uint64_t offset;    /* bytes into the region */
    uint64_t has_state; /* its descriptor is that of a state */
};

/* As in struct ebsp_state.  Then the precision of each tensor.  The memory of a
 * state is described in core/checkpoint/program_state.h. */
struct packet_state {
    struct packet_head head;
    uint32_t flags, reserved;
    uint64_t n_note;
};

struct packet_part {
    uint32_t tensor, reserved;
    uint64_t count;
};

/* As in struct ebsp_parts.  Then struct packet_part[]. */
struct packet_parts {
    struct packet_head head;
    uint32_t region, reserved; /* PACKET_FD_* of the sum */
    double factor, weight;
    uint32_t flags, reserved2;
};

/* The program has put off the signal `number`.  The agent sends it again,
 * unless the run is being stopped.  `handled` is that signal if the program has
 * a handler for it.  With a `number` of 0 that handler runs already. */
struct packet_signal {
    struct packet_head head;
    uint32_t number, handled;
};

struct packet_report {
    struct packet_head head;
    uint32_t kind, reserved;
    uint64_t samples;
    char text[512];
};

/* As struct ebsp_pass. */
struct packet_pass {
    uint32_t batch, state;
    uint64_t samples, elements[4];
    int64_t ns;
};

/* As in struct ebsp_passes.  Then struct packet_pass[]. */
struct packet_passes {
    struct packet_head head;
    uint64_t serial; /* counts the program's windows from 1 */
    uint64_t window;
    uint32_t batches, flags;
    int64_t load_ns;
    int64_t told_ns;             /* by the program's clock */
    uint32_t has_more, reserved; /* the next packet has further passes */
};

/* The program has read all grants, and waits for another. */
struct packet_idle {
    struct packet_head head;
    uint64_t n_granted; /* mini-batches that it has got in this window */
};

/* Values of `batch` that grant nothing. */
#define PACKET_ADVICE UINT32_MAX
#define PACKET_CLOSED (UINT32_MAX - 1) /* and nothing more will be granted */

/* As struct ebsp_grant. */
struct packet_grant {
    struct packet_head head;
    uint64_t serial; /* of the window that `flags` and `batch` are about */
    uint32_t flags, batch, kept, reserved;
    uint64_t kept_size, most_size;
};

/* What follows the struct of a packet; not aligned. */
struct packet_arrays {
    const char *bytes;
    size_t n;
};

/* The type of n hostile bytes; 0 if they are no packet. */
uint32_t packet_get_type(const void *bytes, size_t n);
/* Copies the struct of a packet that has a type; fields that the sender lacks
 * become zero. */
struct packet_arrays packet_read(void *to, size_t size, const void *bytes,
                                 size_t n);

/* Sends a struct and its arrays, with n_fds <= PACKET_FDS descriptors.  -1 with
 * errno. */
int packet_send(int fd, const struct packet_head *head, const void *arrays,
                size_t n_bytes, const int *fds, size_t n_fds);
/* Receives a packet without waiting, into PACKET_MAX_BYTES.  Returns its
 * length; 0: none is there; -1: the peer is gone.  fds (or NULL) has room
 * for PACKET_FDS descriptors, and gets those that the packet has. */
ptrdiff_t packet_receive(int fd, void *to, int *fds);

struct sockaddr_un;
/* Fills the address of an abstract socket; returns its length. */
unsigned packet_address(struct sockaddr_un *to, const char *name);

#endif
