#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# ebsp advise: what tests/unit/test_experiment.c cannot see.
load ebsp
load jobs

setup() {
    ebsp_setup
    requires command -v jq
    blobs_job j.json
}

# recording MS...: the event stream of a run in which rank i takes the i-th time.
recording() {
    local rank=0 ms k
    for ms in "$@"; do
        for k in {1..50}; do
            printf '{"t":%d,"event":"push","rank":%d,"iteration":%d,"data":0,"compute":0.%03d}\n' \
                "$k" "$rank" "$k" "$ms"
        done
        rank=$((rank + 1))
    done
}

@test "equal machines get bsp, a slow one among four something else" {
    recording 100 100 100 100 >equal.jsonl
    expect 0 advise j.json --trace equal.jsonl
    stdout_has "recommended: --policy bsp"
    stdout_has "iterations from equal.jsonl: 100 100 100 100 ms"
    stdout_has "accuracy: nothing is trained here"
    recording 100 100 100 300 >slow.jsonl
    expect 0 advise j.json --trace slow.jsonl --json
    echo "$output" >o.json
    json_true o.json '.workers == 4 and (.spread - 3 | fabs) < 1e-9'
    json_true o.json '.recommended | IN("balance", "backup")'
    json_true o.json '[.candidates[].relative_time] | index(1) != null and max > 2'
    # four iterations of 20 samples each 300 ms
    json_true o.json '.candidates[0] | .policy == "bsp" and
        (.samples_per_second - 4 * 20 / 0.3 | fabs) < 1 and
        .warnings == ["waiting"]'
    json_true o.json '[.candidates[].warnings[]] - (.warnings | keys) == []'
    json_true o.json '.candidates[] |
        select(.policy == "ssp:staleness=3").warnings | index("bound-helps-not")'
}

@test "where the rate follows the samples, doing without a worker gains little" {
    local scenario
    for scenario in one-2x-slow one-3x-slow; do
        expect 0 advise lenet5-mnist --scenario "$scenario"
        stdout_has "recommended: --policy balance"
    done
    expect 0 advise lenet5-mnist --scenario one-3x-slow --lr-scaling none
    stdout_has "recommended: --policy backup"
}

@test "a policy that drops contributions needs samples that any worker may have" {
    recording 300 100 100 100 >run.jsonl
    expect 0 advise j.json --trace run.jsonl --set 'assignment={"type":"iid"}' --json
    echo "$output" >o.json
    json_true o.json '.recommended != "backup"'
    json_true o.json '.candidates[] | select(.policy == "backup").warnings |
        index("drops")'
}

@test "machines of a scenario need not be there" {
    expect 0 advise j.json --scenario "$EBSP_SRCDIR/scenarios/one-3x-slow.json"
    stdout_has "4 workers, iterations from"
    stdout_has "300"
    expect 2 advise j.json --scenario one-3x-slow --hosts local
    stderr_has "expected --scenario or --hosts, not both"
    expect 3 advise j.json --scenario nowhere
    stderr_has nowhere
}

@test "slow links get local steps, without rounds if a machine is slow, too" {
    echo '{"name": "s", "workers": 4, "pace": 10, "latency": 100}' >s.json
    expect 0 advise j.json --scenario s.json
    stdout_has "recommended: --policy local"
    jq '.slow = "0:10"' s.json >both.json
    expect 0 advise j.json --scenario both.json
    [[ $output =~ recommended:\ --policy\ (fedbuff|blend) ]]
    [[ $output != *"  --policy ${BASH_REMATCH[1]}"* ]] # not its own alternative
}

# bats test_tags=extra
@test "a machine that is always slow has alternatives, also on fast links" {
    expect 0 advise j.json --scenario one-3x-slow
    stdout_has "--policy fedbuff:k=2,steps=10 (time "
    stdout_has "--policy blend:steps=10 (time "
    stdout_has $'--policy adpsgd\n    if no server'
    expect 0 advise j.json --scenario one-3x-slow --json
    echo "$output" >o.json
    json_true o.json '.alternatives | all(.when | length > 0) and
        map(.policy | split(":")[0]) == ["fedbuff", "blend", "adpsgd"]'
    json_true o.json '[.alternatives[] | [.policy, .relative_time]] -
        [.candidates[] | [.policy, .relative_time]] == [["adpsgd", null]]'
    expect 0 advise j.json --scenario equal --json
    json_true <(echo "$output") '.alternatives == []'
}

@test "options of emulation change nothing, and a warning says so" {
    local option
    ebsp advise j.json --scenario equal >plain 2>warnings
    [[ ! -s warnings ]]
    for option in --slow=0:3 --pace=20 --net=0:delay=200; do
        expect 0 advise j.json --scenario equal "$option"
        stderr_has "do not change the advice: put them into a --scenario"
        [[ $output == "$(<plain)" ]]
    done
}

@test "where all time is fixed, smaller mini-batches do not help" {
    local waits='.candidates[] | select(.policy == "balance").waiting_share'
    echo '{"name": "s", "workers": 4, "slow": "0:3", "fixed": 1}' >s.json
    expect 0 advise j.json --scenario s.json --json
    json_true <(echo "$output") "$waits > 0.2"
    expect 0 advise j.json --scenario s.json --fixed 0 --json
    json_true <(echo "$output") "$waits < 0.05"
    expect 2 advise j.json --scenario s.json --fixed 2
    stderr_has fixed
}

