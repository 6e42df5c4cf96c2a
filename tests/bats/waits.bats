#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A long wait shows its progress, and work that advances meets no time limit.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load jobs
load join
load python
load routes
load ../tools/netns
load ../tools/stand-in-ssh

# starts BEFORE BETWEEN OPTION...: waits.py into run/.
starts() { bg log ebsp run -r run -p balance "${@:3}" -- "$python" "$programs/waits.py" "$1" "$2"; }
says() { while_running grep -qE -e "$1" "${2:-log}" || ! cat "${2:-log}"; }
lists() { while_running status_has "any(.waits[]; .text | test(\"$1\"))" || ! cat log; }

ends_with() {
    finish "${pids[-1]}"
    cat log
    [ "$status" -eq "$1" ]
}

@test "all views show a script's work, and the workers of a machine take turns" {
    EBSP_TEST_SECOND=250 starts downloads counts -n 2
    within 30 test -s turns
    lists 'it runs the block at waits.py:[0-9]+ first; at work'
    lists 'it waits for its turn at waits.py:[0-9]+$'
    [ "$(wc -l <turns)" -eq 1 ]
    touch go-0
    says '^worker . .*: it reads on: [0-9]+ of 100.0k, .* left'
    status_has 'any(.waits[]; .done > 0 and .total == 100000)'
    expect 0 ctl run status
    stdout_has 'it reads on: '
    expect 0 top run --once
    stdout_has 'it reads on: '
    touch go-1
    ends_with 0
    [ "$(wc -l <turns)" -eq 2 ]
}

# bats test_tags=extra
@test "after the first worker the others run a block together, which may have a collective call" {
    EBSP_TEST_SECOND=250 starts meets sums -n 3 -p balance:leave_out=0
    while_running status_has '.waits | length == 3'
    touch go-0
    ends_with 0
    [ "$(grep -c 'rank=. first$' run/log)" -eq 1 ]
}

# bats test_tags=extra
@test "the worker whose output is shown goes first, although it comes last" {
    starts lags nothing -n 3
    lists 'for worker 0 .* not ready yet'
    lists 'for worker 1 .* waits for its turn'
    touch go-0
    ends_with 0
    grep -x first log
}

# bats test_tags=extra
@test "a trainer inside a block can ask for lockstep" {
    expect 0 run -n 2 -- "$python" "$programs/waits.py" asks nothing
}

# bats test_tags=alone
@test "work goes on beyond the limits, and so does a worker that waits for it" {
    for way in downloads:balance prints:bsp; do
        rm -rf run go-*
        starts "${way%:*}" "${way%:*}" -n 2 -p "${way#*:}" --join-limit 3 \
            --set faults.min_iteration=3
        says 'longer than .* of --join-limit, but its program is at work'
        while_running status_has '.waits | length == 2 and all(.seconds > 6)'
        touch go-0
        says 'longer than .* of a step, but its program is at work'
        while_running status_has 'any(.waits[]; .seconds > 6)'
        touch go-1
        ends_with 0
        json_true run/summary.json '[.per_worker[].restarts] == [0, 0]'
    done
    [ "$(sed -n 3p turns)" = "go-1 True" ] # the lead goes first
}

# bats test_tags=extra
@test "a script that hangs is ended, although a thread or a tracker of it prints" {
    starts hangs nothing -n 2 --join-limit 2
    ends_with 3
    grep 'shows no work' log
    rm -r run
    starts tracks hangs -n 1 --on-worker-loss abort --set faults.min_iteration=3
    ends_with 8
}

# bats test_tags=extra
@test "the limit of the join names the block in which a script hangs" {
    starts blocks nothing -n 1 --join-limit 5
    ends_with 3
    grep 'shows no work .*: it runs the block at waits.py:[0-9]* first' log
}

# bats test_tags=extra
@test "a user's own limit ends a step that prints for ever" {
    starts nothing prints -n 1 --on-worker-loss abort --set faults.max_iteration=3
    ends_with 8
}

# bats test_tags=slow
@test "a stop waits for a script that saves, but not for one that only prints" {
    for way in write prints; do
        bg "$way.log" ebsp run -r "$way" -n 1 -p bsp -- \
            "$python" "$programs/waits.py" nothing nothing "$way"
        wait_for "$way/log" 'ending: '
        expect 0 ctl "$way" stop
    done
    finish "${pids[1]}"
    grep 'after the stop' prints.log
    touch go-2
    finish "${pids[0]}"
    run ! grep 'after the stop' write.log
}

# bats test_tags=alone
@test "ebsp check waits for a script that works" {
    bg log ebsp check -n 1 -p balance --join-limit 2 -- "$python" "$programs/waits.py" prints nothing
    says '^90$'
}

# bats test_tags=extra
@test "the transfers of a step over a slow link are counted" {
    SIZE=1000000 starts nothing nothing -n 1 -p bsp --net all:rate=4mbit
    lists 'the first values from worker 0 .* of 4.0 MB, .* left'
    lists 'the parameters to worker 0 .* of 4.0 MB, .* left'
    lists 'a push from worker 0 .* of 4.0 MB, .* left'
}

# bats test_tags=extra
@test "a sum over a slow link is counted" {
    SIZE=1000000 starts nothing nothing -n 2 --net 1:rate=3mbit -p balance:leave_out=0
    lists 'numbers to worker 1 .* of 1.0M, .* left'
    lists 'numbers from worker 1 '
}

# bats test_tags=extra
@test "the copy of a state is counted" {
    SIZE=1000 starts copies nothing -n 1
    lists 'it collects its state: for '
    touch go-0
    lists 'it copies the bytes of its state: [1-9].* of '
    touch go-1
    ends_with 0
}

