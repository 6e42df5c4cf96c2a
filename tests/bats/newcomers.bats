#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The members of a run in lockstep do not wait for workers that are none.  How a
# worker finds its place in a stream is in tests/pytest/test_streams.py.
# shellcheck disable=SC2154 # setup sets $python and $programs; bg sets $pids
load ebsp
load jobs
load python
load routes
load ../tools/netns
load ../tools/sshd

teardown() { sshd_teardown; }

poor=(--net all:rate=1mbit --net 0:none)
resting=$EBSP_BUILDDIR/tests/tools/restless.so:rest=4

# add_worker 'ARG...' OPTION...: runs latecomer.py, and adds worker 1 in step 5.
add_worker() {
    local args
    read -ra args <<<"$1"
    hold 5
    bg log ebsp run -r run -n 1 -p balance "${@:2}" -- \
        "$python" "$programs/${program:-latecomer.py}" "${args[@]}"
    held 0
    expect 0 ctl run add-worker local
    while_running grep -q 'rank=1 waits to enter' run/log
    release
}

count_pushes() { grep -c "\"event\":\"push\",\"rank\":$1," run/events.jsonl; }
is_resting() { ebsp ctl run status --json | jq_true ".workers[$1].state == \"resting\""; }
has_pushed() { [ -e run/events.jsonl ] && (($(count_pushes "$1") > ${2:-0})); }

# ends_with WORKERS [OPTION]: so many come to the end of their script.  The option
# is for the replay.
ends_with() {
    touch end
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    have_passed "$1"
    json_true run/summary.json '.workers_lost == 0'
    expect 0 replay "${@:2}" run
}

# rest_on_poor_link RANK [PROGRAM]: the state would take more than 3 seconds.
rest_on_poor_link() {
    bg log ebsp run -r run -n 2 -p "$resting,who=$1" --net "$1:rate=1gbit" -- \
        "$python" "${2:-$programs/latecomer.py}" 0.4
    while_running grep -q "worker $1 .* it rests" log
    expect 0 ctl run net "$1:rate=1mbit"
}

@test "a newcomer with a hopeless link gets no state, not even the last one" {
    add_worker 1 "${poor[@]}"
    while_running grep -qF 'over its link (1 Mbit/s), because the all-reduce would take 8 s' log
    ends_with 1
    grep -F 'does not get the final model' log
    run ! has_pushed 1
}

# catches_up 'ARG...' OPTION...
catches_up() {
    add_worker "$@"
    while_running test -e reads
    while_running has_pushed 0 $(($(count_pushes 0) + 10))
    touch go
    while_running has_pushed 1 3
    ends_with 2
}

@test "the others train while a newcomer reads its stream" {
    catches_up stream
}

# bats test_tags=extra
@test "so they do with local steps" {
    catches_up stream -p balance:steps=4,overlap=1
}

# bats test_tags=extra
@test "so they do under the Trainer" {
    need_newest_python
    program=latecomer_trainers.py catches_up transformers
}

# bats test_tags=extra
@test "so they do under Lightning, whose loader has a process" {
    need_newest_python
    program=latecomer_trainers.py catches_up lightning
}

# bats test_tags=extra
@test "a newcomer that still reads does not hold up the end" {
    add_worker stream
    while_running test -e reads
    ends_with 1
}

# bats test_tags=extra
@test "a refused worker enters when its link has become better" {
    add_worker 1 "${poor[@]}"
    while_running grep -qF 'cannot make the run faster' log
    expect 0 ctl run net all:none
    while_running has_pushed 1
    ends_with 2
}

# bats test_tags=extra
@test "auto refuses a worker only for a state that outlasts the run" {
    script_lockstep_times 0+10
    add_worker '1 20' "${poor[@]}" -p auto
    while_running grep -qF 'because the state would take' log
    ends_with 1
}

# bats test_tags=extra
@test "under auto the first exact exchanges count, too" {
    script_lockstep_times 0+10
    add_worker '1 200' "${poor[@]}" -p auto
    while_running grep -qF 'with the first all-reduces' log
    ends_with 1
    run ! grep -F 'next to no time' log
}

# bats test_tags=extra
@test "in a run of unknown length a slow state travels later" {
    script_lockstep_times 0+10
    KEPT=0.3 EPOCHS=0 add_worker 0.001 "${poor[@]}"
    while_running grep -qF 'a guess; with ebsp.join, give epochs=' log
    while_running has_pushed 1
    ends_with 2
}

# bats test_tags=extra
@test "a Trainer's length is known, and its constant buffer keeps no worker out" {
    need_newest_python
    script_lockstep_times 0+10
    KEPT=0.4 program=latecomer_trainers.py catches_up transformers "${poor[@]}"
    run ! grep -F 'cannot make the run faster' log
}

# begin_transfer MEGABYTES OPTION...: each takes 8 of the run's 800 seconds.
begin_transfer() {
    script_lockstep_times 0+10
    KEPT=$1 add_worker 0.001 "${poor[@]}" "${@:2}"
    while_running grep -q '"event":"ready","rank":1[,}]' run/events.jsonl
}

