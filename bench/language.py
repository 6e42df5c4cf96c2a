#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Times a training step of two GPTs, with AdamW, in ebsp and in PyTorch.

The two take turns, and each figure is the median of their rounds.  Run it in
the build folder after `make bench/step`.
"""
import argparse
import json
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile

TOP = pathlib.Path(__file__).resolve().parent.parent
# Blocks, heads, width, context, mini-batch and tokens, as in pytorch/gpt.py.
SIZES = {"small": (4, 4, 128, 64, 12, 65), "medium": (6, 6, 384, 256, 4, 8192)}


def make_job(size: str) -> str:
    """The job gpt-small in this size, without clipping like the opponent."""
    blocks, heads, width, context, _, tokens = SIZES[size]
    job = json.loads((TOP / "models/gpt-small.json").read_text())
    embedding, group = job["layers"][:2]
    for layer in group["layers"]:
        if "units" in layer:
            layer["units"] = layer["units"] // embedding["units"] * width
        if "heads" in layer:
            layer["heads"] = heads
    embedding.update(tokens=tokens, units=width)
    group["repeat"], job["input"] = blocks, [context]
    del job["optimizer"]["clip_norm"]
    return json.dumps(job)


def time_step(command: list[str]) -> float:
    """The milliseconds of a step, as either program prints them."""
    said = subprocess.run(command, check=True, text=True,
                          stdout=subprocess.PIPE).stdout
    found = re.search(r"([\d.]+) ms/step|ms/step=([\d.]+)", said)
    if not found:
        sys.exit(f"{command[0]} has printed no time: {said}")
    return float(found[1] or found[2])


def compare(size: str, threads: str, args: argparse.Namespace) -> None:
    with tempfile.NamedTemporaryFile("w", suffix=".json") as job:
        job.write(make_job(size))
        job.flush()
        ours = ["bench/step", job.name, "--batch", str(SIZES[size][4]),
                "--threads", threads, "--seconds", "1"]
        theirs = [args.python, str(TOP / "bench/pytorch/gpt.py"), size,
                  "--threads", threads, "--secs", "1"]
        theirs += ["--compile"] * args.compile
        rounds = [(time_step(ours), time_step(theirs))
                  for _ in range(args.rounds)]
    ebsp = statistics.median(times[0] for times in rounds)
    torch = statistics.median(times[1] for times in rounds)
    print(f"{size}, threads {threads}: ebsp {ebsp:.1f} ms, PyTorch "
          f"{torch:.1f} ms, {torch / ebsp:.2f} times as fast", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/language.py",
                                     description=__doc__)
    parser.add_argument("--python", default=sys.executable,
                        help="the Python that has PyTorch 2")
    parser.add_argument("--sizes", nargs="+", choices=SIZES,
                        default=[*SIZES])
    parser.add_argument("--threads", nargs="+", default=["1", "2"])
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--compile", action="store_true",
                        help="let PyTorch compile its network")
    parser.add_argument("--quick", action="store_true",
                        help="one round of the small GPT with one thread")
    if parser.parse_args().quick:
        parser.set_defaults(sizes=["small"], threads=["1"], rounds=1)
    args = parser.parse_args()
    for size in args.sizes:
        for threads in args.threads:
            compare(size, threads, args)


if __name__ == "__main__":
    main()
