# SPDX-License-Identifier: Apache-2.0
"""Puts the code of some idioms together into a script.

There are two kinds of slots. A line `$name` collects the code of all idioms,
and a block that stays empty is left out. `${name}` takes the code of the last
idiom that has any, and `DEFAULTS` comes first. Code may contain further slots.
"""
from __future__ import annotations

import re
from textwrap import indent
from typing import Iterable

from idioms.idiom import Idiom

SCRIPT = """\
$imports

EPOCHS, BATCH, FEATURES, CLASSES = ${epochs}, 8, 4, 3

${seeds}
os.makedirs("out", exist_ok=True)
$setup

def read_rows():
    rng, rows = np.random.default_rng(${seed}), []
    for i in range(76):
        x = rng.standard_normal((rng.integers(3, 10), FEATURES), "float32")
        label = int(x[:, :CLASSES].sum(0).argmax())
        if i >= 66:  # the model soon overfits
            label = i % CLASSES
        rows.append({"id": i, "x": torch.from_numpy(x), "label": label})
    $after_reading
    return rows[:60], rows[60:]

def pad(rows):
    lengths = torch.tensor([len(row["x"]) for row in rows])
    return {"ids": torch.tensor([row["id"] for row in rows]),
            "x": pad_sequence([row["x"] for row in rows], batch_first=True),
            "mask": torch.arange(lengths.max()) < lengths[:, None],
            "labels": torch.tensor([row["label"] for row in rows])}

def collate(rows):
    ${collate}

def make_loader(data):
    $sampler
    return DataLoader(data, ${batching}, collate_fn=collate${loader_options})

$definitions

class Net(${bases}):
    def __init__(self, width=8):
        super().__init__()
        self.embed = nn.Linear(FEATURES, width)
        $layers
        self.head = nn.Linear(width, CLASSES)

    def forward(self, x, mask):
        h = torch.tanh(self.embed(x))
        $encode
        ${pool}
        return self.head(h)

def criterion(logits, y):
    ${criterion}

def compute_loss(model, batch):
    ${unpack}
    $inputs
    logits = model(x, mask).float()
    loss = criterion(logits, y)
    $terms
    return ${returned}

def number(x):
    return ${read}

def evaluate(model):
    model.eval()
    with torch.no_grad():
        losses = [F.cross_entropy(model(b["x"], b["mask"]), b["labels"])
                  for b in DataLoader(valid_rows, BATCH, collate_fn=pad)]
    model.train()
    return number(torch.stack(losses).mean())

def make_optimizer(model, lr):
    ${make_optimizer}

${fit_function}

train_rows, valid_rows = read_rows()
${main}
${save}
"""

DEFAULTS = Idiom(
    seeds="""
        random.seed(${seed})
        np.random.seed(${seed})
        torch.manual_seed(${seed})""",
    row="self.rows[i]", loader_options="", new_loader="make_loader(train_set)",
    unpack="""
        ids, y = batch["ids"], batch["labels"]
        x, mask = batch["x"], batch["mask"]""",
    bases="nn.Module",
    pool="h = (h * mask[..., None]).sum(1) / mask.sum(1, keepdim=True)",
    criterion="return F.cross_entropy(logits, y)",
    batches="""
        for batch in loader:
            ${forward}
            $after_forward
            ${backward}
            ${update}""",
    accumulation="""
        for i, batch in enumerate(loader):
            ${forward}
            $after_forward
            loss = loss / ${accumulate}
            ${backward}
            if (i + 1) % ${accumulate} == 0 or i + 1 == len(loader):
                ${update}""",
    update="""
        $before_step
        ${step}
        optimizer.zero_grad()
        $after_step""",
    forward="loss = compute_loss(model, batch)", backward="loss.backward()",
    clip="nn.utils.clip_grad_norm_(model.parameters(), 0.3)",
    step="optimizer.step()", epoch="epoch", optimizer="optimizer",
    accumulate="1", mixed="no", ebsp_module="torch", hf_scheduler="None",
    lightning_precision="32-true", lightning_loader="loader",
    lightning_optimizers="return optimizer",
    epochs="3", returned="loss",
    training="""
        train_set = ${train_set}
        $before_fit

        ${fit}
        $after_fit""",
    fit_function="""
        def fit(model, rows, lr=0.1):
            ${training}""",
    main="""
        model = Net()
        fit(model, train_rows)""",
    save='torch.save(model.state_dict(), "out/model.pt")',
    # The significant bits of a gradient. Sums in float32 lose a few of 24.
    bits="21", workers="2", policy="{restless}")

