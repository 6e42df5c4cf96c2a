/* SPDX-License-Identifier: Apache-2.0 */
/* A training loop of your own as a worker of "ebsp run": ebsp-client(3).
 *
 *   ebsp_open                     describes the tensors, gets memory
 *   ebsp_push, ebsp_wait          initial values out, those of the run in
 *   for each epoch:
 *       while ebsp_batch gives the number of a mini-batch:
 *           computes its gradient on order.params into memory.push
 *           ebsp_push, ebsp_wait
 *   ebsp_close
 *
 * The interface grows like policy.h: fields are appended, structs tell their
 * size and arrays their stride, and zero means what the older version did.  The
 * caller sets struct_size, also of a struct that a call fills.
 *
 * Any thread may call.  ebsp_batch may run beside ebsp_wait; other calls come
 * one at a time.  After fork() all calls fail in the child. */
#ifndef EBSP_CLIENT_H
#define EBSP_CLIENT_H

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define EBSP_CLIENT_ABI_MAJOR 1
#define EBSP_CLIENT_ABI_MINOR 1

/* Results.  After a negative one ebsp_client_error has the reason. */
enum {
    EBSP_OK = 0,
    EBSP_ALONE = 1, /* open: "ebsp run" has not started this program */
    EBSP_AGAIN = 2, /* wait, batch: time is up or a signal came; call again */
    EBSP_END = 3,   /* batch: nothing is left of this epoch */
    EBSP_FAILED = -1,
    EBSP_LOST = -2 /* the run is gone: end soon */
};

struct ebsp_run;

/* ---- joining ------------------------------------------------------------- */

enum {
    EBSP_TENSOR_TRAINED = 0,
    /* A running statistic: every push holds its value, an update takes the mean
     * of the pushes. */
    EBSP_TENSOR_LEVEL = 1
};

struct ebsp_tensor {
    const char *name;   /* "conv1.weight": UTF-8, at most 255 bytes */
    const int64_t *dim; /* [n_dims], each at least 1 */
    uint32_t n_dims;    /* 0 to 8 */
    uint32_t kind;      /* EBSP_TENSOR_* */
    uint32_t group;     /* index of its ebsp_setting */
    uint32_t reserved;
};

enum {
    EBSP_OPTIMIZER_OWN = 0, /* the program's: every order is EBSP_ORDER_LOCAL */
    EBSP_OPTIMIZER_SGD = 1, /* the coordinator's, with PyTorch's formulas */
    EBSP_OPTIMIZER_ADAM = 2,
    EBSP_OPTIMIZER_ADAMW = 3
};

/* All workers of a run tell the same, except for `ahead`. */
struct ebsp_start {
    uint32_t struct_size, tensor_stride;
    const struct ebsp_tensor *tensor;
    uint64_t n_tensors; /* 1 to 8192 */
    uint64_t constants; /* hash of what must be equal and does not travel */
    uint64_t batches;   /* of an epoch; 0: each worker reads data of its own */
    uint64_t epochs;    /* 0: until all programs have ended */
    uint32_t ahead;     /* mini-batches that the program reads in advance */
    uint32_t optimizer; /* EBSP_OPTIMIZER_* */
    uint32_t n_groups;  /* 1 to 1024; 0 with EBSP_OPTIMIZER_OWN */
    uint32_t reserved;
    uint64_t samples; /* of an epoch, for the progress; 0: unknown */
    uint64_t data;    /* hash of some samples: a difference is a warning */
};

/* Valid until ebsp_close.  Tensor i begins at offset[i] of `push` and of the
 * `params` of an order, with its last dimension contiguous. */
struct ebsp_memory {
    uint32_t struct_size;
    uint32_t rank, workers; /* workers: at the start; later ones rank higher */
    uint32_t reserved;
    /* [n_floats]: first the initial values, then each contribution.  It is not
     * the program's from ebsp_push until ebsp_wait returns an order. */
    float *push;
    const uint64_t *offset;
    uint64_t n_floats;
    uint64_t seed; /* of the run, for the order of mini-batches */
};

/* Returns when the coordinator has accepted the tensors. */
int32_t ebsp_open(struct ebsp_run **run, const struct ebsp_start *start,
                  struct ebsp_memory *memory);
void ebsp_close(struct ebsp_run *run); /* NULL is fine */

/* ---- the exchange -------------------------------------------------------- */

