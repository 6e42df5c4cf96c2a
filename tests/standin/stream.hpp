/* SPDX-License-Identifier: Apache-2.0 */
/* Streams, events, and the engines that do the work of all streams. Kernels
 * give their values at once, so all that a stream keeps of its work is the time
 * and the order. */
#pragma once

#include "state.hpp"
#include "transfers.hpp"

#include <c10/core/Stream.h>

#include <chrono>
#include <thread>

namespace standin
{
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

/* It does one thing at a time, in the order in which it was given them. */
struct Engine {
    double busy_until = 0;
};

/* A device has one engine for kernels, and one for each direction of the bus.
 */
struct Engines {
    Engine kernels, uploads, downloads;
};

inline Engines &
current_engines()
{
    static Engines of_device[MAX_DEVICES];
    return of_device[current_device];
}

/* A place in a stream, as an event records it. */
struct Mark {
    double time = 0; /* when the work before it ends */
    Past past;       /* that work, with all that it has waited for */

    void add(const Mark &other)
    {
        time = std::max(time, other.time);
        past.add(other.past);
    }

    /* Tells, without waiting, whether the work is done. */
    bool query() const
    {
        if (now() < time)
            return false;
        Lock lock(mutex);
        seen_by_host.add(past);
        transfers.land();
        return true;
    }

    /* Waits for the work, and for no other. */
    void wait() const
    {
        while (!query())
            sleep_until(time);
        Lock lock(mutex);
        state.waits++;
    }
};

/* No stream waits for another by itself. That holds for the default stream,
 * too, because PyTorch makes the others with cudaStreamNonBlocking. */
class Stream
{
  public:
    /* Queues work. What takes no time needs no engine. */
    Work queue(Engine &engine, double seconds)
    {
        Lock lock(mutex);
        end.time = std::max(end.time, now());
        if (seconds > NO_TIME)
            engine.busy_until = end.time =
                std::max(end.time, engine.busy_until) + seconds;
        Work work = {get_id(), ++n_queued};
        end.past.add(seen_by_host);
        end.past.add(work);
        return work;
    }

    /* Returns the place behind all work so far. */
    Mark mark() const
    {
        Lock lock(mutex);
        return end;
    }

    /* Later work waits for what is before the mark; the host does not. */
    void wait_for(const Mark &mark)
    {
        Lock lock(mutex);
        end.add(mark);
    }

    /* Returns what ends before the next work. The caller holds the lock. */
    const Past &get_past()
    {
        end.past.add(seen_by_host);
        return end.past;
    }

    size_t get_id() const;

  private:
    static constexpr double NO_TIME = 1e-9;

    Mark end;
    uint64_t n_queued = 0;
};

/* Each device has its default stream, and then the pool that PyTorch hands out
 * in turn. PyTorch numbers the streams within a device. */
constexpr size_t N_POOLED = 32, N_STREAMS = 1 + N_POOLED;
inline std::span<Stream> streams(new Stream[MAX_DEVICES * N_STREAMS],
                                 MAX_DEVICES *N_STREAMS);
inline thread_local size_t current_numbers[MAX_DEVICES];

inline size_t
Stream::get_id() const
{
    return this - streams.data();
}

inline std::span<Stream>
streams_of(c10::DeviceIndex device)
{
    return streams.subspan(device * N_STREAMS, N_STREAMS);
}

inline Stream &
find_stream(const c10::Stream &stream)
{
    return streams_of(stream.device_index())[stream.id()];
}

inline Stream &
current_stream(c10::DeviceIndex device = current_device)
{
    return streams_of(device)[current_numbers[device]];
}

inline size_t
take_pooled_stream(c10::DeviceIndex device)
{
    static size_t n_taken[MAX_DEVICES];
    Lock lock(mutex);
    return 1 + n_taken[device]++ % N_POOLED;
}

inline void
synchronize_device(c10::DeviceIndex device)
{
    Mark all;
    for (const Stream &stream : streams_of(device))
        all.add(stream.mark());
    all.wait();
}
} // namespace standin
