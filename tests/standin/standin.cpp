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
standin_install(const char *const *computing, c10::GeneratorImpl *generator)
{
    device_generator = generator;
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

extern "C" double
standin_spend(double seconds)
{
    return stream.spend(seconds);
}

extern "C" void
standin_record(Mark *event)
{
    *event = stream.mark();
}

extern "C" int
standin_query(const Mark *event)
{
    return stream.query(*event);
}

extern "C" void
standin_wait(const Mark *event)
{
    stream.wait(*event);
}

extern "C" int
standin_register(char *begin, size_t n_bytes)
{
    return register_range({begin, n_bytes});
}

extern "C" int
standin_unregister(const char *begin)
{
    return unregister_range(begin);
}
