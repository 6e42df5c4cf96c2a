# SPDX-License-Identifier: Apache-2.0
"""Finds BatchNorm layers that compute where ebsp cannot give them the
statistics of all shares, as compiled and scripted ones do."""
from __future__ import annotations

from typing import Any

from torch import Tensor
from torch.jit import ScriptModule
from torch.nn import Module, SyncBatchNorm

from ... import _abi
from ..._group.group import Group
from ..._lockstep.torch.run import TorchRun
from ..._patch import pytorch
from ..._state.torch.tensors import as_list
from ..._sync.torch import nodes


def _list_norms(model: Module) -> list[Any]:
    """The layers that normalize by the samples that they get."""
    return [x for x in model.modules()
            if (pytorch.is_batch_norm(x) or isinstance(x, ScriptModule)
                and x.original_name.startswith("BatchNorm"))
            and (x.training or getattr(x, "running_mean", 0) is None)]


def has_batch_norm(model: Module) -> bool:
    """A SyncBatchNorm does not count, because it always spans the workers."""
    return not all(isinstance(x, SyncBatchNorm) for x in _list_norms(model))


def name_norms(group: Group, model: Module, composes: bool = False) -> None:
    """These layers change their buffers in each forward pass, but a worker
    makes only the passes of its own mini-batches. A run that `composes` the
    running statistics misses only those of scripted layers."""
    if (not all(map(pytorch.is_batch_norm, _list_norms(model))) if composes
            else has_batch_norm(model)):
        group.note_other_statistics()
    if pytorch.list_spectral_norms(model):
        group.note_other_iterations()


def has_bypassed(run: TorchRun, losses: Any) -> bool:
    """Whether such a layer has a part in these losses. The graph shows that
    only for one whose weight is trained. Any other one is taken to have a part
    if there is compiled code."""
    unseen = [x for x in _list_norms(run.tensors.whole)
              if not run.batch_norm.calls.has_seen(x)]
    weights = [getattr(x, "weight", None) for x in unseen]
    if not all(x is not None and x.requires_grad for x in weights):
        if pytorch.has_compiled() or any(isinstance(x, ScriptModule)
                                         for x in unseen):
            return True
        if run.is_divided():
            run.group.judge(_abi.REPORT_UNCHECKED, "a BatchNorm may have run "
                            "where ebsp cannot see it", can_check=False)
    return bool(weights) and not set(weights).isdisjoint(nodes.list_leaves(
        x for x in as_list(losses) if isinstance(x, Tensor)))
