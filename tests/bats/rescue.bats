#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# The coordinator's machine is lost, and the workers leave a checkpoint on their
# hosts.  All hosts share one home folder.
# shellcheck disable=SC2016,SC2154 # expressions of jq; variables of the tools
load ebsp
load python
load ../tools/sshd
load ../tools/netns
load ../tools/nat

teardown() { sshd_teardown; }

# make_hosts N: sets $hosts, and $at_home as nat.bash does.
make_hosts() {
    local i
    need_netns
    need_sshd
    requires command -v nft
    make_netns "$1"
    at_home=(nsenter --net="/proc/$(netns_pid c)/ns/net" --)
    hosts=
    for ((i = 0; i < $1; i++)); do
        start_sshd --netns "$(netns_pid "$i")" "$(netns_address "$i")"
        hosts+=${hosts:+,}$(netns_address "$i")
    done
}

# begin 'LOOP STEPS PLACE' RANK OPTION...: starts rescued.py in the folder "laptop",
# and waits until this rank has come to that place.  The file "alone" gets the
# weights of the script alone, and $left is the folder that the run has named.
begin() {
    local script
    read -ra script <<<"rescued.py $1"
    mkdir laptop
    cp "$programs"/{rescued,common}.py laptop
    touch go
    env -C laptop "$python" "${script[@]}"
    mv laptop/final alone
    rm go
    bg log "${at_home[@]}" "$EBSP" run -r run -p balance --chdir laptop \
        --ssh "$sshd_client" --env EBSP_LIBRARY --env PYTHONDONTWRITEBYTECODE \
        "${@:3}" -- "$python" "${script[@]}"
    run=$!
    within 60 test -e "waits-$2"
    wait_for log 'each host leaves a checkpoint for --resume in ~/.local/state/ebsp/run-'
    left=$sshd_dir/home/$(sed -n 's/.* for --resume in ~.//p' log)
}

# agents: the ids of the workers on the hosts.
agents() {
    sshd_sessions | grep -xFf <(pgrep -x ebsp)
}
hosts_are_empty() {
    no_leftovers && ! sshd_sessions | xargs -r ps -o comm= -p | grep -qv '^sshd'
}
has_only_ssh() {
    ! in_netns "$1" ss -Htnp state established dst "$netns_listen" | grep -qv sshd
}

