#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Times language models in ebsp and in PyTorch: a training step of two GPTs
with AdamW, and a token that a pretrained GPT-2 generates.

The programs take turns.  Run it in the build folder after `make bench/step`.
"""
from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

from script import PYTHON, Opponent, execute, positive

TOP = Path(__file__).resolve().parent.parent
# Blocks, heads, width, context, mini-batch and tokens, as in pytorch/gpt.py.
SIZES = {"small": (4, 4, 128, 64, 12, 65), "medium": (6, 6, 384, 256, 4, 8192)}
MODES = ["eager", "compiled"]
SECONDS = "1"  # of a measurement of steps, at least
PROMPT, TOKENS = "Once upon a time", 40

Round = dict[str, float]  # milliseconds by contender


def start(python: str, program: str, *args: str) -> Opponent:
    return Opponent([python, str(TOP / "bench/pytorch" / program), *args],
                    dict(os.environ))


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


def time_steps(size: str, threads: int, opponent: Opponent,
               modes: list[str]) -> Round:
    with tempfile.NamedTemporaryFile("w", suffix=".json") as job:
        print(make_job(size), file=job, flush=True)
        said, _ = execute(["bench/step", job.name, "--batch",
                           str(SIZES[size][4]), "--threads", str(threads),
                           "--seconds", SECONDS], dict(os.environ))
    return {"ebsp": float(re.findall(r"([\d.]+) ms/step", said)[0]),
            **{mode: float(opponent.ask(mode)) for mode in modes}}


def generate(model: str, threads: int) -> tuple[float, str]:
    """Returns the milliseconds of a token after the first, and the text."""
    command = ["./ebsp", "generate", model, PROMPT, "--temperature", "0",
               "--tokens", str(TOKENS), "--threads", str(threads)]
    text, times = b"", []
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout
        while piece := os.read(process.stdout.fileno(), 4096):
            text += piece
            if len(text) > len(PROMPT):
                times.append(time.perf_counter())
    if process.returncode != 0:
        sys.exit("language.py: ebsp generate has failed")
    return (times[-1] - times[0]) * 1e3 / (TOKENS - 1), text.decode()[:-1]


def time_tokens(model: str, threads: int, opponent: Opponent) -> Round:
    ms, text = generate(model, threads)
    theirs = json.loads(opponent.ask(str(threads)))
    if text != theirs["text"]:
        sys.exit(f"language.py: ebsp wrote {text!r}, "
                 f"transformers {theirs['text']!r}")
    return {"ebsp": ms, "eager": theirs["ms"]}


def summarize(work: str, threads: int, rounds: list[Round]) -> dict[str, Any]:
    """The ratios are those against the mode with the lower median."""
    ms = {name: median(r[name] for r in rounds) for name in rounds[0]}
    faster = min(ms.keys() & MODES, key=lambda mode: ms[mode])
    ratio = ms[faster] / ms["ebsp"]
    times = ", ".join(f"{name} {value:.1f} ms" for name, value in ms.items())
    print(f"{work}, threads {threads}: {times}: {ratio:.2f} times as fast",
          flush=True)
    return {"work": work, "threads": threads, "ms": ms, "ratio": ratio,
            "ratios": [r[faster] / r["ebsp"] for r in rounds],
            "rounds": rounds}


def measure(args: argparse.Namespace) -> dict[str, Any]:
    # All start at once, so that they compile side by side.  Each ends when
    # this program does, which closes its input.
    trainers = {(size, threads): start(
        args.python, "gpt.py", size, "--threads", str(threads), "--secs",
        SECONDS, "--turns", *args.modes)
        for size in args.sizes for threads in args.threads}
    writer = args.model and start(
        args.python, "gpt_generate.py", args.model.removeprefix("hf:"), PROMPT,
        str(TOKENS))
    names = [trainer.read() for trainer in trainers.values()]
    torch = writer.read() if writer else names[0]
    print(torch, flush=True)

    rounds = range(args.rounds)
    rows = [summarize(f"step of {size}", threads,
                      [time_steps(size, threads, trainer, args.modes)
                       for _ in rounds])
            for (size, threads), trainer in trainers.items()]
    rows += [summarize(f"token of {Path(args.model).name}", threads,
                       [time_tokens(args.model, threads, writer)
                        for _ in rounds])
             for threads in args.threads if writer]
    return {"benchmark": "language", "torch": torch, "rows": rows}


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/language.py",
                                     description=__doc__)
    parser.add_argument("--python", default=PYTHON,
                        help="the Python that has PyTorch and transformers; "
                        "default %(default)s")
    parser.add_argument("--sizes", nargs="+", choices=SIZES,
                        default=[*SIZES])
    parser.add_argument("--threads", nargs="+", type=positive(int),
                        default=[1, 2])
    parser.add_argument("--rounds", type=positive(int), default=3)
    parser.add_argument("--modes", nargs="+", choices=MODES, default=MODES,
                        help="of PyTorch's training step; default both")
    parser.add_argument("--model", default="hf:distilbert/distilgpt2",
                        help="the GPT-2 that generates, from the hub or in a "
                        'folder, or "" for none; default %(default)s')
    parser.add_argument("--json", type=Path, metavar="FILE",
                        help="the figures, and every single one, as JSON")
    parser.add_argument("--quick", action="store_true",
                        help="one round of the small GPT's step, with one "
                        "thread and against eager PyTorch")
    if parser.parse_args().quick:
        parser.set_defaults(sizes=["small"], threads=[1], rounds=1,
                            modes=["eager"], model="")
    args = parser.parse_args()
    result = measure(args)
    if args.json:
        args.json.write_text(json.dumps(result, indent=2) + "\n")


if __name__ == "__main__":
    main()
