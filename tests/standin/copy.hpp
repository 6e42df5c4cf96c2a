/* SPDX-License-Identifier: Apache-2.0 */
/* Copies from, to, within and between devices. When they block follows "API
 * synchronization behavior" in the manual of CUDA's runtime. */
#pragma once

#include "host_memory.hpp"
#include "tensors.hpp"

namespace standin
{
/* The driver stages a pageable upload of up to this size without waiting. */
constexpr size_t MAX_STAGED_BYTES = 64 << 10;

inline Bytes
bytes_of(const Tensor &tensor)
{
    return {static_cast<char *>(tensor.data_ptr()), tensor.nbytes()};
}

/* Counts a copy over the bus, and queues it in the current stream. */
inline Work
occupy_bus(Engine &engine, Bytes host, double &n_copies, double &n_bytes)
{
    Lock lock(mutex);
    count_stale(host);
    n_copies++;
    n_bytes += host.size();
    if (!is_pinned_for_device(host))
        state.pageable += host.size();
    return current_stream().queue(engine, host.size() / current_card().bus);
}

inline void
download(Bytes host, const Tensor &from, bool non_blocking)
{
    {
        Lock lock(mutex);
        Work work = occupy_bus(current_engines().downloads, host,
                               state.copies_down, state.bytes_down);
        use(work, from, false);
        if (non_blocking && is_pinned_for_device(host))
            return transfers.download(work, current_stream().get_past(), host,
                                      reveal(from.data_ptr()));
    }
    current_stream().mark().wait();
    std::memcpy(host.data(), reveal(from.data_ptr()), host.size());
}

inline void
upload(const Tensor &to, Bytes host, bool non_blocking)
{
    {
        Lock lock(mutex);
        Work work = occupy_bus(current_engines().uploads, host, state.copies_up,
                               state.bytes_up);
        use(work, to, true);
        if (non_blocking && is_pinned_for_device(host))
            return transfers.upload(work, current_stream().get_past(),
                                    reveal(to.data_ptr()), host);
    }
    if (!non_blocking)
        current_stream().mark().wait();
    /* CUDA may wait for the stream here, but does not promise it. So the host
     * loses the time, and no earlier copy lands. */
    else if (host.size() > MAX_STAGED_BYTES)
        sleep_until(current_stream().mark().time);
    std::memcpy(reveal(to.data_ptr()), host.data(), host.size());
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

/* PyTorch copies in the current stream of the source's device. That of the
 * target's device comes before the copy, and then waits for it. */
inline void
copy_on_devices(const Tensor &to, const Tensor &from)
{
    Stream &source = current_stream(),
           &target = current_stream(to.get_device());
    launch();
    source.wait_for(target.mark());
    Work work = source.queue(current_engines().kernels, 0);
    use(work, from, false);
    use(work, to, true);
    on_host(to).copy_(on_host(from));
    target.wait_for(source.mark());
}

/* Is ATen's copy_ where at least one tensor is on the device. */
inline Tensor &
copy_(Tensor &to, const Tensor &from, bool non_blocking)
{
    if (to.numel() == 0)
        return to;
    c10::DeviceGuard guard((from.is_cuda() ? from : to).device());
    if (to.is_cuda() && from.is_cuda()) {
        copy_on_devices(to, from);
    } else if (!have_same_layout(to, from)) {
        copy_converting(to, from, non_blocking);
    } else if (from.is_cuda()) {
        download(bytes_of(to), from, non_blocking);
    } else {
        upload(to, bytes_of(from), non_blocking);
    }
    return to;
}
} // namespace standin
