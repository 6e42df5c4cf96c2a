# SPDX-License-Identifier: Apache-2.0
"""nnU-Net has no options for the length of a training: users subclass its
trainer."""
from importlib import import_module
from typing import Any

import torch

trainers: Any = import_module("nnunetv2.training.nnUNetTrainer.nnUNetTrainer")


class ShortTrainer(trainers.nnUNetTrainer):  # type: ignore[misc]
    def initialize(self) -> None:
        self.num_epochs = 4
        self.num_iterations_per_epoch = 6
        self.num_val_iterations_per_epoch = 2
        torch.set_num_threads(1)  # nnU-Net does so only for a GPU.
        super().initialize()
