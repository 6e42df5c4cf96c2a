# SPDX-License-Identifier: Apache-2.0
"""Names the metrics of TorchMetrics that the training steps update. Each
worker has its own, and a sum of their states would be wrong for some, such as
the mean of the losses of unequal shares."""
from __future__ import annotations

from typing import Any

from ..._group.group import Group


class MetricsWatch:
    def __init__(self, module: Any, group: Group) -> None:
        self._group = group
        self._metrics = {name: x for name, x in module.named_modules()
                         if hasattr(type(x), "update_count")}

    def watch(self, step: Any, /, *args: Any, **options: Any) -> Any:
        """Calls `training_step`."""
        before = {name: x.update_count for name, x in self._metrics.items()}
        output = step(*args, **options)
        updated = {name.partition(".")[0] for name, x in self._metrics.items()
                   if x.update_count != before[name]}
        if updated and self._group.size > 1:
            self._metrics = {}
            self._group.warn(
                "metrics of TorchMetrics in training_step cover only the lead "
                f"worker's samples ({', '.join(sorted(updated))}): pass "
                "self.log a number to get the mean over all workers")
        return output
