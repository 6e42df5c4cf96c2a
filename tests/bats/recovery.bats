#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# A script that repeats steps gets the variables, files and lines that it has alone.
# shellcheck disable=SC2154,SC2034 # variables of the loaded files
load ebsp
load python
load jobs
load loops

loops=recovering.py
verdict='no difference found$'

# begin_at STEP 'WORD...' OPTION...: two workers are held there.
begin_at() {
    # shellcheck disable=SC2086 # the words
    alone $2 >lines
    script_shares 1:1
    hold "$1"
    bg log ebsp run -r run -n 2 -p "$restless" "${@:3}" "${command[@]}"
    run=$!
    held 0 1
}

interrupt() {
    kill -TERM "$run"
    finish "$run"
    release
}

resume() {
    bg log ebsp run --resume run
    run=$!
}

prints_as_alone() {
    diff <(grep ^epoch lines) <(grep -o 'epoch [0-9]*: .*' log | tail -n "$(grep -c ^epoch lines)")
}

# work_of FILE: prints the loads and calls of the evaluations, and the updates.
work_of() { sed -n 's/.*work: //p' "$1" | head -n 1; }

# bats test_tags=torches
@test "a resumed script has its scores, its copies of the model, its files and its lines" {
    local alone resumed
    begin_at 26 'stacked mixup'
    interrupt
    resume
    ends_as_alone
    prints_as_alone
    read -ra alone < <(work_of lines)
    read -ra resumed < <(work_of log)
    # Of six evaluations the first has shown the shapes.
    ((resumed[0] <= alone[0] - 5 * 32 && resumed[2] <= alone[2] - 25))
}

# finishing: writes a script that saves its last model and then loads its best.
finishing() {
    need_newest_python
    cat >finishing.py <<'END'
import copy, os, sys, torch
torch.manual_seed(0)
model = torch.nn.Sequential(torch.nn.Dropout(0.2), torch.nn.Linear(3, 1))
opt, x = torch.optim.SGD(model.parameters(), 0.6), torch.randn(32, 3)
def say(*words):
    print("script:", *words)
    with open(sys.argv[1], "a") as log:
        print(*words, file=log)
def train(loader):
    best_loss, total = 1e9, 0
    for epoch in range(int(sys.argv[2])):
        for batch in loader:
            loss = (model(batch) - 1).square().mean()
            loss.backward()
            opt.step()
            opt.zero_grad()
            total += loss.detach()
        say(epoch, f"{total:.4f} {loss:.4f}")
        if loss < best_loss:
            best, best_loss = copy.deepcopy(model.state_dict()), loss.item()
    assert not os.path.exists("fail")
    say("last", f"{model(x).sum():.4f}")
    model.load_state_dict(best)
train(torch.utils.data.DataLoader(x, 8, shuffle=True))
say("best", f"{model(x).sum():.4f}")
END
}

# finishes_as_alone EPOCHS
finishes_as_alone() {
    rm -f alone
    expect 0 run --resume run -- "$python" finishing.py out "$1"
    diff <("$python" finishing.py alone "$1") <(grep -o 'script: .*' <<<"$output")
    stdout_has 'result: no difference found'
}

@test "a finished run has the last and the best model for its last lines, and for more epochs" {
    finishing
    expect 0 run -r run -n 1 -- "$python" finishing.py out 3
    finishes_as_alone 3
    cmp alone out
    finishes_as_alone 6
}

# bats test_tags=extra
@test "so has a run that has failed in its last lines" {
    finishing
    touch fail
    expect 8 run -r run -n 1 --max-restarts 0 -- "$python" finishing.py out 3
    rm fail
    finishes_as_alone 3
    cmp alone out
}

# bats test_tags=extra
@test "a training inside another loop is not checked if it goes on from its best model" {
    finishing
    sed -i 's/^train(/for seed in [0]: train(/' finishing.py
    expect 0 run -r run -n 1 -- "$python" finishing.py out 3
    finishes_as_alone 3
    expect 0 run --resume run -- "$python" finishing.py out 6
    stdout_has 'result: not checked'
    json_true run/summary.json '.verdict.reasons | any(test("last lines have changed"))'
}

# bats test_tags=extra
@test "a finished loop without a loader prints its true losses again" {
    need_newest_python
    cat >steps.py <<'END'
import torch
torch.manual_seed(0)
model = torch.nn.Linear(3, 1)
opt = torch.optim.SGD(model.parameters(), 0.1)
for step in range(12):
    loss = model(torch.randn(8, 3)).square().mean()
    loss.backward()
    opt.step()
    opt.zero_grad()
    print("script:", step, f"{loss.item():.4f}")
print("script:", f"{model.bias.item():.4f}")
END
    expect 0 run -r run -n 1 -- "$python" steps.py
    expect 0 run --resume run
    diff <("$python" steps.py) <(grep -o 'script: .*' <<<"$output")
}

# bats test_tags=extra
@test "a resumed script goes on with its new rate, at its place in the schedule" {
    need_newest_python
    cat >rate.py <<'END'
import sys, torch
model = torch.nn.Linear(1, 1)
opt = torch.optim.SGD(model.parameters(), float(sys.argv[1]))
schedule = torch.optim.lr_scheduler.StepLR(opt, 1, 0.5)
for epoch in range(4):
    for x in torch.utils.data.DataLoader(torch.ones(32, 1), 8):
        before = model.bias.item()
        opt.zero_grad()
        model(x).mean().backward()
        opt.step()
    schedule.step()
print("moved by", round(before - model.bias.item(), 4))
END
    hold 6
    bg log ebsp run -r run -n 2 -p "$restless" -- "$python" rate.py 0.8
    run=$!
    held 0 1
    interrupt
    expect 0 run --resume run -- "$python" rate.py 0.08
    stdout_has 'moved by 0.01'
    stdout_has 'because the settings have changed at a resume'
    stderr_has 'it goes on with lr=0.08 in place of 0.8'
}

