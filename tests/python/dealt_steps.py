# SPDX-License-Identifier: Apache-2.0
"""Unchanged programs, whose whole steps a run deals.

    dealt_steps.py FOLDER CASE

Most cases train a model whose weight i counts the steps on sample i. Its
gradient does not depend on the weights, so even stale steps give the model of
the script alone. FOLDER gets that model, and its least count after each epoch.
"""
import itertools
import os
import sys
from collections import Counter
from pathlib import Path

import torch
from torch import nn
from torch.utils.data import DataLoader, Dataset, IterableDataset

N, EPOCHS = 24, int(os.getenv("EPOCHS", "3"))
folder, counts = Path(sys.argv[1]), Counter()


class Samples(Dataset):
    def __len__(self):
        return N

    def __getitem__(self, i):
        counts["loaded"] += 1
        return torch.eye(N)[i]


class Tally(nn.Module):
    """`clock` adds up the learning rates of its group."""

    def __init__(self):
        super().__init__()
        self.seen = nn.Parameter(torch.zeros(N))
        self.clock = nn.Parameter(torch.zeros(1))

    def forward(self, x):
        counts["computed"] += len(x)
        torch.rand(3)  # as dropout does
        return -(x @ self.seen).sum() - self.clock.sum()


def load(**options):
    return DataLoader(Samples(), shuffle=True, **options)


def make():
    model = Tally()
    return model, torch.optim.SGD(
        [{"params": [model.seen]}, {"params": [model.clock]}], 1)


def end_epoch(model):
    with open(folder / "epochs", "a") as file:
        print(int(model.seen.detach().min().round()), file=file)


def train(make_loader, n=1, scaler=None):
    model, opt = make()
    schedule = torch.optim.lr_scheduler.LambdaLR(
        opt, [lambda step: 1, lambda step: step])
    loader = make_loader()
    for _ in range(EPOCHS):
        for i, x in enumerate(loader, 1):
            (scaler.scale(model(x)) if scaler else model(x)).backward()
            if i % n == 0:
                scaler.step(opt) if scaler else opt.step()
                scaler and scaler.update()
                opt.zero_grad()
                schedule.step()
        end_epoch(model)
    return model


def plain():
    return train(load)


def accumulating():
    return train(lambda: load(batch_size=2), n=3)


def odd():
    return train(lambda: load(batch_size=8))


def processes():
    return train(lambda: load(num_workers=1))


def scaled():
    return train(load, scaler=torch.amp.GradScaler("cpu"))


def stream():
    class Stream(IterableDataset):
        def __iter__(self):
            return iter(torch.eye(N))

    return train(lambda: DataLoader(Stream()))


def stored():
    class Cycle:
        batches = itertools.cycle(load())

        def __iter__(self):
            return itertools.islice(self.batches, N)

    return train(Cycle)


def ahead():
    """It frees each mini-batch at once, as a move to a GPU does."""
    class Prefetcher:
        def __iter__(self):
            batches = iter(load_once)
            last = next(batches).clone()
            for batch in batches:
                batch = batch.clone()
                yield last
                last = batch
            yield last

    load_once = load()
    return train(Prefetcher)


def endless():
    """Its loader never ends, like that of ultralytics."""
    class Repeat:
        def __init__(self, sampler):
            self.sampler = sampler

        def __iter__(self):
            while True:
                yield from self.sampler

    class Epochs:
        batches = iter(DataLoader(Samples(), batch_sampler=Repeat(
            load(generator=torch.Generator()).batch_sampler)))

        def __iter__(self):
            return itertools.islice(self.batches, N)

    return train(Epochs)


def two_optimizers():
    """One of them steps with every third mini-batch only."""
    model, loader = Tally(), load()
    often, rarely = (torch.optim.SGD([x], 1) for x in model.parameters())
    for _ in range(EPOCHS):
        for i, x in enumerate(loader):
            model.zero_grad()
            model(x).backward()
            often.step()
            if i % 3 == 0:
                rarely.step()
        end_epoch(model)
    return model


def master_weights():
    """Its optimizer steps a copy, from which it sets the parameters."""
    class Master(torch.optim.Optimizer):
        @torch.no_grad()
        def step(self):
            for x in self.param_groups[0]["params"]:
                copy = self.state[x].setdefault("copy", x.double())
                x.copy_(copy.sub_(x.grad))
                first = self.state[x].setdefault("first", x.clone())
                assert first.sum() <= 2, "it has moved after the first round"

    model, loader = Tally(), load()
    opt = Master(model.parameters(), {"lr": 1})
    for _ in range(EPOCHS):
        for x in loader:
            opt.zero_grad()
            model(x).backward()
            opt.step()
        end_epoch(model)
    return model


def between_steps():
    """It changes a parameter itself after each step."""
    model, opt = make()
    for _ in range(EPOCHS):
        for x in load():
            model.clock.data += 10
            model(x).backward()
            opt.step()
            opt.zero_grad()
        end_epoch(model)
    return model


def annealing():
    return stopping(anneals=True)


def stopping(anneals=False):
    """It stops or anneals after an epoch that seems to have gained nothing,
    and in the worker STOPS after each one."""
    model, opt = make()
    best = 0
    for _ in range(EPOCHS):
        for x in load():
            model.train()(x).backward()
            opt.step()
            opt.zero_grad()
        with torch.no_grad():
            score = -model.eval()(torch.ones(1, N))
        if score <= best or os.getenv("STOPS") == os.getenv("EBSP_RANK"):
            if not anneals:
                break
            opt.param_groups[1]["lr"] /= 1000
        best = score
    return model


