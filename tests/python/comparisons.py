# SPDX-License-Identifier: Apache-2.0
"""Trainers that the test of the cut must neither misjudge nor disturb.

The argument names a case, which trains alone and then in the run.
"""
from __future__ import annotations

import gc
import os
import sys
from typing import Any, Callable
from unittest import mock

import torch
from torch import Tensor, nn

import ebsp.torch
from common import passed


def train(model: nn.Module, data: Any, kind: Any = None, collate: Any = None,
          **options: Any) -> None:
    import transformers

    import ebsp.transformers

    trainer = (kind or transformers.Trainer)(
        model, transformers.TrainingArguments(
            "out", per_device_train_batch_size=8, num_train_epochs=1,
            learning_rate=0.01, adam_epsilon=1e-3, save_strategy="no",
            remove_unused_columns=False, disable_tqdm=True, **options),
        train_dataset=data, data_collator=collate)
    ebsp.transformers.join(trainer)
    trainer.train()


def train_on(loss: Callable[[Tensor, int], Tensor], n_steps: int,
             **options: Any) -> Tensor:
    """The loss also gets the step, and `compute_loss` knows nothing of it."""
    import transformers

    def training_step(self: Any, model: Any, inputs: Any, *_: Any) -> Tensor:
        value = loss(model(inputs["x"]), self.state.global_step)
        self.accelerator.backward(value)
        return value.detach()

    model = nn.Linear(4, 3)
    train(model, [{"x": x} for x in torch.randn(8 * n_steps, 4)],
          type("Own", (transformers.Trainer,),
               {"training_step": training_step}), **options)
    return model.weight.detach()


def fixed_size() -> Tensor:
    return train_on(lambda x, step: x.view(8, 3).square().mean(), 5)


def late() -> None:
    train_on(lambda x, step: (x - (step > 5) * x.mean(0)).square().mean(),
             int(sys.argv[2]))


def carries() -> None:
    hidden = torch.zeros(3)

    def loss(x: Tensor, step: int) -> Tensor:
        nonlocal hidden
        before, hidden = hidden, hidden + x.detach().mean(0)
        return (x + before).square().mean()

    train_on(loss, 8, gradient_accumulation_steps=2)


def calls() -> Tensor:
    def loss(x: Tensor, step: int) -> Tensor:
        ebsp.sum(len(x))
        return x.square().mean()

    return train_on(loss, 16, gradient_accumulation_steps=2)


def make_llama(n_layers: int) -> Any:
    import transformers

    return transformers.LlamaForCausalLM(transformers.LlamaConfig(
        vocab_size=64, hidden_size=16, intermediate_size=64, use_cache=False,
        num_hidden_layers=n_layers, num_attention_heads=2,
        attn_implementation="eager"))


def padding() -> Tensor:
    """The file "size-RANK" counts the distinct samples that were collated."""
    lengths: set[int] = set()

    def collate(texts: list[Tensor]) -> dict[str, Tensor]:
        lengths.update(map(len, texts))
        with open(f"size-{ebsp.rank()}", "w") as file:
            print(len(lengths), file=file)
        x = nn.utils.rnn.pad_sequence(texts, True, -100)
        return {"input_ids": x.clamp(min=0), "labels": x,
                "attention_mask": x >= 0}

    def check(_: nn.Module, args: Any, inputs: Any) -> None:
        assert inputs["attention_mask"][:, -1].any()

    model = make_llama(1)
    if "packed" in sys.argv:
        model.register_forward_pre_hook(check, with_kwargs=True)
    train(model, [torch.randint(64, [2 + i]) for i in range(80)],
          collate=collate)
    return torch.cat([x.detach().flatten() for x in model.parameters()])


peaks: list[int] = []


def memory() -> None:
    """LoRA on a base in bfloat16, with checkpoints."""
    import standin  # before the libraries look for a device
    import peft

    gc.collect()
    train(peft.get_peft_model(make_llama(8).bfloat16(),
                              peft.LoraConfig(task_type="CAUSAL_LM")),
          [{"input_ids": x, "labels": x} for x in torch.randint(64, (16, 32))],
          gradient_checkpointing=True)
    peaks.append(standin.state.peak)
    assert peaks[-1] <= 1.1 * peaks[0], peaks


class Waves(nn.Linear):
    """The compiler computes its activations again, and saves hardly any."""

    def forward(self, x: Tensor) -> Any:
        x = super().forward(x)
        for _ in range(4):
            x = x.sin().cos().sin().cos().sin().cos() @ self.weight
        return {"loss": x.square().mean()}


def compiled_memory() -> None:
    import standin

    gc.collect()
    model = Waves(16, 16)
    model.compile(backend="aot_eager")
    train(model, [{"x": x} for x in torch.randn(16, 256, 16)])
    peaks.append(standin.state.peak)
    assert peaks[-1] <= 1.1 * peaks[0], peaks


def run_case() -> Any:
    torch.manual_seed(0)
    return globals()[sys.argv[1]]()


with mock.patch.dict(os.environ, EBSP_WORKER=""):
    alone = run_case()
shared = run_case()
assert alone is None or torch.allclose(alone, shared, atol=1e-5)
passed()
