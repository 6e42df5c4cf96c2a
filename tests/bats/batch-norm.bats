#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# BatchNorm on mini-batches that are cut.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

by_share='result: different from the script alone, because BatchNorm normalizes each'

# trains 'CASE...' OPTION...: two workers with unequal shares.
trains() {
    local cases
    needs torch
    read -ra cases <<<"$1"
    rm -rf run
    expect 0 run -r run -n 2 --max-batch 0:5 --max-batch 1:3 "${@:2}" -- \
        "$python" "$programs/batch_norm.py" "${cases[@]}"
}

says() {
    [[ $output$stderr == *"$1"* ]]
}

@test "a subclass of BatchNorm is exact, also in checkpoints and without a loss" {
    trains 'plain repeated abstain constant preview'
    says 'same: True'
    is_only_untested
}

# bats test_tags=slow
@test "a slow worker is late within its passes, and the policy sees common waits" {
    trains 'plain plain plain plain' --slow 1:10 -p balance:leave_out=0
    says 'same: True'
    jq_true -s 'map(select(.event == "push")) | any(.waited == null)' run/events.jsonl
    # Worker 0 has waited for it at the layers, and not only at the all-reduce.
    jq_true -s '(map(select(.rank == 0).waited) | add) >
        (map(select(.event == "release" and .rank == 0).held) | add)' run/events.jsonl
}

# bats test_tags=slow
@test "BatchNorm is exact with changing shares and dummy batches" {
    needs torch
    expect 0 run -n 3 -p "$EBSP_BUILDDIR/tests/tools/restless.so" -- \
        "$python" "$programs/batch_norm.py" plain plain plain plain repeated
    says 'same: True'
}

# bats test_tags=slow
@test "the statistics are local only by the option, or under auto over a slow link" {
    trains plain --net 1:delay=100
    says 'same: True'
    trains plain --net 1:delay=300 -p auto:most_steps=1
    stdout_has "$by_share"
    stderr_has 'round trips would slow the run'
    trains 'plain plain' --net 1:delay=30 -p auto --batch-norm sync
    [[ $output != *"$by_share"* ]]
    trains plain --batch-norm local
    says 'same: False'
    stdout_has "$by_share"
    json_true run/job.json '.batch_norm == "local"'
    expect 3 run -n 2 -p bsp --batch-norm sync -- true
    stderr_has 'use -p balance'
}

# bats test_tags=slow
@test "where exact statistics leave no gain, the other worker rests, and the run says why" {
    needs torch
    real_times
    expect 0 run -n 2 -p balance --net 1:delay=50 -- "$python" "$programs/batch_norm.py" \
        plain plain plain plain plain plain plain plain
    says 'same: True'
    [ "$(grep -c 'batch-norm local. saves the [0-9]* ms.* as DDP does' <<<"$stderr")" -eq 1 ]
}

# bats test_tags=slow
@test "what BatchNorm cannot span goes on, and the verdict names it" {
    trains 'branch cropped'
    stdout_has 'a BatchNorm has lacked the other shares'
    stdout_has 'another length or size in each share'
    trains penalty
    stdout_has 'a BatchNorm has lacked the other shares'
}

# bats test_tags=slow
@test "a worker that is lost between two layers does not stop the other" {
    trains 'dies plain' --max-batch 0:8 -p balance:leave_out=0 --on-worker-loss drop
    stdout_has 'affected by a lost worker'
}

# bats test_tags=slow
@test "compiled code keeps its graph, unless the option asks for exactness" {
    need_newest_python
    trains 'compiled compiled' --max-batch '0:8;1:8' --on-worker-loss abort
    says 'same: True'
    stderr_has 'one worker computes each mini-batch, because its code hides'
    [[ $output != *'result: different'* ]]
    trains compiled --batch-norm sync
    says 'same: True'
}

# bats test_tags=slow
@test "a layer with statistics of its own is left to one worker, and refused if one has no room" {
    trains by_hand --max-batch '0:8;1:8'
    says 'same: True'
    expect 1 run -n 2 --max-batch 1:5 -- "$python" "$programs/batch_norm.py" by_hand
    stderr_has 'BatchNorm cannot be exact, because the code hides one'
    trains by_hand --batch-norm local
    stdout_has "$by_share"
}

# bats test_tags=slow
@test "a trainer with compiled BatchNorm is exact" {
    need_newest_python
    cat >fit.py <<'END'
import os, lightning, torch
from torch import nn
class Net(lightning.LightningModule):
    def training_step(self, x):
        return (self.net(x) * x).sin().mean()
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.5)
torch.manual_seed(0)
net = Net()
net.net = torch.compile(nn.Sequential(nn.Linear(3, 3), nn.BatchNorm1d(3)),
                        backend="aot_eager", fullgraph=True)
lightning.Trainer(max_epochs=2, barebones=True, accelerator="cpu").fit(
    net, torch.utils.data.DataLoader(torch.randn(64, 3), 8))
if os.path.exists("alone"):
    torch.testing.assert_close(net.state_dict(), torch.load("alone"))
else:
    torch.save(net.state_dict(), "alone")
END
    "$python" fit.py
    expect 0 run -n 2 -p "$EBSP_BUILDDIR/tests/tools/restless.so" -- "$python" fit.py
    grep -qxE 'result: (as the script alone|no difference found)' <<<"$output"
}

# bats test_tags=slow
@test "Lightning trains a network of timm as it does alone" {
    need_newest_python
    cat >fit.py <<'END'
import os, lightning, timm, torch
class Net(lightning.LightningModule):
    def training_step(self, x):
        return (self.net(x) - x[:, 0, 0, :2]).square().mean()
    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), 0.01)
torch.manual_seed(0)
net = Net()
net.net = timm.create_model("test_efficientnet", num_classes=2)
lightning.Trainer(max_epochs=1, barebones=True, accelerator="cpu").fit(
    net, torch.utils.data.DataLoader(torch.randn(24, 3, 64, 64), 8))
if os.path.exists("alone"):
    torch.testing.assert_close(net.state_dict(), torch.load("alone"), atol=1e-4, rtol=0)
else:
    torch.save(net.state_dict(), "alone")
END
    "$python" fit.py
    expect 0 run -n 2 --max-batch 0:5 --max-batch 1:3 -- "$python" fit.py
    grep -qx 'result: no difference found' <<<"$output"
}

# bats test_tags=slow
@test "under --ddp the option gives unequal ranks the model of a single one" {
    needs torch
    cat >ranks.py <<'END'
import torch, torch.distributed as dist
from torch import nn
from torch.utils.data import DataLoader, DistributedSampler
dist.init_process_group("gloo")
torch.manual_seed(0)
data, n = torch.randn(64, 3), dist.get_world_size()
net = nn.Sequential(nn.Linear(3, 3), nn.BatchNorm1d(3))
model, opt = nn.parallel.DistributedDataParallel(net), torch.optim.SGD(net.parameters(), 0.5)
for x in DataLoader(data, 16 // n, sampler=DistributedSampler(data)):
    opt.zero_grad()
    (model(x) * x).sin().mean().backward()
    opt.step()
if n == 1:
    torch.save(net.state_dict(), "single")
torch.testing.assert_close(net.state_dict(), torch.load("single"))
END
    expect 0 run --ddp -n 1 -- "$python" ranks.py
    expect 0 run --ddp -n 2 --max-batch 1:4 --batch-norm sync -- "$python" ranks.py
    stdout_has "different from torchrun's model, because BatchNorm normalizes over all"
}
