/* SPDX-License-Identifier: Apache-2.0 */
/* The device's memory: it has a limit, and the host cannot read it. */
#pragma once

#include "state.hpp"

#include <c10/core/Allocator.h>

#include <cstring>
#include <sys/mman.h>

namespace standin
{
/* What cudaSetDevice has chosen for this thread. */
inline thread_local c10::DeviceIndex current_device;

/* An address of the device is one of the host with this bit, which makes every
 * access to it a fault. */
constexpr uintptr_t DEVICE_BIT = uintptr_t(1) << 62;

/* Returns where the bytes at an address of the device really are. */
inline char *
reveal(const void *address)
{
    return reinterpret_cast<char *>(uintptr_t(address) & ~DEVICE_BIT);
}

class DeviceAllocator : public c10::Allocator
{
  public:
    /* Throws torch.OutOfMemoryError beyond the limit. New memory has all bits
     * set, which is NaN in every type of floating point. */
    c10::DataPtr allocate(size_t n_bytes) override
    {
        size_t size = (n_bytes + GRAIN - 1) / GRAIN * GRAIN;
        Lock lock(mutex);
        char *block = state.used + size <= state.memory ? take(size) : nullptr;
        TORCH_CHECK_WITH(OutOfMemoryError, block,
                         "CUDA out of memory. Tried to allocate ", size,
                         " bytes");
        state.used += size;
        state.peak = std::max(state.peak, state.used);
        *reinterpret_cast<size_t *>(block) = size;
        std::memset(block + HEADER, 0xff, size);
        auto address = uintptr_t(block + HEADER) | DEVICE_BIT;
        return {reinterpret_cast<void *>(address), block, release,
                c10::Device(c10::kCUDA, current_device)};
    }

    void copy_data(void *to, const void *from, size_t n_bytes) const override
    {
        std::memcpy(reveal(to), reveal(from), n_bytes);
    }

  private:
    static constexpr size_t GRAIN = 512; /* PyTorch rounds sizes up to it */
    static constexpr size_t HEADER = 64; /* holds the size, and aligns */
    static constexpr size_t LARGE = 1 << 23;

    /* Returns a block with room for the header, or nullptr. Large blocks lie
     * far from the host's, so that the host reuses the addresses that it has
     * freed as it would beside a real device. */
    char *take(size_t size)
    {
        if (size < LARGE)
            return static_cast<char *>(
                std::aligned_alloc(HEADER, HEADER + size));
        far_address += uintptr_t(1) << 32;
        void *block =
            mmap(reinterpret_cast<void *>(far_address), HEADER + size,
                 PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        return block == MAP_FAILED ? nullptr : static_cast<char *>(block);
    }

    static void release(void *block)
    {
        size_t size = *static_cast<size_t *>(block);
        Lock lock(mutex);
        state.used -= size;
        if (size < LARGE)
            std::free(block);
        else
            munmap(block, HEADER + size);
    }

    uintptr_t far_address = uintptr_t(1) << 44;
};

inline DeviceAllocator &device_allocator = *new DeviceAllocator;
} // namespace standin
