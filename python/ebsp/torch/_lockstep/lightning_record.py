# SPDX-License-Identifier: Apache-2.0
"""The counts, metrics and callbacks of Lightning's Trainer, for newcomers and
checkpoints. They travel as a checkpoint of Lightning, without the model and
the optimizers, which the run has already."""
from __future__ import annotations

import os
from typing import Any

import torch

from ... import _tree
from ..._lockstep.group import Group


def _find_totals(trainer: Any) -> dict[str, Any]:
    """What self.log has gathered for the end of this epoch."""
    results = trainer.fit_loop.epoch_loop._results
    return {name: x for name, x in results.items()
            if x.is_tensor and x.meta.on_epoch and not x.has_reset}


def _list_folders(trainer: Any) -> list[str]:
    return [getattr(x, "dirpath", "") for x in trainer.checkpoint_callbacks]


def _take_folders(trainer: Any, folders: list[str]) -> None:
    """A worker on the lead's file system would go on with its checkpoints."""
    for callback, folder in zip(trainer.checkpoint_callbacks, folders):
        if folder and os.path.isdir(os.path.dirname(folder)):
            callback.dirpath = folder


def agree_on_folders(trainer: Any, group: Group) -> None:
    """The first members have each chosen the next version that was free."""
    folders = group.from_lead("Trainer.fit", lambda: _list_folders(trainer))
    _take_folders(trainer, folders or [])


def _dump(trainer: Any) -> Any:
    return trainer._checkpoint_connector.dump_checkpoint(weights_only=False)


def describe(trainer: Any) -> dict[str, Any]:
    model = {x.data_ptr()
             for x in trainer.lightning_module.state_dict().values()
             if isinstance(x, torch.Tensor)}

    def without_model(x: Any) -> Any:
        if isinstance(x, dict):
            return {key: without_model(value) for key, value in x.items()}
        is_known = isinstance(x, torch.Tensor) and x.data_ptr() in model
        return _tree.LEFT_OUT if is_known else x

    return {"checkpoint": {**without_model(_dump(trainer)),
                           "optimizer_states": _tree.LEFT_OUT,
                           "lr_schedulers": _tree.LEFT_OUT},
            "metrics": dict(trainer._logger_connector._callback_metrics),
            "totals": {name: [x.value, getattr(x, "cumulated_batch_size", 0)]
                       for name, x in _find_totals(trainer).items()},
            "folders": _list_folders(trainer),
            "stops": trainer.should_stop}


def restore(trainer: Any, record: dict[str, Any]) -> None:
    """Restores all but the totals; see add_totals."""
    checkpoint = _tree.fill_in(record["checkpoint"], _dump(trainer))
    _take_folders(trainer, record["folders"])
    connector, loop = trainer._checkpoint_connector, trainer.fit_loop
    connector._loaded_checkpoint = checkpoint
    trainer.lightning_module.on_load_checkpoint(checkpoint)
    connector.restore_datamodule()
    connector.restore_callbacks()
    connector._loaded_checkpoint = {}
    loop.load_state_dict(checkpoint["loops"]["fit_loop"])
    # Lightning would guess where in the loop its checkpoint was taken.
    for x in loop, loop.epoch_loop, loop.epoch_loop.val_loop:
        x.on_iteration_done()
    trainer._logger_connector.reset_results()
    trainer._logger_connector._callback_metrics.update(record["metrics"])
    trainer.should_stop = record["stops"]


def add_totals(trainer: Any, totals: dict[str, Any]) -> None:
    """Moves what the lead had gathered into the totals of this worker, which
    exist only after self.log has been called for them."""
    for name, x in _find_totals(trainer).items() if totals else ():
        if name not in totals:
            continue
        value, n_samples = totals.pop(name)
        adds = x.meta.is_mean_reduction or x.meta.is_sum_reduction
        combine = torch.add if adds else x.meta.reduce_fx
        x.value = combine(x.value, value.to(x.value))
        if x.meta.is_mean_reduction:
            x.cumulated_batch_size = x.cumulated_batch_size + int(n_samples)
