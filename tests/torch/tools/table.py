#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the rows of rows.py alone and under ebsp, and compares them.

The exit status is 1 if a row differs by more than 0.001 and the run has not
said why. Without names all rows are run.
"""
import argparse
import json
import math
import os
import re
import shlex
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path

import environment
from rows import ROWS

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
RESULTS, MANUAL = HERE / "results.json", ROOT / "man" / "ebsp-tools.7.pod"
TOLERANCE = 1e-3
NOISE = 1e-4  # a smaller figure, such as the loss of GRPO, stands for 0
MARKS = r"(?s)(=for comment {} writes from here\n\n).*?(=for comment to)"
# The first says that the machine is slow, and the others come with any --ddp.
OF_ANY_TOOL = re.compile("not joined yet|with --ddp ebsp can take no checkp|"
                         "--ddp gives the ranks unequal shares")
VERDICT = re.compile(r" *(result: .*,.*)")  # if it has a reason or exception
# PyTorch's libraries list at the end what tiny.py has kept from being freed.
LEAKS = re.compile("nanobind| - leaked | skipped remainder")
FOLDERS = re.compile(r"(?<![\w.])/\S+/")  # of an absolute path


def execute(commands, folder, variables):
    """Runs the commands until one fails. Returns the status, the results by
    their names, and the output."""
    folder.mkdir(exist_ok=True)
    lines = []
    for command in commands:
        done = subprocess.run(
            ["timeout", "900", *command], cwd=folder, env=variables, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT)
        lines += done.stdout.splitlines()
        if done.returncode:
            break
    found = (x.split()[1:] for x in lines if x.startswith("result "))
    return (done.returncode,
            {name: list(map(float, numbers)) for name, *numbers in found},
            [x for x in lines
             if not (x.startswith("result ") or LEAKS.search(x))])


def measure_difference(expected, got):
    """As a share of what is expected. What is missing differs without end."""
    if got is None or len(got) != len(expected):
        return math.inf
    if list(map(repr, got)) == list(map(repr, expected)):  # also with NaN
        return 0
    share = math.dist(expected, got) / max(math.hypot(*expected), NOISE)
    return math.inf if math.isnan(share) else share


def find_messages(lines: list[str]) -> list[str]:
    """What ebsp has said in the output of a run."""
    # The run quotes the error of a worker that has failed before the lead.
    lines = [x.replace("  | ebsp.Error", "ebsp.Error") for x in lines]
    said = [re.sub(r"^ebsp[ \w.]*: (warning: )?(worker \d+[^:]*: )?", "", x)
            for x in lines if re.match(r"ebsp[ \w.]*: ", x)
            and not OF_ANY_TOOL.search(x)]
    said += [x[1] for x in map(VERDICT.match, lines) if x]
    return list(dict.fromkeys(FOLDERS.sub("", x) for x in said))


def compare(row, alone, status, found, lines):
    """The entry of results.json, without the version."""
    differences = {name: measure_difference(numbers, found.get(name))
                   for name, numbers in alone.items()}
    model = differences.pop("movement", math.inf)
    said = find_messages(lines)
    unequal = sorted(x for x in differences if differences[x] > TOLERANCE)
    named = set(re.findall(r"\w+_\w+", " ".join(said)))  # of logged figures
    is_equal = status == 0 and model <= TOLERANCE and set(unequal) <= named
    return {"status": status,
            "model": float(f"{model:.1g}") if model < math.inf else None,
            "logged": len(differences), "unequal": unequal, "said": said,
            "holds": is_equal or bool(row.says) and any(
                re.search(row.says, x) for x in said)}


def measure(row, ebsp, folder):
    python, variables = environment.prepare(row)
    name, *arguments = shlex.split(row.script)
    script = [str(HERE / name), *arguments]
    command = environment.find_command(row.command or row.launcher, python)
    before, after = [], []
    if row.command:
        before, after = ([[python, *script, x]] for x in ("before", "after"))
    else:
        command += script
    reference = (environment.find_command(row.reference, python)
                 if row.reference else command)
    options = shlex.split(row.options)
    torchrun = [python, "-m", "torch.distributed.run", "--nproc-per-node=2",
                "--master-addr=127.0.0.1",
                f"--master-port={environment.find_port()}", "--no-python"]
    for step in before:
        subprocess.run(step, cwd=folder, env=variables, check=True)
    status, alone, lines = execute(
        [[*torchrun * ("--ddp" in options), *reference], *after],
        folder / "alone", variables)
    if status or not any(alone.get("movement", ())):
        print(*lines[-20:], f"{row.name}: does not train alone", sep="\n")
        return None
    status, found, lines = execute(
        [[ebsp, "run", "-n", "2", "-p", "balance:leave_out=0", "--max-batch",
          "1:2", "--max-restarts", "0", *options, "--", *command], *after],
        folder / "ebsp",
        {**variables, "EBSP_LIBRARY": str(Path(ebsp).parent / "libebsp.so.1")})
    result = compare(row, alone, status, found, lines)
    if not result["holds"]:
        print(*lines[-20:], sep="\n")
    return {"version": environment.find_version(row.package, python,
                                                variables), **result}


def summarize(said):
    """The manual has only the kinds of messages; results.json has their words.
    """
    warns = any(not VERDICT.match(x) for x in said)
    return ["warns"] * warns + re.findall(
        r"(?m)^result: (?:not checked|different)", "\n".join(said))


def format_row(row, result):
    tool = f"{row.package} {'.'.join(result['version'].split('.')[:2])}"
    title = row.title + ", --ddp" * ("--ddp" in row.options)
    model = ("stops" if result["status"] or result["model"] is None
             else f"{result['model']:g}")
    logs = ("-" if result["status"] or not result["logged"]
            else "differ" if result["unequal"] else "agree")
    notes = summarize(result["said"]) if model != "stops" else []
    if logs == "differ":
        notes.append(f"unequal: {', '.join(result['unequal'])}")
    return "\n".join([
        f" {tool:25} {title:24} {row.lines:5}  {model:6} {logs}",
        *textwrap.wrap("; ".join(notes), 72, initial_indent=" " * 5,
                       subsequent_indent=" " * 5)]) + "\n"


def replace_table(page: str, writer: str, table: str) -> str:
    return re.sub(MARKS.format(writer),
                  lambda found: f"{found[1]}{table}\n{found[2]}", page)


def enter_table(page, results):
    """The text of the manual with the table of these results."""
    table = f" {'tool':25} {'training':24} lines  model  logs\n" + "".join(
        format_row(row, results[row.name]) for row in ROWS
        if row.name in results)
    return replace_table(page, "table.py", table)


def write(new):
    results = {**json.loads(RESULTS.read_text()), **new}
    results = {x.name: results[x.name] for x in ROWS if x.name in results}
    RESULTS.write_text(json.dumps(results, indent=1) + "\n")
    MANUAL.write_text(enter_table(MANUAL.read_text(), results))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="ROW")
    parser.add_argument("--ebsp", help="the program in a build folder; "
                        "without it no row is run", type=os.path.abspath)
    parser.add_argument("--write", action="store_true",
                        help="update results.json and the manual")
    options, rows = parser.parse_args(), {row.name: row for row in ROWS}
    if unknown := set(options.names) - set(rows):
        parser.error(f"no row {min(unknown)}; there are {', '.join(rows)}")
    if not (options.ebsp or options.write and not options.names):
        parser.error("running a row needs --ebsp")
    if options.write:
        write({})
    failed = []
    for name in (options.names or rows) if options.ebsp else ():
        with tempfile.TemporaryDirectory() as folder:
            result = measure(rows[name], options.ebsp, Path(folder))
        if result:
            print(format_row(rows[name], result), end="", flush=True)
            if options.write:
                write({name: result})
        if not (result and result["holds"]):
            failed.append(name)
    sys.exit(f"these rows fail: {' '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
