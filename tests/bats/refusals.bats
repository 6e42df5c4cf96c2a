#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A host that refuses the login is tried once for all its workers, and then only
# after a wait.  The logins are counted in the log of a real sshd.
# shellcheck disable=SC2034,SC2154 # $run is for ends_with; variables of sshd.bash
load ebsp
load jobs
load program
load ../tools/sshd

setup() {
    program_setup
    need_sshd
    blobs_job j.json 'del(.workers) | .epochs = 100000 | .eval_every = 0'
}
teardown() { sshd_teardown; }

revoke() { mv "$sshd_dir/user_key.pub" revoked; }
restore() { mv revoked "$sshd_dir/user_key.pub"; }
failures() { grep -c 'closed by authenticating user' "$sshd_dir/0.log" || true; }
has_failures() { [ "$(failures)" -ge "$1" ]; }
connections() { grep -c '^Connection from' "$sshd_dir/0.log" || true; }
# log_in ARG...: as the user does by hand.
log_in() { ssh -F "$sshd_dir/ssh_config" -oBatchMode=yes "$@" 127.0.0.1 true; }

# start N ARG...: worker 0 here and N on the host, until all have pushed.
start() {
    local rank
    bg log ebsp train j.json -r run --ssh "$sshd_client" --hosts "local,127.0.0.1:$1" \
        -p asp --pace 20 "${@:2}"
    run=$!
    for ((rank = 1; rank <= $1; rank++)); do
        within 60 has_had "$rank" push 1 || { cat log && return 1; }
    done
}
stop() {
    expect 0 ctl run stop --wait
    ends_with 0
}
clients() { pgrep -f "^ssh -F $sshd_dir/ssh_config -T"; }
has_logged() { [ "$(grep -c "$2" run/log)" -ge "$1" ]; }

# keeps_waits SECONDS...: the log has so much time between the failed reconnections.
keeps_waits() {
    grep 'a new ssh connection fails' run/log | perl -e '
        my @at = map { print; (split)[0] } <STDIN>;
        exit grep { $at[$_] - $at[$_ - 1] < $ARGV[$_ <= @ARGV ? $_ - 1 : -1] } 1 .. $#at' "$@"
}

@test "a run, a check or a benchmark that is refused has tried one login" {
    start_sshd 127.0.0.1
    revoke
    expect 6 train j.json -r run --ssh "$sshd_client" --hosts 127.0.0.1:6
    stderr_has 'the login is refused'
    stderr_has 'Permission denied (publickey)'
    [ "$(connections)" -eq 1 ]
    expect 6 run -r sent --ssh "$sshd_client" --hosts 127.0.0.1 --send-ebsp -- ./client
    [ "$(connections)" -eq 2 ]
    expect 6 check j.json --ssh "$sshd_client" --hosts 127.0.0.1
    [ "$(connections)" -eq 3 ]
    expect 1 bench j.json -o plain --ssh "$sshd_client" --hosts 127.0.0.1:6
    [ "$(connections)" -eq 4 ]
    expect 1 bench j.json -o sending --ssh "$sshd_client" --hosts 127.0.0.1:6 --send-ebsp
    [ "$(connections)" -eq 5 ]
    : >"$sshd_dir/known_hosts"
    expect 6 train j.json -r unknown --ssh "$sshd_client" --hosts 127.0.0.1:6
    [ "$(connections)" -eq 6 ]
}

@test "after a refusal one worker logs in for the whole host, and all come back" {
    start_sshd 127.0.0.1
    EBSP_TEST_PAUSE=40 start 4
    revoke
    clients | xargs kill -KILL
    within 30 has_logged 2 'a new ssh connection fails'
    restore
    within 60 has_logged 4 'a new one has reached the same process'
    stop
    keeps_waits 1.2 3.6 12
    [ "$(failures)" -eq "$(grep -c 'a new ssh connection fails' run/log)" ]
    [ "$(grep -c 'the login is refused' log)" -eq 1 ]
    grep -q 'Permission denied (publickey)' log
    json_true run/summary.json '.workers_lost == 0'
}

