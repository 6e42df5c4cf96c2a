#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# With --send, the files of a run on a host are its own.
# shellcheck disable=SC2016,SC2154 # scripts; variables of sshd.bash
load ebsp
load ../tools/sshd

# The program of the run NAME does what NAME.sh says, waits while NAME.wait
# exists, and trains.
setup() {
    ebsp_setup
    need_sshd
    requires command -v git
    start_sshd 127.0.0.1 127.0.0.2
    options=(--ssh "$sshd_client" --hosts 127.0.0.1:1 --send project)
    cache=$sshd_dir/home/.cache/ebsp/sent
    declare -gA pid
    mkdir project
    head -c 100000 /dev/urandom >project/base
    cat >project/train.sh <<END
set -e
. "$PWD/\$1.sh"
pwd >"$PWD/\$1.ready"
while [ -e "$PWD/\$1.wait" ]; do sleep 0.05; done
exec "$EBSP_BUILDDIR/tests/tools/shares" 3
END
}
teardown() { sshd_teardown; }

# whole STATUS NAME COMMANDS [OPTION...]
whole() {
    echo "$3" >"$2.sh"
    expect "$1" run -r "$2" -p balance "${options[@]}" "${@:4}" -- sh train.sh "$2" ||
        { echo "$stderr" && return 1; }
}

