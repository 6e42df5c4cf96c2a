# SPDX-License-Identifier: Apache-2.0
"""The Trainer on texts of unequal lengths, for bench/race.py.

It has no line of ebsp, and runs alone, under ebsp and as the ranks of DDP.
"""
from __future__ import annotations

import math
import os

import torch
from torch import Tensor
from torch.nn.utils.rnn import pad_sequence
from transformers import Trainer, TrainingArguments
from transformers.trainer_pt_utils import (BatchRebalanceSampler,
                                           LengthGroupedSampler)

from race_schedules import equal_counts, split, time_steps
from race_timer import Timer
from race_work import PADDING, PLAN, Work, calculate, time_tokens

RANKS = int(os.environ.get("WORLD_SIZE", 1))
SHARE = math.ceil(PLAN["window"] / RANKS)  # texts of a rank in a step
SEED = 42  # batch_rebalance always shuffles with this one


def pad(rows: list[dict[str, Tensor]]) -> dict[str, Tensor]:
    labels = pad_sequence([row["input_ids"] for row in rows], True, PADDING)
    return {"input_ids": labels.clamp(min=0), "labels": labels}


def list_batches(lengths: list[int], size: int) -> list[list[int]]:
    """The mini-batches of an epoch, of which the ranks take one in turn."""
    if PLAN["sampling"] == "batch_rebalance":
        samplers = (BatchRebalanceSampler(lengths, RANKS * SHARE, RANKS,
                                          SHARE // size, rank=rank)
                    for rank in range(RANKS))
        return [batch for turn in zip(*samplers) for batch in turn]
    if PLAN["sampling"] == "group_by_length":
        return split(list(LengthGroupedSampler(
            SHARE, lengths=lengths,
            generator=torch.Generator().manual_seed(SEED))), size)
    return split(list(range(len(lengths))), size)


def choose_size(lengths: list[int]) -> int:
    """The size of mini-batches with which DDP is fastest by calculation.
    Larger ones pay the fixed cost less often, but have more padding."""
    def time_epoch(size: int) -> float:
        costs = [time_tokens(len(batch) * max(lengths[i] for i in batch))
                 for batch in list_batches(lengths, size)]
        return time_steps(equal_counts, costs, RANKS * SHARE // size,
                          PLAN["speeds"][0])

    return min((size for size in range(1, SHARE + 1) if SHARE % size == 0),
               key=time_epoch)


def train(rank: int) -> None:
    work = Work(rank)
    texts = [row[row != PADDING] for row, in work.make_data(PLAN["window"])]
    # In this order the steps have the same texts as under batch_rebalance.
    shuffled = [texts[i] for i in torch.randperm(
        len(texts), generator=torch.Generator().manual_seed(SEED))]
    if PLAN["sampling"] == "sequential":
        texts = shuffled
    size = choose_size(list(map(len, texts))) if RANKS > 1 else PLAN["batch"]
    work.machine.figures = calculate([time_tokens(len(x)) for x in shuffled])
    arguments = TrainingArguments(
        "trained", per_device_train_batch_size=size,
        gradient_accumulation_steps=SHARE // size, num_train_epochs=1,
        train_sampling_strategy=PLAN["sampling"], save_strategy="no",
        report_to=[], disable_tqdm=True, use_cpu=True,
        ddp_find_unused_parameters=False, ddp_broadcast_buffers=False)
    assert arguments.world_size == RANKS
    trainer = Trainer(work.model, arguments, pad,
                      [{"input_ids": text} for text in texts],
                      callbacks=[Timer(work, SHARE)],
                      optimizers=(work.opt, None))
    work.wait_for_start()
    trainer.train()
    if trainer.is_world_process_zero():
        work.end(mini_batch=size)


def train_under_ddp(rank: int) -> None:
    os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank),
                      LOCAL_WORLD_SIZE=str(RANKS))
    train(rank)


if __name__ == "__main__":
    if RANKS > 1:  # Forked ranks do not repeat the imports.
        torch.multiprocessing.start_processes(train_under_ddp, nprocs=RANKS,
                                              start_method="fork")
    else:
        train(int(os.environ.get("EBSP_RANK", 0)))
