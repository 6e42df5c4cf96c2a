# SPDX-License-Identifier: Apache-2.0
"""usage: own_files.py FOLDER

An unchanged loop that looks at its checkpoints in every usual way, and fails
if it sees others than it does alone. It resumes from the newest one, refuses
to replace any, keeps only its best model, and goes back to that at its end.
With CLOCK the time names their folder, and two samples from before the loop.
"""
import glob
import os
import sys
import time
from pathlib import Path

import torch

out = Path(sys.argv[1])
kept = Path(f"{out}-kept")
n_epochs = int(os.getenv("EPOCHS", 8))
# It learns which process it is in a way that ebsp does not see.
me = [os.getenv("EBSP_" + x, "0") for x in ("RANK", "RESTARTS", "RESUMED")]


def succeeds(function, path):
    try:
        function(path)
    except FileNotFoundError:
        return False
    return True


def check(epoch, names):
    for listed in (os.listdir(kept), os.scandir(kept), kept.iterdir(),
                   glob.glob(f"{kept}/*"), kept.glob("*"),
                   sum(next(os.walk(kept))[1:], [])):
        assert (seen := set(map(os.path.basename, listed))) == names, (
            epoch, seen ^ names)
    for name in {"best-0", "best-1", f"epoch-{epoch}", f"epoch-{epoch + 1}"}:
        path = kept / name if "best" in name else kept / name / "state.pt"
        assert {os.path.exists(path), os.path.lexists(path), path.is_file(),
                os.access(path, os.R_OK), succeeds(os.stat, path),
                succeeds(Path.read_bytes, path)} == {name in names}, name


torch.manual_seed(0)
os.makedirs(out, exist_ok=True)
if os.getenv("CLOCK"):
    os.makedirs(kept / "samples", exist_ok=True)
    for i in range(2):
        (kept / f"samples/{time.time_ns()}_{i}.jpg").write_bytes(b"sample")
    kept /= f"run-{time.time_ns()}"
os.makedirs(kept, exist_ok=True)
model = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.Tanh(),
                            torch.nn.Linear(16, 1))
opt = torch.optim.SGD(model.parameters(), 0.1)
first, names = 0, set()
if found := sorted(glob.glob(f"{kept}/epoch-*/state.pt")):
    model.load_state_dict(torch.load(found[-1]))
    first = len(found)
check(0, names)
data = torch.randn(n_epochs, 3, 16, 8)
for epoch in range(first, n_epochs):
    if epoch == n_epochs - 1:
        weights, writer = torch.load(kept / "best-1")
        assert writer == ["0", "0", "0"] or os.getenv("DEALT"), writer
        model.load_state_dict(weights)
    for x in data[epoch]:
        opt.zero_grad()
        (model(x) - x[:, :1]).square().mean().backward()
        opt.step()
    if me[0] == "1":  # the lead has then saved what this worker has not
        time.sleep(0.02)
    check(epoch, names)
    os.mkdir(kept / "new")
    torch.save(model.state_dict(), kept / "new/state.pt")
    os.rename(kept / "new", kept / f"epoch-{epoch}")
    names.add(f"epoch-{epoch}")
    if epoch < 2:
        torch.save((model.state_dict(), me), kept / f"best-{epoch}")
        names.add(f"best-{epoch}")
    if epoch == 1:
        os.remove(kept / "best-0")
        names.remove("best-0")
    check(epoch, names)
(out / "weights").write_text(f"{model[0].weight.norm().item()}\n")
