#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# A run says whether it has trained what its script trains alone.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# judges RESULT WORDS OPTION... -- SCRIPT...: in its last lines and its summary.
# To find that out, the run starts the script no more than once for each worker.
# The starts are counted in a cache, which all workers of any script really write.
judges() {
    rm -rf run starts.cache
    expect 0 run -r run -n 2 "${@:3}"
    stdout_has "$2"
    json_true run/summary.json ".verdict.result == \"$1\""
    [ "$(wc -l <starts.cache)" -eq 2 ]
}

# pastes: runs the command that the last lines give.
pastes() {
    local words
    words=$(sed -n 's/^to compare the gradients: ebsp //p' <<<"$output")
    eval "expect 0 $words"
    stdout_has 'ok: local: proof'
}

write_program() {
    cat >train.py <<'EOF'
import sys, numpy, ebsp
print(file=open("starts.cache", "a"), flush=True)
model = {"w": numpy.zeros(3)}
batches = ebsp.join(model, 64, batch=8)
for _ in range(ebsp.epoch(), 1 + ("again" in sys.argv)):
    for rows in ebsp.windows(batches, 2) if sys.argv[1:] else batches:
        gradient = numpy.full(3, sum(1.0 for _ in rows))
        if sys.argv[1:]:
            ebsp.combine({"w": gradient})
        model["w"] += gradient
        ebsp.step()
EOF
}

# bats test_tags=extra
@test "what was not examined is not checked, and whole mini-batches need no check" {
    write_program
    judges not_checked 'result: not checked, because a run cannot examine' \
        -p balance -- "$python" train.py
    expect 0 report --text run
    stdout_has 'result: not checked'
    expect 0 run -n 1 -p balance -- "$python" train.py windows
    stdout_has 'result: as the script alone'
}

@test "a run without a step says so, and ctl names the command that resumes it" {
    expect 0 run -r run -n 1 -p balance -- "$python" -c \
        'import numpy, ebsp; ebsp.join({"w": numpy.zeros(3)}, 64, batch=8)'
    stdout_has 'result: not checked, because nothing was trained'
    expect 5 ctl run status
    stderr_has 'ebsp run --resume continues it'
}

# bats test_tags=extra
@test "local steps and compression are named" {
    write_program
    judges different 'because the workers take local steps' \
        -p balance:steps=2 -- "$python" train.py
    judges different 'because the all-reduce is compressed' \
        -p balance:bits=8 -- "$python" train.py
}

# bats test_tags=extra
@test "only a run without -p says that bsp multiplies the mini-batch" {
    write_program
    judges different 'whole mini-batches of its own' -- "$python" train.py
    stderr_has 'bsp multiplies the mini-batch by 2'
    judges different 'whole mini-batches of its own' -p bsp -- "$python" train.py
    [[ $stderr != *multiplies* ]]
}

# bats test_tags=extra
@test "a resumed run keeps the verdict of its earlier steps" {
    write_program
    local program=(-- "$python" train.py windows)
    judges different 'local steps' -p balance:steps=2 "${program[@]}"
    expect 0 run --resume run -p balance "${program[@]}" again
    stdout_has 'different from the script alone, because the workers take local'
    expect 0 run -r whole -n 1 -p balance "${program[@]}"
    stdout_has 'result: as the script alone'
    expect 0 run --resume whole "${program[@]}" again
    # The new script has not seen the first epoch.
    stdout_has "result: not checked, because the lead's script has missed steps"
}

# bats test_tags=extra
@test "the command that compares can be pasted" {
    mkdir "it's here"
    cat >"it's here/train.py" <<'EOF'
import os, sys, numpy, ebsp
assert sys.argv[1:] == ["a $b", ""] and os.environ["WORDS"] == "c; d"
w = numpy.zeros(1)
for rows in ebsp.join({"w": w}, 64, batch=8):
    w += rows.mean()
    ebsp.step()
EOF
    expect 0 run -n 2 -p balance --chdir "it's here" --env 'WORDS=c; d' -- \
        "$python" train.py "a \$b" ''
    pastes
}

