# SPDX-License-Identifier: Apache-2.0
"""usage: results.py counter|retry|clock|fixed [WORD...]

An unchanged program that writes files as training tools do. It fetches its
data once, and chooses its folder long before its loop. The words are:

    accelerate  the loop uses that library
    dies        worker 0 is killed after step 8, before it saves
    holds       after step 9 it makes "../held", and waits for "../go"
"""
import itertools
import os
import shutil
import sys
import time
from pathlib import Path

import torch
from safetensors.torch import load_file, save_file

naming, *words = sys.argv[1:]
# It learns its rank in a way that ebsp does not see.
me = os.getenv("EBSP_" + "RANK", "0")


def make_folder():
    if naming == "fixed":
        shutil.rmtree("out", ignore_errors=True)
    for i in itertools.count():
        number = {"clock": time.time_ns(), "fixed": 0}.get(naming, i)
        folder = Path(f"out/v{number}")
        if naming == "retry" or not folder.exists():
            try:
                os.makedirs(folder)
                return folder
            except FileExistsError:
                assert naming == "retry"


def save(step):
    is_new = not (out / "results.csv").exists()
    with open(out / "results.csv", "a") as table:
        table.write("step\n" * is_new + f"{step}\n")
    torch.save({"step": step}, out / "tmp.pt")
    if (out / "last.pt").exists():
        os.unlink(out / "last.pt")
    os.rename(out / "tmp.pt", out / "last.pt")
    os.link(out / "last.pt", out / f"step-{step}.pt")
    assert torch.load(out / "last.pt")["step"] == step
    os.mkdir(folder := out / f"checkpoint-{step}")
    save_file(net.state_dict(), folder / "model")
    assert load_file(folder / "model")["bias"] == net.bias
    (folder / "writer").write_text(me)
    if step == 8:
        shutil.rmtree(out / "checkpoint-2")
        assert not list(out.glob("checkpoint-2"))


out = make_folder()
(out / "args.txt").write_text(me)
log = open(out / "log.txt", "w", 1)
print("start", file=log)
torch.manual_seed(0)
if not os.path.exists("data/set1"):
    os.makedirs("data/set1")
    torch.save(torch.linspace(-1, 1, 64).view(16, 4), "data/set1/rows")
    os.system("echo fetched >>data/fetches")
net = torch.nn.Linear(4, 1)
opt = torch.optim.SGD(net.parameters(), 0.05)
loader = torch.utils.data.DataLoader(torch.load("data/set1/rows"), 8, True)
if "accelerate" in words:
    from accelerate import Accelerator
    net, opt, loader = Accelerator().prepare(net, opt, loader)
step = 0
for epoch in range(7):
    for x in loader:
        opt.zero_grad()
        (net(x) - 1).square().mean().backward()
        opt.step()
        step += 1
        print(step, file=log)
        if step == 8 and "dies" in words and (
                me == os.getenv("EBSP_RESTARTS") == "0"):
            os.kill(os.getpid(), 9)
        if step % 2 == 0:
            save(step)
        if step == 9 and "holds" in words:
            os.system("echo held >../held; "
                      "until [ -e ../go ]; do sleep 0.05; done")
(out / "done").write_text(me)
