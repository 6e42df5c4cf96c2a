# SPDX-License-Identifier: Apache-2.0
"""The training program of the race: common models with made-up data.

It stands for a user's program, so it knows nothing of ebsp, and runs as a
copy in a folder of its own. Its argument has the fields of Plan as JSON. The
last line that it prints has what it has seen.
"""
from __future__ import annotations

import contextlib
import importlib
import json
import os
import sys
import time
from typing import Any, Callable, Iterator, NamedTuple

import torch
from torch import Tensor, distributed, nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, Dataset

_MARKS = 10  # steps of a run after which the program waits for its loss
_SAMPLES, _CLASSES = 256, 10
_REPORTED = 256  # numbers of each parameter
_RANK = int(os.environ.get("RANK") or os.environ.get("EBSP_RANK") or 0)


class Plan(NamedTuple):
    scene: str
    steps: int
    device: str
    is_small: bool  # a tiny model in float32, which rounding hardly changes
    parts: list[int]  # of one card that each rank gets, in percent
    share: float = 0  # of rank 0 under DDP; 0: there is no DDP


class Work(NamedTuple):
    model: Any  # it returns scores of classes on the last axis
    x: Tensor
    y: Tensor
    batch: int
    passes: int = 1  # in a step


class Repeated(Dataset[Any]):  # type: ignore[misc]
    def __init__(self, work: Work, steps: int) -> None:
        self._work, self._length = work, steps * work.passes * work.batch

    def __len__(self) -> int:
        return self._length

    def __getitem__(self, i: int) -> dict[str, Tensor]:
        return {"x": self._work.x[i % _SAMPLES],
                "labels": self._work.y[i % _SAMPLES]}


class Function(nn.Module):
    def __init__(self, function: Callable[[Tensor], Tensor]) -> None:
        super().__init__()
        self._function = function

    def forward(self, x: Tensor) -> Tensor:
        return self._function(x)


class Bottleneck(nn.Module):
    def __init__(self, n: int, width: int, stride: int) -> None:
        super().__init__()
        self.inner = nn.Sequential(
            *convolve(n, width, 1), nn.ReLU(True),
            *convolve(width, width, 3, stride), nn.ReLU(True),
            *convolve(width, 4 * width, 1))
        self.beside = nn.Sequential(*convolve(n, 4 * width, 1, stride)
                                    if n != 4 * width else ())

    def forward(self, x: Tensor) -> Any:
        return (self.inner(x) + self.beside(x)).relu_()