@test "a cut is as the script alone only if it was compared and never only watched" {
    cat >train.py <<'EOF'
import sys, numpy, ebsp
from ebsp import _abi, _process
print(file=open("starts.cache", "a"), flush=True)
batches = ebsp.join({"w": numpy.zeros(1)}, 16, batch=8)
group = _process._run.group
group.judge = lambda *_: None  # the arguments have the report of each epoch
for kind in sys.argv[1 + ebsp.epoch():]:
    for rows in batches:
        group.client.report(vars(_abi)[f"REPORT_{kind}"])
        ebsp.step()
EOF
    local program=(-p balance -- "$python" train.py)
    judges same 'result: no difference found' "${program[@]}" SAME
    judges same 'result: as the script alone' "${program[@]}" COMPARED
    [[ $output != *'ebsp check'* ]]
    expect 0 run --resume run "${program[@]}" COMPARED WATCHED
    expect 0 run --resume run "${program[@]}" COMPARED WATCHED COMPARED
    stdout_has 'result: no difference found'
    # The first step and the end of each resumed script count as watched, too.
    json_true run/summary.json '.verdict.steps == {cut: 6, compared: 4, watched: 5}'
    expect 0 report --text run
    stdout_has 'result: no difference found'
    jq 'del(.verdict.steps)' run/summary.json >older
    mv older run/summary.json
    expect 0 report --text run
    stdout_has 'result: as the script alone'
}

# bats test_tags=extra
@test "a share may have a constant for its loss, or none" {
    needs torch
    passes 2 "empty_share.py constant accumulated imported" -p balance --max-batch 1:2
    is_only_untested
}

# bats test_tags=extra
@test "a worker without a pass clips with accelerate, and is told if it clips by hand" {
    need_newest_python
    passes 2 "empty_share.py accelerate" -p balance --max-batch 1:2
    expect 1 run -n 2 -p balance --max-batch 1:2 -- \
        "$python" "$programs/empty_share.py" hand
    stderr_has "has missed the script's changes to the gradients"
}

# bats test_tags=extra
@test "a rate or a buffer that follows the size of a share is named" {
    needs torch
    judges different 'unequal learning rates' -p balance --max-batch 1:2 -- \
        "$python" "$programs/verdict.py" rate
    judges not_checked '"seen" is not trained' -p balance --max-batch 1:2 -- \
        "$python" "$programs/verdict.py" buffer
}

# bats test_tags=extra
@test "the lead's rate reaches an optimizer inside Fabric's wrapper" {
    need_newest_python
    judges different 'unequal learning rates' -p balance --max-batch 1:2 -- \
        "$python" "$programs/verdict.py" rate fabric
}

# bats test_tags=extra
@test "a loop of one's own is not checked if its mini-batches are cut" {
    needs torch
    local script=(-p balance -- "$python" "$programs/verdict.py")
    judges not_checked 'result: not checked' "${script[@]}" mean sync
    is_only_untested
    pastes
    [[ $output != *'leaves out batch'* ]]
    # A mini-batch of 1 is never cut.
    judges same 'result: as the script alone' "${script[@]}" single
}

# bats test_tags=extra
@test "--ddp is not checked, and names the command that compares" {
    needs torch
    expect 0 run --ddp -n 2 -p balance --max-batch 1:3 -- \
        "$python" "$programs/ranks.py" labels
    stdout_has 'result: not checked, because a run cannot test whether unequal shares'
    pastes
}

# bats test_tags=slow
@test "a trainer's verdict allows for what steers it beside the gradient" {
    need_newest_python
    local script=(-p balance -- "$python" "$programs/monitored.py")
    judges same 'result: no difference found' "${script[@]}" loss
    [[ $stderr != *TorchMetrics* ]]
    judges not_checked 'the monitored metric "metric"' "${script[@]}" metric
    stderr_has 'metrics of TorchMetrics in training_step'
    judges not_checked 'a hook changes the mini-batch' "${script[@]}" loss centers
}

# bats test_tags=slow
@test "the Trainer tests its cut, and names noise and the steps that a scaler leaves out" {
    need_newest_python
    local script=(-p balance --mini-batches cut -- "$python" "$programs/verdict.py")
    judges same 'no difference found, apart from the random numbers of dropout' \
        "${script[@]}" plain trainer
    json_true run/summary.json '.verdict.steps.compared > 0'
    [[ $stderr != *differs* && $output != *GradScaler* ]]
    judges same 'the steps that its GradScaler leaves out' "${script[@]}" overflow trainer
    judges different 'result: different from the script alone, because the loss' \
        "${script[@]}" contrastive trainer
    stderr_has gradient_accumulation_steps
    judges not_checked 'the loss gathers from all workers' "${script[@]}" gathered trainer
}

