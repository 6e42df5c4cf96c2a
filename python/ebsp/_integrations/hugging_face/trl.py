# SPDX-License-Identifier: Apache-2.0
"""What ebsp knows of the trainers of TRL: their groups, and the metrics that
they keep between two logs. Other trainers have neither."""
from __future__ import annotations

import contextlib
import math
from collections import defaultdict
from typing import Any, Iterator

from ..._group.cuts import Grain
from ..._patch.names import Names, optional

_TOKENS = "num_tokens"  # the one metric that is a total, and no mean


def list_names() -> list[Names]:
    return [optional("_logs _metrics _total_train_tokens")]


def find_grain(trainer: Any) -> Grain:
    """GRPO and RLOO compare the completions of a prompt. They generate those
    of a share at once, divide them evenly among several passes, and meanwhile
    ignore the mini-batches that they get."""
    args = trainer.args
    if not (n_passes := getattr(args, "steps_per_generation", None)):
        return Grain()
    n = getattr(args, "num_generations", None) or 1
    return Grain(n * n_passes // math.gcd(n, n_passes),
                 n_passes * getattr(args, "num_iterations", 1))


def averages_completions(trainer: Any) -> bool:
    """Whether GRPO divides by the tokens that this process has generated."""
    return (getattr(trainer.args, "loss_type", None) == "bnpo"
            or bool(getattr(trainer.args, "entropy_coef", 0)))


def _has_metrics(trainer: Any) -> bool:
    metrics = vars(trainer).get("_metrics")
    return isinstance(metrics, dict) and isinstance(metrics.get("train"),
                                                    defaultdict)


def covers_all_workers(trainer: Any, attribute: str) -> bool:
    """GRPO and RLOO gather what they keep in `_logs`."""
    return _has_metrics(trainer) and attribute in (
        "_logs", "_metrics", "_total_train_tokens")


def describe(trainer: Any) -> dict[str, Any]:
    if not _has_metrics(trainer):
        return {}
    return {"lists": dict(trainer._metrics["train"]),
            "tokens": vars(trainer).get("_total_train_tokens")}


def restore(trainer: Any, metrics: dict[str, Any]) -> None:
    if metrics:
        trainer._metrics["train"] = defaultdict(list, metrics["lists"])
        if metrics["tokens"] is not None:
            trainer._total_train_tokens = metrics["tokens"]


@contextlib.contextmanager
def taking_metrics(trainer: Any) -> Iterator[dict[str, Any]]:
    """What the trainer notes in this context goes into the dictionary instead,
    for `add_metrics`."""
    before = describe(trainer)
    taken: dict[str, Any] = {}
    if before:
        restore(trainer, {"lists": {}, "tokens": before["tokens"] and 0})
    try:
        yield taken
    finally:
        taken.update(describe(trainer))
        restore(trainer, before)


def add_metrics(trainer: Any, metrics: dict[str, Any]) -> None:
    if "lists" not in metrics:
        return
    lists = trainer._metrics["train"]
    for name, values in metrics["lists"].items():
        lists[name] += values
    if metrics["tokens"] is not None:
        trainer._total_train_tokens += metrics["tokens"]
        lists[_TOKENS] = [trainer._total_train_tokens]
    elif _TOKENS in lists:
        lists[_TOKENS] = lists[_TOKENS][-1:]
