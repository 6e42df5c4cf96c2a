#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Where the time goes: `ebsp inspect --time` for each network of step.py, as a
page of Markdown.

  bench/layers.py [options]          in a build folder, after `make`

  --quick            lenet and mlp only
  --ebsp PROGRAM     default ./ebsp
  --page FILE        write the page there, too
  --json FILE        the same figures, layer by layer, as JSON
"""
import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from script import BATCH, JOBS, NETS

Json = dict[str, Any]
PASSES = ("forward", "backward")
HEAD = """# Where the time goes

Each layer of a training step against the limit of the processor, one thread.
`man ebsp-inspect` defines the limit.
Layers of the same type and size are added up.

Made by `../bench/layers.py --page ../bench/layers.md` in a build folder, with
{build}.
"""
TABLE = """
## {name}
Mini-batch of {batch}: {ms:.1f} ms, {share} of the limit.
Peaks: multiplier {flops:.0f} GFLOP/s, memory {rate:.0f} GB/s over {mb:.0f} MB.

| layer | output | forward, ms | of limit | backward, ms | of limit | of step |
|---|---|--:|---|--:|---|--:|
"""


def measure(ebsp: str, net: str) -> Json:
    """With convolutions that are chosen now, not remembered."""
    with tempfile.TemporaryDirectory(prefix="ebsp-cache-") as cache:
        done = subprocess.run(
            [ebsp, "inspect", "--time", "--json", "--threads", "1", "--set",
             f"batch={BATCH[net]}", os.path.join(JOBS, net + ".json")],
            env={**os.environ, "XDG_CACHE_HOME": cache},
            stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(f"layers.py: {net}: exit status {done.returncode}")
    return dict(json.loads(done.stdout))


def percent(part: float, whole: float) -> str:
    return f"{100 * part / whole:.0f} %"


def row(alike: list[Json], step_seconds: float) -> str:
    more = f" and {len(alike) - 1} more" if len(alike) > 1 else ""
    cells = [alike[0]["name"] + more, "x".join(map(str, alike[0]["output"]))]
    total = 0.0
    for name in PASSES:
        passes = [layer[name] for layer in alike if layer[name]]
        seconds = sum(p["seconds"] for p in passes)
        limit = sum(p["limit_seconds"] for p in passes)
        bounds = ", ".join(sorted({p["bound"] for p in passes}))
        cells += ([f"{seconds * 1e3:.2f}",
                   f"{percent(limit, seconds)} {bounds}"]
                  if passes else ["-", ""])
        total += seconds
    return f"| {' | '.join(cells)} | {percent(total, step_seconds)} |\n"


def table(net: Json) -> str:
    time = net["time"]
    groups: dict[tuple[Any, ...], list[Json]] = {}
    for layer, times in zip(net["layers"], time["layers"]):
        if any(times[name] for name in PASSES):
            key = (layer["type"], layer["flop"], *layer["output"])
            groups.setdefault(key, []).append(layer | times)
    return TABLE.format(
        name=net["name"], batch=time["batch"], ms=time["seconds"] * 1e3,
        share=percent(time["limit_seconds"], time["seconds"]),
        flops=time["peak_flop_per_second"] / 1e9,
        rate=time["peak_bytes_per_second"] / 1e9,
        mb=time["memory_bytes"] / 1e6,
    ) + "".join(row(alike, time["seconds"]) for alike in groups.values())


def main() -> None:
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--ebsp", default="./ebsp")
    p.add_argument("--page", type=Path)
    p.add_argument("--json", type=Path)
    o = p.parse_args()
    nets = [measure(o.ebsp, net)
            for net in (["lenet", "mlp"] if o.quick else NETS)]
    page = HEAD.format(build=nets[0]["time"]["build"])
    page += "".join(map(table, nets))
    print(page, end="")
    if o.page:
        o.page.write_text(page)
    if o.json:
        rows = [{"net": net["name"], **net["time"]} for net in nets]
        o.json.write_text(
            json.dumps({"benchmark": "layers", "rows": rows}) + "\n")


if __name__ == "__main__":
    main()
