#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# subnet:fit=1, subnet:rank=change, salf:divide=expected and local:subset=1 in
# whole runs.  Unit tests hold their decisions to the rules.
# shellcheck disable=SC2034 # virtual.bash reads $speeds
# shellcheck disable=SC2154 # few-sync.bash sets $images
# shellcheck disable=SC2016 # jq has variables of its own
load ebsp
load jobs
load virtual
load few-sync
use_quick_kernels

@test "fit: one worker is local with a fresh optimizer" {
    job "$images | .workers = 1"
    close local:steps=5,state=fresh subnet:steps=5,fit=1,every=3
}

@test "fit: slow workers train fewer units and keep up" {
    local whole
    job '.layers[0].units = 64 | .epochs = 20 | .assignment = {type: "iid", repeat: true}'
    speeds='all:10;0:40;1:40'
    whole=$(virtual seconds subnet:steps=2,fit=1,least=1)
    [ "$(jq -n "$(virtual seconds subnet:steps=2,fit=1,every=10,recover=0) < 0.7 * $whole")" = true ]
}

@test "fit: a live run reuses pushes, and the audit knows which ones it may" {
    job "$images"
    live subnet:steps=2,fit=1,every=8 --pace 1 --slow 0:4 --transport tcp
    # Each push is averaged with the last ones of all other workers so far.
    events_true '[.[] | select(.event == "push").rank] as $pushers |
        (map(select(.event == "reuse")) | length) as $n | $n > 0 and $n ==
        ([range($pushers | length) | $pushers[:. + 1] | unique | length - 1] | add)'
    expect 0 chaos --check run
    sed -i '/"event":"retain"/d' run/events.jsonl
    run ! ebsp chaos --check run
    [[ $output == *"reused, but not retained"* ]]
    run ! ebsp replay run --follow
    [[ $output == *"is not retained"* ]]
}

# bats test_tags=extra
@test "rank=change: a resumed run ranks by the change since its first session" {
    job '.workers = 1 | .epochs = 1'
    expect 0 train j.json -q -r first
    job '.workers = 1 | .checkpoint_every = 2 | .init_from = "first"'
    live subnet:steps=3,keep=0.5,rank=change
    events_of release 'all(.ranked == 2)'
    mv run whole
    cp -r whole run
    rm -r "$(json run/summary.json .checkpoint | sed 's|.*/|run/|')" first
    expect 0 train --resume run -q
    [ "$(hash_of run)" = "$(hash_of whole)" ]
    replays
}

@test "expected: it is the plain mean until a round misses a layer" {
    job
    [ "$(virtual params_hash salf:divide=expected)" = "$(virtual params_hash salf)" ]
    speeds='all:uniform(5,40)' run ! close salf:deadline=10{,\,divide=expected}
    live salf:deadline=1,divide=expected --pace 1 --slow 'all:uniform(1,4)'
    events_of debias 'length > 0'
}

@test "subset: a threshold that all exceed gives plain rounds" {
    job '.assignment.type = "iid"'
    close local:steps=3 local:steps=3,threshold=1e-30,subset=1
    close local:steps=3,state=fresh{,\,threshold=1e-30\,subset=1}
}

# A worker's next distance differs from that of its mean by its step at most.
@test "subset: the mean of a subset is where the policy has computed it" {
    job '.workers = 7 | .optimizer = {lr: 0.01} | .assignment = {type: "dirichlet", alpha: 0.1, repeat: true}'
    live local:steps=1,threshold=0.02,subset=1
    jq_true -s 'reduce .[] as $e ({checks: []};
        if $e.event == "mix" then
            .members = [$e.edges[][1] | tostring] | .mean[.members[]] = null
        elif $e.name == "subset" then .mean[.members[]] = $e.distance
        elif $e.event == "push" and .mean["\($e.rank)"] then
            .checks += [($e.distance - .mean["\($e.rank)"] | fabs) <= $e.norm + 1e-5] |
            .mean["\($e.rank)"] = null
        else . end) | .checks | length > 1 and all' run/events.jsonl
}

@test "options that do not go together are refused by name" {
    job
    expect 7 policy show subnet:fit=1,keep=0.5
    stderr_has "fit does not go with keep"
    expect 7 policy show subnet:rank=change
    stderr_has "needs keep"
    expect 7 policy show subnet:least=0.5
    stderr_has "need fit=1"
    expect 7 policy show local:subset=1
    stderr_has "subset needs a threshold"
    expect 7 policy show local:subset=1,threshold=1,quorum=0.5
    stderr_has "subset does not go with"
    expect 3 train j.json -p local:subset=1,threshold=1 --set outer.momentum=0.5
    stderr_has "averages subsets"
    expect 7 train j.json -p local:subset=1,threshold=1 --servers 1
    stderr_has "parameter servers"
    expect 7 train j.json -p subnet:fit=1 --servers 1
    stderr_has "parameter servers"
}

# bats test_tags=slow
@test "each sample is used once when workers are killed" {
    job
    survives subnet:steps=4,fit=1,every=8
    survives subnet:steps=4,keep=0.7,rank=change
    survives salf:divide=expected
    job '.workers = 7'
    survives local:steps=2,threshold=0.01,subset=1
}