def resuming():
    """It goes on from its own checkpoint, which it saves after each step."""
    model, path = Tally(), folder / "checkpoint"
    opt = torch.optim.SGD(model.parameters(), 1, momentum=1e-30)
    if path.exists():
        opt.load_state_dict(torch.load(path))
    for x in load():
        model(x).backward()
        opt.step()
        opt.zero_grad()
        torch.save(opt.state_dict(), path)
    return model


def tokenizer():
    """Rust writes its files, into a folder that only the lead really makes."""
    from tokenizers import Tokenizer, models
    model, opt = make()
    for i, x in enumerate(load()):
        model(x).backward()
        opt.step()
        (own := folder / f"{os.environ['EBSP_RANK']}-{i}").mkdir()
        Tokenizer(models.BPE()).save(str(own / "tokenizer.json"))
        models.BPE().save(str(own))
    return model


def two_models():
    plain()
    return plain()


def unfreezing():
    model, opt = make()
    for epoch in range(EPOCHS):
        model.clock.requires_grad_(epoch > 0)
        for x in load():
            model(x).backward()
            opt.step()
            opt.zero_grad()
        end_epoch(model)
    return model


def no_loader():
    """It draws its samples itself, and ends at a count."""
    model, opt = make()
    for _ in range(EPOCHS * N):
        model(torch.eye(N)[torch.randint(N, (1,))]).backward()
        opt.step()
        opt.zero_grad()
    return model


def accelerate():
    from accelerate import Accelerator
    accelerator = Accelerator(gradient_accumulation_steps=2)
    model, opt, loader = accelerator.prepare(*make(), load())
    for _ in range(EPOCHS):
        for x in loader:
            with accelerator.accumulate(model):
                accelerator.backward(2 * model(x))
                opt.step()
                opt.zero_grad()
        if accelerator.is_main_process:
            end_epoch(model)
    return model


def hugging_face():
    from tokenizers import Tokenizer, models
    from transformers import (PreTrainedTokenizerFast, Trainer,
                              TrainerCallback, TrainingArguments)

    class Model(Tally):
        def forward(self, x):
            return {"loss": 2 * super().forward(x)}

    class Watch(TrainerCallback):
        def on_epoch_end(self, *args, **options):
            end_epoch(model)

    model = Model()
    Trainer(model, TrainingArguments(
        folder / "trainer", per_device_train_batch_size=1, optim="sgd",
        gradient_accumulation_steps=2, num_train_epochs=EPOCHS,
        learning_rate=1, lr_scheduler_type="constant", max_grad_norm=0,
        save_strategy="epoch", report_to=[], disable_tqdm=True,
        use_cpu=True, save_total_limit=2),
        lambda rows: {"x": torch.stack(rows)}, Samples(), callbacks=[Watch()],
        processing_class=PreTrainedTokenizerFast(tokenizer_object=Tokenizer(
            models.BPE()))).train()
    return model


def lightning():
    import lightning

    class Model(Tally, lightning.LightningModule):
        def training_step(self, x):
            self.log("step's", 1.0)
            return self(x)

        def on_train_epoch_end(self):
            self.log("epoch's", 1.0)
            end_epoch(self)

        def configure_optimizers(self):
            return torch.optim.SGD(self.parameters(), 1)

    model = Model()
    logger = lightning.pytorch.loggers.CSVLogger(folder, "trainer", "",
                                                 flush_logs_every_n_steps=1)
    lightning.Trainer(max_epochs=EPOCHS, logger=logger, log_every_n_steps=5,
                      enable_progress_bar=False).fit(model, load())
    return model


# ---- a model whose gradient depends on its weights ----

class Decaying(torch.optim.AdamW):
    """It decays even a parameter that has no gradient."""

    def step(self):
        for x in self.param_groups[0]["params"]:
            x.data *= 0.9
        super().step()


def make_fitted():
    torch.manual_seed(0)
    model = nn.Linear(N, 1)
    return model, Decaying(model.parameters(), 0.1)


def fit(model, opt, x):
    opt.zero_grad()
    (model(x) - x.argmax() / N).square().sum().backward()
    opt.step()


def fitted():
    model, opt = make_fitted()
    for x in DataLoader(Samples()):
        fit(model, opt, x)
    return model


def fitted_in_rounds():
    """What two workers make of `fitted` under bsp."""
    flat, weight = nn.utils.parameters_to_vector, float(os.environ["WEIGHT"])
    workers = make_fitted(), make_fitted()
    common = flat(workers[0][0].parameters()).detach()
    for pair in torch.eye(N).view(-1, 2, 1, N):
        start = common
        for (model, opt), x in zip(workers, pair):
            nn.utils.vector_to_parameters(start.clone(), model.parameters())
            fit(model, opt, x)
            common = common + weight * (flat(model.parameters()) - start)
        common = common.detach()
    nn.utils.vector_to_parameters(common, model.parameters())
    return model


if __name__ == "__main__":
    folder.mkdir(exist_ok=True)
    trained = globals()[sys.argv[2]]()
    (folder / "model").write_text("".join(
        f"{x:.7g}\n" for parameter in trained.parameters()
        for x in parameter.flatten().tolist()))
    print("loaded", counts["loaded"], "computed", counts["computed"])
