# SPDX-License-Identifier: Apache-2.0
"""lacking.py SCRIPT: prints what `./quickstart run` has to install for the
script, as far as this Python lacks it: PyTorch, NumPy and the trainers."""
import ast
import sys
from importlib.util import find_spec
from pathlib import Path

# The packages for each import. The Trainer of transformers needs accelerate.
TRAINERS = {
    "accelerate": ["accelerate"],
    "lightning": ["lightning"],
    "pytorch_lightning": ["pytorch_lightning"],
    "transformers": ["transformers", "accelerate"],
}


def imports_of(script: Path) -> set[str]:
    names: set[str] = set()
    for node in ast.walk(ast.parse(script.read_bytes(), str(script))):
        if isinstance(node, ast.Import):
            names.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            names.add(node.module or "")
    return {name.partition(".")[0] for name in names}


def main(script: Path) -> None:
    sys.path[0] = str(script.resolve().parent)  # as when the script runs
    needed = {"numpy", "torch"}
    for name in imports_of(script):
        needed.update(TRAINERS.get(name, []))
    for name in sorted(needed):
        # A mere folder of that name is found, too, but has no origin.
        spec = find_spec(name)
        if not spec or not spec.origin:
            print(name)


try:
    main(Path(sys.argv[1]))
except (OSError, SyntaxError, ValueError) as error:
    sys.exit(f"quickstart: cannot read {sys.argv[1]} as Python: {error}")
