# SPDX-License-Identifier: Apache-2.0
"""What the scripts of bench/race.py share: models, data and machines.

They run in a folder in which race.py has written plan.json.  Each rank writes
ready-RANK, waits for the file "go", and writes the time into began-RANK.  It
appends a line to steps-RANK for each step: the time, its samples and its
process id.  The rank that evaluates writes the file "ended".
"""
from __future__ import annotations

import json
import os
import random
import time
from functools import cache, partial
from pathlib import Path
from typing import Any, Callable, TextIO

import torch
from torch import Tensor, nn
from torch.nn.functional import cross_entropy
from torch.nn.utils.rnn import pad_sequence
from torch.utils.data import Subset, TensorDataset

from gpt import GPT, SIZES, Size
from nets import NETS
from race_schedules import compare

EPOCHS = 1000    # race_links.py ends a script long before its end
DIFFERENT = 256  # samples; the others repeat them
FORWARD = 1 / 3  # of the time of a pass
PRETRAINED, TOKENS = "distilbert/distilgpt2", 32
MEDIAN_TOKENS = 256  # of an emulated text
PADDING = -100
PROSE = Path("/usr/share/common-licenses/GPL-3")
PLAN = json.loads(Path("plan.json").read_text())


def time_tokens(tokens: int) -> float:
    """The seconds of a pass at speed 1. Padding counts as tokens."""
    return float(PLAN["pass_seconds"] + tokens * PLAN["token_seconds"])


def draw_lognormal(median: float) -> list[float]:
    """A number for each sample of an epoch, the same in every run."""
    generator = random.Random(PLAN["window"])
    return [median * generator.lognormvariate(0, PLAN["sigma"])
            for _ in range(PLAN["steps"] * PLAN["window"])]


def calculate(costs: list[float]) -> dict[str, Any]:
    """The figures that follow from the seconds of all passes of the loop.
    These are only estimates where processors really compute."""
    return {"calculated": compare(costs, PLAN["window"], PLAN["speeds"][0]),
            "alone_seconds": None if PLAN["processors"] else sum(costs)}


@cache
def _open_log(rank: int) -> TextIO:
    """ebsp splits no call of a model that refers to an open file."""
    return open(f"steps-{rank}", "a", buffering=1)


class Machine:
    """The machine of one rank, as the plan describes it."""

    def __init__(self, rank: int) -> None:
        self.rank = rank
        self.untimed = 0.0  # seconds that its clock leaves out
        self.figures: dict[str, Any] = {}  # for the file "ended"
        _open_log(rank)
        if PLAN["processors"]:
            os.sched_setaffinity(0, [PLAN["processors"][rank]])

    def speed(self) -> float:
        """The phases begin to alternate when race.py creates "start"."""
        try:
            seconds = time.time() - os.stat("start").st_mtime
            phase = 1 + int(seconds / PLAN["phase_seconds"])
        except FileNotFoundError:
            phase = 0
        return float(PLAN["speeds"][phase % len(PLAN["speeds"])][self.rank])

    def time_pass(self, samples: int) -> float:
        """The seconds of an emulated device for a pass."""
        seconds = PLAN["pass_seconds"] + samples * PLAN["sample_seconds"]
        return float(seconds / self.speed())

    def compute(self, samples: int) -> None:
        """Takes as long as that device would."""
        part = 1 if torch.is_grad_enabled() else FORWARD
        time.sleep(part * self.time_pass(samples))

    def clock(self) -> float:
        return time.monotonic() - self.untimed

    def count(self, samples: int) -> None:
        _open_log(self.rank).write(f"{self.clock()} {samples} {os.getpid()}\n")


class WithLoss(nn.Module):
    """Returns the loss of a network for a mini-batch, as GPT does."""

    def __init__(self, net: nn.Module, loss: Callable[..., Any]) -> None:
        super().__init__()
        self.net, self.loss = net, loss

    def forward(self, *batch: Tensor) -> Any:
        return self.loss(*batch)


Task = tuple[nn.Module, list[Tensor]]  # a model, and the columns of its data


def classifier(make: Callable[[], Any], shape: list[int], _: Machine) -> Task:
    net, loss = make(), nn.CrossEntropyLoss()
    return (WithLoss(net, lambda x, y: loss(net(x), y)),
            [torch.randn([DIFFERENT, *shape]), torch.randint(10, [DIFFERENT])])


def emulated(machine: Machine) -> Task:
    model, columns = classifier(partial(nn.Linear, 100, 10), [100], machine)
    model.get_submodule("net").register_forward_pre_hook(
        lambda _, batch: machine.compute(len(batch[0])))
    return model, columns


def unforeseeable(machine: Machine) -> Task:
    """A sample is the time of its pass, so its size tells nothing."""
    net = nn.Linear(1, 1)
    net.register_forward_pre_hook(
        lambda _, batch: time.sleep(batch[0].item() / machine.speed()))
    costs = draw_lognormal(PLAN["pass_seconds"])
    machine.figures = calculate(costs)
    return (WithLoss(net, lambda x: net(x).square().mean()),
            [torch.tensor(costs).unsqueeze(1)])


