#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Loaders that keep their own place, and streams that depend on earlier epochs.
# How a worker finds its place in a stream is in tests/pytest/test_streams.py.
# shellcheck disable=SC2154 # setup sets $python and $programs; bg sets $pids
load ebsp
load python

# keeps_place 'WAY...' OPTION...
keeps_place() {
    local ways
    read -ra ways <<<"$1"
    need_newest_python
    "$python" "$programs/stateful.py" "${ways[@]}"
    passes 2 "stateful.py $1" -p balance "${@:2}"
}

# bats test_tags=extra
@test "the state_dict of a joined loader is that of the script alone, and can be loaded" {
    keeps_place 'stream shuffled processes windows'
}

# bats test_tags=extra
@test "a subclass that looks at a stream's mini-batches gets them collated" {
    keeps_place 'centering forwarding'
}

# bats test_tags=extra
@test "the state_dict is that of the script alone under accelerate and Lightning" {
    keeps_place 'accelerate lightning'
    rm -r alone joined
    keeps_place 'accelerate lightning' --mini-batches whole
}

@test "a newcomer whose stream differs after the epochs that it has missed is kept out" {
    cat >ranks.py <<'END'
import os, time, numpy, ebsp
class Stream:
    def __iter__(self):
        return iter(numpy.full((int(os.environ["LENGTH"]), 4), 1 + int(os.environ["EBSP_RANK"])))
w = numpy.zeros(1)
batches = ebsp.join({"w": w}, Stream())
while not (os.path.exists("end") or ebsp.over()):
    for x in batches:
        time.sleep(0.02)
        w += x.mean()
        ebsp.step()
assert w[0] == ebsp.steps()
END
    for length in 1 100; do # it comes at the start of an epoch, or into one
        rm -rf run end
        hold $((length + 1))
        LENGTH=$length bg log ebsp run -r run -n 1 -p balance -- "$python" ranks.py
        held 0
        expect 0 ctl run add-worker local
        release
        while_running grep -q "worker 1 .* its stream is not the lead worker's" log
        touch end
        finish "${pids[-1]}"
        [ "$status" -eq 0 ]
        json_true run/summary.json '.verdict.result != "different"'
    done
}

# bats test_tags=extra
@test "a stateful loader resumes between two epochs, also a stream under accelerate" {
    need_newest_python
    cat >epochs.py <<'END'
import os, subprocess, sys, accelerate, torch, ebsp.torch as ebsp
from torch.utils.data import DataLoader, IterableDataset
samples = torch.arange(16.0)[:, None] / 16
class Stream(IterableDataset):
    def __iter__(self):
        return iter(samples[torch.randperm(16)])
torch.manual_seed(0)
model = torch.nn.Linear(1, 1)
accelerator = accelerate.Accelerator(
    dataloader_config=accelerate.DataLoaderConfiguration(use_stateful_dataloader=True))
model, opt, loader = accelerator.prepare(
    model, torch.optim.SGD(model.parameters(), 0.1),
    DataLoader(Stream(), 4) if sys.argv[1] == "stream" else DataLoader(samples, 4, True))
loader = ebsp.join(model, opt, loader)
for epoch in range(3):
    for x in loader:
        if ebsp.steps() == 7 and "EBSP_RANK" in os.environ:
            subprocess.run([sys.argv[2], "ctl", "run", "stop"], check=True)
        opt.zero_grad()
        model(x).square().mean().backward()
        opt.step()
print(model.weight.item(), file=open("weight", "w"))
END
    for kind in shuffled stream; do
        rm -rf run
        "$python" epochs.py $kind
        mv weight alone
        expect 0 run -r run -n 1 -p balance -- "$python" epochs.py $kind "$EBSP"
        [ -d run/checkpoint-000000000008 ]
        expect 0 run --resume run
        stdout_has "because the lead worker has missed epochs of its stream"
        have_same_weight weight alone
    done
}

# bats test_tags=extra
@test "Lightning stops and resumes a stream, of which it has read a mini-batch ahead" {
    need_newest_python
    cat >ahead.py <<'END'
import os, subprocess, sys, lightning, torch
class Stream(torch.utils.data.IterableDataset):
    def __iter__(self):
        return iter(torch.arange(48.0)[:, None] / 48)
class Module(lightning.LightningModule):
    def training_step(self, x):
        if self.global_step == 3 and "EBSP_RANK" in os.environ:
            subprocess.run([sys.argv[1], "ctl", "run", "stop"], check=True)
        self.log("loss", loss := self.layer(x).square().mean())
        return loss
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.1)
torch.manual_seed(0)
module = Module()
module.layer = torch.nn.Linear(1, 1)
lightning.Trainer(max_epochs=2, logger=False, enable_checkpointing=False).fit(
    module, torch.utils.data.DataLoader(Stream(), 4))
print(module.layer.weight.item(), file=open("weight", "w"))
END
    "$python" ahead.py
    mv weight alone
    expect 0 run -r run -n 1 -p balance --mini-batches cut -- "$python" ahead.py "$EBSP"
    stdout_has "stopped: by ebsp ctl"
    expect 0 run --resume run
    have_same_weight weight alone
}

# bats test_tags=extra
@test "a data set that writes a cache is not told to leave that to the lead" {
    cat >cached.py <<'END'
import torch, ebsp.torch as ebsp
class Cached(torch.utils.data.IterableDataset):
    def __iter__(self):
        for i in range(16):
            open(f"cache-{i}", "w").close()
            yield torch.ones(1)
model = torch.nn.Linear(1, 1)
opt = torch.optim.SGD(model.parameters(), 0.1)
for x in ebsp.join(model, opt, torch.utils.data.DataLoader(Cached(), 4)):
    model(x).mean().backward()
    opt.step()
END
    expect 0 run -n 2 -p balance -- "$python" cached.py
    stderr_has "the loader writes the same file in several workers"
    [[ $stderr != *ebsp.evaluates* ]]
}
