#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A loop of the script's own cannot compute a lost share again.  So the verdict
# counts the steps that a loss has changed, and the run can wait for a silent host.
# trainers.bats has the loops that compute the share again.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python
load ../tools/sshd
load ../tools/netns

teardown() { sshd_teardown; }

SETTING=(--set faults.min_silence=600)

# starts OPTION...: three workers, until they wait for the file "go" in a step.
starts() {
    local rank
    bg log "${in_place[@]}" "$EBSP" run -r run -p balance:leave_out=0 "$@" -- \
        env PYTHONPATH="$PYTHONPATH" EBSP_LIBRARY="$EBSP_LIBRARY" \
        PYTHONDONTWRITEBYTECODE=1 "$python" "$programs/lost_work.py" hold=15
    pid=${pids[-1]}
    for rank in 0 1 2; do within 30 test -e "held-$rank"; done
    within 30 status_has 'all(.workers[]; .silence_limit != 30)'
}

# starts_on_hosts OPTION...: each worker is behind a cable and an sshd.
starts_on_hosts() {
    local i hosts=
    need_netns
    need_sshd
    make_netns 3
    for i in 0 1 2; do
        start_sshd --netns "$(netns_pid "$i")" "$(netns_address "$i")"
        hosts+=${hosts:+,}$(netns_address "$i")
    done
    in_place=(nsenter --net="/proc/$(netns_pid c)/ns/net" --)
    starts --hosts "$hosts" --ssh "$sshd_client" "$@"
}

status_has() { ebsp ctl run status --json | jq_true "$1" >/dev/null; }
agent_of() { ebsp ctl run status --json | jq ".workers[$1].pid"; }

ends() {
    finish "$pid"
    cat log
    [ "$status" -eq 0 ]
}

# counts_affected ADVICE: the step without the share, and those that have taken its samples.
counts_affected() {
    local n
    n=$(jq .verdict.affected_steps run/summary.json)
    ((n >= 2 && n <= 4))
    grep -q '^result: different from the script alone' log
    grep -q "^$n steps were affected by a lost worker; .*$1" log
}

is_undisturbed() {
    json_true run/summary.json \
        '.verdict | .result != "different" and .affected_steps == 0'
    mv model found
    EBSP_RESTARTS=0 EBSP_LOCKSTEP=1 "$python" "$programs/lost_work.py"
    paste model found | awk 'NF != 2 || ($1 - $2) ^ 2 > 1e-11 { exit 1 }'
}

@test "a killed worker is not waited for, and the verdict counts the steps" {
    starts -n 3 --on-worker-loss drop "${SETTING[@]}"
    kill -KILL "$(agent_of 1)"
    touch go
    ends
    counts_affected 'waits only while a connection lasts'
    expect 0 report run --text
    stdout_has 'steps were affected by a lost worker'
}

# bats test_tags=extra
@test "a host without a network changes some steps" {
    starts_on_hosts
    netns_down 1
    touch go
    wait_for run/log 'cut rank=1' 60
    netns_up 1
    ends
    counts_affected " ${SETTING[*]}\$"
}

# bats test_tags=extra
@test "with the setting that the verdict names it changes none" {
    starts_on_hosts "${SETTING[@]}"
    netns_down 1
    touch go
    within 60 status_has '.workers[1].last_heard > 8'
    netns_up 1
    ends
    is_undisturbed
}

# bats test_tags=extra
@test "in a tunnel that setting also covers a dead ssh" {
    starts_on_hosts "${SETTING[@]}" --tunnel always
    netns_down 1
    touch go
    pkill -KILL -f "^ssh -F $sshd_dir/.* -- $(netns_address 1) "
    within 60 status_has '.workers[1].last_heard > 8'
    netns_up 1
    ends
    is_undisturbed
}

has_waited() { status_has ".workers[$1].last_heard != null" && ((SECONDS >= $2)); }

# bats test_tags=extra
@test "hosts that return one after the other make their next step together" {
    local i
    starts_on_hosts
    for i in 0 1 2; do netns_down "$i"; done
    touch go
    within 60 status_has 'all(.workers[]; .state == "cut")'
    netns_up 1
    within 60 status_has '.workers[1].last_heard != null'
    within 60 has_waited 1 $((SECONDS + 7))
    netns_up 2
    netns_up 0
    ends
    grep -q 'worker 0 .* is back, and the run goes on with its state' log
    is_undisturbed
}
