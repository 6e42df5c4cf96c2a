# SPDX-License-Identifier: Apache-2.0
"""A look at a function's variables, or at its lines, changes nothing in it."""
import contextlib
import inspect
import sys
import weakref

import pytest

from ebsp._output import tracing
from ebsp._patch import python


class Batch:
    pass


@pytest.fixture(autouse=True)
def no_watchers_left():
    yield
    tracing.unwatch_lines()


def look():
    return python.read_variables(sys._getframe(1))


def watch(lines, last):
    """Notes the caller's next lines, counted from this one, and its end."""
    def note(frame, returns):
        lines.append("end" if returns else frame.f_lineno - first)
        if returns or len(lines) == last:
            tracing.unwatch_lines(note)

    first = sys._getframe(1).f_lineno
    tracing.watch_lines([sys._getframe(1)], note)


@pytest.mark.parametrize("divisor, expected", [(1, [1, 2, "end"]),
                                               (0, [1, "end"])])
def test_a_watcher_gets_the_lines_of_its_frame_alone(divisor, expected):
    def train(is_inner=False):
        is_inner or watch(lines, 100)
        is_inner or train(is_inner=True) / divisor
        return 1

    lines = []
    with contextlib.suppress(ZeroDivisionError):
        train()
    assert lines == expected


def test_a_variable_keeps_what_another_thread_writes_during_a_trace():
    def run():
        def count(frame, returns):
            nonlocal n
            n += 1
            tracing.unwatch_lines()

        n = 0
        look()
        tracing.watch_lines([sys._getframe()], count)
        return n

    assert run() == 1


def test_a_debugger_keeps_its_events():
    def debug(frame, event, arg):
        if frame.f_code is train.__code__:
            events.append(event)
            return debug

    def train():
        watch(lines, 1)
        return sys.gettrace()

    events, lines, before = [], [], sys.gettrace()
    sys.settrace(debug)
    try:
        assert train() is debug is sys.gettrace()
    finally:
        sys.settrace(before)
    assert events == ["call", "line", "line", "return"]
    assert lines == [1] * hasattr(sys, "monitoring")


def test_a_look_from_a_debugger_deletes_no_variable():
    def debug(frame, event, arg):
        python.read_variables(frame)
        return debug

    def train(rate):
        return rate

    before = sys.gettrace()
    sys.settrace(debug)
    try:
        assert train(1) == 1
    finally:
        sys.settrace(before)


def test_a_function_keeps_the_settings_that_it_has_taken():
    def train(rate):
        settings = locals()
        rate /= 2
        seen = look().get("rate")
        watch([], 2)
        rate /= 2
        return settings, seen, rate

    assert train(1) == ({"rate": 1}, 0.5 if python.HAS_VIEWS else None, 0.25)


def test_a_look_leaves_the_result_of_vars_as_it_is():
    def train(rate):
        settings = vars()
        rate /= 2
        look()
        return settings

    assert train(1) == {"rate": 1}


def test_a_loop_over_locals_is_not_disturbed():
    def show(rate, size):
        watch([], 100)
        for name, _ in locals().items():
            look()
        return name

    assert show(1, 2) == "size"


def test_a_function_that_only_reads_its_locals_is_read_and_traced():
    def fit(rate):
        print(dict(locals()), locals().copy(), "{rate}".format(**locals()))
        print("rate" in locals(), vars()["rate"], vars(Batch))
        watch(lines, 1)
        return look().get("rate")

    lines = []
    assert (fit(1), lines) == (1, [1])


def test_a_look_keeps_no_variable_alive():
    def train():
        batch = Batch()
        last = weakref.ref(batch)
        look()
        del batch
        return last()

    assert train() is None


def test_the_end_of_a_trace_keeps_no_variable_alive():
    def train():
        batch = Batch()
        last = weakref.ref(batch)
        watch([], 2)
        look()
        del batch
        inspect.isclass(last)  # a call of Python ends the trace
        return last()

    assert train() is None


def test_a_look_keeps_the_names_that_a_function_has_made_up():
    def build():
        vars()["layer1"] = 1
        look()
        return vars().get("layer1")

    assert build() == (1 if sys.version_info < (3, 13) else None)