# uses_gradients LINE: a loop with windows has this line behind each backward pass.
uses_gradients() {
    needs torch
    cat >uses.py <<END
import torch, ebsp.torch as ebsp
model = torch.nn.Linear(3, 1)
opt = torch.optim.SGD(model.parameters(), 0.1)
loader = ebsp.join(model, opt, torch.utils.data.DataLoader(torch.randn(32, 3), 4))
for window in ebsp.windows(loader, 4):
    for x in window:
        model(x).square().mean().backward()
        $1
    torch.nn.utils.clip_grad_norm_(model.parameters(), model.bias.grad.norm())
    opt.step()
    opt.zero_grad()
END
    expect 0 run -n 2 -p balance -- "$python" uses.py
}

# bats test_tags=live,extra
@test "gradients may be used after a window, but not inside it" {
    local line
    for line in 'print(model.bias.grad)' 'torch.nn.utils.clip_grad_norm_(model.parameters(), 0.1)'; do
        uses_gradients "$line"
        stdout_has 'result: not checked, because the script uses gradients while they'
        [[ $output != *'to compare the gradients'* ]]
    done
    uses_gradients 'model(-x).square().mean().backward()'
    stdout_has 'result: no difference found'
}

# bats test_tags=live,extra
@test "a second loader in the steps is named, unless its rows are shared" {
    needs torch
    cat >two.py <<'END'
import sys, torch, ebsp.torch as ebsp
model = torch.nn.Linear(3, 1)
opt = torch.optim.SGD(model.parameters(), 0.1)
first, second = (torch.utils.data.DataLoader(torch.randn(32, 3), 8) for _ in range(2))
second = iter(second)
if "stream" in sys.argv:
    first = (x for x in first)
for x, y in zip(ebsp.join(model, opt, first), second):
    y = ebsp.share(y) if "shares" in sys.argv else y[:ebsp.share(8)]
    model(x + y).square().mean().backward()
    opt.step()
END
    local kind
    for kind in loader stream; do
        expect 0 run -n 2 -p balance -- "$python" two.py "$kind"
        stdout_has 'because the steps also read a loader'
        expect 0 run -n 2 -p balance -- "$python" two.py "$kind" shares
        is_only_untested
    done
}

# bats test_tags=extra
@test "streams are compared after their first mini-batch, and may draw noise" {
    needs torch
    cat >stream.py <<'END'
import os, sys, torch, ebsp.torch as ebsp
class Stream(torch.utils.data.IterableDataset):
    def __iter__(self):
        for i in range(32):
            yield torch.randn(2) + (i == int(sys.argv[1])) * int(os.environ["EBSP_RANK"])
model = torch.nn.Sequential(torch.nn.Linear(2, 3), torch.nn.Dropout())
opt = torch.optim.SGD(model.parameters(), 0.1)
for x in ebsp.join(model, opt, torch.utils.data.DataLoader(Stream(), 8)):
    model(x).mean().backward()
    opt.step()
END
    expect 0 run -n 2 -p balance -- "$python" stream.py 31
    stdout_has 'because the workers read different streams'
    expect 0 run -n 2 -p balance -- "$python" stream.py -1
    is_only_untested
}

# bats test_tags=extra
@test "a script that takes no shares is not checked" {
    needs torch
    cat >full.py <<'END'
import torch, ebsp.torch as ebsp
model = torch.nn.Linear(2, 1)
opt = torch.optim.LBFGS(model.parameters(), max_iter=2)
ebsp.join(model, opt)
def closure():
    opt.zero_grad()
    loss = model(torch.ones(8, 2)).square().mean()
    loss.backward()
    return loss
for _ in range(3):
    opt.step(closure)
END
    expect 0 run -n 2 -p balance -- "$python" full.py
    stdout_has 'result: not checked, because the script has joined no loader'
    stderr_has 'pass the samples through ebsp.share'
}

# bats test_tags=extra
@test "a loop that takes a step's mini-batches at once is offered no check" {
    need_newest_python
    cat >burst.py <<'END'
import torch, accelerate
own, model = accelerate.Accelerator(cpu=True), torch.nn.Linear(2, 1)
model, opt, loader = own.prepare(
    model, torch.optim.SGD(model.parameters(), 0.1),
    torch.utils.data.DataLoader(torch.randn(96, 2), 8))
batches = iter(loader)
for _ in range(3):
    taken = [next(batches) for _ in range(4)]
    n = own.gather(torch.tensor(sum(map(len, taken)))).sum().item()
    for x in taken:
        own.backward(loss := model(x).sum() / n * own.num_processes)
    opt.step()
    print(own.gather(loss.detach()).sum() / own.num_processes)
END
    expect 0 run -r run -n 2 -p balance --mini-batches cut -- "$python" burst.py
    stderr_has 'the number of processes is 1 after the step'
    [[ $output != *'to compare the gradients'* ]]
    json_true run/summary.json .verdict.beyond_check
}
