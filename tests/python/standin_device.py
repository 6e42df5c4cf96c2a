# SPDX-License-Identifier: Apache-2.0
"""The stand-in behaves as CUDA's documentation says, and is never kinder.

standin.bats gives the first visible device 1 MiB, 1e6 operations and 1e9 bytes
per second, and no read-only registration.
"""
import ctypes
import mmap
import os
import resource
import signal
import time
import unittest

import standin
import torch

from ebsp._device.spans import Spans

MEMORY = 2 ** 20
READ_ONLY = 0x08
state, runtime = standin.state, torch.cuda.cudart()


def pinned(n, dtype=None):
    return torch.zeros(n, dtype=dtype).pin_memory()


def record():
    event = torch.cuda.Event()
    event.record()
    return event


def in_child(function):
    """Returns the exit status of a copy of this process that calls it."""
    if pid := os.fork():
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    try:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        function()
        os._exit(0)
    finally:
        os._exit(1)


class RandomNumbers(unittest.TestCase):
    def test_they_come_from_the_generator_of_the_device(self):
        def draw():
            x = torch.rand(99, device="cuda")
            return torch.nn.functional.dropout(x).cpu()

        of_host, of_device = torch.get_rng_state(), torch.cuda.get_rng_state()
        first = draw()
        self.assertTrue(torch.get_rng_state().equal(of_host))
        self.assertFalse(draw().equal(first))
        torch.cuda.set_rng_state(of_device)
        self.assertTrue(draw().equal(first))

    def test_a_generator_of_the_host_is_refused(self):
        with self.assertRaisesRegex(RuntimeError, "'cuda' device type for"):
            torch.randn(2, device="cuda", generator=torch.Generator())


class Memory(unittest.TestCase):
    def test_an_invalid_entry_ends_the_visible_devices(self):
        self.assertEqual(torch.cuda.device_count(), 1)
        self.assertEqual(torch.cuda.get_device_name(), "stand-in 1")
        self.assertEqual(torch.cuda.get_device_properties().total_memory,
                         MEMORY)
        with self.assertRaisesRegex(RuntimeError, "invalid device ordinal"):
            torch.cuda.set_device(1)

    def test_the_host_cannot_read_it(self):
        x = torch.ones(4, device="cuda")
        self.assertEqual(in_child(lambda: ctypes.string_at(x.data_ptr(), 4)),
                         -signal.SIGSEGV)

    def test_new_memory_is_nan(self):
        self.assertTrue(torch.empty(4, device="cuda").isnan().all())

    def test_the_limit_counts_blocks_of_512_bytes(self):
        def allocate(n):
            return torch.empty(n, dtype=torch.uint8, device="cuda")

        held = allocate(MEMORY - int(state.used) - 511)
        self.assertEqual((state.used, state.peak), (MEMORY, MEMORY))
        with self.assertRaisesRegex(torch.OutOfMemoryError, "CUDA out of"):
            allocate(1)
        del held
        allocate(1)

    def test_only_scalars_and_indices_may_be_on_the_host(self):
        x, rows = torch.ones(4, device="cuda"), torch.tensor([0])
        self.assertEqual((x[rows] + torch.tensor(2)).item(), 3)
        for mixed in (lambda: x + torch.ones(4),
                      lambda: x.index_select(0, rows),
                      lambda: torch.ones(4)[rows.cuda()],
                      lambda: torch.tensor(1.0).add_(x[0])):
            self.assertRaisesRegex(RuntimeError, "same device", mixed)


class Time(unittest.TestCase):
    def test_launches_return_at_once_and_events_wait_for_their_own_work(self):
        def launch_behind_a_day():
            signal.alarm(100)
            before, waits = record(), state.waits
            end = standin.spend(86400)
            x = torch.ones(100, 100).to("cuda", non_blocking=True)
            (x @ x).to("cpu", non_blocking=True)
            seconds = 2 * x.nbytes / 1e9 + 2 * 100 ** 3 / 1e6
            self.assertAlmostEqual(standin.spend(0) - end, seconds, 6)
            self.assertEqual(state.waits, waits)
            before.synchronize()
            self.assertFalse(record().query())

        self.assertEqual(in_child(launch_behind_a_day), 0)

    def test_a_span_between_events_counts_when_the_device_has_passed_it(self):
        def time_a_moment_and_a_day():
            signal.alarm(100)
            spans = Spans(torch.device("cuda", 0), int)
            spans.begin()
            standin.spend(0.01)
            spans.end(weight=3)
            torch.cuda.synchronize()
            passed_ns, waits = spans.read(), state.waits
            self.assertGreater(passed_ns, 2.99e7)
            spans.begin()
            standin.spend(86400)
            spans.end(weight=1)
            self.assertEqual((spans.read(), state.waits), (passed_ns, waits))

        self.assertEqual(in_child(time_a_moment_and_a_day), 0)

    def test_the_host_waits_for_values_and_for_most_copies(self):
        x, large = torch.ones(4, device="cuda"), torch.ones(2 ** 15)
        for i, blocking in enumerate([
                torch.cuda.synchronize, x.cpu, x[0].item, x.nonzero, x.unique,
                lambda: x[x > 0],
                lambda: x.copy_(pinned(4)),
                lambda: torch.ones(4).copy_(x, non_blocking=True),
                lambda: large.to("cuda", non_blocking=True)]):
            end = standin.spend(0.02)
            blocking()
            self.assertGreaterEqual(time.monotonic(), end, i)


