/* SPDX-License-Identifier: Apache-2.0 */
/* The asynchronous copies over the bus that the host must not rely on yet. Each
 * lands as late as CUDA allows: when the host has seen that it is done. */
#pragma once

#include "order.hpp"

#include <cstring>
#include <list>
#include <span>
#include <string>

namespace standin
{
using Bytes = std::span<char>;

/* Returns the bytes that are in both ranges. */
inline Bytes
intersect(Bytes a, Bytes b)
{
    char *begin = std::max(a.data(), b.data());
    char *end = std::min(a.data() + a.size(), b.data() + b.size());
    return begin < end ? Bytes(begin, end) : Bytes();
}

/* The caller holds the lock. `past` is what is certain to end before `work`. */
class Transfers
{
  public:
    /* Takes the device's bytes now; pinned `host` gets them when they land. */
    void download(Work work, const Past &past, Bytes host, const char *device)
    {
        for (const Copy &earlier : copies)
            check_order(earlier, past, host);
        copies.push_back({work, host, {device, host.size()}, true});
    }

    /* Gives the device what pinned `host` will hold after the downloads so far.
     * If it holds something else when the copy lands, the process aborts. */
    void upload(Work work, const Past &past, char *device, Bytes host)
    {
        std::memcpy(device, host.data(), host.size());
        for (const Copy &earlier : copies) {
            if (!earlier.is_download)
                continue;
            Bytes both = check_order(earlier, past, host);
            if (!both.empty())
                earlier.bytes.copy(device + (both.data() - host.data()),
                                   both.size(),
                                   both.data() - earlier.host.data());
        }
        copies.push_back({work, host, {device, host.size()}, false});
    }

    /* If the work is a download, it will bring NaN. Tells whether it is. */
    bool spoil(Work work)
    {
        auto found = std::ranges::find(copies, work, &Copy::work);
        if (found == copies.end() || !found->is_download)
            return false;
        std::memset(found->bytes.data(), 0xff, found->bytes.size());
        return true;
    }

    /* Lands the copies that the host has seen to be done. */
    void land()
    {
        copies.remove_if([](const Copy &copy) {
            if (!seen_by_host.has(copy.work))
                return false;
            const auto &[work, host, bytes, is_download] = copy;
            if (is_download)
                bytes.copy(host.data(), host.size());
            else if (std::memcmp(host.data(), bytes.data(), host.size()))
                abort_for("host memory changed while the device read it");
            return true;
        });
    }

    /* Drops the copies from and to memory that nobody can look at any more. */
    void forget(Bytes host)
    {
        copies.remove_if([&](const Copy &copy) {
            return !intersect(copy.host, host).empty();
        });
    }

  private:
    struct Copy {
        Work work;
        Bytes host;
        std::string bytes; /* what crosses the bus */
        bool is_download;
    };

    /* Returns the bytes of the host that both copies use. */
    static Bytes check_order(const Copy &earlier, const Past &past, Bytes host)
    {
        Bytes both = intersect(earlier.host, host);
        if (!both.empty() && !past.has(earlier.work))
            abort_for("two streams use host memory without a wait");
        return both;
    }

    std::list<Copy> copies; /* oldest first */
};

inline Transfers &transfers = *new Transfers;
} // namespace standin