struct ebsp_setting {
    double lr, decay;
    double momentum;              /* SGD */
    double beta1, beta2, epsilon; /* Adam, AdamW */
    uint32_t nesterov, reserved;
};

#define EBSP_MAX_NOTICE 8000 /* bytes */

/* What a contribution stands for. */
struct ebsp_done {
    uint32_t struct_size, setting_stride;
    uint64_t batches; /* the oldest of ebsp_batch that no push stood for */
    /* Samples in them.  0: nothing is pushed, and they are done all the same; a
     * worker with data of its own has come to their end. */
    uint64_t samples;
    double loss; /* mean over the samples */
    uint32_t has_loss;
    uint32_t steps;  /* EBSP_ORDER_LOCAL: that were taken; 0: as ordered */
    int64_t data_ns; /* waited for data since the order */
    const struct ebsp_setting *setting; /* [n_groups] */
    const uint8_t *absent; /* [n_tensors], 1: it has no gradient; or NULL */
    /* Since 1.1.  What the contribution counts among those of its update, if
     * its loss is a mean over other things than samples; 0: `samples`. */
    double weight;
    /* Since 1.1.  Bytes that the worker which evaluates tells the others. */
    const void *notice;
    uint64_t notice_size;
};

/* Go on with the parameters that you have. */
#define EBSP_ORDER_KEEP 1u
/* Take `steps` steps of your own, and push what they have moved by. */
#define EBSP_ORDER_LOCAL 2u
/* The run is over, and these are its parameters. */
#define EBSP_ORDER_OVER 4u
/* Your own optimizer forgets its state first. */
#define EBSP_ORDER_FRESH 8u

struct ebsp_order {
    uint32_t struct_size, flags, steps, reserved;
    const float *params; /* [n_floats], for reading, until the next push */
    double lr_factor;    /* EBSP_ORDER_LOCAL: multiplies your learning rate */
    uint64_t version;    /* updates so far */
    uint64_t steps_done; /* by all workers so far: the clock of schedules */
    int64_t limit_ns; /* no local step begins later after the first; 0: none */
    /* Since 1.1.  The steps of a worker of average speed that has taken part
     * from the start: where a loop that counts its own steps goes on. */
    uint64_t steps_each;
    uint64_t workers; /* that take part now */
    /* The last notice of the worker that evaluates, until the next ebsp_wait.
     * That worker itself gets none. */
    const void *notice;
    uint64_t notice_size;
};

/* Hands over memory.push and returns at once.  The first call hands over the
 * initial values (those of the lowest rank count) and ignores `done`; each
 * later one answers an order.  When the run is over it does nothing. */
int32_t ebsp_push(struct ebsp_run *run, const struct ebsp_done *done);
/* Waits for the order that follows a push, for ever if timeout_ms is negative.
 * An order comes with at least one mini-batch, of this epoch or a later one, or
 * with EBSP_ORDER_OVER. */
int32_t ebsp_wait(struct ebsp_run *run, struct ebsp_order *order,
                  int64_t timeout_ms);

/* ---- data ---------------------------------------------------------------- */

struct ebsp_dealt {
    uint32_t struct_size, reserved;
    /* The caller sets the epoch of its loop, from 0, and the hash of that
     * epoch's list of mini-batches, which workers compare (0: unknown). */
    uint64_t epoch, order;
    /* The caller gets mini-batch `index` of epoch `from`. That is an earlier
     * epoch if another worker has left the mini-batch undone. */
    uint64_t from, index;
};

/* Takes the next mini-batch.  EBSP_END holds until the next order, which may
 * bring what a lost worker has left: a loop that reads ahead asks once more
 * when it has used all. */
int32_t ebsp_batch(struct ebsp_run *run, struct ebsp_dealt *dealt,
                   int64_t timeout_ms);

/* ---- results ------------------------------------------------------------- */

struct ebsp_number {
    const char *name; /* "test_accuracy": UTF-8, at most 63 bytes */
    double value;
};

/* 1 in the one worker that evaluates and saves, else 0.  That worker's time
 * until its next ebsp_batch does not count as computing. */
int32_t ebsp_evaluates(struct ebsp_run *run);
/* Records at most 256 numbers about the parameters of the last order. */
int32_t ebsp_tell(struct ebsp_run *run, const struct ebsp_number *number,
                  uint64_t n);

/* Why this thread's last call has failed. */
const char *ebsp_client_error(void);

#ifdef __cplusplus
}
#endif

#endif
