#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A run loses little work, whatever happens, and says what it waits for.
load ebsp
load jobs
load python
load ../tools/stand-in-ssh
use_quick_kernels

# The shares of this policy do not depend on the speeds of the workers.
restless() { echo "$EBSP_BUILDDIR/tests/tools/restless.so$1"; }

# starts 'OPTION OF THE SCRIPT...' OPTION...: into run/, as process $pid.
starts() {
    local options
    read -ra options <<<"$1"
    rm -rf run go held-*
    bg log ebsp run -r run -n 2 -p "$(restless)" \
        "${@:2}" -- "$python" "$programs/lost_work.py" "${options[@]}"
    pid=${pids[-1]}
}

ends_with() {
    finish "$pid"
    cat log
    [ "$status" -eq "$1" ]
}

says() { within 30 grep -q -e "$1" log || ! cat log; }
are_held() { for rank; do within 30 test -e "held-$rank"; done; }
agent_of() { ebsp ctl run status --json | jq ".workers[$1].pid"; }
count_events() { grep -c "\"event\":\"$1\"" run/events.jsonl; }
saved_samples() { jq -s 'map(.samples) | max' run/checkpoint-*/state.json; }
is_near() { paste "$1" "$2" | awk '($1 - $2) ^ 2 > 1e-11 { exit 1 }'; }
have_state() { ebsp ctl run status --json | jq_true "all(.workers[]; .state == \"$1\")"; }

family() {
    local child
    echo "$1"
    for child in $(pgrep -P "$1"); do family "$child"; done
}

# signal_all SIGNAL: as a shutdown does, the children first.
signal_all() { family "$pid" | tac | xargs kill "-$1"; }

# undisturbed OPTION...: the model goes into the file "expected".
undisturbed() {
    starts '' --checkpoint-minutes 0 "$@"
    ends_with 0
    mv model expected
}

# resumes: the run goes on to the model of a run without a stop.
resumes() {
    touch go
    expect 0 run --resume run
    expect 0 chaos --check run
    stdout_has "800 were drawn, 800 applied and 0 dropped"
}

# bats test_tags=extra
@test "timed checkpoints of a network change no bit, also among peers" {
    blobs_job j.json '.epochs = 1'
    for policy in bsp gossip; do
        rm -rf plain run
        expect 0 train j.json -r plain -p "$policy"
        expect 0 train j.json -r run -p "$policy" --pace 60 \
            --checkpoint-minutes 0.001
        [ "$(count_events checkpoint)" -gt 1 ]
        json_true run/summary.json \
            ".params_hash == $(jq .params_hash plain/summary.json)"
    done
}

# The 30 steps take more than a twentieth of the interval.
@test "a checkpoint precedes the larger share of a worker that is left" {
    starts 'nap=0.06 fail=30 failer=1' -p balance:freeze=1 \
        --on-worker-loss drop --checkpoint-minutes 0.5
    ends_with 0
    jq -s . run/events.jsonl |
        jq_true 'any(.[]; .event == "snapshot" and .version <= 31)'
}

@test "--checkpoint-every counts epochs" {
    blobs_job j.json '.epochs = 3'
    expect 0 train j.json -r run --checkpoint-every 2
    [ "$(jq -sc 'map(.version)' run/checkpoint-*/state.json)" = '[24,36]' ]
}

# bats test_tags=slow
@test "timed checkpoints change no bit in lockstep, also with an overlap" {
    for way in '' :steps=3,overlap=2; do
        undisturbed -p "$(restless "$way")"
        starts nap=0.03 -p "$(restless "$way")" --checkpoint-minutes 0.001
        ends_with 0
        cmp expected model
        [ "$(count_events checkpoint)" -gt 1 ]
    done
}

# bats test_tags=extra
@test "the only worker hides its round trips, and its checkpoints are whole" {
    undisturbed -n 1 -p balance
    # It is held in its first epoch, whose end would bring a checkpoint anyway.
    starts 'nap=0.1 hold=9' -n 1 -p balance:steps=3,overlap=2 \
        --net 0:delay=5 --checkpoint-minutes 0.001
    are_held 0
    wait_for run/events.jsonl '"event":"checkpoint"'
    kill -KILL "$pid"
    ends_with 137
    within 30 no_leftovers
    [ "$(saved_samples)" -gt 0 ]
    resumes
    is_near expected model
    jq -s . run/events.jsonl | jq_true 'any(.[]; .push_hidden > 0.001)'
}

# bats test_tags=slow
@test "a killed run goes on from a timed checkpoint, of which it keeps two" {
    starts 'nap=0.04 hold=35' --checkpoint-minutes 0.001
    are_held 0
    kill -KILL "$pid"
    ends_with 137
    within 30 no_leftovers
    [ "$(find run/checkpoint-* -name timed | wc -l)" -le 3 ] # one may be new
    [ "$(saved_samples)" -gt 0 ]
    resumes
    [ -z "$(find run -name timed)" ]
}