# bats test_tags=extra
@test "lost workers wait for a host that refuses the login, and use up no restarts" {
    start_sshd 127.0.0.1
    EBSP_TEST_PAUSE=100 start 4 --max-restarts 1
    revoke
    began=$SECONDS
    kill -KILL "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)" "$(pid_of 4)"
    within 30 has_logged 4 'its host is tried again'
    within 30 has_failures 2
    restore
    [ "$(failures)" -le $((2 + (SECONDS + 1 - began) / 12)) ]
    within 60 has_logged 4 'is back after'
    stop
}

# bats test_tags=extra
@test "a resumed run that is refused ends at once" {
    start_sshd 127.0.0.1
    start 2
    stop
    revoke
    expect 6 train --resume run --ssh "$sshd_client"
    [ "$(failures)" -eq 1 ]
}

# bats test_tags=extra
@test "a jump host that refuses the login is tried once for all hosts behind it" {
    start_sshd 127.0.0.1
    start_sshd 127.0.0.{2..6}
    printf 'Host 127.0.0.? !127.0.0.1\n    ProxyJump 127.0.0.1\n' >>"$sshd_dir/ssh_config"
    revoke
    expect 6 check j.json --ssh "$sshd_client" --hosts "$(echo 127.0.0.{2..6} | tr ' ' ,)"
    [ "$(connections)" -eq 1 ]
}

# bats test_tags=extra
@test "the files of a host that has refused a login are fetched after the wait" {
    requires command -v git
    start_sshd 127.0.0.1
    mkdir project
    EBSP_TEST_PAUSE=700 bg log ebsp run -r run -p asp --ssh "$sshd_client" --hosts 127.0.0.1:1 \
        --send project -- sh -c "echo 1 >model && cd '$PWD' && exec ./client hold=1"
    run=$!
    wait_for run/log 'waiting for go' 60
    revoke
    clients | xargs kill -KILL
    wait_for log 'the login is refused'
    restore
    touch go
    ended "$run" 90
    ends_with 0
    [ -s run/files/127.0.0.1/model ]
}

# bats test_tags=extra
@test "an sshd that drops every login is tried less often, and the run says why" {
    start_sshd 127.0.0.1
    EBSP_TEST_PAUSE=400 start 3
    printf 'Host *\n    ProxyCommand true\n' >>"$sshd_dir/ssh_config"
    clients | xargs kill -KILL
    within 60 has_logged 4 'a new ssh connection fails'
    sed -i '$d' "$sshd_dir/ssh_config"
    within 60 has_logged 3 'a new one has reached the same process'
    stop
    keeps_waits 0 0 3.9
    [ "$(grep -c 'does it ban this machine' log)" -eq 1 ]
}

# open_master: a shared connection with a key that ebsp does not have, as after a
# second factor.
open_master() {
    bg master.log ssh -F "$sshd_dir/ssh_config" -i factor -MN 127.0.0.1
    master=$!
    within 20 test -S "$BATS_RUN_TMPDIR/master"
}

# bats test_tags=slow
@test "an sshd with its default penalties never bans the user" {
    need_penalties
    start_sshd 127.0.0.1
    ssh-keygen -q -t ed25519 -N '' -f factor
    cp factor.pub "$sshd_dir/user_key.pub"
    expect 6 train j.json -r refused --ssh "$sshd_client" --hosts 127.0.0.1:6
    log_in -i factor

    echo "    ControlPath $BATS_RUN_TMPDIR/master" >>"$sshd_dir/ssh_config"
    open_master
    start 5
    kill "$master"
    within 120 has_failures 3
    log_in -i factor
    open_master
    within 400 has_logged 5 'a new one has reached the same process'
    stop
    kill "$master"
    keeps_waits 30 90 300
    grep -q 'deferred penalty' "$sshd_dir/0.log"
    run -1 grep 'activating .* penalty' "$sshd_dir/0.log" # another program's text
}
