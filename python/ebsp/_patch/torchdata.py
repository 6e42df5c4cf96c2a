# SPDX-License-Identifier: Apache-2.0
"""The private name of torchdata's StatefulDataLoader that ebsp uses."""
from __future__ import annotations

_IS_PREPARED = "_initial_iter_for_state_dict"


def drop_prepared_iterator(loader: object) -> None:
    """Before the first epoch `state_dict` makes that epoch's iterator, which
    the next iter() returns. Any other object stays as it is."""
    if _IS_PREPARED in getattr(loader, "__dict__", ()):
        vars(loader)[_IS_PREPARED] = False
