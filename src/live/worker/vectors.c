/* SPDX-License-Identifier: Apache-2.0 */
/* The memory in which a worker finds its parameters and leaves its
 * contributions: its own, or shared with a coordinator on the same machine. */
#include "live/worker/worker_impl.h"

#include "base/mem.h"
#include "base/vec.h"

size_t
worker_vector_floats(const struct worker *w)
{
    return w->model->order->tensors->n_floats;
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
    step_state_lend_push(&w->model->state, w->contribution.base);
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
    if (vec_need(&w->model->pulled, worker_vector_floats(w), err) != 0)
        return -1;
    w->model->state.params = w->model->pulled;
    return 0;
}

size_t
worker_max_bulk(const struct worker *w)
{
    size_t most = 0;

    for (uint32_t m = 0; m < w->n_models; m++) {
        const struct step_order *o = w->models[m].order;
        size_t n = o->tensors->n_floats;
        size_t packed = codecs_bound(&o->compressor.codecs, CODEC_PULL, n);

        if (packed > most)
            most = packed;
        if (n * sizeof(float) > most)
            most = n * sizeof(float);
    }
    return most;
}

static const struct codec *
get_codec(const struct worker *w, const struct msg_order *o)
{
    return codecs_get(&w->model->order->compressor.codecs, CODEC_PULL, o->bits);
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
    w->model->differences.n = worker_vector_floats(w);
    return copy_receiver_place(&w->model->differences, get_codec(w, o), n_bytes,
                               err);
}

int
worker_add_difference(struct worker *w, const struct msg_order *o,
                      size_t n_bytes, struct err *err)
{
    if (copy_receive(&w->model->differences, get_codec(w, o), n_bytes,
                     w->model->pulled, err) != 0)
        return err_wrap(err, "ORDER");
    return 0;
}

int
worker_use_slot(struct worker *w, uint32_t slot, struct err *err)
{
    size_t stride = shm_stride(worker_vector_bytes(w));

    if (!w->published.base || slot >= w->published.n_bytes / stride)
        return err_set(err, ERR_PROTO, "no slot %u of parameters", slot);
    w->model->state.params =
        (const float *)(const void *)(w->published.base + slot * stride);
    return 0;
}

void
worker_release_vectors(struct worker *w)
{
    for (uint32_t m = 0; m < w->n_models; m++) {
        step_state_release(&w->models[m].state);
        mem_free(w->models[m].pulled);
        copy_receiver_release(&w->models[m].differences);
    }
    shm_release(&w->published);
    shm_release(&w->contribution);
}
