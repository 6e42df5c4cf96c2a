/* SPDX-License-Identifier: Apache-2.0 */
/* A device's memory: it has a limit, the host cannot read it, and a block
 * belongs to a stream as in PyTorch's caching allocator. */
#pragma once

#include "races.hpp"

#include <c10/core/Allocator.h>

#include <cstring>
#include <sys/mman.h>

namespace standin
{
/* An address of the device is one of the host with this bit, which makes every
 * access to it a fault. */
constexpr uintptr_t DEVICE_BIT = uintptr_t(1) << 62;

/* Returns where the bytes at an address of the device really are. */
inline char *
reveal(const void *address)
{
    return reinterpret_cast<char *>(uintptr_t(address) & ~DEVICE_BIT);
}

/* Is the context of a DataPtr of the device. */
struct Block {
    char *bytes;
    size_t size;
    Card *card;
    size_t stream; /* that was current when it was allocated */
    std::vector<size_t> recorded = {}; /* the streams of record_stream */
    Uses uses = {};
};

class DeviceAllocator : public c10::Allocator
{
  public:
    /* Throws torch.OutOfMemoryError beyond the limit. New memory has all bits
     * set, which is NaN in every type of floating point. */
    c10::DataPtr allocate(size_t n_bytes) override
    {
        size_t size = (n_bytes + GRAIN - 1) / GRAIN * GRAIN;
        Card &card = current_card();
        Lock lock(mutex);
        reuse_freed();
        collect_held(false);
        if (card.used + size > card.memory)
            collect_held(true);
        char *bytes = card.used + size <= card.memory ? take(size) : nullptr;
        TORCH_CHECK_WITH(OutOfMemoryError, bytes,
                         "CUDA out of memory. Tried to allocate ", size,
                         " bytes on GPU ", int(current_device));
        card.used += size;
        card.peak = std::max(card.peak, card.used);
        std::memset(bytes, 0xff, size);
        return {reinterpret_cast<void *>(uintptr_t(bytes) | DEVICE_BIT),
                new Block{bytes, size, &card, current_stream().get_id()},
                release, c10::Device(c10::kCUDA, current_device)};
    }

    void copy_data(void *to, const void *from, size_t n_bytes) const override
    {
        std::memcpy(reveal(to), reveal(from), n_bytes);
    }

    /* Returns nullptr for memory that it has not allocated. */
    static Block *find_block(const c10::DataPtr &data)
    {
        return data.cast_context<Block>(release);
    }

    /* Is Tensor.record_stream. */
    static void record_stream(const c10::DataPtr &data, size_t stream)
    {
        Lock lock(mutex);
        if (Block *block = find_block(data); block && block->stream != stream)
            block->recorded.push_back(stream);
    }

  private:
    static constexpr size_t GRAIN = 512; /* PyTorch rounds sizes up to it */
    static constexpr size_t ALIGNMENT = 64;
    static constexpr size_t LARGE = 1 << 23;

    /* A freed block that stays in use until its recorded streams get here. */
    struct Held {
        Mark mark;
        size_t size;
        Card *card;
    };

    /* Returns the bytes of a block, or nullptr. Large blocks lie far from the
     * host's, so that the host reuses the addresses that it has freed as it
     * would beside a real device. */
    char *take(size_t size)
    {
        if (size < LARGE)
            return static_cast<char *>(
                std::aligned_alloc(ALIGNMENT, std::max(size, GRAIN)));
        far_address += uintptr_t(1) << 32;
        void *bytes =
            mmap(reinterpret_cast<void *>(far_address), size,
                 PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        return bytes == MAP_FAILED ? nullptr : static_cast<char *>(bytes);
    }

    static void release(void *context)
    {
        std::unique_ptr<Block> block(static_cast<Block *>(context));
        Lock lock(mutex);
        Mark recorded;
        for (size_t stream : block->recorded)
            recorded.add(streams[stream].mark());
        if (block->recorded.empty())
            block->card->used -= block->size;
        else
            held.push_back({recorded, block->size, block->card});
        if (block->size < LARGE)
            std::free(block->bytes);
        else
            munmap(block->bytes, block->size);
        if (block->uses.keep_behind(streams[block->stream].get_past()) &&
            block->uses.keep_behind(recorded.past))
            freed.push_back(std::move(*block));
    }

    /* The next allocation of a stream may get any block that it has freed. */
    static void reuse_freed()
    {
        size_t current = current_stream().get_id();
        std::erase_if(freed, [=](const Block &block) {
            if (block.stream == current)
                block.uses.reuse(current_stream().get_past());
            return block.stream == current;
        });
    }

    /* The program learns nothing from what the allocator sees or waits for. */
    static void collect_held(bool waits)
    {
        std::erase_if(held, [&](const Held &block) {
            if (waits && block.card == &current_card())
                sleep_until(block.mark.time);
            else if (now() < block.mark.time)
                return false;
            block.card->used -= block.size;
            return true;
        });
    }

    static inline auto &held = *new std::vector<Held>;
    /* Another stream may still use these, and the allocator does not know. */
    static inline auto &freed = *new std::vector<Block>;
    uintptr_t far_address = uintptr_t(1) << 44;
};

inline DeviceAllocator &device_allocator = *new DeviceAllocator;
} // namespace standin
