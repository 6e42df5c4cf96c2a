# SPDX-License-Identifier: Apache-2.0
"""The programs, the ways to run them, and the order of the measurements."""
from __future__ import annotations

from typing import NamedTuple

from catalog import ROWS

SEEDS = 1, 2, 3
N_SAVES = 8  # of a program that can save at a count of steps


class Program(NamedTuple):
    name: str
    title: str
    packages: str
    # Its fields are {seed}, {accumulation}, {samples} of a step, {save} for
    # the steps between two saves, and {model}.
    command: str
    saves: str  # a pattern for the models that it saves on its way
    last_save: str
    n_passes: int
    pass_seconds: float  # on the fast device
    batch: int = 1
    n_epochs: int = 1
    source: str = ""  # its folder below --sources
    hub_model: str = ""
    has_ddp: bool = True  # on processors
    # The processes that may train at the same time. More would be held back by
    # the processors, and not by their emulated devices.
    most_processes: int = 6


class Way(NamedTuple):
    name: str
    title: str
    speeds: tuple[float, ...] = (1, 0.4)
    policy: str = ""
    accumulation: int = 1

    def count_processes(self, program: Program) -> int:
        return len(self.speeds) if self.policy or program.has_ddp else 1


_DIFFUSION = ("--pretrained_model_name_or_path=model --output_dir=out "
              "--resolution=64 --train_batch_size=1 --seed={seed} "
              "--gradient_accumulation_steps={accumulation} "
              "--learning_rate=5e-3 --lr_scheduler=linear --lr_warmup_steps=0")

PROGRAMS = {x.name: x for x in (
    Program(
        "dreambooth", "DreamBooth with LoRA",
        "diffusers==0.44.0 datasets tensorboard",
        f"python train_dreambooth_lora.py {_DIFFUSION} --rank=8 --center_crop "
        "--instance_data_dir='pictures/1_sks digit' --num_train_epochs=1 "
        "--instance_prompt='sks digit' --checkpointing_steps={save}",
        "out/checkpoint-*/pytorch_lora_weights.safetensors",
        "out/pytorch_lora_weights.safetensors", 128, 0.3,
        source="diffusers/examples/dreambooth"),
    Program(
        "yolo", "`yolo classify train`",
        next(x.packages for x in ROWS if x.name == "yolo-classify"),
        "yolo classify train data=digits model=pretrained-cls.pt imgsz=32 "
        "epochs=5 batch=16 nbs={samples} seed={seed} warmup_epochs=0 "
        "save_period=1 plots=False hsv_h=0 hsv_s=0 hsv_v=0 "
        "erasing=0 auto_augment=None",
        "runs/classify/train/weights/epoch[0-3].pt",
        "runs/classify/train/weights/epoch4.pt", 120, 0.4, batch=16,
        n_epochs=5, has_ddp=False, most_processes=3),
    Program(
        "distilgpt2", "LoRA on distilgpt2", "",
        "python lora_gpt2.py {model} train.json --output_dir=out --use_cpu "
        "--per_device_train_batch_size=1 --num_train_epochs=1 --seed={seed} "
        "--gradient_accumulation_steps={accumulation} --learning_rate=2e-3 "
        "--save_steps={save} --report_to=none",
        "out/checkpoint-*/adapter_model.safetensors",
        "out/adapter_model.safetensors", 64, 1.0,
        hub_model="distilbert/distilgpt2"),
    Program(
        "sd-scripts", "sd-scripts with LoRA",
        # These are the versions of its requirements.txt, and some that fit.
        "accelerate==1.6.0 transformers==4.54.1 diffusers==0.32.1 "
        "peft==0.17.0 huggingface-hub==0.34.3 kernels==0.9.0 "
        "opencv-python-headless einops toml voluptuous imagesize rich ftfy "
        "sentencepiece",
        f"python train_network.py {_DIFFUSION} --network_module=networks.lora "
        "--network_dim=8 --network_alpha=8 --network_train_unet_only "
        "--train_data_dir=pictures --tokenizer_cache_dir=tokenizers "
        "--max_train_epochs=1 --max_data_loader_n_workers=0 --cache_latents "
        "--vae_batch_size=96 --save_every_n_steps={save}",
        "out/*-step*.safetensors", "out/last.safetensors", 96, 0.65,
        source="sd-scripts", has_ddp=False))}

WAYS = {x.name: x for x in (
    Way("alone", "alone on the fast worker", (1,)),
    *(Way(x, f"`{x}`", policy=x) for x in ("elasticbsp", "bsp", "ssp", "asp")),
    # Rank 0 saves. It is the slow one, so a save comes after the whole step.
    Way("ddp", "DDP", (0.4, 1)),
    Way("balance", "`balance`, accumulating 4", policy="balance",
        accumulation=4),
    Way("four", "`elasticbsp`, four workers", (1, 1, 0.4, 0.4), "elasticbsp"))}

_ALL, _CHEAP = list(PROGRAMS), ["dreambooth", "distilgpt2"]
_COSTLY = [x for x in _ALL if x not in _CHEAP]
_OTHERS = ["bsp", "ssp", "asp", "balance"]
# The most important come first.
ORDER = [(PROGRAMS[program], WAYS[way]) for programs, ways in (
    (_ALL, ["alone", "elasticbsp"]), (_ALL, ["ddp"]), (_CHEAP, ["four"]),
    (_CHEAP, _OTHERS), (_COSTLY, ["four"]), (_COSTLY, _OTHERS))
    for program in programs for way in ways]
