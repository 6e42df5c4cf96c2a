# SPDX-License-Identifier: Apache-2.0
"""A loop in a notebook that `jupyter execute` runs."""
import os
import subprocess
import sys

import nbformat

CELL = f"""
import sys
sys.path.append({os.path.dirname(os.path.abspath(__file__))!r})
import torch, tiny, ebsp.torch as ebsp
torch.manual_seed(0)
model = torch.nn.Linear(4, 1)
loader = torch.utils.data.DataLoader(torch.randn(32, 4), 8, shuffle=True)
tiny.fit(ebsp.join, model, loader, lambda x: model(x).square().mean(), 2)
"""

name = f"loop-{os.getpid()}.ipynb"
nbformat.write(nbformat.v4.new_notebook(
    cells=[nbformat.v4.new_code_cell(CELL)]), name)
subprocess.run([sys.executable, "-c", "from nbclient.cli import main; main()",
                "--inplace", name], check=True)
for output in nbformat.read(name, 4).cells[0].outputs:
    print(output.get("text", ""))
