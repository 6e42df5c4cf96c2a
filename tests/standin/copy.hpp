/* SPDX-License-Identifier: Apache-2.0 */
/* Copies from, to and within the device. When they block follows "API
 * synchronization behavior" in the manual of CUDA's runtime. */
#pragma once

#include "host_memory.hpp"
#include "tensors.hpp"

namespace standin
{
/* The driver stages a pageable upload of up to this size without waiting. */
constexpr size_t MAX_STAGED_BYTES = 64 << 10;

/* Counts a copy over the bus and queues its time. Returns when it will end. */
inline double
occupy_bus(Bytes host, double &n_copies, double &n_bytes)
{
    Lock lock(mutex);
    count_stale(host);
    n_copies++;
    n_bytes += host.size();
    if (!is_pinned(host))
        state.pageable += host.size();
    return stream.spend(host.size() / state.bus);
}

inline void
download(Bytes host, const char *device, bool non_blocking)
{
    occupy_bus(host, state.copies_down, state.bytes_down);
    if (non_blocking && is_pinned(host))
        return stream.download(host, device);
    stream.synchronize();
    std::memcpy(host.data(), device, host.size());
}

inline void
upload(char *device, Bytes host, bool non_blocking)
{
    double end = occupy_bus(host, state.copies_up, state.bytes_up);
    if (non_blocking && is_pinned(host))
        return stream.upload(device, host);
    if (!non_blocking)
        stream.synchronize();
    /* CUDA may wait for the stream here, but does not promise it. So the host
     * loses the time, and no earlier copy lands. */
    else if (host.size() > MAX_STAGED_BYTES)
        sleep_until(end);
    std::memcpy(device, host.data(), host.size());
}

/* Tells whether both tensors are one block of bytes with the same meaning. */
inline bool
have_same_layout(const Tensor &a, const Tensor &b)
{
    return a.dtype() == b.dtype() && a.sizes() == b.sizes() &&
           a.is_non_overlapping_and_dense() &&
           (a.strides() == b.strides() ||
            (a.is_contiguous() && b.is_contiguous()));
}

/* Copies between host and device through contiguous temporaries. PyTorch
 * converts the type on the device if the copy does not block, else on the host.
 * A temporary of the host is pageable, so its download blocks in any case. */
inline void
copy_converting(const Tensor &to, const Tensor &from, bool non_blocking)
{
    bool converts_source = from.is_cuda() == non_blocking;
    c10::ScalarType type = (converts_source ? to : from).scalar_type();
    Tensor source = from.to(type).expand_as(to).contiguous();
    if (to.is_contiguous() && to.scalar_type() == type)
        to.copy_(source, non_blocking);
    else
        to.copy_(to.new_empty(to.sizes(), type).copy_(source, non_blocking));
}

/* Is ATen's copy_ where at least one tensor is on the device. */
inline Tensor &
copy_(Tensor &to, const Tensor &from, bool non_blocking)
{
    auto bytes_of = [](const Tensor &tensor) {
        return Bytes(static_cast<char *>(tensor.data_ptr()), tensor.nbytes());
    };
    if (to.numel() == 0)
        return to;
    if (to.is_cuda() && from.is_cuda()) {
        launch();
        on_host(to).copy_(on_host(from));
    } else if (!have_same_layout(to, from)) {
        copy_converting(to, from, non_blocking);
    } else if (from.is_cuda()) {
        download(bytes_of(to), reveal(from.data_ptr()), non_blocking);
    } else {
        upload(reveal(to.data_ptr()), bytes_of(from), non_blocking);
    }
    return to;
}
} // namespace standin
