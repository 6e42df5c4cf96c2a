# SPDX-License-Identifier: Apache-2.0
"""The Hugging Face Trainer with ebsp's one line, for bench/race.py."""
import os

from torch import Tensor, nn
from transformers import Trainer, TrainingArguments

import ebsp.transformers
from race_timer import Timer
from race_work import PLAN, Work


class Model(nn.Module):
    def __init__(self, net: nn.Module) -> None:
        super().__init__()
        self.net = net

    def forward(self, x: Tensor, labels: Tensor) -> dict[str, Tensor]:
        return {"loss": self.net(x, labels)}


def main() -> None:
    work, size = Work(int(os.environ.get("EBSP_RANK", 0))), PLAN["batch"]
    data = [{"x": x, "labels": y}
            for x, y in work.make_data(PLAN["window"] * size)]
    arguments = TrainingArguments(
        "trained", per_device_train_batch_size=size,
        per_device_eval_batch_size=size,
        gradient_accumulation_steps=PLAN["window"],
        num_train_epochs=PLAN["epochs"], eval_strategy="epoch",
        save_strategy="no", report_to=[], disable_tqdm=True, use_cpu=True)
    trainer = Trainer(Model(work.model), arguments, train_dataset=data,
                      eval_dataset=data[:PLAN["evaluated"] * size],
                      callbacks=[Timer(work, PLAN["window"] * size)],
                      optimizers=(work.opt, None))
    ebsp.transformers.join(trainer)
    work.wait_for_start()
    trainer.train()
    if trainer.is_world_process_zero():
        work.end()


if __name__ == "__main__":
    main()