# bats test_tags=slow
@test "checkpoints that cost much are taken less often, and the run says so" {
    starts 'nap=0.03 give=0.3' -n 1 --checkpoint-minutes 0.001
    ends_with 0
    says "holds up the training for .*, so one is taken every .* 2%"
}

# bats test_tags=slow
@test "a round of local steps that outlasts the interval of checkpoints is named" {
    EBSP_TEST_SECOND=100 bg log ebsp train lenet5-digits -r run -n 1 --pace 500 \
        -p local:steps=10000 --checkpoint-minutes 0.001
    within 90 grep 'overdue, because a round of local steps has not ended' log
}

# bats test_tags=slow
@test "a state that cannot be given does not end the training" {
    starts 'nap=0.02 give=-1' -n 1 --checkpoint-minutes 0.001
    ends_with 0
    says "no checkpoint can be taken"
    json_true run/summary.json '.workers_lost == 0 and .samples == 800'
}

# silence: stops both agents at step 15 until the run has cut them off.
silence() {
    allow_lapses
    starts hold=15 "$@"
    are_held 0 1
    agents=("$(agent_of 0)" "$(agent_of 1)")
    freeze "${agents[@]}"
    touch go
    within 30 have_state cut
}

@test "members that all come back go on with their state" {
    silence --transport tcp
    thaw "${agents[@]}"
    ends_with 0
    says "is back, and the run goes on with its state: nothing is lost"
    expect 0 chaos --check run
    stdout_has "800 were drawn, 800 applied and 0 dropped"
    json_true run/summary.json '.workers_lost == 0'
    mv model returned
    undisturbed
    is_near expected returned
}

have_pushed() {
    ebsp ctl run status --json | jq_true '[.workers[0, 2].state] == ["held", "held"]'
}

# bats test_tags=slow
@test "two members that are cut off together leave no sample counted twice" {
    starts 'hang=15 hanger=1' -n 3 -p balance --on-worker-loss drop \
        --set faults.min_silence=3 --set faults.max_silence=3 --set faults.rejoin=0
    are_held 1
    within 30 have_pushed
    # The silence of both counts from the moment at which the coordinator wakes.
    kill -STOP "$(agent_of 1)" "$(agent_of 2)" "$pid"
    sleep 1.5
    kill -CONT "$pid"
    ends_with 0
    expect 0 chaos --check run
    stdout_has "800 were drawn, 800 applied and 0 dropped"
}

# bats test_tags=slow
@test "an outage of all hosts loses nothing, and does not move the lead" {
    make_ssh
    silence --ssh ./ssh --hosts 127.0.0.1,local
    thaw "${agents[@]}"
    ends_with 0
    says "worker 0 .* is back, and the run goes on with its state: nothing is lost"
    [ "$(grep -c 'the lead has moved' log)" -eq 0 ]
    json_true run/summary.json '.workers_lost == 0'
}

# bats test_tags=slow
@test "a replacement waits for the member that has the only state" {
    silence
    kill -KILL "${agents[0]}"
    within 30 grep -q "rank=0 waits to enter" run/log
    thaw "${agents[1]}"
    ends_with 0
    says "worker 1 .* is back"
    expect 0 chaos --check run
    stdout_has "800 were drawn, 800 applied and 0 dropped"
}

# bats test_tags=slow
@test "a newcomer that loses the run in its first epoch raises only Lost" {
    # shellcheck disable=SC2016 # for sh
    bg log ebsp run -r run -n 2 -p "$(restless)" -- \
        sh -c 'trap "" TERM; exec "$0" "$@" 2>>errors' \
        "$python" "$programs/lost_work.py" nap=0.5 fail=2 failer=1
    pid=${pids[-1]}
    wait_for run/log 'ready rank=1 life=1' 30
    kill -KILL "$(agent_of 1)"
    wait_for errors '^ebsp.Lost'
    expect 0 ctl run stop --wait
    run ! grep 'Exception ignored' errors
}

# bats test_tags=extra
@test "a signal to all processes does not prevent the last checkpoint" {
    for signal in TERM HUP; do
        EBSP_TEST_SECOND=300 starts hold=15 --supervise
        are_held 0 1
        signal_all "$signal"
        # This line comes later than the signal would have ended the workers.
        says "the last checkpoint waits for worker"
        touch go
        ends_with $((128 + $(kill -l "$signal")))
        [ "$(saved_samples)" -ge 320 ]
    done
    resumes
}

