# SPDX-License-Identifier: Apache-2.0
"""A look at a function's variables, or at its lines, changes nothing in it."""
import inspect
import sys
import weakref

import pytest

from ebsp._libraries import python


class Batch:
    pass


def look():
    return python.read_variables(sys._getframe(1))


def watch(lines, last):
    """Notes the variables before each of the caller's next lines."""
    def note(frame, returns):
        lines.append(set(python.read_variables(frame)))
        if returns or len(lines) == last:
            python.unwatch_lines(note)

    python.watch_lines([sys._getframe(1)], note)


def get_arguments():
    return inspect.getargvalues(sys._getframe(1)).locals


@pytest.mark.parametrize("how", [locals, vars, get_arguments])
def test_a_function_keeps_the_settings_that_it_has_taken(how):
    def train(how, rate):
        settings = how()
        rate /= 2
        seen = look()["rate"]
        watch(lines := [], 2)
        model = Batch()
        rate /= 2
        return settings, seen, rate, "model" in lines[1], model

    settings, *found, _ = train(how, 1)
    assert found == [0.5, 0.25, True]
    if how is not get_arguments or sys.version_info < (3, 13):  # later a view
        assert settings == {"how": how, "rate": 1}


@pytest.mark.parametrize("n_lines", [1, 2, 100])
def test_a_function_may_take_its_settings_on_a_traced_line(n_lines):
    def train(n_lines):
        watch([], n_lines)
        settings = locals()
        model = look()
        return settings, model

    assert train(n_lines)[0] == {"n_lines": n_lines}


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
        watch([], 1)
        del batch
        inspect.isclass(last)  # a call of Python ends the trace
        return last()

    assert train() is None


def test_a_look_keeps_the_names_that_a_function_has_made_up():
    def train():
        locals()["layer1"] = 1
        look()
        return locals().get("layer1")

    assert train() == (1 if sys.version_info < (3, 13) else None)
