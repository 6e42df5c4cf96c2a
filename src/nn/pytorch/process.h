/* SPDX-License-Identifier: Apache-2.0 */
/* The Python process of the engine, and the packets and the memory by which the
 * two talk.  python/ebsp/_engine/channel.py is the other side. */
#ifndef EBSP_NN_PYTORCH_PROCESS_H
#define EBSP_NN_PYTORCH_PROCESS_H

#include "base/os/shm.h"

#include <sys/types.h>

/* Mini-batches take these places in turn: the current one, the next one, and
 * one in case that is not used.  So none is written while it is being copied.
 */
#define PYTORCH_PLACES 3

enum pytorch_region {
    PYTORCH_PARAMS,
    PYTORCH_GRADS,
    /* The description at first.  Later the losses of the samples as doubles,
     * the outputs, and their gradient. */
    PYTORCH_OUTPUTS,
    /* The keys of a mini-batch, its samples, and its labels or targets. */
    PYTORCH_SAMPLES,
    PYTORCH_REGIONS = PYTORCH_SAMPLES + PYTORCH_PLACES
};

enum pytorch_packet_kind {
    /* These go to Python. */
    PYTORCH_OPEN,  /* the description has `count` bytes */
    PYTORCH_BATCH, /* place `index` has `count` samples; `detail`: and targets
                    */
    /* These are for place `index`; `detail`: outputs are wanted.  A PIECE for
     * each piece of the parameters follows, except after EVAL_AGAIN. */
    PYTORCH_EVAL,
    PYTORCH_EVAL_AGAIN,
    PYTORCH_STEP,
    PYTORCH_FORWARD,
    PYTORCH_BACKWARD,
    /* The piece that begins with tensor `index` is in place, in either
     * direction. */
    PYTORCH_PIECE,
    /* These come from Python.  DONE answers OPEN and each call: `count` labels
     * were right, and the device was done at the time `detail`. */
    PYTORCH_DONE,
    PYTORCH_FAILED /* a text follows; `detail`: the user has to mend it */
};

struct pytorch_packet {
    uint32_t kind, index;
    uint64_t count;
    int64_t detail;
    double loss;
};

/* A struct of zeros has no process. */
struct pytorch_process {
    pid_t pid;
    int socket;
    struct shm region[PYTORCH_REGIONS];
};

/* python: as in struct device.  The process dies with the calling thread.  Call
 * pytorch_process_end also after a failure. */
int pytorch_process_start(struct pytorch_process *p, const char *python,
                          size_t vector_bytes, struct err *err);
void pytorch_process_end(struct pytorch_process *p);
/* Returns a region with room for n_bytes, or NULL.  One that has to grow loses
 * its content. */
char *pytorch_process_reserve(struct pytorch_process *p, enum pytorch_region r,
                              size_t n_bytes, struct err *err);
/* If the process has ended, the next pytorch_process_receive tells why. */
void pytorch_process_send(const struct pytorch_process *p,
                          struct pytorch_packet packet);
/* Waits for a packet.  FAILED and the end of the process are errors. */
int pytorch_process_receive(struct pytorch_process *p,
                            struct pytorch_packet *packet, struct err *err);

#endif
