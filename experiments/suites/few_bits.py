# SPDX-License-Identifier: Apache-2.0
"""The experiments of docs/few-sync.md with a language model and few bits."""
import json
from collections.abc import Iterator
from functools import partial

from mnist import Json
from runs import TOP, Runs, Table

HEAD = ["policy", "codec, both ways", "MB", "seconds", "test loss"]
PLAIN, LOCAL = ("bsp", "none"), ("local:steps=5", "int4")


def divide_units(layers: list[Json], divisor: int) -> None:
    for layer in layers:
        for key in layer.keys() & {"units", "repeat"}:
            layer[key] //= divisor
        divide_units(layer.get("layers", []), divisor)


def make_job(runs: Runs, divisor: int) -> Json:
    """Returns gpt-small with so many times fewer layers and units.

    It takes 1500 steps of 4 times 8 windows of 32 characters.
    """
    job: Json = json.loads((TOP / "models" / "gpt-small.json").read_text())
    divide_units(job["layers"], divisor)
    del job["global_batch"]
    job.update(batch=8, workers=4, input=[32], epochs=1, eval_every=0,
               lr_scaling="none")
    job["optimizer"]["lr"] = 0.003
    job["schedule"]["warmup"] = 0.05
    job["data"]["windows"] = 320 if runs.quick else 48000
    if runs.text:
        job["data"]["path"] = str(runs.text.resolve())
    return job


def rows(divisor: int, variants: list[tuple[str, str]],
         runs: Runs) -> Iterator[list[str]]:
    """A step takes 10 ms, and the coordinator has 1 Gbit/s."""
    job = runs.folder / "job.json"
    job.write_text(json.dumps(make_job(runs, divisor)))
    for policy, codec in variants:
        result = json.loads(runs.ebsp(
            "simulate", "--train", job, "--quiet", "--json", "--speeds=10",
            "--bandwidth=1", f"--policy={policy}", f"--set=compress={codec}",
            f"--set=compress_back={codec}"))[0]
        megabytes = (result["bytes_pushed"] + result["bytes_pulled"]) / 1e6
        yield [f"`{policy}`", codec, f"{megabytes:.0f}",
               f"{result['seconds']:.1f}", f"{result['test_loss']:.3f}"]


TABLES = [
    Table("small", "Fewer bits", HEAD, partial(rows, 2, [
        PLAIN, ("bsp", "int4"), LOCAL, ("local:steps=5,overlap=2", "int4")])),
    Table("large", "Fewer bits", HEAD, partial(rows, 1, [PLAIN, LOCAL]),
          n_before=1),
]
