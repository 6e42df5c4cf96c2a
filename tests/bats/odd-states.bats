#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live,extra
# States with tensor subclasses and objects, and with what cannot be stored.
# shellcheck disable=SC2154 # setup sets $python and $programs
load ebsp
load jobs
load python

# starts ARGUMENT...: of the script.
starts() {
    needs torch
    bg log ebsp run -r run -n 1 --max-workers 2 -p balance:leave_out=0 --pace 20 -- \
        "$python" "$programs/odd_states.py" "$@"
}

says() { while_running grep -q "$1" log || ! cat log; }

stops() {
    expect 0 ctl run stop
    finish "${pids[-1]}"
}

@test "a resumed run with tensor subclasses has the bits of the script alone" {
    hold 5
    starts resumed
    held 0
    stops
    release
    json_true run/summary.json '.samples < 80'
    expect 0 run --resume run
    "$python" "$programs/odd_states.py" alone
    cmp alone resumed
}

@test "what cannot be stored is named early, and costs only a newcomer and the verdict" {
    starts resumed iterator
    says 'will lack the count "turns" of Odd'
    expect 0 ctl run add-worker local
    says 'worker 1 .* is removed: it would lack the count'
    stops
    bg log ebsp run --resume run
    says 'the checkpoint has not kept the count'
    stops
    grep -q 'the checkpoint has not kept the count' run/summary.json
}

@test "an optimizer that draws random numbers keeps the models equal" {
    needs torch
    cat >langevin.py <<'END'
import torch
import ebsp.torch as ebsp

class Langevin(torch.optim.SGD):
    def step(self):
        super().step()
        model.weight.data += torch.randn(4, 4) / 10

torch.manual_seed(ebsp.rank())
model = torch.nn.Linear(4, 4)
opt = Langevin(model.parameters(), 0.1)
schedule = torch.optim.lr_scheduler.StepLR(opt, 5)
data = torch.arange(320.0).view(80, 4).sin()
for window in ebsp.windows(ebsp.join(model, opt, torch.utils.data.DataLoader(data, 4)), 2):
    opt.zero_grad()
    for x in window:
        torch.nn.functional.mse_loss(model(x), x).backward()
    opt.step()
    schedule.step()
END
    expect 0 run -r run -n 2 -p balance:leave_out=0 -- "$python" langevin.py
    grep -q 'the random numbers that its optimizer draws' run/summary.json
}
