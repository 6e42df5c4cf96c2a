# SPDX-License-Identifier: Apache-2.0
"""Draws the figures beside the raw tables."""
import os
import re
import shutil
import subprocess

from .plan import BEYOND, CONVENTIONS, ELASTIC, LADDER, Bench, Options
from .results import cells


def figure(o: Options, name: str, bench: Bench, scenario: str,
           convention: str) -> str:
    """Test accuracy against virtual time, mean over the seeds; gnuplot."""
    if not shutil.which("gnuplot"):
        return ""
    file = f"figures/{name}-{scenario}-{convention}.svg"
    shown = [p for p in bench["policies"] if p in
             LADDER[:4] + [ELASTIC[0]] + BEYOND[:1]]
    data, plots = [], []
    for i, policy in enumerate(shown):
        points: dict[int, list[tuple[float, float]]] = {}
        for c in cells(bench, scenario, convention, policy).values():
            for k, e in enumerate(c.get("curve") or []):
                points.setdefault(k, []).append((e["seconds"], e["accuracy"]))
        data.append(f"$d{i} << EOD\n" + "\n".join(
            f"{sum(s for s, _ in v) / len(v):.6g} "
            f"{sum(a for _, a in v) / len(v):.6g}"
            for v in points.values()) + "\nEOD\n")
        plots.append(
            f'$d{i} with lines linewidth 2 title "{policy}" noenhanced')
    script = ('set terminal svg size 760,420 background rgb "white"\n'
              'set xlabel "seconds of virtual time"\n'
              'set ylabel "test accuracy"\nset key bottom right\nset grid\n'
              + "".join(data) + "plot " + ", ".join(plots) + "\n")
    os.makedirs(os.path.join(o.raw, "figures"), exist_ok=True)
    svg = subprocess.run(["gnuplot"], input=script, text=True, check=True,
                         stdout=subprocess.PIPE).stdout
    with open(os.path.join(o.raw, file), "w") as f:
        f.write(re.sub(r" +$", "", svg, flags=re.M))
    return f"![{scenario}, {CONVENTIONS[convention]} convention]({file})\n"
