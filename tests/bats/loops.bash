# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154 # variables of the loaded files
# For the tests of unchanged loops.  $loops names the script with the cases,
# and $verdict is the result that an undisturbed run has.

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# alone CASE...: makes the reference, and puts the same command into $command.
alone() {
    need_newest_python
    unset EBSP_LIBRARY PYTHONPATH
    "$python" "$programs/$loops" alone "$@"
    command=(-- "$python" "$programs/$loops" out "$@")
}

# The run has made the same files, with the same numbers apart from rounding.
equals_alone() {
    local file
    diff <(ls alone) <(ls out)
    for file in alone/*; do
        paste "$file" "out/${file#*/}" |
            awk 'NF != 2 || !(($1 - $2) ^ 2 < 1e-10) { exit 1 }' ||
            { echo "$file differs" && return 1; }
    done
}

samples_of() {
    quick_jq -n "[inputs | select(.event == \"push\" and .rank == $1).samples] | add" \
        run/events.jsonl
}

# shares WORKERS CASE...: in each case the lead computes less than alone.
shares() {
    alone "${@:2}" >counts
    expect 0 run -r run -n "$1" -p "$restless" --on-worker-loss abort "${command[@]}"
    equals_alone
    stdout_has "result: $verdict"
    paste counts <(grep ' loaded ' <<<"$output") | awk 'NF != 10 || $10 >= $5 { exit 1 }'
}

# begin WORKERS CASE: the run is held in its eighth step.
begin() {
    alone "$2"
    script_shares 1:1
    hold 8
    bg log ebsp run -r run -n "$1" -p "$restless" "${@:3}" "${command[@]}"
    run=$!
    held 0 1
}

ends_as_alone() {
    finish "$run"
    cat log
    [ "$status" -eq 0 ]
    equals_alone
    grep "result: $verdict" log
}

resumes() {
    begin 2 "$1"
    kill -TERM "$run"
    finish "$run"
    [ ! -e "out/$1" ]
    stat -c '%i %y' out/step-5 >before
    release
    bg log ebsp run --resume run
    run=$!
    ends_as_alone
    grep -A 99 "repeats the finished steps" log | grep "the training goes on"
    stat -c '%i %y' out/step-5 | diff before -
}

# replaces CASE: worker 1 is killed, and the run is held until its successor is in.
replaces() {
    local step=20
    export EPOCHS=24
    begin 2 "$1"
    kill -KILL "$(pid_of 1)"
    hold "$step"
    while_running grep -q 'rank=1 waits to enter' run/log
    until has_had 1 ready 2; do
        hold $((++step))
        held 0
    done
    release
    ends_as_alone
}
