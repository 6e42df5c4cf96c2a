# SPDX-License-Identifier: Apache-2.0
"""How the samples get into a mini-batch.

The trait "uneven" says that chance decides how often a sample is trained.
Together with noise that would leave nothing to compare.
"""
from typing import Any

from .idiom import Idiom

CHANCES = {
    "seeded": Idiom(weight=60),
    "no_seed": Idiom(has="noise", avoids="uneven", seeds=""),
    "dropout": Idiom(
        has="noise", avoids="uneven",
        layers="self.dropout = nn.Dropout(0.2)", encode="h = self.dropout(h)"),
    "augmented": Idiom(
        has="noise", avoids="uneven no_transform",
        row="augment(self.rows[i])",
        definitions="""
            def augment(row):
                x = row["x"].flip(0) if random.random() < 0.5 else row["x"]
                return dict(row, x=x + 0.1 * torch.randn_like(x))"""),
    # The id includes the label, so the judge sees how a worker numbers these.
    "set_of_labels": Idiom(
        has="noise", avoids="uneven",
        after_reading="""
            names = ["walking", "sitting", "running"]
            classes = list(set(names))
            for row in rows:
                row["label"] = classes.index(names[row["label"]])
                row["id"] += len(rows) * row["label"]"""),
}

_RECORDINGS = """
            class Recordings(Dataset):
                def __init__(self, rows):
                    self.rows = rows

                def __len__(self):
                    return len(self.rows)

                def __getitem__(self, i):
                    return ${row}"""

DATA_SETS = {
    "class": Idiom(
        weight=3, definitions=_RECORDINGS, train_set="Recordings(rows)"),
    "list": Idiom(has="no_transform", train_set="rows"),
    "random_split": Idiom(
        definitions=_RECORDINGS, train_set="Recordings(rows)",
        after_reading="""
            train, valid = random_split(rows, [60, 16])
            rows = [*train, *valid]"""),
    "concatenated": Idiom(
        definitions=_RECORDINGS,
        train_set="ConcatDataset([Recordings(rows[:20]), "
                  "Recordings(rows[20:])])"),
    "read_in_bulk": Idiom(
        train_set="Recordings(rows)",
        definitions=_RECORDINGS + """

                def __getitems__(self, indices):
                    return [self[i] for i in sorted(indices)]"""),
    "stream": Idiom(
        has="stream", train_set="Stream(rows)",
        definitions="""
            class Stream(IterableDataset):
                def __init__(self, rows):
                    self.rows = rows

                def __len__(self):
                    return len(self.rows)

                def __iter__(self):
                    for i in range(len(self.rows)):
                        yield ${row}"""),
}

SAMPLERS = {
    "in_order": Idiom(
        batching="BATCH",
        hf_arguments='train_sampling_strategy="sequential",'),
    "shuffled": Idiom(
        avoids="stream", weight=5, batching="BATCH, shuffle=True"),
    "drop_last": Idiom(
        has="uneven", avoids="stream",
        batching="BATCH, shuffle=True, drop_last=True",
        hf_arguments="dataloader_drop_last=True,"),
    "own_generator": Idiom(
        avoids="stream stock_loader",
        sampler="generator = torch.Generator().manual_seed(1)",
        batching="BATCH, shuffle=True, generator=generator"),
    "balanced": Idiom(
        has="uneven", avoids="stream stock_loader",
        sampler="""
            labels = torch.tensor([row["label"] for row in data])
            weights = 1 / labels.bincount()[labels]
            sampler = WeightedRandomSampler(weights, len(data))""",
        batching="BATCH, sampler=sampler"),
    "distributed": Idiom(
        avoids="stream stock_loader",
        sampler="sampler = DistributedSampler(data, num_replicas=1, rank=0)",
        batching="BATCH, sampler=sampler",
        loop_epoch_start="""
            if hasattr(loader.sampler, "set_epoch"):
                loader.sampler.set_epoch(epoch)"""),
    "frame_budget": Idiom(
        avoids="stream stock_loader", batching="batch_sampler=Buckets(data)",
        definitions="""
            class Buckets:
                def __init__(self, data, budget=48):
                    lengths = [len(row["x"]) for row in data]
                    self.batches = [[]]
                    for i in np.argsort(lengths, kind="stable").tolist():
                        if len(self.batches[-1]) * lengths[i] >= budget:
                            self.batches.append([])
                        self.batches[-1].append(i)
                    rest = self.batches.pop()
                    self.batches[-1] += rest

                def __len__(self):
                    return len(self.batches)

                def __iter__(self):
                    random.shuffle(self.batches)
                    yield from self.batches"""),
}

