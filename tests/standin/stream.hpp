/* SPDX-License-Identifier: Apache-2.0 */
/* The device's queue of work. Kernels give their values at once, so all that
 * waits in it is their time, and the copies that the host must not rely on yet.
 */
#pragma once

#include "state.hpp"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <deque>
#include <span>
#include <string>
#include <thread>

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

/* Returns seconds on the clock of Python's time.monotonic. */
inline double
now()
{
    auto time = std::chrono::steady_clock::now().time_since_epoch();
    return std::chrono::duration<double>(time).count();
}

inline void
sleep_until(double time)
{
    std::this_thread::sleep_for(std::chrono::duration<double>(time - now()));
}

/* A place in a stream, as an event records it. `_Event` in standin.py has the
 * same members. */
struct Mark {
    double time;       /* when the work before it ends */
    uint64_t n_copies; /* asynchronous copies before it */
};

/* An asynchronous copy lands as late as CUDA allows: when the host has seen,
 * by a wait or a query, that the stream has passed it. */
class Stream
{
  public:
    /* Queues work of this length, and returns when it will end. */
    double spend(double seconds)
    {
        Lock lock(mutex);
        return busy_until = std::max(busy_until, now()) + seconds;
    }

    /* Returns the place behind all work so far. */
    Mark mark()
    {
        Lock lock(mutex);
        return {spend(0), n_queued};
    }

    /* Tells, without waiting, whether the work before `mark` is done. */
    bool query(Mark mark)
    {
        if (now() < mark.time)
            return false;
        land(mark);
        return true;
    }

    /* Waits for the work before `mark`, and for nothing behind it. */
    void wait(Mark mark)
    {
        sleep_until(mark.time);
        Lock lock(mutex);
        state.waits++;
        land(mark);
    }

    void synchronize()
    {
        wait(mark());
    }

    /* Takes the device's bytes now; pinned `host` gets them when they land. */
    void download(Bytes host, const char *device)
    {
        Lock lock(mutex);
        copies.push_back({n_queued++, host, {device, host.size()}, true});
    }

    /* Gives the device what pinned `host` will hold after the downloads so far.
     * If it holds something else when the copy lands, the process aborts. */
    void upload(char *device, Bytes host)
    {
        Lock lock(mutex);
        std::memcpy(device, host.data(), host.size());
        for (const Copy &earlier : copies) {
            if (!earlier.is_download)
                continue;
            Bytes both = intersect(earlier.host, host);
            if (!both.empty())
                earlier.bytes.copy(device + (both.data() - host.data()),
                                   both.size(),
                                   both.data() - earlier.host.data());
        }
        copies.push_back({n_queued++, host, {device, host.size()}, false});
    }

    /* Drops the copies from and to memory that nobody can look at any more. */
    void forget(Bytes host)
    {
        Lock lock(mutex);
        std::erase_if(copies, [&](const Copy &copy) {
            return !intersect(copy.host, host).empty();
        });
    }

  private:
    struct Copy {
        uint64_t number; /* counts the copies of this stream */
        Bytes host;
        std::string bytes; /* what crosses the bus */
        bool is_download;
    };

    void land(Mark mark)
    {
        Lock lock(mutex);
        while (!copies.empty() && copies.front().number < mark.n_copies) {
            const auto &[number, host, bytes, is_download] = copies.front();
            if (is_download) {
                bytes.copy(host.data(), host.size());
            } else if (std::memcmp(host.data(), bytes.data(), host.size())) {
                std::fputs("stand-in: host memory changed while the device "
                           "read it\n",
                           stderr);
                std::abort();
            }
            copies.pop_front();
        }
    }

    double busy_until = 0;
    uint64_t n_queued = 0;
    std::deque<Copy> copies; /* that have not landed, oldest first */
};

/* The default stream, which is the only one. */
inline Stream &stream = *new Stream;
} // namespace standin
