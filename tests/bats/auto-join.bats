#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# In lockstep a trainer joins although its script has no line for ebsp.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python
load join
load ../tools/sshd
load ../tools/stand-in-ssh

teardown() { sshd_teardown; }

# alone CASE...: the reference.  From here on Python has no package ebsp, and it
# starts without tests/tools/startup.py, which patches some of the places that ebsp does.
alone() {
    need_newest_python
    unset EBSP_LIBRARY
    export PYTHONPATH=$programs
    "$python" -m unchanged "$@"
    EBSP_TEST_STARTUP='' need_newest_python
}

# equals_alone COMMAND...: both workers compute every step, however slow one is.
equals_alone() {
    rm -rf run passed-*
    expect 0 run -r run -n 2 -p balance --max-batch 1:2 \
        --mini-batches cut --on-worker-loss abort -- "$@"
    have_passed 2
}

# bats test_tags=versions
@test "the hook runs the user's sitecustomize, and loads nothing unasked" {
    mkdir own
    echo 'mark = 7' >own/sitecustomize.py
    PYTHONPATH=$PWD/own expect 3 run -r run -n 1 -p balance -- "$python" -c '
import os, sitecustomize, sys
print(sitecustomize.mark, os.environ["EBSP_HOOK"],
      [x for x in sys.modules if "ebsp" in x])'
    stdout_has "7 auto []"
    stderr_has "A training with PyTorch needs no such call"
}

# Older compilers import transformers, which may be the one that is importing PyTorch.
# bats test_tags=torches,extra
@test "the import of PyTorch does not bring in its compiler" {
    EBSP_TEST_STARTUP='' need_newest_python
    expect 3 run -r run -n 1 -p balance -- "$python" -c '
import sys, torch
print("compiler:", "torch._dynamo" in sys.modules)'
    stdout_has "compiler: False"
}

# shellcheck disable=SC2016 # for the inner shell
@test "--no-auto-join leaves Python as it is, apart from the seeds of lockstep" {
    local show=(--no-auto-join -- sh -c 'echo "<$PYTHONPATH $EBSP_HOOK>"')
    PYTHONPATH=/own expect 3 run -r dealt -n 1 -p asp "${show[@]}"
    stdout_has "</own >"
    PYTHONPATH=/own expect 3 run -r lockstep -n 1 -p balance "${show[@]}"
    stdout_has "/_site:/own seeds>"
}

# write_library: a Trainer that trains nothing, and that ebsp cannot join.
write_library() {
    mkdir -p own/transformers
    touch own/transformers/__init__.py
    printf '%s\n' 'class Trainer:' '    def train(self): pass' \
        >own/transformers/trainer.py
}

# write_script LINE...: train.py trains with that Trainer, and has these lines
# behind it.  In lockstep it is a loop in NumPy, which saves the time of imports.
# Without -p that line is a surprise, so the run tries balance, bsp and balance.
write_script() {
    write_library
    export PYTHONPATH=$PWD/own:$PYTHONPATH
    printf '%s\n' 'import os, runpy, sys' \
        'if os.getenv("EBSP_LOCKSTEP"):' \
        '    runpy.run_module("loop")' '    sys.exit()' \
        'from transformers.trainer import Trainer' \
        'Trainer().train()' 'open("trained-alone", "w")' "$@" >train.py
    printf '%s\n' 'import ebsp, numpy as np' 'w = np.zeros(2)' \
        'for _ in ebsp.join({"w": w}, [np.arange(4)] * 6, epochs=1):' \
        '    w += 1' '    ebsp.step()' >loop.py
}

# bats test_tags=torches
@test "without -p the Trainer runs under balance, and trains what it does alone" {
    alone hugging_face
    expect 0 run -r run -n 2 -- "$python" -m unchanged hugging_face
    [[ $stderr != *@(multiplies|starts again)* && $stderr != *'trains without the run'* ]]
    have_passed 2
    json_true run/summary.json '.policy == "balance" and .status == "done"'
    expect 0 replay run
    expect 0 chaos --check run
}

