# SPDX-License-Identifier: Apache-2.0
"""The checks of a PyTorch script."""
from __future__ import annotations

from ..._group.events import Listener
from ..._lockstep.torch.run import TorchRun
from ..._skip.run import SkippingRun
from ..datasets import Datasets
from .buffers import ChangingBuffers
from .bystanders import Bystanders
from .cut_tests import CutTests
from .partial import PartialGradients
from .rows import RowsOfSamples
from .skipped import SkippingVerdict
from .strangers import Strangers
from .verdict import Verdict


def make_listeners(run: TorchRun) -> list[Listener]:
    datasets = Datasets(run.group, run.epochs, run.membership.stream)
    strangers = Strangers(run.group, run.tensors.trained)
    if isinstance(run, SkippingRun):
        return [datasets, strangers, SkippingVerdict(run), Bystanders(run)]
    return [datasets, strangers, Verdict(run), ChangingBuffers(run),
            CutTests(run, datasets), RowsOfSamples(run), Bystanders(run),
            PartialGradients(run.group, run.stepping)]
