/* SPDX-License-Identifier: Apache-2.0 */
/* The device's random numbers: they come from a generator of its own, and leave
 * that of the CPU as it is. */
#pragma once

#include <ATen/CPUGeneratorImpl.h>
#include <ATen/core/Tensor.h>

namespace standin
{
/* Is torch.cuda.default_generators[0], which Python keeps alive. */
inline c10::GeneratorImpl *device_generator;

/* While it lives, the default generator of the CPU and that of the device have
 * exchanged their states. So a kernel of the CPU draws for the device. */
struct DrawsOfDevice {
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
        auto of_host = host->get_state();
        host->set_state(*device_generator->get_state());
        device_generator->set_state(*of_host);
    }
};
} // namespace standin