@test "an unchanged Lightning script trains what it does alone" {
    alone lightning lightning
    equals_alone "$python" -m unchanged lightning lightning
    # The steps in which it tests the cut do not count as its speed.
    jq_true -s 'map(select(.event == "push" and .rank == 0) | .untimed == 1)
        | .[:4] == [true, true, true, false]' run/events.jsonl
}

# bats test_tags=extra
@test "an unchanged Fabric script trains what it does alone, and only the lead saves" {
    alone fabric
    equals_alone "$python" -m unchanged fabric
    [[ $stderr != *"without gathering them"* ]]
    [ "$(echo saved-[01])" = saved-0 ]
}

@test "an unchanged accelerate script trains what it does alone" {
    alone accelerate
    equals_alone "$python" -m unchanged accelerate
}

@test "a host over ssh and a joiner follow the run into balance" {
    need_sshd
    write_script
    start_sshd 127.0.0.1 127.0.0.2
    invite run -n 2 --supervise --env EBSP_LIBRARY --ssh "$sshd_client" \
        --hosts 127.0.0.2 -- "$python" train.py
    joiner a invitation -- "$python" train.py
    finish "$run"
    [ "$status" -eq 0 ] || { cat log && return 1; }
    joiner_ends a 0
    json_true run/summary.json '.policy == "balance" and .workers == 2'
    [ ! -e trained-alone ]
}

# bats test_tags=extra
@test "the second start goes on without a host that has just become unreachable" {
    make_ssh
    write_script
    sed -i "2i if os.environ['EBSP_RANK'] == '1': open('$PWD/down', 'w')" train.py
    mkdir sent
    expect 0 run -r run --ssh ./ssh --hosts local,127.0.0.1 --send sent --chdir sent \
        --on-worker-loss drop -- "$python" "$PWD/train.py"
    stderr_has 'starts again under the policy balance'
    stderr_has 'No route to host'
    json_true run/summary.json '.policy == "balance" and .status == "done"'
}

# bats test_tags=extra
@test "a joiner's trainer decides if the run has no worker of its own" {
    write_script
    invite run -n 1 -- "$python" train.py
    joiner a invitation -- "$python" train.py
    finish "$run"
    [ "$status" -eq 0 ] || { cat log && return 1; }
    joiner_ends a 0
    json_true run/summary.json '.policy == "balance"'
}

# bats test_tags=extra
@test "no worker is stopped before it has come to its trainer" {
    write_script
    mkfifo go
    # shellcheck disable=SC2016 # for the inner shell
    bg log ebsp run -r run -n 2 -- sh -c '
        if [ "$EBSP_RANK$EBSP_LOCKSTEP" = 1 ]; then cat go >prepared; fi
        exec "$0" train.py' "$python"
    local pid=$!
    wait_for run/log 'rank=0 has a trainer' 120
    timeout 60 sh -c 'echo data >go'
    finish "$pid"
    [ "$status" -eq 0 ]
    [ "$(<prepared)" = data ]
}

# bats test_tags=extra
@test "a command keeps bsp if a later part of it joins" {
    local command
    write_script
    python_in_path
    echo 'import loop' >main.py
    # shellcheck disable=SC2016 # for the script
    printf '%s\n' 'python3 train.py' 'python3 "$PWD/main.py"' >both.sh
    printf '%s\n' 'import os' 'os.system("python3 train.py")' \
        'os.system("python3 loop.py")' >driver.py
    for command in 'python3 train.py && python3 -m loop' 'sh both.sh' 'python3 driver.py'; do
        rm -rf run trained-alone
        expect 0 run -r run -n 1 --max-restarts 0 -- sh -c "$command"
        json_true run/summary.json '.policy == "bsp"'
        [ -e trained-alone ]
    done
}

# bats test_tags=extra
@test "importing ebsp keeps bsp, and costs a second start only if no file shows it" {
    write_script
    mv loop.py own
    echo 'import numpy, loop' >shown.py
    echo 'import numpy; __import__("loop")' >hidden.py
    expect 0 run -r shown -n 2 -- "$python" shown.py
    [[ $stderr != *'starts again'* ]]
    expect 0 run -r hidden -n 2 -- "$python" hidden.py
    stderr_has 'starts again under the policy bsp'
    json_true hidden/summary.json '.policy == "bsp" and .status == "done"'
    expect 0 replay hidden
}