class Copies(unittest.TestCase):
    def setUp(self):
        self.x = torch.ones(4, device="cuda")
        self.addCleanup(torch.cuda.synchronize)

    def test_a_download_lands_only_when_it_is_waited_for(self):
        first, second = pinned(4), pinned(4, torch.float16)
        first.copy_(self.x, non_blocking=True)
        between = record()
        second.copy_(self.x, non_blocking=True)
        torch.ones(2 ** 15).to("cuda", non_blocking=True)
        self.assertEqual((first.sum(), second.sum()), (0, 0))
        between.synchronize()
        self.assertEqual((first.sum(), second.sum()), (4, 0))
        self.assertTrue(record().query())
        self.assertEqual(second.sum(), 4)

    def test_an_upload_sees_the_download_before_it(self):
        host = pinned(6)
        host[1:5].copy_(self.x, non_blocking=True)
        again = host[3:].to("cuda", non_blocking=True)
        self.assertEqual(again.tolist(), [1, 1, 0])

    def test_changing_the_source_of_an_upload_aborts(self):
        def change_early():
            host = pinned(4)
            self.x.copy_(host, non_blocking=True)
            host += 1
            torch.cuda.synchronize()

        self.assertEqual(in_child(change_early), -signal.SIGABRT)

    def test_types_and_layouts_are_converted(self):
        values = torch.arange(3.0)
        for non_blocking in False, True:
            there = torch.empty(3, 2, device="cuda").half().t()
            back = torch.empty(3, 2).double().t()
            back.copy_(there.copy_(values, non_blocking), non_blocking)
            self.assertEqual(back.tolist(), [values.tolist()] * 2)


class Streams(unittest.TestCase):
    def setUp(self):
        self.x = torch.ones(4, device="cuda")
        self.main, self.side = torch.cuda.current_stream(), torch.cuda.Stream()
        self.addCleanup(torch.cuda.synchronize)

    def on_side(self, function):
        with torch.cuda.stream(self.side):
            return function()

    def download(self, tensor):
        """On the side stream, behind the work so far."""
        host = pinned(len(tensor))
        self.side.wait_stream(self.main)
        self.on_side(lambda: host.copy_(tensor, non_blocking=True))
        return host

    def assert_aborts(self, function):
        self.assertEqual(in_child(function), -signal.SIGABRT)

    def test_each_direction_has_an_engine_beside_that_of_the_kernels(self):
        def behind_a_day():
            signal.alarm(100)
            streams = [torch.cuda.Stream() for _ in range(3)]
            there = [torch.ones(2 ** 15, device="cuda") for _ in streams]
            here, seconds = [pinned(2 ** 15) for _ in streams], 2 ** 17 / 1e9
            end = standin.spend(86400)
            begun = record()
            standin.spend(86400)
            for i, stream in enumerate(streams):
                with torch.cuda.stream(stream):
                    stream.wait_event(begun)
                    to, source = (here, there) if i < 2 else (there, here)
                    to[i].copy_(source[i], non_blocking=True)
                    self.assertAlmostEqual(standin.spend(0) - end,
                                           seconds * (2 if i == 1 else 1), 6)
            self.assertAlmostEqual(self.on_side(lambda: standin.spend(1)),
                                   end + 86401, 6)

        self.assertEqual(in_child(behind_a_day), 0)

    def test_a_wait_for_one_stream_lands_no_copy_of_another(self):
        host = self.download(self.x)
        self.x.cpu()
        self.assertEqual(host.sum(), 0)
        self.main.wait_stream(self.side)
        self.assertEqual(host.sum(), 0)
        self.main.synchronize()
        self.assertEqual(host.sum(), 4)

    def test_a_missing_wait_aborts_although_the_work_is_long_done(self):
        def read_what_the_side_writes():
            self.side.wait_stream(self.main)
            self.on_side(lambda: self.x.copy_(pinned(4), non_blocking=True))
            self.x.neg()

        def write_what_the_side_reads():
            self.side.wait_stream(self.main)
            self.on_side(self.x.neg)
            torch._foreach_zero_([self.x])

        self.assert_aborts(lambda: self.on_side(self.x.cpu))
        self.assert_aborts(read_what_the_side_writes)
        self.assert_aborts(write_what_the_side_reads)
        self.assert_aborts(lambda: self.download(self.x).cuda(0, True))

    def test_an_event_orders_only_the_work_before_it(self):
        event = record()
        self.x[2:].zero_()
        self.side.wait_event(event)
        self.assertEqual(self.on_side(self.x[:2].tolist), [1, 1])
        self.assert_aborts(lambda: self.on_side(self.x.tolist))
        self.main.synchronize()
        self.assertEqual(self.on_side(self.x.tolist), [1, 1, 0, 0])

    def test_a_download_whose_source_is_overwritten_brings_nan(self):
        host, spoiled = self.download(self.x), state.spoiled
        self.x.zero_()
        torch.cuda.synchronize()
        self.assertTrue(host.isnan().all())
        self.assertEqual(state.spoiled, spoiled + 1)

    def test_memory_that_another_stream_uses_needs_record_stream(self):
        for is_recorded in False, True:
            x = torch.ones(4, device="cuda")
            host, used = self.download(x), state.used
            if is_recorded:
                x.record_stream(self.side)
            del x
            self.assertEqual(state.used, used if is_recorded else used - 512)
            torch.empty(4, device="cuda")
            torch.cuda.synchronize()
            self.assertEqual(host.tolist() == [1] * 4, is_recorded)

    def test_the_backward_pass_runs_in_the_stream_of_the_forward_pass(self):
        x, seen = self.x.requires_grad_(), []
        self.side.wait_stream(self.main)
        y = self.on_side(x.sum)
        y.register_hook(lambda _: seen.append(torch.cuda.current_stream()))
        self.main.wait_stream(self.side)
        y.backward()
        self.assertEqual((seen, x.grad.tolist()), ([self.side], [1] * 4))


