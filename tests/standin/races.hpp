/* SPDX-License-Identifier: Apache-2.0 */
/* Finds work of two streams on the same bytes of the device that no wait puts
 * in order, where at least one of the two writes. */
#pragma once

#include "stream.hpp"

namespace standin
{
/* The work on a block of memory that may still be under way. The caller holds
 * the lock. */
class Uses
{
  public:
    /* Notes the newest work of its stream. */
    void add(Work work, Bytes bytes, bool is_write)
    {
        const Past &past = streams[work.stream].get_past();
        std::erase_if(uses, [&](const Use &earlier) {
            size_t n_common = intersect(earlier.bytes, bytes).size();
            if (!past.has(earlier.work))
                return n_common > 0 && (is_write || earlier.is_write) &&
                       race(earlier, "two streams use device memory without a "
                                     "wait");
            /* Whatever would race with it races with the new work, too. */
            return seen_by_host.has(earlier.work) ||
                   (n_common == earlier.bytes.size() &&
                    (is_write || !earlier.is_write));
        });
        uses.push_back({work, bytes, is_write});
    }

    /* The block is given out again, to work that follows `past`. */
    void reuse(const Past &past) const
    {
        for (const Use &earlier : uses)
            if (!past.has(earlier.work))
                race(earlier, "device memory was freed while another stream "
                              "used it, without record_stream");
    }

    /* Forgets the work that needs no wait, and tells whether any is left. */
    bool keep_behind(const Past &past)
    {
        std::erase_if(uses, [&](const Use &use) { return past.has(use.work); });
        return !uses.empty();
    }

  private:
    struct Use {
        Work work;
        Bytes bytes;
        bool is_write;
    };

    /* A download whose source is overwritten does no harm unless the program
     * relies on it, so it brings NaN. Other values cannot be taken back. */
    static bool race(const Use &earlier, const char *mistake)
    {
        if (!transfers.spoil(earlier.work))
            abort_for(mistake);
        state.spoiled++;
        return true;
    }

    std::vector<Use> uses;
};
} // namespace standin
