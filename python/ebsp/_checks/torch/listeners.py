# SPDX-License-Identifier: Apache-2.0
"""The checks of a PyTorch script."""
from __future__ import annotations

from ..._lockstep.datasets import Datasets
from ..._lockstep.events import Listener
from ...torch._lockstep import TorchRun
from ...torch._lockstep.checks import CutTests
from ...torch._lockstep.partial import PartialGradients
from ...torch._lockstep.verdict import Verdict
from .strangers import Strangers


def make_listeners(run: TorchRun) -> list[Listener]:
    datasets = Datasets(run.group, run.epochs, run.membership.stream)
    verdict = Verdict(run)
    return [datasets, Strangers(run.group, run.tensors.trained), verdict,
            CutTests(run, verdict, datasets),
            PartialGradients(run.group, run.stepping)]