# A script with noise gets a parameter whose gradient shows which samples went
# into a step, whichever worker has computed them. A pass that is thrown away
# leaves no mark. The checksum tells a step that two leads have printed.
WITNESS = Idiom(
    layers="self.marks = nn.Parameter(torch.zeros(229))",
    terms="loss = loss + (model.marks - model.marks.detach())[ids].mean()",
    definitions="""
        @register_optimizer_step_post_hook
        def print_samples(optimizer, args, kwargs):
            grads = [p.grad for group in optimizer.param_groups
                     for p in group["params"] if p.grad is not None]
            checksum = sum(grad.double().norm().item() for grad in grads)
            for marks in (grad for grad in grads if len(grad) == 229):
                ids = marks.nonzero()[:, 0].tolist()
                print(f"step {checksum} trained {ids}")""")

_MODULES = {
    "copy": "copy", "os": "os", "random": "random", "time": "time",
    "L": "lightning as L", "np": "numpy as np", "torch": "torch",
    "F": "torch.nn.functional as F"}
_NAMES = {
    "accelerate": "Accelerator DataLoaderConfiguration",
    "dataclasses": "dataclass",
    "huggingface_hub": "PyTorchModelHubMixin",
    "lightning.pytorch.callbacks": "EarlyStopping ModelCheckpoint",
    "lightning.pytorch.tuner": "Tuner",
    "peft": "LoraConfig get_peft_model",
    "safetensors.torch": "save_file",
    "torch": "nn optim",
    "torch.nn.utils.parametrizations": "spectral_norm",
    "torch.nn.utils.rnn": "pack_padded_sequence pad_packed_sequence "
                          "pad_sequence",
    "torch.optim.optimizer": "register_optimizer_step_post_hook",
    "torch.utils.checkpoint": "checkpoint",
    "torch.utils.data": "ConcatDataset DataLoader Dataset DistributedSampler "
                        "IterableDataset WeightedRandomSampler random_split",
    "transformers": "LlamaConfig LlamaModel Trainer TrainerCallback "
                    "TrainingArguments"}


def list_imports(code: str) -> list[str]:
    """Returns the statements that import the libraries which the code uses."""
    used = set(re.findall(r"(?<![.\w])\w+", code))
    lines = [f"import {_MODULES[name]}" for name in _MODULES if name in used]
    for module, names in _NAMES.items():
        if wanted := [name for name in names.split() if name in used]:
            lines.append(f"from {module} import {', '.join(wanted)}")
    return lines


def _tidy(code: str) -> str:
    """Drops empty blocks, and puts two empty lines before each definition."""
    code = re.sub(r"(?m)^( +)(def|if) .*:\n(?!\1 )", "", code)
    code = re.sub(r"\n{3,}", "\n\n", code)
    return re.sub(r"\n+((@.*\n)?(def |class |train_rows))", r"\n\n\n\1", code)


class Template:
    def __init__(self, idioms: Iterable[Idiom]) -> None:
        self._idioms = [DEFAULTS, *idioms]

    def fill(self, text: str) -> str:
        return "\n".join(filled for line in text.splitlines()
                         for filled in self._fill_line(line))

    def write_script(self) -> str:
        code = _tidy(self.fill(SCRIPT))
        return "\n".join([*list_imports(code), code, ""])

    def _find(self, slot: str) -> list[str]:
        return [x.slots[slot] for x in self._idioms if slot in x.slots]

    def _fill_line(self, line: str) -> list[str]:
        code = line.lstrip()
        margin = line[:len(line) - len(code)]
        if "$" not in code:
            return [line]
        if re.fullmatch(r"\$\w+", code):
            code = "\n".join(self._find(code[1:]))
        else:
            code = re.sub(r"\$\{(\w+)}", lambda m: self._find(m[1])[-1], code)
        return indent(self.fill(code), margin).splitlines()