# bats test_tags=extra
@test "a script that is only mentioned in a comment does not keep bsp" {
    write_script '"""Compare python3 loop.py."""' '# import loop'
    printf '%s\n' "$python train.py # not loop.py" >start.sh
    expect 0 run -r run -n 1 -- sh start.sh
    json_true run/summary.json '.policy == "balance"'
}

# bats test_tags=extra
@test "a command that computes the name of the part that joins is told the remedy" {
    write_script
    set -- -n 1 --max-restarts 0 -- sh -c "$python train.py && $python l*p.py"
    run_ebsp run "$@"
    stderr_has 'add --no-auto-join'
    expect 0 run --no-auto-join "$@"
}

# bats test_tags=extra
@test "a script that imports ebsp behind its trainer keeps bsp" {
    write_script 'import ebsp' 'runpy.run_path("loop.py")'
    expect 0 run -r run -n 2 -- "$python" train.py
    json_true run/summary.json '.policy == "bsp"'
    [ -e trained-alone ]
}

@test "a script whose line for a trainer was declined can still join" {
    write_script
    expect 0 run -r run -n 2 -p bsp -- "$python" -c 'import ebsp._client.policy, runpy
ebsp._client.policy.ask_for_lockstep()
runpy.run_path("loop.py")'
}

@test "without -p the options about shares choose balance" {
    expect 0 run --dry-run --max-batch 0:4 true
    stdout_has 'policy   balance'
    expect 0 run --dry-run --mini-batches whole true
    stdout_has 'policy   balance'
}

# bats test_tags=slow
@test "Lightning, Fabric and accelerate need no -p either" {
    local case
    alone lightning lightning
    expect 0 run -r run -n 2 -- "$python" -m unchanged lightning lightning
    have_passed 2
    # These loops do not accumulate and their model returns a loss, so only a cut shares them.
    for case in fabric accelerate; do
        rm -rf run passed-*
        alone "$case"
        expect 0 run -r run -n 2 --mini-batches cut -- "$python" -m unchanged "$case"
        have_passed 2
    done
}

# bats test_tags=slow
@test "a process that has imported ebsp joins nothing by itself" {
    needs torch
    write_library
    local script='from transformers.trainer import Trainer'
    export PYTHONPATH=$PWD/own:$PYTHONPATH
    local order
    for order in "import ebsp; $script" "$script; import ebsp"; do
        rm -rf run
        expect 3 run -r run -n 1 -p balance -- \
            "$python" -c "$order; Trainer().train(); print('trained', 'alone')"
        stdout_has 'trained alone'
    done
    rm -rf run
    run ! ebsp run -r run -n 1 -p balance --max-restarts 0 -- \
        "$python" -c "$script; Trainer().train()"
    stdout_has 'ebsp needs Trainer.'
}

# bats test_tags=slow
@test "a subclass of the Trainer joins behind python3 -m" {
    alone hugging_face
    equals_alone "$python" -m unchanged hugging_face
    stderr_has "keeps metrics of its own in state.n_passes"
}

# bats test_tags=slow
@test "Lightning joins under its old name, by itself or by a line" {
    alone lightning lightning
    equals_alone "$python" -m unchanged lightning pytorch_lightning
    WITH_LINE=1 PYTHONPATH=$programs:$EBSP_SRCDIR/python \
        EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1 \
        equals_alone "$python" -m unchanged lightning pytorch_lightning
}

# bats test_tags=slow
@test "Fabric joins by a line, and only the lead saves" {
    alone fabric
    WITH_LINE=1 PYTHONPATH=$programs:$EBSP_SRCDIR/python \
        EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1 \
        equals_alone "$python" -m unchanged fabric
    [ "$(echo saved-[01])" = saved-0 ]
}

# bats test_tags=slow
@test "a worker that rests at the end gets what Fabric broadcasts after the loop" {
    alone resting
    expect 0 run -r run -n 2 --on-worker-loss abort --mini-batches cut \
        -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=6,who=1" -- \
        "$python" -m unchanged resting
    have_passed 2
    stderr_has "the script logs metrics without gathering them"
}