@test "transfers of a run that computing did not hide are in the profile" {
    recording 100 100 |
        sed 's/}$/,"push":0.06,"pull":0.05,"pull_hidden":0.01}/' >run.jsonl
    expect 0 advise j.json --trace run.jsonl --json
    echo "$output" >o.json
    # 100 ms of computing and 100 ms of transfers
    json_true o.json '.candidates[0].samples_per_second - 2 * 20 / 0.2 |
        fabs < 1'
}

@test "the bytes of a run give the rate of its links, whatever its codecs were" {
    blobs_job j.json '.layers[0].units = 2000'
    # A tenth of the 192 kB of an exact exchange has taken 20 ms.
    recording 100 100 |
        sed 's/}$/,"push":0.01,"pull":0.01,"bytes":19200}/' >run.jsonl
    expect 0 advise j.json --trace run.jsonl --json
    echo "$output" >o.json
    json_true o.json '.candidates[0].samples_per_second - 2 * 20 / 0.3 |
        fabs < 1'
    json_true o.json '.auto | .bits == 4 and (.text | test("takes 200 ms"))'
}

@test "a trace of another job is used, with a note" {
    blobs_job j.json '.epochs = 1'
    expect 0 train j.json -q -n 2 -r run
    expect 0 advise j.json --trace run
    [[ $output != *"the run is of another one"* ]]
    expect 0 advise j.json --trace run --set batch=7
    stdout_has "the run is of another one"
}

@test "a trace that is none, or a profile from two sources, is refused" {
    expect 3 advise j.json --trace nowhere
    stderr_has nowhere
    echo '{"t":0,"event":"run"}' >empty.jsonl
    expect 3 advise j.json --trace empty.jsonl
    stderr_has "empty.jsonl: no push in this event stream"
    expect 2 advise j.json --trace empty.jsonl --hosts local
    stderr_has "expected --hosts or --trace, not both"
}

# bats test_tags=heavy
@test "without a recording this machine is measured" {
    expect 0 advise j.json -n 2 --json
    echo "$output" >o.json
    json_true o.json '.source == null and .workers == 2 and
        (.iteration_ms | length == 2 and min > 0) and
        (.not_known | length >= 3)'
    blobs_job j.json '.emulate = {"slow": "0:3"}'
    expect 0 advise j.json -n 2
    stdout_has "what the job emulates: machines are measured as they are"
}

@test "workers with samples of their own are not advised to balance" {
    local own=(advise lenet5-mnist --scenario one-3x-slow --set)
    expect 0 "${own[@]}" 'assignment={"type":"iid"}'
    stdout_has "recommended: --policy bsp"
    stdout_has "own-samples: "
    expect 0 "${own[@]}" 'assignment={"type":"dirichlet","repeat":true}' --json
    json_true <(echo "$output") '.recommended == "bsp"'
    # all have samples of the same kind, and none runs out of them
    expect 0 "${own[@]}" 'assignment={"type":"iid","repeat":true}'
    stdout_has "recommended: --policy balance"
}

@test "advise and train warn of balance with batch normalization" {
    blobs_job bn.json '.layers |= [.[0], {type: "batchnorm"}] + .[1:]'
    expect 0 advise bn.json --scenario one-3x-slow
    stdout_has "small-batchnorm: "
    expect 0 advise j.json --scenario one-3x-slow
    [[ $output != *small-batchnorm* ]]
    expect 0 train bn.json -p balance -r run
    [ "$(grep -c "a slow worker may" <<<"$stderr")" -eq 1 ]
    expect 0 train bn.json -p balance:min=8 -r run2
    [[ $stderr != *"a slow worker may"* ]]
}

# bats test_tags=extra
@test "gossip is named where the server's link is the limit, and only there" {
    echo '{"name": "s", "workers": 8, "pace": 10, "bandwidth": 0.001}' >s.json
    expect 0 advise j.json --scenario s.json
    stdout_has $'--policy gossip\n    if the server\'s link'
    [[ $output != *adpsgd* ]]
    jq '.slow = "0:2"' s.json >other.json
    expect 0 advise j.json --scenario other.json --json
    json_true <(echo "$output") '.alternatives[-2:] |
        map([.policy, .relative_time]) == [["adpsgd", null], ["gossip", null]]'
    for change in 'del(.bandwidth)' '.bandwidth = 10' '.workers = 1' \
        '.latency = 10000' '.net = "0:rate=10kbit"'; do
        jq "$change" s.json >other.json
        expect 0 advise j.json --scenario other.json
        [[ $output != *gossip* ]]
    done
}

@test "a run that shared global_batch among more workers is of the same job" {
    blobs_job j.json '.epochs = 1 | .workers = 2 | del(.batch) | .global_batch = 60'
    expect 0 train j.json -q -n 3 -r run
    expect 0 advise j.json --trace run
    [[ $output != *"the run is of another one"* ]]
    expect 0 advise j.json --trace run -n 2
    stdout_has "the run is of another one"
}

# bats test_tags=live,extra
@test "a run that waits for random stragglers names what advise recommends" {
    local late=(j.json -n 4 --epochs 8 --pace 20 --slow 'all:lognormal(1,1.3)')
    EBSP_TEST_ADVICE=0 expect 0 train "${late[@]}" -p auto -r run
    stdout_has 'waiting for workers that were late at random'
    stdout_has 'its price is another model: '
    stdout_has 'to compare the policies: ebsp advise run/job.json --trace run'
    [[ $output =~ -p\ ([^ ]+)\ should\ reach ]]
    local named=${BASH_REMATCH[1]}
    expect 0 advise run/job.json --trace run
    stdout_has "recommended: --policy $named"
}