# bats test_tags=extra
@test "a stop does not wait for the state of a newcomer" {
    begin_transfer 30 -p balance:leave_out=0
    expect 0 ctl run stop
    ends_with 1
    grep -F 'the run stops before its state has arrived' log
    ls -d run/checkpoint-*
}

# bats test_tags=extra
@test "a newcomer whose link drops under its state enters when that is better" {
    EBSP_TEST_SECOND=200 begin_transfer 60
    expect 0 ctl run net 1:rate=300kbit
    while_running grep -qF 'go on without worker 1' log
    while_running has_pushed 0 $(($(count_pushes 0) + 10))
    expect 0 ctl run net all:none
    while_running has_pushed 1 3
    ends_with 2
}

# bats test_tags=extra
@test "a newcomer that freezes before its first step enters when it wakes" {
    local script
    EBSP_TEST_SECOND=200 begin_transfer 30
    script=$(pgrep -P "$(pgrep -P "$(pid_of 1)")") # below its guard
    kill -STOP "$script"
    expect 0 ctl run net 1:rate=1gbit
    while_running grep -qF 'does not come to its first step' log
    while_running has_pushed 0 $(($(count_pushes 0) + 10))
    kill -CONT "$script"
    while_running has_pushed 1 3
    ends_with 2
}

# bats test_tags=extra
@test "a newcomer whose link drops behind its state leaves after one exchange" {
    cat >drops.py <<'END'
import os, subprocess, time, numpy as np, ebsp
w = np.zeros(250_000, np.float32)
for _ in ebsp.join({"w": w}, 80_000, batch=8):
    if os.environ["EBSP_RANK"] == "1":
        subprocess.run([os.environ["EBSP"], "ctl", "run", "net", "1:rate=1mbit"])
    time.sleep(0.01)
    ends = np.full_like(w, os.path.exists("end"))
    ebsp.combine({"w": ends})
    ebsp.step()
    if ends[0]:
        break
np.save("passed-lead", w)
END
    real_times
    programs=. program=drops.py add_worker '' --max-workers 2 --net 1:rate=1gbit
    while_running grep -q 'without worker 1 .* an all-reduce over its link (about' log
    while_running is_resting 1
    while_running has_pushed 0 $(($(count_pushes 0) + 3))
    ends_with 1
    [ "$(count_pushes 1)" -eq 1 ]
}

# bats test_tags=extra
@test "the replacement of the lead overtakes a checkpoint on a poor link" {
    KEPT=20 add_worker 1 "${poor[@]}"
    while_running grep -qF 'cannot make the run faster' log
    expect 0 ctl run checkpoint
    kill -KILL "$(pid_of 0)"
    while_running grep -q 'the run goes back\|the run goes on with worker 0' log
    while_running has_pushed 0 $(($(count_pushes 0) + 3))
    touch end
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    run ! has_pushed 1
    expect 0 replay run
}

# bats test_tags=extra
@test "the only member is removed after a checkpoint, from which the other goes on" {
    add_worker 0.1 "${poor[@]}"
    while_running grep -qF 'cannot make the run faster' log
    is_resting 1
    expect 0 ctl run remove-worker 0
    while_running has_pushed 1
    ends_with 1
    run ! grep 'goes back' log
}

# bats test_tags=extra
@test "a run resumes without a worker whose state would outlast it" {
    export KEPT=30
    hold 50
    bg log ebsp run -r run -n 2 -p balance -- "$python" "$programs/latecomer.py" 0.001 60
    held 0
    expect 0 ctl run stop
    finish "${pids[0]}"
    expect 0 run --resume run "${poor[@]}"
    stderr_has "the run begins without worker 1"
}

# bats test_tags=extra
@test "leave_out=0 admits a worker over any link" {
    add_worker 0.04 "${poor[@]}" -p balance:leave_out=0
    while_running has_pushed 1
    ends_with 2
}

# bats test_tags=extra
@test "a run begins without a hopeless worker, unless it needs its memory" {
    local script=(-- "$python" "$programs/latecomer.py" 0.7)
    expect 0 run -r run -n 2 -p balance "${poor[@]}" "${script[@]}" 8
    stderr_has "the run begins without worker 1"
    run ! has_pushed 1
    expect 0 chaos --check run
    rm -r run
    expect 0 run -r run -n 2 -p balance --max-batch 0:4 "${poor[@]}" "${script[@]}" 1
    has_pushed 1
}

# bats test_tags=extra
@test "a worker that may be fastest alone begins with the others over any link" {
    expect 0 run -r run -n 2 -p balance --slow '0:constant(9)' "${poor[@]}" -- \
        "$python" "$programs/latecomer.py" 0.7 1
    has_pushed 1
}

# bats test_tags=extra
@test "a trainer resumes at its place in a stream" {
    local trainer
    need_newest_python
    for trainer in transformers lightning; do
        rm -rf run end
        hold 8
        bg log ebsp run -r run -n 1 -p balance -- "$python" "$programs/latecomer_trainers.py" $trainer
        held 0
        expect 0 ctl run stop
        finish "${pids[-1]}"
        rm -f passed-0
        touch end
        expect 0 run --resume run
        have_passed 1
    done
}

