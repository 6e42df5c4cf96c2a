# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Small jobs for end-to-end tests: seconds, not minutes.
load "$EBSP_SRCDIR/tests/bats/hold.bash"

# blobs_job FILE [JQ-FILTER]: three gaussian clusters and a small MLP.
blobs_job() {
    requires command -v jq
    quick_jq "${2:-.}" >"$1" <<'EOF'
{
  "name": "blobs",
  "input": [8],
  "layers": [
    {"type": "dense", "name": "fc1", "units": 16},
    {"type": "relu", "name": "relu1"},
    {"type": "dense", "name": "fc2", "units": 3},
    {"type": "softmax_cross_entropy", "name": "loss"}
  ],
  "data": {"type": "blobs", "classes": 3, "features": 8, "train": 480, "test": 120},
  "batch": 20,
  "epochs": 4,
  "optimizer": {"type": "sgd", "lr": 0.1, "momentum": 0.9},
  "workers": 2,
  "policy": "bsp"
}
EOF
}

# hash_of RUN: checksum of the parameters that a run reached.
hash_of() {
    prints_true quick_jq -r .params_hash "$1/summary.json" || fail_later "$1 has no checksum"
}

# replays_exactly RUN [ARG...]: one process that repeats the events of the run
# reaches its bits.  So the run has computed what its events say, in whatever order
# they came.
replays_exactly() {
    expect 0 replay "$@"
    stdout_has "parameters $(hash_of "$1"), identical with the run"
}

# replays: the run in run/ gives its bits again, with its policy and without.
replays() {
    replays_exactly run
    [[ $output =~ [0-9]{2}\ actions\ of\ the\ policy ]]
    replays_exactly run --follow
}

# events_true EXPRESSION: holds for the array of all events of run/.
events_true() { json_true <(quick_jq -s . run/events.jsonl) "$1"; }

# events_of KIND EXPRESSION: there are events of this kind, and it holds for their
# array.
events_of() { events_true "map(select(.event == \"$1\")) | length > 0 and ($2)"; }

# has_events N PATTERN: at least N events of run/ match, so far.
has_events() {
    [ -e run/events.jsonl ] || return
    [ "$(grep -c -e "$2" run/events.jsonl)" -ge "$1" ]
}

# count_of RANK KIND: how many such events this worker has had so far.
count_of() { grep -c "$(event_pattern "$@")" run/events.jsonl || true; }
event_pattern() { echo "\"event\":\"$2\".*\"rank\":$1[,}]"; }

# has_had RANK KIND N: they are at least N.
has_had() { has_events "$3" "$(event_pattern "$@")"; }

# pid_of RANK: prints the id of its newest process that has connected.
pid_of() {
    grep "\"event\":\"hello\",\"rank\":$1," run/events.jsonl | tail -n 1 | quick_jq .pid
}

# server_pid K: prints the id of the newest process of this parameter server.
server_pid() { sed -n "s/.* server=$1 host=.* pid=\([0-9]*\) .*/\1/p" run/log | tail -n 1; }

# disturb ARG...: a run in run/ goes through the faults of the file "schedule", and
# passes the checks of ebsp chaos, whose words are in $output.  The lines have the
# form "worker:RANK computing STEP ACTION", with different ranks and rising steps.
# Each worker is held in that step for its fault, and all are held a little later
# until the victims are back.
disturb() {
    local pid role step
    while read -r role _ step _; do
        hold "$step" "${role#*:}"
        hold $((step + 2))
    done <schedule
    start_chaos "$@"
    while_running are_victims_back || { cat log && return 1; }
    release
    finish_chaos
}

are_victims_back() {
    local role rank step action result=0
    [ -e run/events.jsonl ] || return
    while read -r role _ step action _; do
        rank=${role#*:}
        if grep -q "worker $rank, computing: $action" log; then
            release "$rank"
            [ "$action" = stop ] || has_had "$rank" ready 2 || result=1
        else
            bring_to_step "$rank" "$step"
            result=1
        fi
    done <schedule
    return "$result"
}

# bring_to_step RANK STEP: moves a hold that keeps this worker from its fault.  Its
# own may come early, because ebsp chaos does not count the orders that fetch a
# model.  The common one may hold a worker for which the policy lets it wait.
bring_to_step() {
    local mark
    if is_held "$1"; then
        has_had "$1" release "$2" || hold $(($(hold_of "$1") + 1)) "$1"
    elif has_had "$1" push "$(count_of "$1" release)"; then
        for mark in "$EBSP_TEST_HOLD"/held.*; do
            ! is_held "${mark##*.}" || { hold $(($(hold_of all) + 1)) && break; }
        done
    fi
}

# disturb_endless ARG...: the same for faults in other states, which ebsp chaos has to
# catch in passing.  The run must have no end of its own, and is stopped after the
# recovery.  A pace only saves processor time.
disturb_endless() {
    local pid
    start_chaos "$@"
    while_running are_faults_over || { cat log && return 1; }
    ebsp ctl run stop
    finish_chaos
}

start_chaos() {
    # what a sanitizer keeps of freed memory is no growth
    export ASAN_OPTIONS=${ASAN_OPTIONS:+$ASAN_OPTIONS:}quarantine_size_mb=1
    rm -rf run log
    bg log ebsp chaos --schedule schedule -r run "$@"
    pid=$!
}

# shellcheck disable=SC2034,SC2154 # stdout_has reads output, finish sets status
finish_chaos() {
    finish "$pid"
    cat log
    output=$(<log)
    [ "$status" -eq 0 ]
}

# are_faults_over: each process of the schedule has recovered.  A count would not tell,
# because a fault that is late is repeated.
are_faults_over() {
    local role
    while read -r role _; do
        grep -qs "${role/:/ }: recovered" log || return
    done <schedule
}

# line_job FILE: a linear model for points on a line.
line_job() {
    awk 'BEGIN { print "x,y"; for (i = 0; i < 400; i++) print sin(i) "," 999 * sin(i) }' >line.csv
    echo '{"name": "line", "data": {"type": "csv", "path": "line.csv"},
        "layers": [{"type": "dense", "units": 1, "init": {"type": "constant", "value": 0}},
            {"type": "mse"}],
        "batch": 10, "epochs": 4, "optimizer": {"type": "sgd", "lr": 0.01}}' >"$1"
}

# own_data NAME: sets `data`, the option that gives a job for data of one's own
# some: three classes.
# shellcheck disable=SC2034 # data is the caller's
own_data() {
    data=()
    case $1 in
    photos | resnet18 | resnet50)
        data=(--data "$PWD/drawn")
        [ -e drawn ] || "$EBSP_BUILDDIR/tests/tools/photos" drawn 9
        ;;
    gpt-small) # 65 characters
        data=(--data "$PWD/signs.txt")
        perl -e 'print join("", map {chr} 48 .. 112) x 20' >signs.txt
        ;;
    table)
        data=(--data "$PWD/five.csv")
        printf '%s\n' a,b,c,d,e,f 1,2,3,4,5,x 2,3,4,5,6,y 3,4,5,6,7,z \
            1,2,3,4,6,x 2,3,4,5,7,y 3,4,5,6,8,z >five.csv
        ;;
    esac
}
