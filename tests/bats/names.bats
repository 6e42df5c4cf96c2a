#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Jobs and scenarios that come with ebsp are found by their names, from any
# folder, with a program that is not installed.  install.bats does the same with
# one that is.
load ebsp
load jobs

names() { (cd "$EBSP_SRCDIR/$1" && printf '%s\n' *.json | grep -v schema); }

@test "every job has a name" {
    local file data
    while read -r file; do
        own_data "${file%.json}"
        expect 0 inspect "${file%.json}" "${data[@]}"
        stdout_has "models/$file"
    done < <(names models)
}

# bats test_tags=extra
@test "every command that takes a job takes its name" {
    local less=(--set data.train=640 --set data.test=128 --epochs 1)
    expect 0 train lenet5-digits "${less[@]}" -n 1 -q -r run
    [ "$(json run/job.json .name)" = lenet5-digits ]
    expect 0 check lenet5-digits -n 1
    expect 0 advise lenet5-digits -n 2
    expect 0 bench lenet5-digits "${less[@]}" -p bsp --seeds 1 --virtual \
        --scenario equal
    stdout_has "lenet5-digits, virtual time"
    expect 0 simulate --train lenet5-digits "${less[@]}" --speeds 'all:100'
    expect 0 chaos lenet5-digits --mtbf 1000 -- "${less[@]}" -n 1
    stdout_has "skipped faults      none was injected"
}

# bats test_tags=extra
@test "a folder of the same name is not in the way, a file is meant" {
    mkdir lenet5-digits equal
    expect 0 train lenet5-digits --dry-run
    stdout_has "models/lenet5-digits.json"
    expect 0 inspect lenet5-digits
    expect 0 bench lenet5-digits -p bsp --seeds 1 --virtual --scenario equal \
        --epochs 1 --set data.train=640 --set data.test=128
    rmdir lenet5-digits
    echo '{"name": "mine"' >lenet5-digits
    expect 3 train lenet5-digits --dry-run
    stderr_has "ebsp train: lenet5-digits:"
}

# bats test_tags=extra
@test "a run of the same name is the run for ebsp inspect" {
    expect 0 train lenet5-digits -q -n 1 --epochs 1 --set data.train=640 \
        --set data.test=128 -r lenet5-digits
    expect 0 inspect lenet5-digits
    stdout_has "model  lenet5-digits/checkpoint-"
}

@test "the data of an installed job is looked for in the current folder" {
    expect 3 train lenet5-mnist
    stderr_has 'no "mnist/train-images-idx3-ubyte" in "."'
}

@test "a path that does not exist is answered with the nearest job and all" {
    local command all
    all=$(names models | sed 's/\.json$//' | LC_ALL=C sort | paste -sd, |
        sed 's/,/, /g')
    for command in train check advise "bench -p bsp" "chaos --mtbf 5" \
        "simulate --speeds all:1 --train"; do
        # shellcheck disable=SC2086 # several words
        expect 3 $command models/lenet-digits.json
        stderr_has "models/lenet-digits.json: No such file or directory"
        stderr_has 'did you mean "lenet5-digits"? (installed jobs: '"$all)"
    done
    expect 5 inspect nothing-like-it
    stderr_has "nothing-like-it: No such file or directory (installed jobs: $all)"
    expect 3 train mnist
    stderr_has 'did you mean "lenet5-mnist"?'
}

@test "a scenario that does not exist is answered with those that do" {
    expect 3 bench lenet5-digits -p bsp --scenario one-3x
    stderr_has 'scenario "one-3x": no such file, '
    stderr_has 'did you mean "one-3x-slow"? (installed scenarios: equal, '
}

# What stands alone in a paragraph is a command.
# bats test_tags=extra
@test "without a job the command that is shown works from an empty folder" {
    local command
    for command in train check advise bench chaos; do
        expect 2 "$command"
        sed -n 's/^    //p' <<<"$stderr" >begin.sh
        grep -qF "$command lenet5-digits" begin.sh
    done
    expect 2 train
    sed -n 's/^    //p' <<<"$stderr" >begin.sh
    mkdir empty
    run -0 bash -euc 'cd empty && . ../begin.sh'
    [[ $output == *"test accuracy 9"* ]]
}

@test "the command that is shown is the one that was typed" {
    mkdir "my tools"
    ln -s "$EBSP" "my tools/ebsp"
    run -2 "my tools/ebsp" train
    [[ $output == *"    'my tools/ebsp' train lenet5-digits"* ]]
    PATH=$PWD/my\ tools:$PATH run -2 ebsp_in_path train
    [[ $output == *"    ebsp train lenet5-digits"* ]]
}
ebsp_in_path() { command ebsp "$@"; }
