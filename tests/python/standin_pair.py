# SPDX-License-Identifier: Apache-2.0
"""Two devices of the stand-in are as separate as two of CUDA. standin.bats
gives them 1 and 2 MiB."""
import mmap
import signal
import unittest

import standin
import torch

from standin_device import MEMORY, in_child, pinned, runtime, state

cuda = torch.cuda


class Pair(unittest.TestCase):
    def test_each_has_its_memory_and_its_uuid(self):
        held = torch.empty(MEMORY * 2, dtype=torch.uint8, device=1)
        self.assertEqual([cuda.mem_get_info(i)[0] for i in (0, 1)],
                         [MEMORY, 0])
        self.assertRaises(torch.OutOfMemoryError, held.to, 0)
        self.assertNotEqual(*(cuda.get_device_properties(i).uuid
                              for i in (0, 1)))

    def test_only_operators_on_lists_take_tensors_of_both(self):
        both = [torch.ones(2, device=i) for i in (0, 1)]
        self.assertRaisesRegex(RuntimeError, "same device", torch.add, *both)
        self.assertRaisesRegex(RuntimeError, "ordinal", both[0].to, 2)
        self.assertEqual([x.device.index for x in torch._foreach_norm(both)],
                         [0, 1])

    def test_each_has_its_generator(self):
        before = cuda.get_rng_state_all()
        torch.rand(2, device=1)
        self.assertEqual(list(map(torch.equal, before,
                                  cuda.get_rng_state_all())), [True, False])

    def test_a_wait_for_one_leaves_the_other_out(self):
        host = pinned(2).copy_(torch.ones(2, device=1), non_blocking=True)
        cuda.synchronize(0)
        self.assertFalse(host.any())
        cuda.synchronize(1)
        self.assertTrue(host.all())

    def test_a_copy_orders_only_the_current_streams(self):
        def use_copy(stream):
            x = torch.ones(2, device=0).to(1)
            with cuda.stream(stream):
                x.add_(1)

        self.assertEqual(in_child(lambda: use_copy(cuda.default_stream(1))), 0)
        self.assertEqual(in_child(lambda: use_copy(cuda.Stream(1))),
                         -signal.SIGABRT)

    def test_each_has_its_clock(self):
        def spend_on_first():
            standin.spend(86400)
            assert cuda.current_stream(1).query()

        self.assertEqual(in_child(spend_on_first), 0)

    def test_only_portable_memory_is_pinned_for_both(self):
        host = torch.frombuffer(mmap.mmap(-1, 4096), dtype=torch.uint8)
        for flags, n_pageable in (0, 4096), (1, 0):
            runtime.cudaHostRegister(host.data_ptr(), 4096, flags)
            state.pageable = 0
            host.to(0), host.to(1)
            self.assertEqual(state.pageable, n_pageable)
            runtime.cudaHostUnregister(host.data_ptr())

    def test_a_tensor_of_a_device_cannot_be_pinned(self):
        with self.assertRaisesRegex(RuntimeError, "CPU tensors can be pinned"):
            torch.empty(2, device=0, pin_memory=True)


if __name__ == "__main__":
    unittest.main()