# launch NAME COMMANDS [OPTION...]: the run lasts until `complete NAME`.
launch() {
    echo "$2" | tee "$1.sh" >"$1.wait"
    (($# > 2)) || set -- "$@" -r "$1" -p balance -- sh train.sh "$1"
    bg "$1.log" ebsp run "${options[@]}" "${@:3}"
    pid[$1]=${pids[-1]}
}
is_ready() { within 30 test -s "$1.ready" || { cat "$1.log" && return 1; }; }
begin() { launch "$@" && is_ready "$1"; }

complete() {
    rm "$1.wait" "$1.ready"
    finish "${pid[$1]}"
    [ "$status" -eq 0 ] || { cat "$1.log" && return 1; }
}

# abort SIGNAL NAME
abort() {
    kill "-$1" "${pid[$2]}"
    finish "${pid[$2]}"
    within 20 has_no_worker "$2"
    rm "$2.wait" "$2.ready"
}
has_no_worker() {
    local claim
    for claim in "$(<"$1.ready")"/.ebsp-sent-claims/*; do
        flock -n "$claim" true || return 1
    done
}

# resume NAME COMMANDS [RUN]
resume() {
    echo "$2" >"$1.sh"
    expect 0 run --resume "${3:-$1}" "${options[@]}" || { echo "$stderr" && return 1; }
}

# has RUN FILE:LINE...: all that has come from the first host.
has() {
    local found
    found=$(cd "$1/files/127.0.0.1" && grep -r '' | sort | xargs)
    [ "$found" = "${*:2}" ] || { echo "$1 has $found" && return 1; }
}
count_bases() { find "$cache" -name base | wc -l; }

@test "two runs of one folder keep their sources and models apart" {
    echo 3 >project/slope
    begin three 'cat slope >model'
    echo 7 >project/slope
    whole 0 seven 'cat slope >model'
    stderr_has 'sent 1 file (2 B)'
    [ "$(cat "$cache"/project-????????/{slope,model} | xargs)" = '3 3' ]
    complete three
    has three model:3
    has seven model:7
    [ "$(count_bases)" -eq 1 ]
    whole 0 next true
    [[ $stderr != *': sent '* ]]
    [ ! -e next/files ]
    [ "$(find "$cache" -mindepth 1 -maxdepth 1 | wc -l)" -eq 1 ]
}

# bats test_tags=extra
@test "the files of a killed run outlast other runs, and its resume finds them" {
    begin first 'echo first | tee model >log'
    abort KILL first
    whole 0 second 'test ! -e model; echo second >model'
    stderr_has 'files of earlier runs have not come home'
    [[ $stderr != *': sent '* ]]
    has second model:second
    [ "$(count_bases)" -eq 1 ]
    mv first moved
    resume first 'echo resumed >>log' moved
    has moved log:first log:resumed model:first
}

# bats test_tags=extra
@test "the files of a failed run come home, and no later run finds them" {
    whole 0 first 'echo kept >data'
    whole 1 bad 'mkdir out; echo bad >out/log; echo changed >>base; touch data; exit 1'
    whole 0 good 'test ! -e out; mkdir out; echo good >>out/log; cp data seen; wc -c <base >size'
    [ "$(cat {bad,good}/files/127.0.0.1/out/log good/files/127.0.0.1/{seen,size})" = $'bad\ngood\nkept\n100000' ]
}

# bats test_tags=extra
@test "a sweep sends the folder once, and leaves one copy" {
    local name
    for name in a b c d; do launch $name "echo $name >model"; done
    for name in a b c d; do is_ready $name; done
    for name in b d a c; do
        complete $name
        has $name model:$name
    done
    [ "$(cat ./?.log | grep -c ': sent ')" -eq 1 ]
    [ "$(find "$cache" -mindepth 1 -maxdepth 1 | wc -l)" -eq 1 ]
}

# bats test_tags=extra
@test "a check leaves a run alone, also while that has no worker" {
    echo old >project/setting
    begin one 'cat setting >>model'
    echo new >project/setting
    kill -STOP "${pid[one]}"
    # shellcheck disable=SC2046 # process ids
    kill -KILL $(sshd_sessions)
    within 20 has_no_worker one
    run_ebsp check "${options[@]}" -- sh train.sh one
    kill -CONT "${pid[one]}"
    [ "$(cat "$cache"/project-????????{,.2}/setting | xargs)" = 'old new' ]
    rm one.wait
    finish "${pid[one]}"
    [ "$(sort -u one/files/127.0.0.1/model)" = old ]
    [ "$(count_bases)" -eq 1 ]
}

# bats test_tags=extra
@test "runs that are interrupted before they write leave no further copy" {
    local name
    for name in a b c; do
        begin $name true
        abort TERM $name
    done
    [ "$(find "$cache" -mindepth 1 -maxdepth 1 | wc -l)" -eq 1 ]
}

# bats test_tags=extra
@test "what the host had before serves every run, and does not come home" {
    run_ebsp check "${options[@]}" -- sh train.sh none
    cd "$cache"/project-*
    mkdir data .venv
    echo set | tee data/set >.venv/pyvenv.cfg
    ln -s data/set link
    cd "$OLDPWD"
    whole 0 earlier 'echo made >made'
    begin one 'cat link .venv/pyvenv.cfg >model'
    whole 0 two 'test -s made; cat link .venv/pyvenv.cfg >model; echo two >data/set'
    complete one
    has one model:set model:set
    has two data/set:two model:set model:set
    [ "$(cat "$cache"/*/data/set)" = set ]
}

# bats test_tags=extra
@test "a folder that the user has named takes one run at a time, and loses no file" {
    options+=(--hosts '127.0.0.1:1 dir=mine')
    begin one 'echo one | tee model >only'
    echo '# edited' >>project/train.sh
    whole 3 refused true
    stderr_has "mine is in use by another run (process ${pid[one]} on"
    run -1 cmp -s {project,"$sshd_dir/home/mine"}/train.sh
    abort TERM one
    whole 0 two 'test -s only; echo two >model'
    has two model:two
    resume one 'test "$(cat model)" = one'
    has one model:one only:one
    [ "$(cd "$sshd_dir/home/mine" && echo .e*)" = .ebsp-sent ]
}

# bats test_tags=extra
@test "two names of a host share a copy, and both give its files" {
    options+=(--hosts '127.0.0.1:1,127.0.0.2:1')
    begin one 'echo one >model'
    whole 0 two 'echo two >model'
    complete one
    has one model:one
    has two model:two
    diff -r one/files/127.0.0.[12]
    diff -r two/files/127.0.0.[12]
    [ "$(count_bases)" -eq 1 ]
}

# bats test_tags=extra
@test "a second name that is added to a run changes nothing in its copy" {
    begin one 'rm -f base; echo one >model' -r one -p asp --max-workers 2 \
        -- sh train.sh one
    rm one.ready
    echo 'ls >seen' >one.sh
    expect 0 ctl one add-worker 127.0.0.2
    is_ready one
    [ "$(xargs <"$(echo "$cache"/*/seen)")" = 'model seen train.sh' ]
    abort TERM one
}

# bats test_tags=extra
@test "a supervised run keeps its folder while it has no coordinator" {
    options+=(--hosts '127.0.0.1:1 dir=mine')
    launch one "echo one >model; exec '$EBSP_BUILDDIR/tests/tools/shares' 100000000" \
        -r one -p balance --supervise --pace 20 -- sh train.sh one
    wait_for one/events.jsonl '"event":"push"'
    kill -STOP "${pid[one]}"
    kill -KILL "$(jq .pid one/coordinator.json)"
    run_ebsp check "${options[@]}" -- sh train.sh one
    kill -CONT "${pid[one]}"
    stderr_has "in use by another run (process ${pid[one]} on"
    wait_for one/events.jsonl '"event":"run".*"resumed":1'
    kill "${pid[one]}"
    finish "${pid[one]}"
}

# bats test_tags=extra
@test "what a limit has left on the host stays there until it is fetched" {
    whole 0 one 'echo one >model' --fetch-limit 1
    local command
    command=$(sed -n 's/.*to get them: //p' <<<"$stderr")
    whole 0 two 'echo two >model'
    whole 0 three 'echo three >model'
    eval "${command/.\/.cache/$sshd_dir/home/.cache}" # sshd starts in another home
    has one model:one
    rm one/files/127.0.0.1/model
    resume one true
    has one model:one
    [ "$(find "$cache" -mindepth 1 -maxdepth 1 | wc -l)" -eq 1 ]
}

# bats test_tags=extra
@test "a resumed run gets back the files that a later run has overwritten" {
    whole 1 one 'echo one >log; false'
    whole 0 two 'echo two >log'
    resume one 'echo resumed >>log'
    has one log:one log:resumed
}

# bats test_tags=extra
@test "a copy of a run directory becomes a run of its own" {
    begin one 'echo one >model'
    mkdir fork
    cp one/{*.json,*.jsonl,log} fork
    sed -i 's/"one"/"fork"/' fork/job.json
    begin fork 'echo fork >model' --resume fork
    abort KILL fork
    abort KILL one
    resume fork true
    resume one true
    has fork model:fork
    has one model:one
}

# bats test_tags=extra
@test "another machine finds the files of a run, but cannot take its named folder" {
    requires unshare --uts --pid --fork --mount-proc hostname other
    elsewhere() {
        run timeout 60 unshare --uts --pid --fork --kill-child --mount-proc \
            sh -c 'hostname other; "$@"' sh "$EBSP" run "${options[@]}" "$@"
    }
    begin one 'echo one >model'
    abort KILL one
    mv project renamed
    : >one.sh
    options=("${options[@]/#project/renamed}")
    elsewhere --resume one --chdir renamed
    [ "$status" -eq 0 ]
    has one model:one

    mv renamed project
    options=("${options[@]/#renamed/project}")
    options+=(--hosts '127.0.0.1:1 dir=mine')
    begin two true
    abort KILL two
    elsewhere -p balance -- sh train.sh one
    [[ $output == *'if that run is gone, remove .ebsp-sent-claims'* ]]
    rm -r "$sshd_dir/home/mine/.ebsp-sent-claims"
    elsewhere -p balance -- sh train.sh one
    [ "$status" -eq 0 ]
}

# bats test_tags=extra
@test "a run of a version without owners finds its files" {
    begin one 'echo one >model'
    abort KILL one
    rm -r one/sent.json "$cache"/*/.ebsp-sent-claims
    # That version has stored only the manifest, which ends the record.
    perl -0777 -i -pe '($_) = unpack "x36 V/x x5 V/(x17) a*", $_' "$cache"/*/.ebsp-sent
    echo '# edited' >>project/train.sh
    resume one true
    has one model:one
}

# bats test_tags=extra
@test "no clock decides what comes home" {
    local library
    library=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)
    requires test -e "$library"
    rm "$sshd_dir/bin/ebsp"
    cat >"$sshd_dir/bin/ebsp" <<END
#!/bin/sh
[ "\$2" != --give ] || export LD_PRELOAD=$library NO_FAKE_STAT=1 \
    DONT_FAKE_MONOTONIC=1 FAKETIME=\$(cat "$PWD/jump") \
    ASAN_OPTIONS=\$ASAN_OPTIONS:verify_asan_link_order=0
exec "$EBSP" "\$@"
END
    chmod +x "$sshd_dir/bin/ebsp"
    echo +1h >jump
    echo 1 | tee project/same >project/other
    whole 0 one 'echo 1 | tee earlier again same >old; touch -d 2001-01-01 old
        touch -r other ../time; echo 2 >other; touch -r ../time other'
    has one again:1 earlier:1 old:1 other:2
    echo -1h >jump
    whole 0 two 'echo 1 >again'
    has two again:1
}