class Registration(unittest.TestCase):
    SIZE = 4 * mmap.PAGESIZE

    def setUp(self):
        self.mapping = mmap.mmap(-1, self.SIZE)
        self.host = torch.frombuffer(self.mapping, dtype=torch.uint8)
        self.address = self.host.data_ptr()
        self.ones = torch.ones_like(self.host, device="cuda")

    def register(self, offset, size, flags=0):
        return runtime.cudaHostRegister(self.address + offset, size, flags)

    def assert_error(self, result, error, text):
        """The next launch reports it once more, and so clears it."""
        self.assertEqual(result, error)
        self.assertRaisesRegex(RuntimeError, text, self.ones.neg)
        self.ones.neg()

    def test_memory_is_pinned_until_it_is_unregistered(self):
        self.assertEqual(self.register(0, self.SIZE), 0)
        self.host.copy_(self.ones, non_blocking=True)
        self.assertFalse(self.host.any())
        torch.cuda.synchronize()
        self.assertTrue(self.host.all() and self.host.is_pinned())
        self.assertEqual(runtime.cudaHostUnregister(self.address), 0)
        self.assertFalse(self.host.is_pinned())
        self.assert_error(runtime.cudaHostUnregister(self.address), 713,
                          "registered memory region")

    def test_overlapping_ranges_are_refused(self):
        self.assertEqual(self.register(100, 100), 0)
        self.assert_error(self.register(0, 101), 712, "already mapped")
        self.assert_error(self.register(199, 100), 712, "already mapped")
        runtime.cudaHostUnregister(self.address + 100)

    def test_wrong_arguments_are_refused_and_a_success_clears_no_error(self):
        self.assert_error(self.register(0, 0), 1, "invalid argument")
        self.assert_error(self.register(0, 8, 0x10), 1, "invalid argument")
        constant = ctypes.cast(ctypes.CDLL(None).abs, ctypes.c_void_p).value
        self.assert_error(runtime.cudaHostRegister(constant, 8, 0), 1,
                          "invalid argument")
        refusal = self.register(0, 8, READ_ONLY)
        self.assertEqual(self.register(0, 8), 0)
        self.assert_error(refusal, 801, "not supported")
        runtime.cudaHostUnregister(self.address)

    def test_copies_in_memory_that_was_freed_while_registered_count(self):
        self.register(0, self.SIZE)
        self.ones.copy_(self.host)
        self.assertEqual(state.stale, 0)
        # Other pages take the place of the registered ones.
        map_fixed = 0x10
        ctypes.CDLL(None).mmap(
            ctypes.c_void_p(self.address), ctypes.c_size_t(self.SIZE),
            mmap.PROT_READ, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | map_fixed,
            -1, ctypes.c_long(0))
        self.ones.copy_(self.host)
        self.assertEqual(state.stale, 1)
        runtime.cudaHostUnregister(self.address)


if __name__ == "__main__":
    unittest.main()