# lose_coordinator: its ssh connections fall silent, as after a loss of power.  The
# workers' own connections are reset, which spares the wait for their silence.
lose_coordinator() {
    local i
    in_netns c nft "add table ip lost; add chain ip lost out {
        type filter hook output priority 0; }; add rule ip lost out tcp dport {
        $(awk '$1 == "Port" { print $2 }' "$sshd_dir/ssh_config" | paste -sd ,) } drop"
    kill -KILL "$run"
    finish "$run"
    for ((i = 0; i < ${#sshd_pids[@]}; i++)); do within 20 has_only_ssh "$i"; done
    rm -r run
    [ -L go ] || touch go # a case may have put a dangling link there
}

# gives_up [SIGNAL]: the workers get this signal, and end.
gives_up() {
    local all
    mapfile -t all < <(agents)
    kill "-${1:-TERM}" "${all[@]}"
    within 60 hosts_are_empty
}

# has_left 'STEPS, ...': there is one folder with one checkpoint, and no script has run
# its last lines.  A worker that is alone may have made a short step without the run.
has_left() {
    [ "$(ls -A "${left%/*}")" = "${left##*/}" ]
    [ "$(find "$left" -name state.json | wc -l)" -eq 1 ]
    json_true "$left"/checkpoint-*/state.json "(.steps | IN($1)) and .samples == 8 * .steps"
    [ -z "$(find . -name final)" ]
    [ ! -e ended ]
}

# is_right FILE: it has the weights of the script alone.
is_right() {
    paste "$BATS_TEST_TMPDIR/alone" "$1" | awk '{ print } NF == 2 && ($1 - $2) ^ 2 < 1e-9 { n++ }
        END { exit n != 3 }'
}

# rescues 'LOOP STEPS PLACE' STEPS: a worker that is not the lead leaves the state
# after so many steps, and the resumed run ends with the model of the script alone.
rescues() {
    make_hosts 1
    begin "$1" 1 --hosts "local,$hosts"
    lose_coordinator
    gives_up
    has_left "$2"
    expect 0 run --resume "$left" --hosts local -n 1
    is_right laptop/final
    json_true "$left/summary.json" '.samples == 96'
    case $1 in
    transformers* | lightning*) json_true "$left/summary.json" '.verdict.result == "same"' ;;
    *) json_true "$left/summary.json" ".verdict.reasons - [\"$UNTESTED\"]"' |
        length == 1 and (.[0] | test("missed steps"))' ;;
    esac
}

@test "hosts that have lost the coordinator leave one checkpoint, which resumes anywhere" {
    make_hosts 2
    begin 'arrays 6 pass' 2 --hosts "$hosts:2" -n 3 \
        --invite invitation --listen "$netns_listen"
    lose_coordinator
    gives_up
    has_left 6
    [ "$(stat -c %a "$left")" = 700 ]
    [ "$(cd "$left" && echo *.json*)" = 'events.jsonl job.json rescue.json seeds.json' ]
    mv "$left" copied
    mv laptop clone
    cd clone
    expect 0 run --resume ../copied --hosts local:2 -n 2
    stderr_has "the program runs in $PWD;"
    is_right final
    json_true ../copied/summary.json '.samples == 96'
}

# bats test_tags=extra
@test "behind a tunnel a worker gives up by itself, and its host resumes in the sent folder" {
    make_nat 1
    begin 'arrays 5 pass' 0 --hosts "$nat_hosts" --send laptop --env EBSP_TEST_SECOND=10
    wait_for log 'goes through ssh'
    in_netns c ip link set inside down
    kill -KILL "$run"
    finish "$run"
    rm -r run laptop
    touch go
    within 120 hosts_are_empty
    has_left '5, 6'
    expect 0 run --resume "$left" --hosts local
    stderr_has "the program runs in $sshd_dir/home/"
    is_right "$(find "$sshd_dir/home" -name final)"
}

# bats test_tags=extra
@test "a later run from that folder leaves the copy of a rescued run alone" {
    make_hosts 1
    begin 'arrays 5 pass' 0 --hosts "$hosts" --send laptop
    lose_coordinator
    gives_up
    in_netns c nft delete table ip lost
    echo later >laptop/mark
    "${at_home[@]}" "$EBSP" run -r later -p balance --ssh "$sshd_client" --hosts "$hosts" \
        --send laptop -- "$EBSP_BUILDDIR/tests/tools/shares" 3 2>later.log
    grep -q 'has its own copy of the folder' later.log
    [ ! -e "$(jq -r .chdir "$left/rescue.json")/mark" ]
    cmp laptop/rescued.py "$(jq -r .chdir "$left/rescue.json")/rescued.py"
}

# bats test_tags=extra
@test "a PyTorch loop is rescued in the first pass of an epoch" {
    needs torch
    rescues 'plain 4 pass' 4
}

# bats test_tags=extra
@test "a PyTorch loop that waits behind its step finishes that step" {
    needs torch
    rescues 'plain 6 mean' 6
}

# bats test_tags=extra
@test "a PyTorch loop is rescued between two epochs" {
    needs torch
    rescues 'plain 4 epoch' 4
}

# bats test_tags=extra
@test "a PyTorch loop is rescued before the lead has told the order of an epoch" {
    needs torch
    rescues 'plain 4 start' 4
}

# bats test_tags=extra
@test "a PyTorch loop that accumulates goes back to the start of its step" {
    needs torch
    rescues 'accumulated 6 pass' 6
}

# bats test_tags=extra
@test "the Hugging Face Trainer is rescued" {
    need_newest_python
    rescues 'transformers 6 pass' 6
}

# bats test_tags=extra
@test "Lightning is rescued" {
    need_newest_python
    rescues 'lightning 6 pass' 6
}

# bats test_tags=extra
@test "the verdict tells of a step that a rescued worker has made alone" {
    needs torch
    make_hosts 1
    begin 'adversarial 6 pass' 1 --hosts "local,$hosts"
    lose_coordinator
    gives_up INT
    has_left 6
    expect 0 run --resume "$left" --hosts local -n 1
    json_true "$left/summary.json" '.verdict.result == "different"'
    stdout_has 'after a step without the gradients of the others'
}

# bats test_tags=extra
@test "a worker whose program gives no state ends in time, and leaves nothing" {
    make_hosts 1
    begin 'arrays 2 pass' 0 --hosts "$hosts" --env EBSP_TEST_SECOND=3
    ln -s never go # the script stays where it is
    lose_coordinator
    within 60 hosts_are_empty
    [ -z "$(ls -A "${left%/*}")" ]
}

# bats test_tags=extra
@test "a worker that is ended or replaced beside its coordinator leaves nothing" {
    make_hosts 2
    begin 'arrays 2 pass' 1 --hosts "$hosts"
    kill "$(agents | tail -1)"
    wait_for log 'worker . (.*): '
    touch go
    finish "$run" 60
    [ "$status" -eq 0 ]
    [ ! -e "$sshd_dir/home/.local" ]
}

# bats test_tags=extra
@test "a worker that rests leaves its older state, which a newer one replaces" {
    local all
    make_hosts 2
    begin 'arrays 7 pass' 0 --hosts "$hosts" \
        -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=3,who=1"
    wait_for log 'it rests'
    lose_coordinator
    mapfile -t all < <(agents | grep -xFf <(pgrep --ns "$(netns_pid 1)" --nslist net))
    kill "${all[@]}"
    ended "${all[0]}" 60
    json_true "$left"/checkpoint-*/state.json '.steps < 7 and .samples == 8 * .steps'
    cp -r "$left" older
    gives_up
    has_left '7, 8'
    expect 0 run --resume older --hosts local -n 1 -p balance
    is_right laptop/final
}

# bats test_tags=extra
@test "a checkpoint of the final state lets the resumed script run its last lines" {
    make_hosts 1
    begin 'arrays 12 end' 1 --hosts "local,$hosts"
    lose_coordinator
    gives_up
    [ ! -e laptop/final ]
    expect 0 run --resume "$left" --hosts local -n 1
    is_right laptop/final
}
