# SPDX-License-Identifier: Apache-2.0
"""Joins a Hugging Face Trainer when its `train` is called."""
from __future__ import annotations

from typing import Any

from ..._auto import claim
from . import transformers


def _join(trainer: Any) -> None:
    if claim.take("with_hf_trainer.py"):
        from . import adapter
        adapter.join(trainer)


def install(module: Any) -> None:
    if claim.may_join():
        transformers.watch_trainings(module, _join)
