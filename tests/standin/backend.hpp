/* SPDX-License-Identifier: Apache-2.0 */
/* The interfaces through which PyTorch's C++ code, such as autograd, asks a
 * type of device for its devices, streams, events and allocators. */
#pragma once

#include "device_memory.hpp"
#include "host_memory.hpp"

#include <ATen/detail/CUDAHooksInterface.h>
#include <c10/core/impl/DeviceGuardImplInterface.h>
#include <torch/csrc/distributed/c10d/reducer_timer.hpp>

namespace standin
{
using c10::Device;
using c10::DeviceIndex;

/* Every stream is the default one, and an event is a `Mark`. */
struct Guard : c10::impl::DeviceGuardImplInterface {
    c10::DeviceType type() const override
    {
        return c10::kCUDA;
    }
    DeviceIndex deviceCount() const noexcept override
    {
        return state.n_devices;
    }
    Device getDevice() const override
    {
        return {c10::kCUDA, current_device};
    }
    Device exchangeDevice(Device device) const override
    {
        Device old = getDevice();
        setDevice(device);
        return old;
    }
    void setDevice(Device device) const override
    {
        TORCH_CHECK(device.index() < deviceCount(),
                    "CUDA error: invalid device ordinal");
        uncheckedSetDevice(device);
    }
    void uncheckedSetDevice(Device device) const noexcept override
    {
        if (device.has_index())
            current_device = device.index();
    }
    void synchronizeDevice(DeviceIndex) const override
    {
        stream.synchronize();
    }

    c10::Stream getStream(Device device) const override
    {
        return c10::Stream(c10::Stream::DEFAULT, device);
    }
    c10::Stream getDefaultStream(Device device) const override
    {
        return getStream(device);
    }
    c10::Stream getStreamFromGlobalPool(Device device, bool) const override
    {
        return getStream(device);
    }
    c10::Stream exchangeStream(c10::Stream same) const override
    {
        return same;
    }
    bool queryStream(const c10::Stream &) const override
    {
        return stream.query(stream.mark());
    }
    void synchronizeStream(const c10::Stream &) const override
    {
        stream.synchronize();
    }

    void record(void **event, const c10::Stream &, DeviceIndex,
                c10::EventFlag) const override
    {
        delete static_cast<Mark *>(*event);
        *event = new Mark(stream.mark());
    }
    void destroyEvent(void *event, DeviceIndex) const noexcept override
    {
        delete static_cast<Mark *>(event);
    }
    /* A stream is in order with its own events. */
    void block(void *, const c10::Stream &) const override
    {
    }
    bool queryEvent(void *event) const override
    {
        return !event || stream.query(*static_cast<Mark *>(event));
    }
    void synchronizeEvent(void *event) const override
    {
        if (event)
            stream.wait(*static_cast<Mark *>(event));
    }
};

/* It takes the place of PyTorch's own object, so it must have no members. */
struct Hooks : at::CUDAHooksInterface {
    void init() const override
    {
    }
    bool isBuilt() const override
    {
        return true;
    }
    bool isAvailable() const override
    {
        return true;
    }
    bool hasCUDA() const override
    {
        return true;
    }
    bool hasPrimaryContext(DeviceIndex) const override
    {
        return true;
    }
    bool isPinnedPtr(const void *address) const override
    {
        return is_pinned({static_cast<char *>(const_cast<void *>(address)), 1});
    }
    c10::Allocator *getPinnedMemoryAllocator() const override
    {
        return &pinned_allocator;
    }
    c10::Allocator *getCUDADeviceAllocator() const override
    {
        return &device_allocator;
    }
    DeviceIndex deviceCount() const override
    {
        return state.n_devices;
    }
    int getNumGPUs() const override
    {
        return state.n_devices;
    }
    DeviceIndex current_device() const override
    {
        return getCurrentDevice();
    }
    DeviceIndex getCurrentDevice() const override
    {
        return standin::current_device;
    }
};
static_assert(sizeof(Hooks) == sizeof(at::CUDAHooksInterface));

/* DistributedDataParallel would time its passes with real events. */
struct NoTimer : c10d::Timer {
    std::optional<int64_t> measureDifference(Event, Event) override
    {
        return {};
    }
};

/* Puts all these in the place of the ones for a real device. */
inline void
install_backend()
{
    constexpr uint8_t PRIORITY = 100; /* above that of PyTorch's allocators */
    c10::impl::registerDeviceGuard(c10::kCUDA, new Guard);
    c10::SetAllocator(c10::kCUDA, &device_allocator, PRIORITY);
    at::setHostAllocator(c10::kCUDA, &pinned_allocator, PRIORITY);
    /* PyTorch has made its hooks by now, and has no way to set others. */
    new (const_cast<at::CUDAHooksInterface *>(&at::detail::getCUDAHooks()))
        Hooks;
    c10d::TimerRegistry()->Register(
        c10::kCUDA, [](Device) { return std::make_unique<NoTimer>(); },
        c10::REGISTRY_PREFERRED);
}
} // namespace standin
