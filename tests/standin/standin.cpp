/* SPDX-License-Identifier: Apache-2.0 */
/* The functions that standin.py calls. This is the only translation unit,
 * because each one would compile PyTorch's headers again. */
#include "backend.hpp"
#include "copy.hpp"
#include "kernels.hpp"

#include <torch/library.h>

using namespace standin;

/* Takes over the type of device "cuda". `computing` names the operators that
 * run the kernel of the CPU, and ends with NULL. */
extern "C" void
standin_install(const char *const *computing,
                c10::GeneratorImpl *const *generators)
{
    std::copy_n(generators, size_t(state.n_devices), device_generators);
    install_backend();
    /* The kernels stay registered for as long as this object lives. */
    auto &aten =
        *new torch::Library(torch::Library::IMPL, "aten",
                            c10::DispatchKey::CUDA, __FILE__, __LINE__);
    for (; *computing; computing++)
        aten.impl(*computing,
                  torch::CppFunction::makeFromBoxedFunction<&compute>());
    aten.impl("empty.memory_format", TORCH_FN(standin::empty));
    aten.impl("empty_strided", TORCH_FN(standin::empty_strided));
    aten.impl("resize_", TORCH_FN(standin::resize_));
    aten.impl("set_.source_Storage_storage_offset", TORCH_FN(standin::set_));
    aten.impl("record_stream", TORCH_FN(standin::record_stream));
    aten.impl("copy_", TORCH_FN(standin::copy_));
}

extern "C" int
standin_get_device()
{
    return current_device;
}

extern "C" void
standin_set_device(int index)
{
    current_device = index;
}

extern "C" int
standin_get_stream(int device)
{
    return current_numbers[device];
}

extern "C" void
standin_set_stream(int device, int number)
{
    current_device = device;
    current_numbers[device] = number;
}

extern "C" double
standin_spend(double seconds)
{
    current_stream().queue(current_engines().kernels, seconds);
    return current_stream().mark().time;
}

extern "C" void
standin_synchronize(int device)
{
    synchronize_device(device);
}

extern "C" int
standin_register(char *begin, size_t n_bytes, int is_portable)
{
    return register_range({begin, n_bytes}, is_portable);
}

extern "C" int
standin_unregister(const char *begin)
{
    return unregister_range(begin);
}