# bats test_tags=slow
@test "accelerate joins behind its launcher" {
    alone accelerate
    equals_alone "$python" -m accelerate.commands.launch --num_processes 1 \
        "$programs/unchanged.py" accelerate
}

# bats test_tags=slow
@test "an unchanged accelerate script gets whole mini-batches, and its log a warning" {
    alone accumulating
    expect 0 run -r run -n 2 -p balance --mini-batches whole \
        --on-worker-loss abort -- "$python" -m unchanged accumulating
    have_passed 2
    stderr_has "the script logs metrics of whole mini-batches"
}

# bats test_tags=slow
@test "a resumed loop that joins at its loader says that it has missed steps" {
    need_newest_python
    cat >train.py <<'EOF'
import sys, torch, accelerate
own, model = accelerate.Accelerator(cpu=True), torch.nn.Linear(1, 1)
model, opt, loader = own.prepare(
    model, torch.optim.SGD(model.parameters(), 0.1),
    torch.utils.data.DataLoader(torch.ones(8, 1), 4))
for _ in range(int(sys.argv[1])):
    for x in loader:
        own.backward(model(x).mean())
        opt.step()
EOF
    expect 0 run -r run -n 1 -p balance --mini-batches cut -- "$python" train.py 1
    json_true run/summary.json '.verdict.result == "same"'
    expect 0 run --resume run -- "$python" train.py 2
    stderr_has "if a count of steps or a best score matters, start a new run"
    [[ $stderr != *ebsp.steps* && $stderr != *"import ebsp"* ]]
    stdout_has "result: not checked, because the lead's script has missed steps"
}

# bats test_tags=slow
@test "a loss may take the number of processes from a copy" {
    alone counts
    equals_alone "$python" -m unchanged counts
    [[ $stderr != *differs* ]]
}

# leaves_to_one POLICY CASE...: without the option its calls would be split.
leaves_to_one() {
    export COUPLED=1
    alone "${@:2}"
    expect 0 run -r run -n 2 -p "$1" --on-worker-loss abort \
        --mini-batches whole -- "$python" -m unchanged "${@:2}"
    have_passed 2
    stderr_has 'one worker computes each mini-batch'
    stdout_has 'result: as the script alone'
}

# bats test_tags=slow
@test "the Trainer leaves a loss that a cut would change to one worker" {
    leaves_to_one balance:leave_out=0 hugging_face # one that rests ends with the lead
}

# bats test_tags=slow
@test "Lightning does so, too, also if that worker changes" {
    leaves_to_one "$EBSP_BUILDDIR/tests/tools/restless.so" lightning lightning
}

# Worker 0 dies when the next mini-batch has been cut already.
# bats test_tags=slow
@test "if that worker is lost, another one takes over or the run says why not" {
    export COUPLED=1
    alone hugging_face
    touch crash-0-1
    local command=(-p balance --on-worker-loss drop --mini-batches whole -- \
        "$python" -m unchanged hugging_face)
    expect 0 run -r run -n 2 "${command[@]}"
    have_passed 1
    stdout_has 'result: as the script alone'
    json_true run/summary.json '.workers_lost == 1 and .samples == 80'
    run ! ebsp run -r small -n 2 --max-batch 1:1 "${command[@]}"
    stdout_has 'differs from the script alone, because the loss of a mini-batch'
}

# bats test_tags=slow
@test "accelerate joins on a host over ssh, and in a joiner" {
    need_sshd
    alone accelerate
    start_sshd 127.0.0.1 127.0.0.2
    local command=("$python" "$programs/unchanged.py" accelerate)
    invite run -n 2 -p balance --mini-batches cut --on-worker-loss abort \
        --ssh "$sshd_client" --hosts 127.0.0.2 -- "${command[@]}"
    joiner a invitation -- "${command[@]}"
    finish "$run"
    [ "$status" -eq 0 ] || { cat log && return 1; }
    joiner_ends a 0
    have_passed 2
}