# By default accelerate takes the mini-batches of a stream apart, and fails on
# anything but tensors with one row for each sample.
_UNDISPATCHED: dict[str, Any] = dict(
    accelerate_arguments="""
        dataloader_config=DataLoaderConfiguration(dispatch_batches=False),""",
    hf_arguments='accelerator_config={"dispatch_batches": False},')

COLLATORS = {
    "fixed_length": Idiom(
        weight=2,
        collate="""
            return pad([dict(row, x=row["x"][:3]) for row in rows])"""),
    "longest": Idiom(weight=3, collate="return pad(rows)"),
    "shortest": Idiom(
        collate="""
            length = min(len(row["x"]) for row in rows)
            return pad([dict(row, x=row["x"][:length]) for row in rows])"""),
    "sorted_tuple": Idiom(
        **_UNDISPATCHED,
        avoids="hf",
        collate="""
            rows.sort(key=lambda row: len(row["x"]), reverse=True)
            batch, lengths = pad(rows), [len(row["x"]) for row in rows]
            return batch["ids"], batch["x"], lengths, batch["labels"]""",
        unpack="""
            ids, x, lengths, y = batch
            mask = torch.arange(x.size(1)) < torch.tensor(lengths)[:, None]
            """),
    "time_major": Idiom(
        **_UNDISPATCHED,
        collate="""
            batch = pad(rows)
            return dict(batch, x=batch["x"].transpose(0, 1).contiguous())""",
        inputs="x = x.transpose(0, 1)"),
    "object": Idiom(
        **_UNDISPATCHED,
        avoids="hf",
        definitions="""
            @dataclass
            class Batch:
                ids: torch.Tensor
                x: torch.Tensor
                mask: torch.Tensor
                labels: torch.Tensor""",
        collate="return Batch(**pad(rows))",
        unpack="ids, x, mask, y = "
               "batch.ids, batch.x, batch.mask, batch.labels"),
    "flattened": Idiom(
        **_UNDISPATCHED,
        collate="""
            batch = pad(rows)
            return dict(batch, x=batch["x"][batch["mask"]])""",
        inputs="""
            frames, x = x, x.new_zeros(*mask.shape, FEATURES)
            x[mask] = frames"""),
    "two_views": Idiom(
        collate="""
            mirrored = [dict(row, x=row["x"].flip(0)) for row in rows]
            return pad(rows + mirrored)"""),
    "standardized": Idiom(
        collate="""
            batch = pad(rows)
            batch["x"] = (batch["x"] - batch["x"].mean()) / batch["x"].std()
            return batch"""),
    "mixup": Idiom(
        **_UNDISPATCHED,
        excuse="random",
        collate="""
            batch = pad(rows)
            lam = np.random.beta(0.8, 0.8) if random.random() < 0.7 else 1.0
            other = torch.randperm(len(rows))
            batch["x"] = lam * batch["x"] + (1 - lam) * batch["x"][other]
            return dict(batch, others=batch["labels"][other], lam=lam)""",
        terms="""
            lam, others = batch["lam"], batch["others"]
            loss = lam * loss + (1 - lam) * criterion(logits, others)"""),
    "trimmed_in_step": Idiom(
        collate="return pad(rows)",
        inputs="""
            length = int(mask.sum(1).max())
            x, mask = x[:, :length], mask[:, :length]"""),
}

LOADINGS = {
    "in_process": Idiom(weight=8),
    "processes": Idiom(
        avoids="stream", loader_options=", num_workers=2",
        hf_arguments="dataloader_num_workers=2,"),
    "persistent": Idiom(
        loader_options=", num_workers=1, persistent_workers=True",
        hf_arguments="""
            dataloader_num_workers=1,
            dataloader_persistent_workers=True,"""),
}