class Block(nn.Module):
    def __init__(self, width: int, is_causal: bool) -> None:
        super().__init__()
        self._heads, self._is_causal = max(width // 64, 1), is_causal
        self.project = nn.Sequential(nn.LayerNorm(width),
                                     nn.Linear(width, 3 * width))
        self.merge = nn.Linear(width, width)
        self.dense = nn.Sequential(
            nn.LayerNorm(width), nn.Linear(width, 4 * width), nn.GELU(),
            nn.Linear(4 * width, width))

    def forward(self, x: Tensor) -> Any:
        heads = self.project(x).unflatten(2, (3, self._heads, -1))
        queries, keys, values = heads.permute(2, 0, 3, 1, 4)
        x = x + self.merge(F.scaled_dot_product_attention(
            queries, keys, values,
            is_causal=self._is_causal).transpose(1, 2).flatten(2))
        return x + self.dense(x)


class Scored(nn.Module):
    """The Trainer wants a model that returns its loss."""

    def __init__(self, model: Any) -> None:
        super().__init__()
        self.model = model

    def forward(self, x: Tensor, labels: Tensor) -> dict[str, Tensor]:
        return {"loss": score(self.model(x), labels)}


def score(output: Tensor, labels: Tensor) -> Any:
    return F.cross_entropy(output.flatten(0, -2), labels.flatten())


def convolve(n: int, width: int, size: int, stride: int = 1) -> list[Any]:
    return [nn.Conv2d(n, width, size, stride, size // 2, bias=False),
            nn.BatchNorm2d(width)]


def draw_pictures(side: int) -> tuple[Tensor, Tensor]:
    labels = torch.randint(_CLASSES, [_SAMPLES])
    noise = torch.randint(128, [_SAMPLES, 3, side, side], dtype=torch.uint8)
    return noise + (12 * labels).byte().view(-1, 1, 1, 1), labels


def make_vit(is_small: bool) -> Work:
    """ViT-B/16."""
    side, width, depth = (32, 32, 1) if is_small else (224, 768, 12)
    return Work(nn.Sequential(
        Function(lambda x: x / 128 - 1), nn.Conv2d(3, width, 16, 16),
        Function(lambda x: x.flatten(2).transpose(1, 2)),
        *(Block(width, is_causal=False) for _ in range(depth)),
        Function(lambda x: x.mean(1)), nn.LayerNorm(width),
        nn.Linear(width, _CLASSES)), *draw_pictures(side), 32)


def make_resnet(is_small: bool) -> Work:
    """ResNet-50."""
    side, n, depths = (32, 4, [1]) if is_small else (224, 64, [3, 4, 6, 3])
    layers, width = [Function(lambda x: x / 128 - 1), *convolve(3, n, 7, 2),
                     nn.ReLU(True), nn.MaxPool2d(3, 2, 1)], n
    for stage, depth in enumerate(depths):
        for i in range(depth):
            layers.append(Bottleneck(n, width, 2 if stage and not i else 1))
            n = 4 * width
        width *= 2
    return Work(nn.Sequential(*layers, Function(lambda x: x.mean([2, 3])),
                              nn.Linear(n, _CLASSES)),
                *draw_pictures(side), 64)


def make_gpt(is_small: bool) -> Work:
    """The layers of GPT-2, with seven passes in a step."""
    length, width, depth, n_words = ((8, 32, 1, 64) if is_small
                                     else (512, 768, 12, 50304))
    texts = torch.randint(min(n_words, 500), [_SAMPLES, length + 1])
    return Work(nn.Sequential(
        nn.Embedding(n_words, width),
        *(Block(width, is_causal=True) for _ in range(depth)),
        nn.LayerNorm(width), nn.Linear(width, n_words, bias=False)),
        texts[:, :-1], texts[:, 1:], 4, 7)


class Training:
    def __init__(self, plan: Plan, work: Work) -> None:
        self._plan, self._work = plan, work
        self._model = work.model.to(plan.device)
        self._is_mixed = not plan.is_small
        self._n_loaders = 2 * (not plan.is_small)
        self._opt = (
            torch.optim.SGD(self._model.parameters(), 0.02, momentum=0.9)
            if plan.is_small else
            torch.optim.AdamW(self._model.parameters(), 1e-4, fused=True))
        self.marks: list[tuple[int, float]] = []  # steps, and the time

    def sample_parameters(self) -> list[float]:
        flat = (x.detach().flatten() for x in self._model.parameters())
        return [number for x in flat
                for number in x[::len(x) // _REPORTED | 1].tolist()]

    def _mark(self, step: int, loss: Tensor) -> None:
        if step % max(self._plan.steps // _MARKS, 1) == 0:
            loss.item()
            self.marks.append((step, time.monotonic()))

    def _load(self, work: Work) -> Iterator[tuple[Tensor, Tensor]]:
        for batch in DataLoader(
                Repeated(work, self._plan.steps), work.batch, shuffle=True,
                num_workers=self._n_loaders, pin_memory=self._n_loaders > 0):
            x, y = (z.to(self._plan.device, non_blocking=True)
                    for z in batch.values())
            yield x, y

    def _loop(self, model: Any, work: Work, weight: float,
              no_sync: Callable[[], Any]) -> None:
        device, opt = self._plan.device, self._opt
        scaler = torch.amp.GradScaler(device, enabled=self._is_mixed)
        for i, (x, y) in enumerate(self._load(work), 1):
            with no_sync() if i % work.passes else contextlib.nullcontext():
                with torch.autocast(device, torch.float16, self._is_mixed):
                    loss = score(model(x), y)
                scaler.scale(loss * weight / work.passes).backward()
            if i % work.passes == 0:
                scaler.step(opt)
                scaler.update()
                opt.zero_grad()
                self._mark(i // work.passes, loss)

    def run_loop(self) -> None:
        self._loop(self._model, self._work, 1, contextlib.nullcontext)

    def run_ddp(self) -> None:
        """Each rank takes its share of the passes, or else of the samples."""
        work, plan = self._work, self._plan
        total = work.passes if work.passes > 1 else work.batch
        first = min(max(round(plan.share * total), 1), total - 1)
        own = (first, total - first)[_RANK]
        distributed.init_process_group(
            "gloo" if plan.device == "cpu" else "nccl",
            f"file://{os.path.abspath('meeting')}", rank=_RANK, world_size=2)
        model = nn.parallel.DistributedDataParallel(
            self._model, broadcast_buffers=False, gradient_as_bucket_view=True)
        self._loop(model, work._replace(passes=own) if work.passes > 1
                   else work._replace(batch=own), 2 * own / total,
                   model.no_sync)
        distributed.destroy_process_group()

    def run_trainer(self) -> None:
        transformers = importlib.import_module("transformers")
        work, marks = self._work, transformers.TrainerCallback()
        marks.on_step_end = lambda _, state, *x, **y: self._mark(
            state.global_step, next(self._model.parameters()).flatten()[0])
        transformers.Trainer(
            Scored(self._model), transformers.TrainingArguments(
                "out", per_device_train_batch_size=work.batch,
                gradient_accumulation_steps=work.passes, num_train_epochs=1,
                fp16=self._is_mixed, use_cpu=self._plan.device == "cpu",
                save_strategy="no", report_to=[], disable_tqdm=True),
            train_dataset=Repeated(work, self._plan.steps),
            optimizers=(self._opt, None), callbacks=[marks]).train()


SCENES = {"loop": (make_vit, Training.run_loop),
          "norm": (make_resnet, Training.run_loop),
          "accumulate": (make_gpt, Training.run_loop),
          "trainer": (make_gpt, Training.run_trainer)}


def main() -> None:
    plan = Plan(**json.loads(sys.argv[1]))
    if plan.parts:
        os.environ["CUDA_MPS_ACTIVE_THREAD_PERCENTAGE"] = str(
            plan.parts[_RANK])
    torch.manual_seed(0)
    make, run = SCENES[plan.scene]
    training = Training(plan, make(plan.is_small))
    first = training.sample_parameters()
    (Training.run_ddp if plan.share else run)(training)
    print("seen:", json.dumps({"marks": training.marks, "first": first,
                               "last": training.sample_parameters()}))


if __name__ == "__main__":
    main()
