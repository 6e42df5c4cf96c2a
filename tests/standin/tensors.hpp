/* SPDX-License-Identifier: Apache-2.0 */
/* The operators that make and resize tensors of the device. Their signatures
 * are those of ATen's operators of the same names. */
#pragma once

#include "device_memory.hpp"

#include <ATen/EmptyTensor.h>
#include <ATen/core/Tensor.h>
#include <c10/core/CPUAllocator.h>
#include <c10/core/DeviceGuard.h>
#include <c10/util/strides.h>

namespace standin
{
using at::Tensor;
using c10::IntArrayRef;
using std::optional;

constexpr c10::DispatchKeySet CPU_KEYS(c10::DispatchKey::CPU);
constexpr c10::DispatchKeySet CUDA_KEYS(c10::DispatchKey::CUDA);

/* Returns a tensor of the host that borrows the bytes of one of the device. */
inline Tensor
on_host(const Tensor &tensor)
{
    c10::Storage storage(
        c10::Storage::use_byte_size_t(), tensor.storage().nbytes(),
        c10::DataPtr(reveal(tensor.storage().data()), c10::kCPU),
        c10::GetCPUAllocator(), /*resizable=*/true);
    Tensor alias = at::detail::make_tensor<c10::TensorImpl>(
        std::move(storage), CPU_KEYS, tensor.dtype());
    alias.unsafeGetTensorImpl()->set_sizes_and_strides(
        tensor.sizes(), tensor.strides(), tensor.storage_offset());
    return alias;
}

/* Notes that work reads or writes a tensor of the device: all bytes from its
 * first to its last. */
inline void
use(Work work, const Tensor &tensor, bool is_write)
{
    Block *block = DeviceAllocator::find_block(tensor.storage().data_ptr());
    if (!block || tensor.numel() == 0)
        return;
    size_t extent = at::detail::computeStorageNbytes(
        tensor.sizes(), tensor.strides(), tensor.itemsize());
    Lock lock(mutex);
    block->uses.add(work, {reveal(tensor.const_data_ptr()), extent}, is_write);
}

inline void
record_stream(Tensor &tensor, c10::Stream stream)
{
    DeviceAllocator::record_stream(tensor.storage().data_ptr(),
                                   find_stream(stream).get_id());
}

/* Gives a tensor another shape, and its storage the room for that. */
inline void
set_shape(const Tensor &tensor, IntArrayRef sizes, IntArrayRef strides)
{
    const c10::Storage &storage = tensor.storage();
    size_t n_bytes = at::detail::computeStorageNbytes(
        sizes, strides, tensor.itemsize(), tensor.storage_offset());
    if (n_bytes > storage.nbytes()) {
        c10::DeviceGuard guard(tensor.device());
        c10::DataPtr larger = device_allocator.allocate(n_bytes);
        device_allocator.copy_data(larger.get(), storage.data(),
                                   storage.nbytes());
        storage.set_data_ptr_noswap(std::move(larger));
        storage.set_nbytes(n_bytes);
    }
    tensor.unsafeGetTensorImpl()->set_sizes_and_strides(sizes, strides);
}

inline void
refuse_pinning(optional<bool> pins)
{
    TORCH_CHECK(!pins.value_or(false), "Only dense CPU tensors can be pinned");
}

inline Tensor
empty(IntArrayRef sizes, optional<c10::ScalarType> type, optional<c10::Layout>,
      optional<c10::Device> device, optional<bool> pins,
      optional<c10::MemoryFormat> format)
{
    refuse_pinning(pins);
    c10::OptionalDeviceGuard guard(device);
    return at::detail::empty_generic(sizes, &device_allocator, CUDA_KEYS,
                                     c10::dtype_or_default(type), format);
}

inline Tensor
empty_strided(IntArrayRef sizes, IntArrayRef strides,
              optional<c10::ScalarType> type, optional<c10::Layout>,
              optional<c10::Device> device, optional<bool> pins)
{
    refuse_pinning(pins);
    c10::OptionalDeviceGuard guard(device);
    return at::detail::empty_strided_generic(sizes, strides, &device_allocator,
                                             CUDA_KEYS,
                                             c10::dtype_or_default(type));
}

inline const Tensor &
resize_(const Tensor &tensor, IntArrayRef sizes,
        optional<c10::MemoryFormat> format)
{
    if (tensor.sizes() != sizes)
        set_shape(tensor, sizes, c10::contiguous_strides(sizes));
    if (format)
        tensor.unsafeGetTensorImpl()->empty_tensor_restride(*format);
    return tensor;
}

inline Tensor &
set_(Tensor &tensor, c10::Storage storage, int64_t offset, IntArrayRef sizes,
     IntArrayRef strides)
{
    tensor.unsafeGetTensorImpl()->set_storage_keep_dtype(std::move(storage));
    tensor.unsafeGetTensorImpl()->set_storage_offset(offset);
    if (strides.empty())
        set_shape(tensor, sizes, c10::contiguous_strides(sizes));
    else
        set_shape(tensor, sizes, strides);
    return tensor;
}
} // namespace standin
