/* SPDX-License-Identifier: Apache-2.0 */
/* Pinned memory of the host: what PyTorch allocates as such, and what a program
 * registers with cudaHostRegister. */
#pragma once

#include "stream.hpp"

#include <ATen/core/CachingHostAllocator.h>

#include <map>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace standin
{
/* Ranges that do not overlap, by their first byte. */
using Ranges = std::map<const void *, Bytes>;
inline Ranges &allocated = *new Ranges;
inline Ranges &registered = *new Ranges;
/* Those of `registered` that each device takes for pinned. */
inline std::span<Ranges> known_to(new Ranges[MAX_DEVICES], MAX_DEVICES);

/* Returns how many bytes of `host` the last range that overlaps it holds. */
inline size_t
count_common(const Ranges &ranges, Bytes host)
{
    auto behind = ranges.lower_bound(host.data() + host.size());
    if (behind == ranges.begin())
        return 0;
    return intersect(std::prev(behind)->second, host).size();
}

/* Tells whether one pinned range holds all of `host`, which is not empty. */
inline bool
is_pinned(Bytes host, const Ranges &known = registered)
{
    Lock lock(mutex);
    return count_common(allocated, host) == host.size() ||
           count_common(known, host) == host.size();
}

/* Unless a range is registered as portable, CUDA promises it only to the device
 * that was current then. */
inline bool
is_pinned_for_device(Bytes host)
{
    return is_pinned(host, known_to[current_device]);
}

/* The page in the middle of a registered range is locked as its witness: it
 * loses the lock when it is unmapped, even if the address is mapped again.  It
 * is locked by system call, because the sanitizers make mlock() do nothing. */
inline void *
witness_of(Bytes range)
{
    auto middle = uintptr_t(range.data() + range.size() / 2);
    return reinterpret_cast<void *>(middle - middle % getpagesize());
}

/* Tells it by msync, which refuses to invalidate a locked page. */
inline bool
is_still_mapped(Bytes range)
{
    return msync(witness_of(range), 1, MS_INVALIDATE) != 0 && errno == EBUSY;
}

/* Counts a copy that uses memory which was freed while it was registered. A
 * real device would copy the old pages. */
inline void
count_stale(Bytes host)
{
    constexpr int MAX_WARNINGS = 2;
    Lock lock(mutex);
    for (auto [begin, range] : registered)
        if (!intersect(range, host).empty() && !is_still_mapped(range) &&
            state.stale++ < MAX_WARNINGS)
            std::fprintf(stderr,
                         "stand-in: a copy of %zu bytes uses a range that was "
                         "freed while registered\n",
                         host.size());
}

/* Does what cudaHostRegister does once it has accepted its arguments. */
inline Error
register_range(Bytes range, bool is_portable)
{
    Lock lock(mutex);
    if (count_common(allocated, range) || count_common(registered, range))
        return ALREADY_REGISTERED;
    if (syscall(SYS_mlock, witness_of(range), 1) != 0)
        return MEMORY_ALLOCATION;
    registered[range.data()] = range;
    for (Ranges &known :
         is_portable ? known_to : known_to.subspan(current_device, 1))
        known[range.data()] = range;
    return SUCCESS;
}

/* Does what cudaHostUnregister does. */
inline Error
unregister_range(const void *begin)
{
    Lock lock(mutex);
    auto found = registered.extract(begin);
    if (!found)
        return NOT_REGISTERED;
    for (Ranges &known : known_to)
        known.erase(begin);
    void *witness = witness_of(found.mapped());
    if (std::ranges::none_of(registered, [&](const auto &other) {
            return witness_of(other.second) == witness;
        }))
        syscall(SYS_munlock, witness, 1);
    return SUCCESS;
}

/* Allocates the tensors of `pin_memory=True`. */
struct PinnedAllocator : at::HostAllocator {
    c10::DataPtr allocate(size_t n_bytes) override
    {
        constexpr size_t ALIGNMENT = 64;
        size_t size = (n_bytes / ALIGNMENT + 1) * ALIGNMENT;
        auto *block = static_cast<char *>(std::aligned_alloc(ALIGNMENT, size));
        TORCH_CHECK(block, "CUDA error: ", describe(MEMORY_ALLOCATION));
        Lock lock(mutex);
        allocated[block] = {block, size};
        return {block, block, release, c10::kCPU};
    }

    /* PyTorch keeps a block until its copies are done, so a program may free it
     * while they are under way. */
    static void release(void *block)
    {
        Lock lock(mutex);
        transfers.forget(allocated.extract(block).mapped());
        std::free(block);
    }

    void copy_data(void *to, const void *from, size_t n_bytes) const override
    {
        std::memcpy(to, from, n_bytes);
    }

    /* It caches nothing, so it has no events and no statistics. */
    bool record_event(void *, void *, c10::Stream) override
    {
        return true;
    }
    void empty_cache() override
    {
    }
    at::HostStats get_stats() override
    {
        return {};
    }
    void reset_accumulated_stats() override
    {
    }
    void reset_peak_stats() override
    {
    }
};

inline PinnedAllocator &pinned_allocator = *new PinnedAllocator;
} // namespace standin
