# SPDX-License-Identifier: Apache-2.0
"""The blocks that a library lets one process run first. To the library each
worker is the only process, so all would run them at once."""
from __future__ import annotations

import contextlib
from typing import Any, Iterator

from .._turns import main_process_first
from .names import wrap

# An Accelerator passes its calls on to PartialState.
_CLASSES = "TrainingArguments", "PartialState", "Fabric"
_BLOCKS = "main_process_first", "local_main_process_first", "rank_zero_first"


@contextlib.contextmanager
def _in_turn(own: Any, /, *args: Any, **options: Any) -> Iterator[None]:
    with own(*args, **options), main_process_first():
        yield


def install(module: Any) -> None:
    """Is called by the start-up hook, because these come before the join."""
    for kind in map(vars(module).get, _CLASSES):
        for name in _BLOCKS:
            if hasattr(kind, name) and kind.__module__ == module.__name__:
                wrap(kind, name, _in_turn)