class Bigrams(nn.Module):
    """A language model for the Trainer, on an emulated device."""

    VOCABULARY = 8

    def __init__(self, machine: Machine) -> None:
        super().__init__()
        self.scores = nn.Embedding(self.VOCABULARY, self.VOCABULARY)
        self.speed = machine.speed()

    def forward(self, input_ids: Tensor, labels: Tensor,
                **options: Any) -> dict[str, Tensor]:
        time.sleep(time_tokens(input_ids.numel()) / self.speed)
        total = cross_entropy(
            self.scores(input_ids[:, :-1]).flatten(0, 1),
            labels[:, 1:].flatten(), reduction="sum")
        return {"loss": total / options["num_items_in_batch"]}


def emulated_texts(machine: Machine) -> Task:
    texts = [torch.randint(Bigrams.VOCABULARY, [round(length)])
             for length in draw_lognormal(MEDIAN_TOKENS)]
    return Bigrams(machine), [pad_sequence(texts, True, PADDING)]


def language_model(size: Size, _: Machine) -> Task:
    return GPT(size), [torch.randint(size.vocabulary,
                                     [DIFFERENT, size.context + 1])]


def small_tensors(_: Machine) -> Task:
    net = nn.ParameterList(torch.zeros(16) for _ in range(300))
    tensors = tuple(net)
    return (WithLoss(net, lambda x: torch.cat(tensors).sum() * x.mean()),
            [torch.randn(DIFFERENT)])


def load_with_lora() -> Any:
    from peft import LoraConfig, get_peft_model
    from transformers import AutoModelForCausalLM
    return get_peft_model(
        AutoModelForCausalLM.from_pretrained(PRETRAINED),
        LoraConfig(task_type="CAUSAL_LM", fan_in_fan_out=True))


def lora_on_prose(_: Machine) -> Task:
    """Each paragraph is a text."""
    from transformers import AutoTokenizer
    tokenizer = AutoTokenizer.from_pretrained(PRETRAINED)
    texts = [torch.tensor(tokenizer.encode(" ".join(paragraph.split())))
             for paragraph in PROSE.read_text().split("\n\n")]
    return load_with_lora(), [pad_sequence(texts, True, PADDING)]


def lora(_: Machine) -> Task:
    """It learns the bytes of this file, as if they were tokens."""
    net = load_with_lora()
    text = torch.tensor(list(Path(__file__).read_bytes()))
    return (WithLoss(net, lambda x: net(x, labels=x).loss).train(),
            [text.unfold(0, TOKENS, 1)[:DIFFERENT]])


WORK: dict[str, Callable[[Machine], Task]] = {
    "tiny": emulated,
    "small-tensors": small_tensors,
    "lora": lora,
    "lora-prose": lora_on_prose,
    "texts": emulated_texts,
    "unforeseeable": unforeseeable,
    "cnn": partial(classifier, NETS["cnn"].make, NETS["cnn"].shape),
    "resnet18": partial(classifier, NETS["resnet18"].make,
                        NETS["resnet18"].shape),
    "gpt": partial(language_model, SIZES["small"]),
    # The layers of GPT-2, with 126 M parameters.
    "large": partial(language_model, Size(12, 12, 768, 32, 2, 53248)),
}


def describe(model: nn.Module) -> None:
    Path("about.json").write_text(json.dumps({
        "torch": torch.__version__,
        "parameters": sum(p.numel() for p in model.parameters())}))


class Work:
    """A model that computes its own loss, its optimizer and its data."""

    def __init__(self, rank: int) -> None:
        torch.manual_seed(0)
        self.machine = Machine(rank)
        self.model, self._columns = WORK[PLAN["net"]](self.machine)
        trained = [p for p in self.model.parameters() if p.requires_grad]
        self.opt = torch.optim.SGD(trained, lr=0.001, momentum=0.9)
        describe(self.model)

    def make_data(self, samples: int) -> Any:
        """The data set of an epoch whose steps have so many samples."""
        data = TensorDataset(*self._columns)
        return Subset(data,
                      [i % len(data) for i in range(PLAN["steps"] * samples)])

    def evaluate(self, n_batches: int = PLAN.get("evaluated", 0)) -> None:
        self.model.eval()
        with torch.no_grad():
            for _ in range(n_batches):
                self.model(*(x[:PLAN["batch"]] for x in self._columns))
        self.model.train()

    def wait_for_start(self) -> None:
        Path(f"ready-{self.machine.rank}").touch()
        while not os.path.exists("go"):
            time.sleep(0.02)

    def begin(self) -> None:
        Path(f"began-{self.machine.rank}").write_text(str(time.monotonic()))

    def end(self, **figures: float) -> None:
        Path("ended").write_text(json.dumps({
            "time": time.monotonic(), **self.machine.figures, **figures}))
