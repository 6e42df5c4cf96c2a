# SPDX-License-Identifier: Apache-2.0
"""The programs that measure.py runs."""
from __future__ import annotations

import shlex
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
DAY = "2027-01-02"  # The programs' dependencies are the releases of this day.


class Row(NamedTuple):
    name: str
    title: str  # in the manual, which leaves out a row without one
    packages: str
    command: str  # as the program's documentation gives it
    small: str  # further arguments, only for paths, sizes and noise
    inputs: str  # the functions of the maker that write model and data
    # A step has so many mini-batches, or samples if it has one mini-batch.
    parts: int
    files: tuple[Path, ...] = ()  # They are copied into the program's folder.
    variables: dict[str, str] = {}
    # What the run has to say if it cannot share the work or give the model.
    says: str = ""
    # These are for a program that runs from its source.
    source: Path | None = None
    folder: str = "."  # of the source, in which the command runs
    maker: Path = HERE / "inputs.py"

    def words(self) -> list[str]:
        return shlex.split(f"{self.command} {self.small}")

    def fingerprint(self) -> str:
        return repr([self.packages, self.words(), self.inputs, self.variables,
                     *(x.read_text() for x in self.files)])


_YOLO = ("epochs=4 warmup_epochs=1 imgsz=64 hsv_h=0 hsv_s=0 hsv_v=0 scale=0 "
         "fliplr=0")

ROWS = [
    # torchmetrics imports transformers, so that must fit LitGPT's packages.
    Row("litgpt", "LitGPT 0.5.13", "litgpt==0.5.13 transformers",
        "litgpt finetune model --data JSON --data.json_path chats.json",
        "--data.val_split_fraction 0.1 --out_dir out --train.epochs 2 "
        "--train.lr_warmup_steps 2 --train.save_interval 6 --lora_dropout 0 "
        "--eval.max_new_tokens 2 --precision 32-true", "lit_llama chats", 16),
    Row("yolo-detect", "ultralytics 8.4.190", "ultralytics==8.4.190",
        "yolo detect train data=boxes.yaml model=yolo26n.yaml",
        f"{_YOLO} batch=4 nbs=16 mosaic=0 translate=0", "boxes font", 4),
    Row("yolo-classify", "ultralytics 8.4.190", "ultralytics==8.4.190",
        "yolo classify train data=photos model=yolo26n-cls.yaml",
        f"{_YOLO} batch=8 nbs=32 erasing=0 auto_augment=None",
        "photos font", 4),
]
