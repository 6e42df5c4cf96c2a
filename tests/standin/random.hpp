/* SPDX-License-Identifier: Apache-2.0 */
/* A device's random numbers: they come from a generator of its own, and leave
 * that of the CPU as it is. */
#pragma once

#include "state.hpp"

#include <ATen/CPUGeneratorImpl.h>
#include <ATen/core/Tensor.h>

namespace standin
{
/* Is torch.cuda.default_generators, which Python keeps alive. */
inline c10::GeneratorImpl *device_generators[MAX_DEVICES];

/* While it lives, the default generator of the CPU and that of the current
 * device have exchanged their states. So a kernel of the CPU draws for the
 * device. */
struct DrawsOfDevice {
    Lock lock{mutex};

    DrawsOfDevice()
    {
        swap();
    }
    ~DrawsOfDevice()
    {
        swap();
    }

    static void swap()
    {
        c10::GeneratorImpl *host =
            at::detail::getDefaultCPUGenerator().unsafeGetGeneratorImpl();
        c10::GeneratorImpl *device = device_generators[current_device];
        auto of_host = host->get_state();
        host->set_state(*device->get_state());
        device->set_state(*of_host);
    }
};
} // namespace standin