# bats test_tags=extra
@test "a data set with a generator of its own gives the same samples, also after a resume" {
    loops=own_generator.py begin_at 14 generated
    interrupt
    resume
    ends_as_alone
    [ "$(samples_of 1)" -gt 0 ]
}

# bats test_tags=extra
@test "a replay calls a closure as often as L-BFGS has" {
    begin_at 18 closure
    interrupt
    resume
    ends_as_alone
    prints_as_alone
}

# bats test_tags=extra
@test "the processes of a resumed loader go on with their random numbers" {
    begin_at 18 crops
    interrupt
    resume
    ends_as_alone
}

# bats test_tags=extra
@test "a resumed lead repeats the lines of the main process" {
    loops=recovering_prepared.py begin_at 26 plain
    interrupt
    resume
    ends_as_alone
}

# loses_lead 'PLACE WORD...': see succeeding.py.
loses_lead() {
    loops=succeeding.py begin_at 2 "$1" --on-worker-loss drop
    release
    ends_as_alone
}

@test "the successor of a lead neither keeps nor saves the losses that it has skipped" {
    loses_lead pass
    run ! grep 'the run goes back' log
}

@test "the run goes back to a checkpoint for a sum of losses that only its lost lead had" {
    loses_lead 'pass summing'
}

# bats test_tags=extra
@test "it also does so for a metric that the successor has skipped" {
    loses_lead 'pass measuring'
}

# bats test_tags=extra
@test "and for a tensor that each mini-batch changes" {
    loses_lead 'pass averaging'
}

has_replayed_epoch() { (($(grep -c 'rank=1 epoch 1:' run/log) > 1)); }

@test "a worker that has replayed steps starts again if the run goes back to its start" {
    verdict='\(as the script alone\|no difference found\)$'
    begin_at 10 'accumulating patient'
    kill -KILL "$(pid_of 1)"
    hold 11
    while_running grep -q 'rank=1 waits to enter' run/log
    hold 13 # the lead hears of it in one step, and tells its place in the next
    while_running has_replayed_epoch
    kill -KILL "$(pid_of 0)"
    release
    ends_as_alone
    grep 'to its start' log
}

@test "the run goes back to a checkpoint for the files that its lost lead has not saved" {
    loses_lead end
}

@test "a lead that fails behind its loop leaves a checkpoint to such a successor" {
    loses_lead 'nowhere copying failing'
    run ! grep 'the run goes back' log
}

# bats test_tags=extra
@test "the successor makes a step again whose all-reduce the lead has completed" {
    loses_lead step
}

# bats test_tags=extra
@test "the run does not take the best weights that a successor has chosen by false losses" {
    loses_lead 'pass copying'
}

@test "a script with an early stop and moving averages outlives its lead" {
    begin_at 14 accumulating
    kill -KILL "$(pid_of 0)"
    release
    ends_as_alone
    prints_as_alone
}

# bats test_tags=extra
@test "a step that is made again begins with its own first mini-batch" {
    loops=reading_ahead.py begin_at 8 ""
    kill -KILL "$(pid_of 0)"
    release
    ends_as_alone
}

# bats test_tags=extra
@test "a script that finds its cache draws as it did when it filled that" {
    begin_at 3 'cached accumulating'
    interrupt
    resume
    ends_as_alone
    prints_as_alone
    [ "$(samples_of 1)" -gt 0 ]
}

# bats test_tags=extra
@test "a resumed script that begins with other samples is not checked" {
    begin_at 10 'cached shifted'
    interrupt
    resume
    finish "$run"
    grep "not checked, because the lead's script has begun with other samples" log
}

# bats test_tags=extra
@test "the best weights that only the main process has kept outlive it" {
    verdict='\(as the script alone\|no difference found\)$'
    loops=recovering_prepared.py begin_at 26 plain
    kill -KILL "$(pid_of 0)"
    release
    ends_as_alone
    prints_as_alone
}

# bats test_tags=extra
@test "a replacement that becomes the lead has the history of the steps that it has missed" {
    local step=10
    begin_at "$step" patient
    kill -KILL "$(pid_of 1)"
    hold $((++step))
    while_running grep -q 'rank=1 waits to enter' run/log
    until has_had 1 ready 2; do
        hold $((++step))
        held 0
    done
    hold $((step + 2))
    held 0 1
    kill -KILL "$(pid_of 0)"
    release
    ends_as_alone
}

# bats test_tags=extra
@test "without its journal a resumed script loses no file, and the verdict says so" {
    local best
    begin_at 26 patient
    interrupt
    best=$(echo out/best-*)
    cp "$best" best
    truncate -s 1000 run/journal
    resume
    finish "$run"
    cat log
    grep "not checked, because the lead's script has repeated steps without the numbers" log
    cmp best "$best"*
}

# bats test_tags=extra
@test "under dealt steps a resumed script has its history and its best weights" {
    alone patient >lines
    hold 26
    bg log ebsp run -r run -n 2 -p bsp "${command[@]}"
    run=$!
    held 0 1
    interrupt
    grep ^epoch log >before
    resume
    finish "$run"
    cat log
    [ "$status" -eq 0 ]
    run -1 grep "has not got" log
    grep ^epoch log | head -n "$(wc -l <before)" | diff before -
    # The weights that the script has kept in memory follow two numbers and the history.
    tail -n +$((3 + 3 * $(grep -c ^epoch log))) out/result | head -n 67 | diff - out/best-*
}
