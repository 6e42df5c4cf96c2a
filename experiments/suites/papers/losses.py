# SPDX-License-Identifier: Apache-2.0
"""A teacher, and robust weights for rare groups."""
import json
from collections.abc import Iterator
from pathlib import Path

from mnist import Experiment, Json, Variant
from runs import Runs, Table


def perceptron(hidden: int, outputs: int) -> list[Json]:
    return [{"type": "dense", "units": hidden}, {"type": "relu"},
            {"type": "dense", "units": outputs},
            {"type": "softmax_cross_entropy"}]


def distillation(runs: Runs) -> Iterator[list[str]]:
    alone = Experiment("", [], workers=1, alpha=0)
    teacher = (runs.folder / "teacher").resolve()
    if not teacher.exists():
        runs.ebsp_with_data("train", runs.job_file(alone, Variant("bsp", 2)),
                            "--quiet", "--run-dir", teacher)
    reached = json.loads((teacher / "summary.json").read_text())
    yield ["the teacher", f"{100 * reached['test_accuracy']:.1f}"]
    student: Json = {"layers": perceptron(32, 10),
                     "data": {"type": "idx", "limit_train": 1000}}
    taught: Json = {**student, "distill": {"teacher": str(teacher)}}
    for name, job in [("the student alone", student),
                      ("the student with `distill`", taught)]:
        cells = runs.bench(alone, Variant("bsp", 50, job=job))
        yield [name, runs.accuracy(cells)]


def write_traits(path: Path, seed: int) -> None:
    """Samples with a weak true feature, and a clear but misleading trait."""
    import numpy as np

    rng = np.random.default_rng(seed)
    arrays = {}
    for prefix, n, agreeing in [("", 10240, 0.95), ("test_", 10000, 0.5)]:
        y = rng.integers(2, size=n)
        trait = np.where(rng.random(n) < agreeing, y, 1 - y)
        noise = rng.normal(size=(n, 2)) * [1, 0.1]
        arrays[prefix + "x"] = 2 * np.stack([y, trait], axis=1) - 1 + noise
        arrays[prefix + "y"] = y
        arrays[prefix + "groups"] = 2 * y + trait
    np.savez(path, **arrays)


WEIGHTS: list[tuple[str, Json]] = [
    ("none", {}),
    ("`kl`", {"robust": {"type": "kl"}}),
    ("`adversary`, temperature 0.03",
     {"robust": {"type": "adversary", "temperature": 0.03}}),
    ("`group`, rate 0.1", {"robust": {"type": "group", "rate": 0.1}}),
]


def train_on_traits(runs: Runs, keys: Json, seed: int) -> Json:
    job = runs.folder / "job.json"
    job.write_text(json.dumps({
        "layers": perceptron(16, 2),
        "data": {"type": "npy", "path": f"traits-{seed}.npz", "x": "x",
                 "y": "y", "test_x": "test_x", "test_y": "test_y",
                 "groups": "groups", "test_groups": "test_groups",
                 "standardize": False},
        "optimizer": {"lr": 0.1}, "batch": 64, "workers": 4, "eval_every": 0,
        "epochs": 1 if runs.quick else 20, "seed": seed, **keys}))
    result: Json = json.loads(runs.ebsp(
        "simulate", "--train", job, "--speeds=1", "--quiet", "--json"))[0]
    return result


def rare_groups(runs: Runs) -> Iterator[list[str]]:
    for seed in runs.seeds:
        write_traits(runs.folder / f"traits-{seed}.npz", seed)
    for name, keys in WEIGHTS:
        results = [train_on_traits(runs, keys, seed) for seed in runs.seeds]
        yield [name, *(runs.interval((100 * r[key] for r in results), 1)
                       for key in ("test_worst", "test_accuracy"))]


TABLES = [
    Table("distill", "A teacher", ["network", "accuracy, %"], distillation),
    Table("robust", "Rare groups",
          ["`robust`", "worst group, %", "accuracy, %"], rare_groups),
]
