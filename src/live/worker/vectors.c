/* SPDX-License-Identifier: Apache-2.0 */
/* The memory in which a worker finds its parameters and leaves its
 * contributions: its own, or shared with a coordinator on the same machine. */
#include "live/worker/worker_impl.h"

#include "base/mem.h"
#include "base/vec.h"

size_t
worker_vector_floats(const struct worker *w)
{
    return w->order->tensors->n_floats;
}

size_t
worker_vector_bytes(const struct worker *w)
{
    return worker_vector_floats(w) * sizeof(float);
}

/* Both regions have the size of the coordinator's network.  The worker's own
 * may differ, which the coordinator finds out from READY. */
int
worker_attach_memory(struct worker *w, int params_fd, int push_fd,
                     struct err *err)
{
    if (shm_attach(&w->published, params_fd, SHM_PEERS_READ, err) != 0 ||
        shm_attach(&w->contribution, push_fd, SHM_PEERS_WRITE, err) != 0)
        return -1;
    if (w->contribution.n_bytes < worker_vector_bytes(w))
        return err_set(err, ERR_PROTO, "too little memory is shared");
    step_state_lend_push(&w->state, w->contribution.base);
    return 0;
}

bool
worker_shares_memory(const struct worker *w)
{
    return w->contribution.base != NULL;
}

int
worker_use_pulled(struct worker *w, struct err *err)
{
    if (vec_need(&w->pulled, worker_vector_floats(w), err) != 0)
        return -1;
    w->state.params = w->pulled;
    return 0;
}

size_t
worker_max_bulk(const struct worker *w)
{
    size_t packed = codecs_bound(&w->order->compressor.codecs, CODEC_PULL,
                                 worker_vector_floats(w));

    return packed > worker_vector_bytes(w) ? packed : worker_vector_bytes(w);
}

static const struct codec *
get_codec(const struct worker *w, const struct msg_order *o)
{
    return codecs_get(&w->order->compressor.codecs, CODEC_PULL, o->bits);
}

void *
worker_place_difference(struct worker *w, const struct msg_order *o,
                        size_t n_bytes, struct err *err)
{
    if (!w->has_copy || !get_codec(w, o)) {
        err_set(err, ERR_PROTO, "ORDER: a difference without %s",
                w->has_copy ? "a codec" : "earlier parameters");
        return NULL;
    }
    w->differences.n = worker_vector_floats(w);
    return copy_receiver_place(&w->differences, get_codec(w, o), n_bytes, err);
}

int
worker_add_difference(struct worker *w, const struct msg_order *o,
                      size_t n_bytes, struct err *err)
{
    if (copy_receive(&w->differences, get_codec(w, o), n_bytes, w->pulled,
                     err) != 0)
        return err_wrap(err, "ORDER");
    return 0;
}

int
worker_use_slot(struct worker *w, uint32_t slot, struct err *err)
{
    size_t stride = shm_stride(worker_vector_bytes(w));

    if (!w->published.base || slot >= w->published.n_bytes / stride)
        return err_set(err, ERR_PROTO, "no slot %u of parameters", slot);
    w->state.params =
        (const float *)(const void *)(w->published.base + slot * stride);
    return 0;
}

void
worker_release_vectors(struct worker *w)
{
    step_state_release(&w->state);
    mem_free(w->pulled);
    copy_receiver_release(&w->differences);
    shm_release(&w->published);
    shm_release(&w->contribution);
}
