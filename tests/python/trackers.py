# SPDX-License-Identifier: Apache-2.0
"""An unchanged loop opens two trackers before it joins, and loses its lead
in the third epoch. Each tracker is a file that says who has used it."""
import os

import torch
from accelerate import Accelerator
from accelerate.tracking import GeneralTracker
from lightning_fabric.loggers import Logger

RANK = os.environ["EBSP_RANK"]


def note(tracker: str, what: str) -> None:
    with open(tracker, "a") as file:
        print(what, RANK, file=file)


class Tracker(GeneralTracker):
    name, requires_logging_directory, tracker = "file", False, {}

    def start(self) -> None:
        note("accelerate", "opens")

    def log(self, values: object, step: object) -> None:
        note("accelerate", "logs")


class FileLogger(Logger):
    name = version = "file"

    def log_hyperparams(self, params: object) -> None:
        note("fabric", "opens")

    def log_metrics(self, metrics: object) -> None:
        note("fabric", "logs")


accelerator, logger = Accelerator(cpu=True, log_with=Tracker()), FileLogger()
model = torch.nn.Linear(1, 1)
model, opt, loader = accelerator.prepare(
    model, torch.optim.SGD(model.parameters(), 0.1),
    torch.utils.data.DataLoader(torch.ones(16, 1), 8))
if accelerator.is_main_process:
    accelerator.init_trackers("project")
    accelerator.get_tracker("file", unwrap=True).update(rate=0.1)
logger.log_hyperparams({})
for epoch in range(4):
    for x in loader:
        if epoch == 2 and RANK == "0":
            os._exit(1)
        accelerator.backward(model(x).mean())
        opt.step()
    if RANK == str(epoch):  # the workers take turns
        note("shared", "writes")
    accelerator.log({})
    logger.log_metrics({})
accelerator.end_training()
