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

/* An event is a `Mark`. */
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
        current_device = index_of(device);
    }
    void uncheckedSetDevice(Device device) const noexcept override
    {
        if (device.has_index())
            current_device = device.index();
    }
    void synchronizeDevice(DeviceIndex index) const override
    {
        synchronize_device(index_of({c10::kCUDA, index}));
    }

    c10::Stream getStream(Device device) const override
    {
        return make_stream(device, current_numbers[index_of(device)]);
    }
    c10::Stream getDefaultStream(Device device) const override
    {
        return make_stream(device, 0);
    }
    c10::Stream getStreamFromGlobalPool(Device device, bool) const override
    {
        return make_stream(device, take_pooled_stream(index_of(device)));
    }
    c10::Stream getNewStream(Device device, int) const override
    {
        return getStreamFromGlobalPool(device, false);
    }
    c10::Stream exchangeStream(c10::Stream stream) const override
    {
        return make_stream(
            stream.device(),
            std::exchange(current_numbers[stream.device_index()], stream.id()));
    }
    bool queryStream(const c10::Stream &stream) const override
    {
        return find_stream(stream).mark().query();
    }
    void synchronizeStream(const c10::Stream &stream) const override
    {
        find_stream(stream).mark().wait();
    }
    void waitStream(const c10::Stream &waiter,
                    const c10::Stream &source) const override
    {
        find_stream(waiter).wait_for(find_stream(source).mark());
    }
    void recordDataPtrOnStream(const c10::DataPtr &data,
                               const c10::Stream &stream) const override
    {
        DeviceAllocator::record_stream(data, find_stream(stream).get_id());
    }

    void record(void **event, const c10::Stream &stream, DeviceIndex index,
                c10::EventFlag) const override
    {
        TORCH_CHECK(index == -1 || index == stream.device_index(),
                    "Event device does not match recording stream's device");
        delete static_cast<Mark *>(*event);
        Mark mark = find_stream(stream).mark();

        mark.time = std::max(mark.time, now());
        *event = new Mark(mark);
    }
    void destroyEvent(void *event, DeviceIndex) const noexcept override
    {
        delete static_cast<Mark *>(event);
    }
    void block(void *event, const c10::Stream &stream) const override
    {
        if (event)
            find_stream(stream).wait_for(*static_cast<Mark *>(event));
    }
    bool queryEvent(void *event) const override
    {
        return !event || static_cast<Mark *>(event)->query();
    }
    void synchronizeEvent(void *event) const override
    {
        if (event)
            Mark(*static_cast<Mark *>(event)).wait();
    }
    double elapsedTime(void *first, void *second, DeviceIndex) const override
    {
        TORCH_CHECK(queryEvent(first) && queryEvent(second),
                    "CUDA error: device not ready");
        return 1e3 * (static_cast<Mark *>(second)->time -
                      static_cast<Mark *>(first)->time);
    }

  private:
    DeviceIndex index_of(Device device) const
    {
        TORCH_CHECK(device.index() < deviceCount(),
                    "CUDA error: invalid device ordinal");
        return device.has_index() ? device.index() : current_device;
    }
    c10::Stream make_stream(Device device, size_t id) const
    {
        return c10::Stream(c10::Stream::UNSAFE, {c10::kCUDA, index_of(device)},
                           id);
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
