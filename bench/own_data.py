#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tables and photos: processor time and peak memory of reading them, in two
sizes, and `ebsp predict` against `ebsp eval --all` on the same inputs.

  bench/own_data.py [options]       in a build folder, after `make check TESTS=`

The tables have 100 MB and 1 GB, as a spreadsheet in a German locale saves them.
The 6,000 and 60,000 photos are links to 60 JPEGs of about 100 kB, so no disk is
measured.  Needs 3 GB in TMPDIR.

  --quick            a twentieth of these sizes, one round
  --json FILE        the same figures, and every single one, as JSON
"""
import argparse
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

EBSP = Path("ebsp").absolute()
DRAW = Path("tests/tools/photos").absolute()
COLUMNS = 20
DRAWN = 60


def ebsp(cache, *arguments):
    """Seconds of processor time, and MB of memory at the peak."""
    p = subprocess.Popen([EBSP, *arguments], stdout=subprocess.DEVNULL,
                         env={**os.environ, "XDG_CACHE_HOME": cache})
    _, status, used = os.wait4(p.pid, 0)
    if status:
        sys.exit(f"own_data.py: ebsp {arguments[0]} failed")
    return round(used.ru_utime + used.ru_stime, 3), used.ru_maxrss * 1024 // 10**6


def megabytes(path):
    files = [path, *path.rglob("*")]
    return sum(f.stat().st_size for f in files if f.is_file()) // 10**6


def make_table(top, n_megabytes):
    rng = random.Random(1)
    rows = ""
    while len(rows) < 10**6:
        x = [rng.gauss(0, 100) for _ in range(COLUMNS)]
        rows += "".join(f"{v:.4f};" for v in x).replace(".", ",")
        rows += "ja\r\n" if x[0] > x[1] else "nein\r\n"
    path = top / f"table-{n_megabytes}.csv"
    with open(path, "w") as f:
        f.write("".join(f"x{i};" for i in range(COLUMNS)) + "Antwort\r\n")
        f.writelines([rows] * n_megabytes)
    return path


def make_photos(top, n):
    drawn, path = top / "drawn", top / f"photos-{n}"
    if not drawn.exists():
        subprocess.run([DRAW, drawn, str(DRAWN), "900", "675"], check=True)
    for photo in drawn.glob("*/*"):
        folder = path / photo.parent.name
        folder.mkdir(parents=True, exist_ok=True)
        for i in range(n // DRAWN):
            os.link(photo, folder / f"{i} {photo.name}")
    return path


def training(job, data):
    label = ["--set=data.label=Antwort"] if job == "table" else []
    return "train", job, "--data", data, *label


def reading(job, data):
    with tempfile.TemporaryDirectory() as cache:
        command = *training(job, data), "--dry-run"
        seconds, peak = ebsp(cache, *command)
        return {"data": data.name, "mb": megabytes(data), "seconds": seconds,
                "peak_mb": peak, "cache_mb": megabytes(Path(cache)),
                "seconds_again": ebsp(cache, *command)[0]}


def predicting(job, data, rounds):
    evals, predicts = [], []
    with tempfile.TemporaryDirectory() as cache:
        run = cache + "/run"
        ebsp(cache, *training(job, data), "-r", run, "-q", "--epochs=1",
             "--set=data.limit_train=256")
        for _ in range(rounds):
            evals.append(ebsp(cache, "eval", run, "--all")[0])
            predicts.append(ebsp(cache, "predict", run, data, "--threads=1")[0])
    ratio = statistics.median(evals) / statistics.median(predicts)
    return {"data": data.name, "eval_seconds": evals,
            "predict_seconds": predicts, "speed_ratio": round(ratio, 2)}


def main():
    p = argparse.ArgumentParser(
        description=__doc__, usage=argparse.SUPPRESS,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--quick", action="store_true")
    p.add_argument("--json")
    o = p.parse_args()
    divisor, rounds = (20, 1) if o.quick else (1, 3)
    figures = {"benchmark": "own_data", "reading": [], "predicting": []}

    def add(part, row):
        figures[part].append(row)
        print(", ".join(f"{k} {v}" for k, v in row.items()), flush=True)

    for job, make, size in ("table", make_table, 100), ("photos", make_photos, 6000):
        size //= divisor
        with tempfile.TemporaryDirectory() as top:
            for n in size, 10 * size:
                add("reading", reading(job, make(Path(top), n)))
            add("predicting", predicting(job, make(Path(top), size // 5), rounds))
    if o.json:
        Path(o.json).write_text(json.dumps(figures, indent=2) + "\n")


if __name__ == "__main__":
    main()
