# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# For tests of runs with joiners.  The run is in run/, and prints into log.
# shellcheck disable=SC2154,SC2034 # finish sets status, ends_with reads run
load hold

# invite train|run ARG...: a run in the background, with the process id $run,
# until it has written the file "invitation".
invite() {
    bg log ebsp "$1" -r run --invite invitation --listen 127.0.0.1 "${@:2}"
    run=$!
    wait_for log 'on a machine with a copy' 120 # hosts may be sent ebsp first
}

# joiner NAME ARG...: ebsp join in the background; it prints into NAME.log.
declare -gA joiner_pid
joiner() {
    bg "$1.log" ebsp join "${@:2}"
    joiner_pid[$1]=$!
}

# joiner_ends NAME STATUS
joiner_ends() {
    finish "${joiner_pid[$1]}"
    [ "$status" -eq "$2" ] || { cat "$1.log" log && return 1; }
}

# works NAME: a worker of this joiner, such as joiner2, pushes from now on.  A held
# run waits until that worker is ready, and then makes three more steps.
works() {
    local from
    from=$(wc -l <run/events.jsonl)
    if [ -e "$BATS_TEST_TMPDIR.hold/on" ]; then
        wait_for run/events.jsonl "\"event\":\"ready\".*\"host\":\"$1@" 40
        hold $(($(hold_of all) + 3))
    fi
    within 40 has_pushed "$1" "$from" || { cat log ./*.log && return 1; }
}
has_pushed() { # NAME FROM
    local rank
    rank=$(sed -n "/\"event\":\"ready\".*\"host\":\"$1@/s/.*\"rank\":\([0-9]*\).*/\1/p" \
        run/events.jsonl | tail -n 1)
    tail -n "+$2" run/events.jsonl | grep '"event":"push"' |
        grep -q "\"rank\":${rank:-none},"
}

# status_has EXPRESSION: it is true in the status of the run.
status_has() {
    local json
    json=$(ebsp ctl run status --json) && jq_true "$1" <<<"$json" >/dev/null
}

# completes NAME...: the run and these joiners end with success, and each sample
# was used once.
completes() {
    local name
    release
    ebsp ctl run pace 0 >/dev/null 2>&1 || true
    ends_with 0
    for name; do joiner_ends "$name" 0; done
    once run
}
