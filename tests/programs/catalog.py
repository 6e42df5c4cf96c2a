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
    # The program, and any locked package that has to give way to an older one.
    packages: str
    command: str  # as the program's documentation gives it
    small: str  # further arguments, only for paths, sizes and noise
    inputs: str  # the functions of the maker that write model and data
    parts: int  # the mini-batches of a step, or its samples if it is cut
    files: str = ""  # those of files/ that the program gets
    variables: dict[str, str] = {}
    # What the run has to say if it cannot share the work or give the model.
    says: str = ""
    torch: str = ""  # a release of tests/conda-python, or the locked one
    # The program keeps its augmentation, so its model cannot be compared.
    is_noisy: bool = False
    # One ReLU that rounding switches puts its training on another path, in
    # some runs. So only the gap after the first shared step is judged.
    is_chaotic: bool = False
    # Both workers have to compute in each step of so many samples that no
    # validation interrupts, and no worker may be lost or said to differ.
    full_step: int = 0
    # These are for a program that runs from its source.
    source: Path | None = None
    folder: str = "."  # of the source, in which the command runs
    maker: Path = HERE / "inputs.py"

    def words(self) -> list[str]:
        return shlex.split(f"{self.command} {self.small}")

    def find_files(self) -> list[Path]:
        return [HERE / "files" / name for name in self.files.split()]

    def fingerprint(self) -> str:
        return repr([self.packages, self.words(), self.inputs, self.variables,
                     self.torch, *(x.read_text() for x in self.find_files())])


_YOLO = ("epochs=4 warmup_epochs=1 imgsz=64 hsv_h=0 hsv_s=0 hsv_v=0 scale=0 "
         "fliplr=0")

ROWS = [
    *(Row(f"factory-{stage}", "LLaMA-Factory 0.9.5",
          "llamafactory==0.9.5 kernels==0.12.1",
          f"llamafactory-cli train factory.yaml stage={stage}",
          f"dataset={data}", "qwen chats preferences", 8, "factory.yaml")
      for stage, data in (("sft", "chats"), ("dpo", "preferences"))),
    Row("swift", "ms-swift 4.6.0", "ms-swift==4.6.0",
        "swift sft --model model --tuner_type lora --dataset chats.json",
        "--per_device_train_batch_size 1 --gradient_accumulation_steps 8 "
        "--num_train_epochs 1 --save_steps 6 --save_total_limit 2 "
        "--output_dir out --dataloader_num_workers 1 --torch_dtype float32 "
        "--fp16 false --bf16 false --lora_dropout 0 --model_type qwen2 "
        "--template qwen --check_model false", "qwen chats", 8),
    Row("axolotl", "axolotl 0.19.0", "axolotl==0.19.0",
        "axolotl train axolotl.yaml", "", "qwen chats", 2, "axolotl.yaml"),
    Row("unsloth", "Unsloth 2026.10.9", "unsloth==2026.10.9",
        "python unsloth_sft.py", "", "qwen chats", 4, "unsloth_sft.py",
        {"UNSLOTH_SKIP_TORCHVISION_CHECK": "1"}),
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
    Row("yolo-readme", "", "ultralytics==8.4.190",
        "yolo detect train data=boxes.yaml model=yolo26n.pt",
        "epochs=15 imgsz=64", "many_boxes yolo_weights font", 4,
        variables={"EBSP_TEST_LOCKSTEP_TIMES": "0+50"}, torch="2.6",
        is_noisy=True, full_step=64),
    Row("nnunet", "nnU-Net 2.8.1", "nnunetv2==2.8.1", "nnUNetv2_train 1 2d 0",
        "-tr ShortTrainer -device cpu", "scans", 8, "nnunet_trainer.py",
        {"nnUNet_raw": "raw", "nnUNet_preprocessed": "preprocessed",
         "nnUNet_results": "results", "nnUNet_extTrainer": ".",
         "nnUNet_def_n_proc": "1"}, is_noisy=True),
    Row("lerobot", "LeRobot 0.4.4", "lerobot==0.4.4 transformers",
        "lerobot-train --policy.type=act --dataset.repo_id=local/episodes",
        "--dataset.root=episodes --output_dir=out --steps=24 --save_freq=12 "
        "--log_freq=4 --policy.device=cpu --policy.push_to_hub=false "
        "--policy.pretrained_backbone_weights=null --policy.dropout=0 "
        "--policy.chunk_size=10 --policy.n_action_steps=10 "
        "--policy.dim_model=64 --policy.dim_feedforward=128 "
        "--policy.n_encoder_layers=2 --policy.n_vae_encoder_layers=2",
        "episodes", 8, is_chaotic=True),
    Row("open-clip", "open_clip 4.3.0", "open_clip_torch[training]==4.3.0",
        "python -m open_clip_train.main --train-data train.csv "
        "--val-data val.csv",
        "--model local-dir:model --batch-size 16 --epochs 4 --warmup 2 "
        "--precision fp32 --device cpu", "clip validated_photos captions", 16),
    Row("fastai", "fastai 2.8.12", "fastai==2.8.12", "python fastai_vision.py",
        "", "validated_photos", 16, "fastai_vision.py"),
    Row("keras", "Keras 3.16.0", "keras==3.16.0", "python keras_convnet.py",
        "", "", 16, "keras_convnet.py", {"KERAS_BACKEND": "torch"}),
    *(Row(name.replace("_", "-"), "", "", f"{launcher} imitations.py {name}",
          "", "", parts, "imitations.py")
      for launcher, name, parts in (
        ("python", "no_loader", 6), ("python", "epochs", 16),
        ("accelerate launch", "counted_steps", 4),
        ("python", "ready_batches", 3), ("python", "dated_lightning", 16))),
]
