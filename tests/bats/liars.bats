#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Workers that lie, and the defences against them: ebsp-liars(7).
# shellcheck disable=SC2016 # jq has variables of its own
# shellcheck disable=SC2154 # the loaded files set $run, $own and $stderr
load ebsp
load jobs
load virtual
load join
load ../tools/rogue
use_quick_kernels

setup() {
    ebsp_setup
    blobs_job j.json '.workers = 6 | .optimizer.momentum = 0'
}

flip=(--set 'emulate.lie=0:flip(10)')
median=(--set aggregate.type=median)
verify=(--set faults.verify=1)
client=$EBSP_BUILDDIR/tests/tools/client

# accuracy CONDITION SPEC [ARG...]: of a training in virtual time.
accuracy() { jq_true -n "$(virtual test_accuracy "${@:2}") | ., . $1"; }

# ---- in virtual time ----

@test "one liar ruins the mean, and every robust type outvotes it" {
    local policy type
    for policy in bsp local:steps=2; do
        accuracy '< 0.5' "$policy" "${flip[@]}" --set epochs=1
        for type in median trimmed clip; do
            accuracy '> 0.9' "$policy" "${flip[@]}" --set "aggregate.type=$type"
        done
    done
}

@test "the liars do not own a last update that has only their pushes" {
    accuracy '> 0.9' bsp -n 7 --set epochs=3 --set 'emulate.lie=0-1:flip(1000)' "${median[@]}"
}

# bats test_tags=slow
@test "every kind of push carries a lie, and a share of 0 none" {
    local policy lie honest
    for policy in asp local:steps=2 blend gossip subnet salf; do
        honest=$(virtual params_hash "$policy")
        [ "$(virtual params_hash "$policy" --set 'emulate.lie=all:flip(1,0)')" = "$honest" ]
        for lie in 'flip(0.5)' 'noise(0.5)' labels; do
            [ "$(virtual params_hash "$policy" --set "emulate.lie=1:$lie")" != "$honest" ]
        done
    done
}

@test "no trimming and a huge radius are the mean, to rounding" {
    local policy mean
    for policy in bsp local:steps=2; do
        mean=$(virtual test_loss "$policy")
        near "$mean" "$(virtual test_loss "$policy" --set 'aggregate={"type":"trimmed","trim":0}')"
        near "$mean" "$(virtual test_loss "$policy" --set 'aggregate={"type":"clip","radius":1e30}')"
    done
}

@test "the suspect is named once, and so is an update without a majority" {
    expect 0 simulate --train j.json --speeds 10 --json "${flip[@]}" "${median[@]}" --set epochs=20
    jq_true '.[0].suspicion | .[0] > 3 and (.[1:] | max) < 2' <<<"$output"
    [ "$(grep -c 'is suspect' <<<"$stderr")" -eq 1 ]
    stderr_has 'worker 0 is suspect'
    [[ $stderr != *outvote* ]]
    expect 0 simulate --train j.json --speeds 10 -p asp "${median[@]}"
    [ "$(grep -c 'has only 1 push, and it takes 3 to outvote' <<<"$stderr")" -eq 1 ]
    # A quarter of three pushes is none.
    expect 0 simulate --train j.json --speeds 10 -n 3 --set aggregate.type=trimmed
    stderr_has 'has only 3 pushes, and it takes 4 to outvote'
    expect 0 simulate --train j.json --speeds 10 -n 4 --set aggregate.type=trimmed
    [[ $stderr != *outvote* ]]
}

@test "verifying changes no bit of an honest run, and catches every kind of lie" {
    local policy
    for policy in bsp asp elasticbsp salf:deadline=9 'balance:bits=8 --set error_feedback=false'; do
        read -ra policy <<<"$policy"
        [ "$(virtual params_hash "${policy[@]}" "${verify[@]}")" = "$(virtual params_hash "${policy[@]}")" ]
    done
    expect 0 simulate --train j.json --speeds 10 --json --set faults.verify=0.5 \
        --set 'emulate.lie=0:flip(1);1:noise(1);2:labels'
    jq_true '.[0] | .workers_caught == 3 and .samples == 1920' <<<"$output"
    expect 8 simulate --train j.json --speeds 10 "${verify[@]}" --set emulate.lie=all:labels
}

# bats test_tags=slow
@test "a lie within the tolerance passes" {
    local zeros=(--set 'emulate.lie=0:flip(0)') # their distance is the norm
    [ "$(virtual workers_caught bsp "${zeros[@]}" "${verify[@]}" --set faults.tolerance=0.99)" = 1 ]
    [ "$(virtual workers_caught bsp "${zeros[@]}" "${verify[@]}" --set faults.tolerance=1)" = 0 ]
}

# ---- before the start ----

# refused TEXT COMMAND ARG...
refused() {
    expect 3 "$2" -r run "${@:3}"
    stderr_has "$1"
    [ ! -e run ]
}

@test "what does not go together is refused, with the reason" {
    local policy
    for policy in blend gossip; do
        refused 'aggregate acts on pushes' train j.json "${median[@]}" -p "$policy"
        refused 'faults.verify ' train j.json "${verify[@]}" -p "$policy"
        expect 3 simulate --train j.json --speeds 10 "${median[@]}" -p "$policy"
    done
    refused 'parts of the network' train j.json "${median[@]}" -p subnet
    refused 'parts of the network' train j.json "${median[@]}" -p salf
    refused 'do not work with "aggregate"' train j.json "${median[@]}" --servers 1
    refused 'do not work with "faults.verify"' train j.json "${verify[@]}" --servers 1
    refused 'the coordinator trains, too' train j.json "${median[@]}" --set shared.samples=30 -p backup:shared=0.5
    refused 'orders local steps' train j.json "${verify[@]}" -p local
    refused 'set error_feedback to false' train j.json "${verify[@]}" --set compress=int8
    refused 'set error_feedback to false' train j.json "${verify[@]}" -p balance:bits=8
    refused 'no worker 6 among 6' train j.json --set emulate.lie=6:labels
    refused 'only the type "clip"' train j.json "${median[@]}" --set aggregate.radius=1
    refused 'in lockstep' run "${median[@]}" -p balance -- "$client"
    refused 'in lockstep' run "${flip[@]}" -p balance -- "$client"
    refused 'labels of a program' run --set emulate.lie=0:labels -p bsp -- "$client"
    refused 'cannot run a program' run "${verify[@]}" -p bsp -- "$client"
}

