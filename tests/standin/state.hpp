/* SPDX-License-Identifier: Apache-2.0 */
/* What all parts of the stand-in share: its settings, its counters, one lock,
 * and the last error of CUDA's runtime. */
#pragma once

#include <c10/core/Device.h>
#include <c10/util/Exception.h>

#include <mutex>
#include <utility>

namespace standin
{
constexpr size_t MAX_DEVICES = 16;

/* What each device has of its own. */
struct Card {
    double memory; /* bytes that the device has */
    double flops;  /* operations per second in products of matrices */
    double bus;    /* bytes per second between host and device */
    double used;   /* bytes of the device that are allocated */
    double peak;   /* the most that `used` has been */
};

/* Python sees this as `standin.state`, so `State` and `Card` in standin.py have
 * the same members in the same order. */
struct State {
    double n_devices;   /* visible to this process */
    double has_error;   /* the `Error` that the next launch reports */
    double kernels;     /* launches */
    double waits;       /* times that the host has waited for the device */
    double copies_up;   /* from the host to the device */
    double bytes_up;    /* in these copies */
    double copies_down; /* from the device to the host */
    double bytes_down;  /* in these copies */
    double pageable;    /* bytes copied from or to memory that is not pinned */
    double stale;       /* copies in memory that was freed while registered */
    double spoiled;     /* downloads whose source was overwritten meanwhile */
    Card cards[MAX_DEVICES];
};

extern "C" {
State standin_state;
}
inline State &state = standin_state;

/* What cudaSetDevice has chosen for this thread. */
inline thread_local c10::DeviceIndex current_device;

inline Card &
current_card()
{
    return state.cards[current_device];
}

/* Autograd calls each device from a thread of its own. Tensors are freed while
 * the process ends, so this lock and what it guards are never destroyed. */
inline auto &mutex = *new std::recursive_mutex;
using Lock = std::lock_guard<std::recursive_mutex>;

/* The values of cudaError_t that the stand-in gives. */
enum Error {
    SUCCESS = 0,
    INVALID_VALUE = 1,
    MEMORY_ALLOCATION = 2,
    ALREADY_REGISTERED = 712,
    NOT_REGISTERED = 713,
    NOT_SUPPORTED = 801,
};

/* Returns what cudaGetErrorString does. */
inline const char *
describe(Error error)
{
    switch (error) {
    case SUCCESS:
        return "no error";
    case INVALID_VALUE:
        return "invalid argument";
    case MEMORY_ALLOCATION:
        return "out of memory";
    case ALREADY_REGISTERED:
        return "part or all of the requested memory range is already mapped";
    case NOT_REGISTERED:
        return "pointer does not correspond to a registered memory region";
    case NOT_SUPPORTED:
        return "operation not supported";
    }
    return "unrecognized error code";
}

/* Counts a launch. PyTorch calls cudaGetLastError after each, so it throws the
 * error of an earlier call of the runtime, and clears it. */
inline void
launch()
{
    Lock lock(mutex);
    state.kernels++;
    auto error = Error(int(std::exchange(state.has_error, SUCCESS)));
    TORCH_CHECK(error == SUCCESS, "CUDA error: ", describe(error));
}
} // namespace standin