# bats test_tags=extra
@test "the models of peers outlive a signal to all processes, too" {
    blobs_job j.json '.epochs = 100000 | .workers = 2 | .eval_every = 0'
    bg log ebsp train j.json -r run -p gossip --pace 10
    pid=${pids[0]}
    within 30 grep -qs '"event":"mix"' run/events.jsonl
    signal_all TERM
    ends_with 143
    json_true run/summary.json '.workers_lost == 0 and .samples > 0'
}

# bats test_tags=slow
@test "a signal to one program or one agent still ends it" {
    starts hold=15 --on-worker-loss drop -n 3
    are_held 1 2
    kill "$(agent_of 1)" "$(family "$(agent_of 2)" | tail -n 1)"
    says "worker 1 .*signal 15"
    says "worker 2 .*lost_work.py.* was killed by signal 15"
    touch go
    ends_with 0
}

# bats test_tags=slow
@test "the last checkpoint waits neither for a hanging worker nor for the lead" {
    export EBSP_TEST_SECOND=200
    for case in 'hang=15 1' 'away=1 0'; do
        starts "${case% *}"
        are_held "${case#* }"
        kill "$pid"
        ends_with 143
        says "worker ${case#* } .* the last checkpoint cannot wait for it"
        [ "$(saved_samples)" -ge 200 ]
        EBSP_TEST_SECOND=1000 resumes
    done
}

# bats test_tags=slow
@test "a run that gets no last checkpoint says how much is lost" {
    EBSP_TEST_SECOND=30 starts hang=15 -n 1
    are_held 0
    kill "$pid"
    ends_with 143
    says "the last checkpoint waits for worker 0"
    says "without a new checkpoint: 300 samples .* since the start .* are lost"
}

# bats test_tags=extra
@test "a stall has a name, and the command that it gives removes the worker" {
    for policy in "$(restless)" bsp; do
        EBSP_TEST_SECOND=110 starts hang=5 -p "$policy"
        says "worker 1 ($(uname -n)) has made no step for .* at common.py:[0-9]"
        says "ebsp ctl run remove-worker 1$"
        expect 0 ctl run remove-worker 1
        ends_with 0
    done
}