# ---- live ----

# bats test_tags=live
@test "a live run lies and outvotes as its replay does, and shows the suspect" {
    expect 0 train j.json -r run -q -n 4 -p fedbuff:k=3 --set aggregate.type=clip \
        --set 'emulate.lie=0:noise(3,0.5);1:labels'
    replays_exactly run
    rm -r run
    expect 0 train j.json -r run -q -n 4 "${flip[@]}" "${median[@]}"
    stderr_has 'worker 0 is suspect'
    replays_exactly run
    json_true run/summary.json '.test_accuracy > 0.9 and .per_worker[0].suspicion > 3'
    events_true 'map(select(.event == "commit") | .suspicion | map(.[0]) | sort) | unique == [[0, 1, 2, 3]]'
    expect 0 top --once run
    stdout_has "heard suspicion"
    json_true run/summary.json \
        ".per_worker[0].suspicion - $(awk '$1 == 0 { print $NF }' <<<"$output") | fabs < 0.1"
}

# bats test_tags=live,extra
@test "a checkpoint has the centre of clipping, and a run may begin to clip later" {
    local clip=(--set 'aggregate={"type":"clip","radius":0.1}')
    expect 0 train j.json -r whole -q -n 3 "${clip[@]}" --epochs 2
    expect 0 train j.json -r run -q -n 3 "${clip[@]}" --epochs 1
    expect 0 train --resume run -q --epochs 2
    [ "$(hash_of run)" = "$(hash_of whole)" ]
    replays_exactly run
    expect 0 train j.json -r later -q -n 3 --epochs 1
    expect 0 train --resume later -q --epochs 2 "${clip[@]}"
    replays_exactly later
}

# bats test_tags=live
@test "no false push is added, and no honest worker is caught" {
    local how
    for how in '-p bsp' '-p asp --transport tcp --set compress_back=int8'; do
        read -ra how <<<"$how"
        rm -rf run
        expect 0 train j.json -r run -q -n 3 "${flip[@]}" "${verify[@]}" "${how[@]}" "${own[@]}"
        stderr_has 'worker 0 ('
        stderr_has 'push 1 is false'
        events_true 'map(select(.event == "caught") | .rank) == [0] and
            all(.rank != 0 or (.event != "push" and .event != "add"))'
        json_true run/summary.json '.workers_caught == 1 and .samples == 1920'
        expect 0 chaos --check run --replay
    done
    sed -i '/"event":"caught"/s/"rank":0/"rank":1/' run/events.jsonl
    run_ebsp chaos --check run
    stdout_has 'a push of a worker that was caught'
}

# bats test_tags=live,slow
@test "a joiner on another processor passes, and one that lies is revoked" {
    blobs_job j.json '.input = [1, 8, 8] | .data.shape = .input | del(.data.features) |
        .layers = [{type: "conv2d", filters: 8, kernel: 3}, {type: "batchnorm"}, {type: "relu", name: "r"},
            {type: "flatten"}, {type: "dropout"}] + .layers | .epochs = 10'
    invite train j.json -n 2 --set 'emulate.lie=0:flip(1)' "${verify[@]}"
    joiner liar invitation
    wait_for log 'joiner1@'
    DNNL_MAX_CPU_ISA=SSE41 joiner honest invitation
    joiner_ends liar 6
    finish "$run"
    [ "$status" -eq 0 ]
    joiner_ends honest 0
    grep 'joiner1@.* is revoked' log
    json_true run/summary.json '.workers_caught == 1 and .samples == 4800'
}

# bats test_tags=live
@test "a push that is larger than it says is measured and rejected" {
    cp j.json job.json
    goes_on bsp 'hidden:1e6,n=18' "${median[@]}"
    stderr_has 'worker 1 (127.0.0.2): push 18 has the norm '
    stderr_has 'worker 1 (127.0.0.2): push 18 rejected: its norm '
    # Without a defence at least the first push is measured, and after a wrong
    # report every one.
    goes_on bsp 'hidden:nan,n=1,every=5' --max-bad-pushes 99
    events_true '[.[] | select(.event == "reject") | .iteration][:3] == [1, 5, 9]'
    replays_exactly run
}

# bats test_tags=live,slow
@test "an honest worker is never accused of a wrong norm" {
    local policy
    blobs_job j.json '.layers |= [.[0], {type: "batchnorm"}] + .[1:] | .epochs = 1'
    for policy in subnet salf:deadline=1 blend 'local:steps=2 --set compress=topk'; do
        read -ra policy <<<"$policy"
        expect 0 train j.json -q --pace 2 -p "${policy[@]}"
        [[ $stderr != *'but it reports'* ]]
    done
}

# bats test_tags=live
@test "programs lie, and are outvoted" {
    expect 0 run -r run -q -n 4 -p bsp "${flip[@]}" "${median[@]}" -- "$client"
    json_true run/summary.json '[.per_worker[].suspicion] | .[0] > 2 * (.[1:] | max)'
    expect 0 chaos --check run
}