# bats test_tags=extra
@test "the next training does not wait for a state over a poor link" {
    THEN=trains add_worker 1 "${poor[@]}"
    touch end
    finish "${pids[0]}"
    [ "$status" -eq 0 ]
    have_passed 1
    grep -F 'is removed: it has missed the end of a training' log
}

# bats test_tags=extra
@test "the script of a worker that has rested is ended, unless it writes files" {
    local args=(-n 2 -p "$resting" -- "$python" "$programs/overtime.py")
    expect 0 run -r one "${args[@]}" lingers
    grep -F "the others are done, so its script ends here" one/log
    expect 1 run -r two "${args[@]}" writes
    rm ./*/second.npy
    expect 1 run -r three "${args[@]}" moves
    ls ./*/second.npy
}

# bats test_tags=extra
@test "a worker that is ended in its rest loses nothing that it has written" {
    rest_on_poor_link 1
    ends_with 1 --follow
    [ -s steps-1 ]
}

# bats test_tags=extra
@test "worker 0 gets the final model over any link if the last lines ask for the rank" {
    rest_on_poor_link 0
    ends_with 2 --follow
    grep -F 'may be the one that saves' log
}

# bats test_tags=extra
@test "the end does not wait for worker 0 if its successor has evaluated and saved" {
    cat >saves.py <<'END'
import os, time, numpy as np, ebsp
w = np.zeros(100_000, np.float32)
for _ in ebsp.join({"w": w}, 80_000, batch=8):
    time.sleep(0.01)
    ebsp.step()
    if ebsp.sum(int(os.path.exists("end"))):
        break
if ebsp.evaluates():
    np.save("passed-lead", w)
END
    rest_on_poor_link 0 saves.py
    ends_with 1 --follow
    grep 'worker 0 .* does not get the final model' log
}

# bats test_tags=alone
@test "a host and a joiner are judged by their real links, and measured again" {
    local script=(-- "$python" "$programs/latecomer.py" 2)
    need_netns
    real_times
    machines 1 0 0
    netns_rate 1 5mbit
    netns_rate 2 5mbit
    launch -r run -p balance -n 1 --hosts local --invite invitation "${script[@]}"
    while_running has_pushed 0 5
    expect 0 ctl run add-worker "$(netns_address 1)"
    while_running grep -q 'worker 1 .* cannot make the run faster' log
    bg joiner.log nsenter --net="$(netns_address 2)" "$EBSP" join invitation -n 1 "${script[@]}"
    while_running grep -q 'worker 2 .* cannot make the run faster' log
    netns_rate 1 none
    while_running has_pushed 1
    touch end
    finish "${pids[-1]}"
    [ "$status" -eq 0 ]
    finish "$run"
    [ "$status" -eq 0 ]
    [ ! -e passed-2 ]
    run ! has_pushed 2
}

# bats test_tags=alone
@test "the workers of a machine enter together, though one starts later" {
    need_netns
    real_times
    machines 1 0
    netns_rate 1 20mbit
    # shellcheck disable=SC2016 # each worker expands them
    launch -r run -p balance -n 1 --hosts local -- env KEPT=4 sh -c \
        'until [ "$EBSP_RANK" != 2 ] || [ -e go ]; do sleep 0.1; done; exec "$@"' \
        sh "$python" "$programs/latecomer.py" 0.001
    while_running has_pushed 0 5
    expect 0 ctl run add-worker "$(netns_address 1)" --slots 2
    while_running grep -q 'rank=1 waits to enter' run/log
    while_running has_pushed 0 $(($(count_pushes 0) + 200))
    run ! has_pushed 1
    touch go
    while_running has_pushed 2
    while_running has_pushed 1
    touch end
    finish "$run"
    [ "$status" -eq 0 ]
}

# bats test_tags=alone
@test "so is a host behind a tunnel" {
    need_netns
    need_sshd
    real_times
    machines 1 0
    netns_rate 1 5mbit
    start_sshd --netns "$(netns_pid 1)" "$(netns_address 1)"
    launch -r run -p balance -n 1 --hosts local --tunnel always --ssh "$sshd_client" -- \
        env "PYTHONPATH=$PYTHONPATH" "EBSP_LIBRARY=$EBSP_LIBRARY" "$python" "$programs/latecomer.py" 2
    while_running has_pushed 0 5
    expect 0 ctl run add-worker "$(netns_address 1)"
    while_running grep -q 'worker 1 .* cannot make the run faster' log
    touch end
    finish "$run"
    [ "$status" -eq 0 ]
    run ! has_pushed 1
}

# bats test_tags=alone
@test "a worker of the run's machine is measured again beside several remote members" {
    need_netns
    real_times
    machines 0 2
    netns_rate 0 5mbit
    launch -r run -p balance -n 2 --max-batch all:4 --hosts "$names" -- "$python" "$programs/latecomer.py" 0.5
    while_running has_pushed 0 5
    expect 0 ctl run add-worker local
    while_running grep -q 'worker 2 .* cannot make the run faster' log
    netns_rate 0 none
    while_running has_pushed 2
    touch end
    finish "$run"
    [ "$status" -eq 0 ]
}
