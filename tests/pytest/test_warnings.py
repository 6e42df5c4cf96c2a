# SPDX-License-Identifier: Apache-2.0
"""A warning names the place that it has without our wrappers."""
import warnings

import pytest

from ebsp._patch import names


def list_places(level, action, n_wrappers):
    class Library:
        warn = warnings.warn  # from C, which counts from its caller

        @staticmethod
        def work():
            warnings.warn("in Python", stacklevel=level)

    def call_twice():
        for _ in range(2):
            Library.work()
            Library.warn("in C")
        Library.work()
        Library.warn("in C")

    for name in ["work", "warn"] * n_wrappers:
        names.call_only_if(Library, name, lambda: True)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter(action)
        call_twice()
    return [(x.filename, x.lineno, str(x.message)) for x in caught]


@pytest.mark.parametrize("action", ["always", "default", "module"])
@pytest.mark.parametrize("level", [1, 2, 3])
def test_wrappers_change_no_warning(level, action):
    assert list_places(level, action, 2) == list_places(level, action, 0)
