/* SPDX-License-Identifier: Apache-2.0 */
/* Which work of the device is certain to end before which other, as vector
 * clocks. Only a stream and a wait make it certain, and never the time. */
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <vector>

namespace standin
{
/* Names a kernel or a copy. */
struct Work {
    size_t stream;
    uint64_t number; /* counts the work of that stream, from 1 */

    bool operator==(const Work &) const = default;
};

/* The work that ends before some place: for each stream, its first so many. */
class Past
{
  public:
    bool has(Work work) const
    {
        return work.stream < counts.size() &&
               work.number <= counts[work.stream];
    }

    void add(Work work)
    {
        if (work.stream >= counts.size())
            counts.resize(work.stream + 1);
        counts[work.stream] = std::max(counts[work.stream], work.number);
    }

    void add(const Past &other)
    {
        for (size_t i = 0; i < other.counts.size(); i++)
            add({i, other.counts[i]});
    }

  private:
    std::vector<uint64_t> counts;
};

/* What the host has seen to be done, by a wait or a query. */
inline Past &seen_by_host = *new Past;

/* Ends the process for a mistake after which a real device would go on with
 * wrong values. */
[[noreturn]] inline void
abort_for(const char *mistake)
{
    std::fprintf(stderr, "stand-in: %s\n", mistake);
    std::abort();
}
} // namespace standin
