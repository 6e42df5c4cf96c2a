#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The checks and the protection of files can be switched off, and the engine
# trains without them.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# Each worker that runs the last line adds the names of its guards to a file.
write_numpy_script() {
    cat >train.py <<'END'
import sys, numpy as np, ebsp
w = np.zeros(1)
batches = ebsp.join({"w": w}, 32, batch=8)
for epoch in range(ebsp.epoch(), 2):
    for i in batches:
        w += 1
        ebsp.step()
guards = [x for x in ("checks", "output") if f"ebsp._{x}.listeners" in sys.modules]
print(round(w[0]), *guards, file=open("ended", "a"), flush=True)
END
}

# ends_with LINES OPTION...
ends_with() {
    rm -rf run ended
    expect 0 run -r run -n 2 "${@:2}" -- "$python" train.py
    [ "$(paste -sd , ended)" = "$1" ]
}

# bats test_tags=extra
@test "each guard has a switch of its own" {
    write_numpy_script
    ends_with '8 checks output' -p balance
    ends_with '8 output' --no-checks
    stdout_has 'result: not checked, because the run has --no-checks'
    ends_with '8 checks,8 checks' --no-protect-files
}

@test "the switches hold after a resume, and need lockstep" {
    write_numpy_script
    ends_with '8,8' --no-checks --no-protect-files
    rm ended
    sed -i 's/epoch(), 2/epoch(), 3/' train.py
    expect 0 run --resume run
    [ "$(sort -u ended)" = 12 ]
    expect 3 run -n 2 -p asp --no-checks -- "$python" train.py
    stderr_has 'are for workers in lockstep'
    expect 3 run -n 2 --ddp --no-protect-files -- "$python" train.py
    stderr_has 'are for workers in lockstep'
}

# bats test_tags=extra
@test "without both guards a PyTorch loop trains the model of the script alone" {
    needs torch
    cat >train.py <<'END'
import torch, ebsp.torch as ebsp
torch.manual_seed(0)
x, model = torch.randn(48, 4), torch.nn.Linear(4, 1)
opt = torch.optim.AdamW(model.parameters(), 0.1)
loader = torch.utils.data.DataLoader(x, 12, shuffle=True)
own = torch.save, open
loader = ebsp.join(model, opt, loader)
assert torch.save is own[0] and open is own[1]
for epoch in range(2):
    for rows in loader:
        opt.zero_grad()
        (model(rows) - rows[:, :1]).square().mean().backward()
        opt.step()
if ebsp.evaluates():
    print(model.weight.sum().item(), file=open("weight", "w"), flush=True)
END
    "$python" train.py
    mv weight alone
    expect 0 run -r run -n 2 --no-checks --no-protect-files -- "$python" train.py
    have_same_weight alone weight
    json_true run/summary.json '.verdict | .result == "not_checked" and
        .steps.cut > 0 and .steps.watched == 0'
}

# bats test_tags=extra,heavy
@test "without both guards a Trainer trains the model of the script alone" {
    need_newest_python
    cat >train.py <<'END'
import torch, transformers
class Model(torch.nn.Linear):
    def forward(self, x):
        return {"loss": (super().forward(x) - x[:, :1]).square().mean()}
torch.manual_seed(0)
data, model = [{"x": x} for x in torch.randn(48, 4)], Model(4, 1)
args = transformers.TrainingArguments("out", per_device_train_batch_size=12,
    learning_rate=0.1, report_to=[], save_strategy="no", use_cpu=True)
transformers.Trainer(model, args, train_dataset=data).train()
print(model.weight.sum().item(), file=open("weight", "w"), flush=True)
END
    "$python" train.py
    mv weight alone
    expect 0 run -r run -n 2 --no-checks --no-protect-files -- "$python" train.py
    have_same_weight alone weight
    json_true run/summary.json '.verdict.steps | .cut > 0 and .compared == 0'
}