# bats test_tags=extra
@test "the commands for a stall of the only worker replace it, as they are printed" {
    for policy in "$(restless)" bsp; do
        EBSP_TEST_SECOND=50 starts hang=15 -n 1 -p "$policy" --checkpoint-every 1
        are_held 0
        says "to replace it: "
        PATH=${EBSP%/*}:$PATH sh -c "$(sed -n 's/^to replace it: //p' log | tail -n 1)"
        within 30 test -e model || touch go
        ends_with 0
        [ ! -e go ]
        rm model
    done
}

# bats test_tags=slow
@test "a script that hangs after the training is named, with the host as the user has written it" {
    make_ssh
    for policy in "$(restless)" bsp; do
        EBSP_TEST_SECOND=110 starts linger=1 -p "$policy" --ssh "$PWD/ssh" --hosts 127.0.0.1:2
        says "worker 1 (127.0.0.1) .* outside of its training loop, at common.py:[0-9]"
        touch go
        ends_with 0
    done
    says "still runs .* after the training"
    says "ebsp ctl run stop$"
}

# bats test_tags=extra
@test "a script whose handler of SIGTERM exits leaves no traceback" {
    for policy in "$(restless)" bsp; do
        starts 'exits=1 nap=0.3' -p "$policy"
        within 30 grep -qs '"event":"commit"' run/events.jsonl
        kill "$pid"
        ends_with 143
        run ! grep Traceback run/log
    done
}

# signal_scripts RANK...: the run knows of the signals before the next step.
signal_scripts() {
    local rank
    are_held "$@"
    for rank; do kill "$(family "$(agent_of "$rank")" | tail -n 1)"; done
    for rank; do wait_for run/log "rank=$rank gets signal 15" 30; done
    touch go
}

# bats test_tags=extra
@test "a lead whose handler of SIGTERM ends it leaves, and the others go on" {
    for how in exits breaks; do
        starts "$how=1 hold=15"
        signal_scripts 0
        ends_with 0
        says "worker 0 .* leaves: its program ends after signal 15"
        expect 0 chaos --check run
        stdout_has "800 were drawn, 800 applied and 0 dropped"
    done
}

# bats test_tags=slow
@test "a run stops with a checkpoint when handlers of SIGTERM end all scripts" {
    undisturbed
    for how in exits breaks; do
        starts "$how=1 hold=15"
        signal_scripts 0 1
        ends_with 0
        says "^stopped: the program has ended after signal 15"
        says "^to go on: ebsp run --resume run"
        [ "$(saved_samples)" -ge 300 ]
        resumes
        is_near expected model
    done
}

# bats test_tags=extra
@test "a scheduler's warning to all processes loses no samples to a script's handler" {
    EBSP_TEST_SECOND=300 starts "breaks=1 signal=$(kill -l USR1) hold=15"
    are_held 0 1
    signal_all USR1
    says "the last checkpoint waits for worker"
    touch go
    ends_with $((128 + $(kill -l USR1)))
    resumes
}

# bats test_tags=extra
@test "the local steps of a worker that leaves after a signal do not count twice" {
    starts 'breaks=1 hold=15' -p "$(restless :steps=4)"
    signal_scripts 1
    ends_with 0
    expect 0 chaos --check run
}

# bats test_tags=extra
@test "a dealt run without a stated end is not complete when a signal ends its scripts" {
    starts 'vague=1 breaks=1 raises=5' -p bsp
    ends_with 0
    says "^stopped: the programs have ended after a signal"
    says "^to go on: ebsp run --resume run"
}

# bats test_tags=extra
@test "a resume that cannot start leaves the run its settings" {
    starts '' -n 1
    ends_with 0
    expect 1 run --resume run -n 2 -- "$python" mistyped.py
    stderr_has "the run keeps the settings that it had before this command"
    expect 0 run --resume run
    json_true run/job.json '.workers == 1'
}

# bats test_tags=extra
@test "a resume skips nothing after a script has sent SIGTERM to itself" {
    starts 'breaks=1 raises=15' --checkpoint-every 1
    ends_with 0
    says "^stopped: the program has ended after signal 15"
    resumes
}

# bats test_tags=extra
@test "a replacement saves for a dealt lead that has failed after its last step" {
    starts 'vague=1 saver=1' -p bsp -n 1
    ends_with 0
    run ! grep -e UserWarning -e 'may be old' log
    "$python" -c 'import ebsp, numpy as n
w = n.zeros(4, "f")
ebsp.load({"w": w}, "run")
n.savetxt("expected", w)'
    cmp expected model
}

# bats test_tags=extra
@test "a run whose lead has not saved says so, and its command saves" {
    starts saver=1 -p bsp
    ends_with 1
    says "files may be old or missing"
    says "the final model is in run/checkpoint-"
    [ ! -e model ]
    PATH=${EBSP%/*}:$PATH sh -c "$(sed -n 's/^ *to run the script on it: //p' log)"
    [ -e model ]
}

# bats test_tags=extra
@test "the loss of a lead whose partner rests is not that of all workers" {
    starts 'fail=15 failer=0' -p "$(restless :rest=4,who=1)"
    ends_with 0
    says "the lead worker was lost while the other workers rested, .* goes back by 300 samples"
}

# bats test_tags=extra
@test "a scheduler's warning and SIGQUIT stop a run with a checkpoint" {
    ulimit -c 0
    blobs_job j.json
    for how in USR1 'USR2 --supervise' QUIT; do
        read -r signal option <<<"$how"
        rm -rf run
        hold 2
        # A shell makes its background commands ignore SIGQUIT.
        bg log env --default-signal "$EBSP" train j.json -r run -n 1 ${option:+"$option"}
        pid=${pids[-1]}
        held 0
        signal_all "$signal"
        ends_with $((128 + $(kill -l "$signal")))
        json_true run/summary.json '.checkpoint != null and .workers_lost == 0'
    done
}

@test "a second signal says how much work is lost" {
    bg log env --default-signal "$EBSP" run -r run -n 1 -p balance -- \
        "$python" "$programs/lost_work.py" hang=15
    pid=${pids[-1]}
    are_held 0
    kill "$pid"
    says "saving a checkpoint"
    kill -INT "$pid"
    ends_with 130
    says "the run ends at once: 300 samples .* since the start .* are lost"
}

# bats test_tags=extra
@test "an error that recurs at the same place ends the run, and is named" {
    for policy in "$(restless)" bsp; do
        starts bad=77 -p "$policy" --max-restarts 50
        ends_with 8
        says "recurs after step [0-9]*, ValueError at lost_work.py:[0-9]"
    done
}

# bats test_tags=slow
@test "a long evaluation is named as such" {
    for policy in "$(restless)" bsp; do
        EBSP_TEST_SECOND=150 starts away=1 -p "$policy"
        says "worker 0 .* no step for .* outside of its training loop"
        touch go
        ends_with 0
    done
}

# bats test_tags=slow
@test "an error that all workers have once does not end the run" {
    starts fail=15
    ends_with 0
    json_true run/summary.json '.workers_lost == 2'
}

# bats test_tags=slow
@test "a script outlives a signal to all with the processes of its DataLoader" {
    needs torch
    echo 6 >do-pause-0
    LOADERS=1 bg log ebsp run -r run -n 1 -p balance -- \
        "$python" "$programs/lockstep_faults.py" model
    pid=${pids[0]}
    within 90 test -e paused
    signal_all TERM
    says "saving a checkpoint"
    touch go
    ends_with 143
    [ "$(saved_samples)" -ge 84 ]
}
