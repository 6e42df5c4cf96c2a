# SPDX-License-Identifier: Apache-2.0
"""Trains on the stand-in, alone and then as a worker, and compares the two.
The last layer is on the last device that the worker sees.

Each worker leaves its device and its parameters in the file "model-RANK".
"""
import argparse
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

parser = argparse.ArgumentParser()
parser.add_argument("--cpu", help="the rank that has no device")
parser.add_argument("--dealt", action="store_true", help="not in lockstep")
parser.add_argument("--half", action="store_true", help="with a GradScaler")
parser.add_argument("--kill", action="store_true", help="rank 1, once")
parser.add_argument("--stop", action="store_true", help="the run, once")
options = parser.parse_args()
if options.cpu == os.environ["EBSP_RANK"]:
    os.environ["CUDA_VISIBLE_DEVICES"] = ""

import standin  # noqa: E402 (it reads the variable)
import torch  # noqa: E402
from torch import nn  # noqa: E402
from torch.utils.data import DataLoader, TensorDataset  # noqa: E402

import ebsp.torch as ebsp  # noqa: E402
from common import passed  # noqa: E402

EPOCHS, SAMPLES, BATCH = 3, 80, 16
# The first step overflows by far, and no later one comes near to that.
FIRST_SCALE, SCALE = 2.0 ** 40, 2.0 ** 8
# Other cuts round otherwise: to 11 bits in float16, and to 24 in float32.
TOLERANCE = 1e-3 if options.half else 1e-5
has_device = torch.cuda.is_available()
device = "cuda" if has_device else "cpu"
last = f"cuda:{torch.cuda.device_count() - 1}" if has_device else "cpu"


def kill_and_await_replacement():
    if (ebsp.rank(), ebsp.steps()) == (1, 3) and not Path("killed").exists():
        Path("killed").touch()
        os.kill(os.getpid(), signal.SIGKILL)
    deadline = time.monotonic() + 200
    while (ebsp.steps() == 6
           and "waits to enter" not in Path("run/log").read_text()):
        assert time.monotonic() < deadline
        time.sleep(0.02)


def stop_once():
    if (ebsp.rank(), ebsp.steps()) == (0, 6) and not Path("stopped").exists():
        Path("stopped").touch()
        subprocess.run([os.environ["EBSP"], "ctl", "run", "stop"], check=True)


def train(batch, joins):
    """Returns the parameters at the end, as one vector on the host."""
    torch.manual_seed(0)
    x = torch.randn(SAMPLES, 4)
    loader = DataLoader(TensorDataset(x, x[:, :1].sin()), batch,
                        pin_memory=has_device)
    model = nn.Sequential(nn.Linear(4, 32), nn.Tanh(), nn.Linear(32, 1))
    model.to(device)[-1].to(last)
    model[-1].register_forward_pre_hook(lambda _, x: x[0].to(last))
    opt = torch.optim.AdamW(model.parameters(), 0.01, eps=1e-2)
    scaler = torch.amp.GradScaler(init_scale=FIRST_SCALE, enabled=options.half,
                                  backoff_factor=SCALE / FIRST_SCALE)
    sums = {}  # a newcomer has none yet that would show their devices
    if joins:
        loader = ebsp.join(model, opt, loader, epochs=EPOCHS,
                           keep=[] if options.dealt else [sums])
    for _ in range(EPOCHS):
        for tensors in loader:
            if joins and options.kill:
                kill_and_await_replacement()
            if joins and options.stop:
                stop_once()
            x, y = (t.to(device, non_blocking=True) for t in tensors)
            opt.zero_grad()
            with torch.autocast("cuda", enabled=options.half):
                output = model(x).to(device)
            assert (output.dtype == torch.float16) == options.half
            scaler.scale((output.float() - y).square().mean()).backward()
            scaler.step(opt)
            scaler.update()
            for name, x in model.state_dict().items():
                sums[name] = sums.get(name, 0) + x
    assert scaler.get_scale() == (SCALE if options.half else 1)
    return torch.cat([x.detach().cpu().flatten() for x in model.parameters()])


# Where mini-batches are dealt, an update has one of each of the two workers.
alone = train(2 * BATCH if options.dealt else BATCH, joins=False)
together = train(BATCH, joins=True)
if options.stop and ebsp.over():
    sys.exit()
# The samples of a lost worker are trained later than they would be alone.
if not options.kill:
    torch.testing.assert_close(together, alone, rtol=0, atol=TOLERANCE)
assert (standin.state.kernels > 0) == has_device
assert standin.state.stale == 0  # no memory was freed while it was registered
name = torch.cuda.get_device_name() if has_device else "cpu"
Path(f"model-{ebsp.rank()}").write_text(f"{name}\n{together.tolist()}\n")
passed()
