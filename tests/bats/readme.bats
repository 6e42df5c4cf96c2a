#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# The commands of the README that stand outside of its blocks of sh, with local data and
# hosts.  The leg "readme" types those blocks, and readme-yolo.bats has the line for yolo.
# shellcheck disable=SC2016,SC2154 # backquotes of Markdown; variables of sshd.bash
load ebsp
load ../tools/sshd

setup() {
    ebsp_setup
    mkdir bin
    ln -s "$EBSP" bin
    PATH=$PWD/bin:$PATH
    sed '/^```sh/,/^```/d' "$EBSP_SRCDIR/README.md" | grep -oP '(^|`)\Kebsp [a-z]+ [^`]+' >commands
}
teardown() { sshd_teardown; }

# types PATTERN [WORD...]: runs the only command that has it, with further words.
types() {
    local command
    command=$(grep -F -- "$1" commands)
    [[ $command != *$'\n'* ]]
    bash -ec "${command/ -- / ${*:2} -- } $([[ $command == *' -- '* ]] || echo "${*:2}")" </dev/null
}

@test "each of these commands has a case" {
    run grep -vE ' (-- yolo|train (photos|resnet18|gpt-small|table)|policy new|--send-env) ' commands
    [ -z "$output" ]
}

# bats test_tags=extra
@test "photos, a text and a table are learned, and a policy is written" {
    local less=(-q -n 1 --epochs 1 --tune off)
    export XDG_CACHE_HOME=$PWD/cache
    "$EBSP_BUILDDIR/tests/tools/photos" DIR 30
    printf 'ROMEO: Is the day so young?\n%.0s' {1..40} >FILE
    { echo x,label && seq 200 | awk '{ print $1 % 7 "," ($1 % 7 > 3 ? "high" : "low") }'; } >FILE.csv
    types 'train photos' "${less[@]}"
    # hub.bats has the download.
    ebsp train resnet18 --data DIR "${less[@]}" -r base
    sed -i 's,hf:timm/[^ ]*,base,' commands
    types 'train resnet18' "${less[@]}"
    types 'train gpt-small' "${less[@]}" --set data.windows=24 -r text
    ebsp generate text ROMEO --tokens 5
    types 'train table' "${less[@]}"
    sed -i 's/ NAME$/ mine/' commands
    types 'policy new'
    [ -s mine.c ]
}

# The host has no index.  Its PyTorch comes from an environment of its own, and
# all other packages are sent.
# bats test_tags=slow,plain
@test "a script trains and is compared on a host that gets its packages" {
    local python home
    need_sshd
    python=$(newest_python) || skip "needs: the newest PyTorch, which tests/newest-python installs"
    start_sshd 127.0.0.1
    home=$sshd_dir/home
    rm "$sshd_dir/bin/ebsp"
    sed -i 's/^Host .*/Host gpu-box\n    HostName 127.0.0.1/' "$sshd_dir/ssh_config"
    printf '#!/bin/sh\nexec %s -F "%s" "$@"\n' "$(type -P ssh)" "$sshd_dir/ssh_config" >bin/ssh
    chmod +x bin/ssh
    ln -s "${python%/bin/*}" "$home/ml"
    install -D <(printf '[global]\nno-index = true\n') "$home/.config/pip/pip.conf"
    PATH=${python%/*}:$PATH
    mkdir project
    cp "$EBSP_SRCDIR/examples/unchanged.py" project/train.py
    cp commands project
    cd project
    types 'run --hosts' -r run
    [ -s model.pt ]
    json_true run/summary.json '[.per_worker[].samples > 0] == [true, true]'
    types 'bench --hosts' --seeds 1 -o compared
    json_true compared/bench.json '.cells | length == 3'
}