# bats test_tags=extra
@test "a worker counts the tensors that it hashes, reads and loads, and is not called stalled" {
    needs torch
    cat >many.py <<'END'
import os, time, torch, ebsp.torch as ebsp
from ebsp import _progress
count, show, verb = _progress.count, _progress.show, ""
def note_verb(client, what, *rest):
    global verb
    verb = what.split()[1]
    return show(client, what, *rest)
def count_slowly():
    if os.path.exists("slow-" + verb):
        time.sleep(0.05)
    count()
_progress.count, _progress.show = count_slowly, note_verb
model = torch.nn.ParameterList(torch.ones(1) for _ in range(1000))
opt = torch.optim.AdamW(model.parameters())
for x in ebsp.join(model, opt, torch.utils.data.DataLoader(torch.ones(8), 4)):
    (x.mean() * sum(model)).backward()
    opt.step()
END
    touch slow-{hashes,reads,loads}
    bg log ebsp run -r run -n 2 -p balance:leave_out=0 -- "$python" many.py
    lists 'it hashes its tensors: [1-9].* of 1.0k'
    rm slow-hashes
    ends_with 0
    EBSP_TEST_SECOND=100 bg log ebsp run --resume run -n 1
    lists 'it reads the tensors of its state: [1-9].* of 3.0k'
    while_running status_has 'any(.waits[]; .seconds > 6)' # twice the limit of a stall
    run ! grep 'has made no step' log
    rm slow-reads
    lists 'it loads the tensors of its state: [1-9].* of 4.0k'
    rm slow-loads
    ends_with 0
}

# bats test_tags=extra
@test "a mix over a slow link is counted" {
    blobs_job job.json '.layers[0].units = 100000'
    bg log ebsp train job.json -r run -n 2 -p gossip --net all:rate=3mbit
    lists 'the parameters to worker . .* of .*, .* left'
}

# serves POLICY: the parameter servers are behind a slow link for worker 1.
serves() {
    need_netns
    machines 1 1
    netns_rate 1 4mbit
    launch -r run -p "$1" --hosts "$names" --servers 2 -- \
        env SIZE=1000000 "$python" "$programs/waits.py" nothing nothing
    lists 'a push for the servers from worker 1 .* of 4.0 MB, .* left'
}

# bats test_tags=alone
@test "a push to parameter servers is counted" {
    serves bsp
}

# bats test_tags=alone
@test "so is one in lockstep, and its sum" {
    serves balance:leave_out=0
    lists 'numbers to worker 1 .* of 1.0M, .* left'
}

# bats test_tags=extra
@test "a joiner's terminal shows the wait of its worker" {
    script=("$python" "$programs/waits.py" nothing counts)
    invite run -n 1 -p balance -- "${script[@]}"
    joiner a invitation -- "${script[@]}"
    says 'it reads on: [0-9]+ of' a.log
    touch go-1
    joiner_ends a 0
}

# bats test_tags=extra
@test "a joiner that does not lead cannot put off the limit of a step" {
    script=(sh -c "exec $python $programs/waits.py nothing \${WAY:-nothing}")
    invite run -n 2 --hosts local -p balance:leave_out=0 --on-worker-loss drop \
        --set faults.min_iteration=3 -- "${script[@]}"
    WAY=prints joiner a invitation -- "${script[@]}"
    wait_for log 'has taken .* so far' 60
}

# bats test_tags=extra
@test "the wait for a worker at the start counts on when it connects" {
    script=("$python" "$programs/waits.py" downloads nothing)
    invite run -n 1 -p balance -- "${script[@]}"
    while_running status_has 'any(.waits[]; .rank == 0 and .seconds > 6)'
    joiner a invitation -- "${script[@]}"
    within 30 test -s turns
    status_has 'any(.waits[]; .rank == 0 and .seconds > 6)'
}

# bats test_tags=extra
@test "files that go to a host and come back are counted" {
    make_ssh
    cat >slow.py <<'END'
import os, time
while block := os.read(0, 50000):
    time.sleep(len(block) / 2e6)
    os.write(1, block)
END
    cat >slow-ssh <<END
#!/bin/bash
exec $PWD/ssh "\$@" < <($python $PWD/slow.py 2>&-) > >($python $PWD/slow.py 2>&-)
END
    chmod +x slow-ssh
    mkdir sent
    cd sent
    head -c 14000000 /dev/zero >data
    bg ../log ebsp run -r ../run --ssh "$PWD/../slow-ssh" --hosts 127.0.0.1:1 --send . -- \
        sh -c "cp data made; $EBSP_BUILDDIR/tests/tools/client"
    cd "$OLDPWD"
    ends_with 0
    grep -E 'sending the folder: .* of 14.0 MB, .* left' log
    grep -E "fetching the program's files: .* of 14.0 MB, .* left" log
}

# bats test_tags=extra
@test "the blocks of the trainers' libraries take turns" {
    need_newest_python
    cat >blocks.py <<'END'
import os
import accelerate, lightning, transformers
a = accelerate.Accelerator()
for block in (a.main_process_first(), accelerate.PartialState().local_main_process_first(),
              transformers.TrainingArguments().main_process_first(desc="map"),
              lightning.Fabric().rank_zero_first(local=True)):
    with block:
        print("turn", os.environ["EBSP_HOOK_TURN"])
END
    expect 3 run -n 1 -p balance -- "$python" blocks.py
    [ "$(grep -c '^turn 1' <<<"$output")" -eq 4 ]
}
