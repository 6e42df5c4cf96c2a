#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Live runs whose workers exchange their models: transports, faults in the middle
# of a mix, snapshots.  A replay computes in one process what these did in many.
load ebsp
load jobs
load ../tools/netns
use_quick_kernels

setup() {
    ebsp_setup
    blobs_job j.json '.optimizer = {lr: 0.2} | .workers = 4 | .epochs = 2'
}

trains() {
    rm -rf run
    expect 0 train j.json -r run -q "$@"
    json_true run/summary.json '.samples == 960'
    replays_exactly run
}

# start ARG...: a run that lasts until `stop`.
start() {
    bg log "${prefix[@]}" "$EBSP" train j.json -r run -q --epochs 100000 \
        --set eval_every=0 --pace 10 "$@"
    train=$!
    wait_for run/events.jsonl '"event":"mix"'
}

stop() {
    expect 0 ctl run stop
    finish "$train"
    [ "$status" -eq 0 ] || { cat log && false; }
    replays_exactly run
}

is_mixing() { ebsp ctl run status --json | jq_true ".workers[$1].mixing"; }

# Three hosts; they reach the coordinator, but not each other.
hosts() {
    local i list=
    need_netns
    make_netns 3
    for i in 0 1 2; do
        list+=${list:+,}$(netns_address "$i")
        ln -s "/proc/$(netns_pid "$i")/ns/net" "$(netns_address "$i")"
    done
    cat >ssh <<END
#!/usr/bin/env bash
while [ "\$1" != -- ]; do shift; done
exec nsenter --net="$PWD/\$2" -- bash -c "\${*:3}"
END
    chmod +x ssh
    prefix=(nsenter --net="/proc/$(netns_pid c)/ns/net" --)
    cluster=(-n 3 --hosts "$list" --ssh "$PWD/ssh" --remote-path "$EBSP" --listen "$netns_listen")
}

# bats test_tags=extra
@test "shared memory, TCP, TLS and virtual time reach the same bits" {
    local way want options=(--set assignment.type=iid -p gossip:topology=complete)
    expect 0 simulate --train j.json --speeds 1 --json "${options[@]}"
    want=$(jq -r '.. | .params_hash? // empty' <<<"$output")
    for way in --transport=auto --transport=tcp --tls=always; do
        trains "$way" "${options[@]}"
        [ "$(hash_of run)" = "$want" ]
    done
    json_true run/summary.json '.test_accuracy > 0.9'
    replays_exactly run --follow
}

@test "with global_batch a complete graph learns what bsp learns" {
    local loss
    blobs_job j.json 'del(.batch) | .global_batch = 80 | .workers = 4 | .epochs = 2'
    trains -p bsp
    loss=$(json run/summary.json .test_loss)
    trains -p gossip:topology=complete
    json_true run/summary.json ".test_loss / $loss - 1 | fabs < 1e-3"
    replays_exactly run --follow
}

# has_rate RATE: the last mix was of steps with it.
has_rate() {
    grep '"event":"commit".*}' run/events.jsonl | tail -n 1 | jq_true ".lr - $1 | fabs < 1e-6"
}

@test "the learning rate follows the number of workers, as under bsp" {
    blobs_job j.json 'del(.batch) | .global_batch = 40 | .optimizer = {lr: 0.1}'
    start -p gossip:topology=complete
    within 30 has_rate 0.1
    expect 0 ctl run add-worker local --slots 2
    within 30 has_rate 0.2
    expect 0 ctl run remove-worker 0
    within 30 has_rate 0.15
    stop
    replays_exactly run --follow
    sed -i 's/,"recounted":1//' run/events.jsonl # a run that kept its first rate
    expect 1 replay run
}

@test "a run goes on under bsp with an optimizer that it did not have" {
    trains -p gossip --set optimizer.tracking=true
    expect 0 train --resume run -q --epochs 3 -p bsp --set optimizer.tracking=false \
        --set optimizer.momentum=0.5
    replays_exactly run
    expect 5 train --resume run -q --epochs 4 --set 'optimizer={"type":"adam","lr":0.01}'
    stderr_has "was saved with another optimizer"
}

# bats test_tags=extra
@test "every kind of mix replays" {
    trains -p gossip:topology=ring,overlap=1 --set optimizer.momentum=0.5 \
        --set optimizer.momentum_of=movement
    trains -p gossip:topology=complete,late=0.3 --transport tcp --set outer.momentum=0.5
    trains -p gossip:topology=ring,control=0.3 --set optimizer.tracking=true
    trains -p gossip:packed=0.4 --set compress=randomk:0.5
    trains -p adpsgd:exchange=pull --pace 1 --slow 0:5
    trains -p local:via=worker,share=0.5,steps=2
}

# bats test_tags=extra
@test "models pass neither the coordinator nor, on one machine, a connection" {
    local model=$((4 * 12003)) # bytes; there are 48 steps
    blobs_job j.json '.layers[0].units = 1000 | .optimizer = {lr: 0.2} | .workers = 4 |
        .epochs = 2 | .eval_every = 0 | .assignment.type = "iid"'
    trains -p gossip --transport tcp
    json_true run/summary.json "(.bytes_exchanged / 48 / $model | 1 <= . and . < 1.1) and
        .bytes_pushed < 5 * $model and .bytes_pulled < 5 * $model"
    trains -p gossip:topology=complete --transport tcp
    json_true run/summary.json ".bytes_exchanged / 48 / $model | 1.5 <= . and . < 1.6"
    trains -p gossip:topology=ring,packed=0.4 --set compress=topk:0.01
    json_true run/summary.json ".bytes_exchanged / 48 / $model < 0.25"
    trains -p gossip
    json_true run/summary.json ".bytes_exchanged < $model"
}

@test "eval_workers measures single models, and the run's stays their mean" {
    expect 0 train j.json -r run -p gossip:share=0 --set eval_workers=2 --set eval_every=0 \
        --set assignment.type=iid
    events_true 'map(select(.event == "eval")) | map(.rank) == [0, 1, null] and
        .[2].own_accuracy == (.[0].accuracy + .[1].accuracy) / 2 and .[0].loss != .[2].loss'
    json_true run/summary.json '.own_accuracy > 0.5'
}

@test "a mix goes on without a member that hangs, and its successor gets a model" {
    allow_lapses
    start -p adpsgd --set faults.min_silence=30 --set faults.rejoin=0.1
    kill -STOP "$(pid_of 1)"
    within 20 is_mixing 1
    freeze "$(pid_of 1)"
    wait_for run/events.jsonl '"without":\[1\]'
    wait_for run/events.jsonl '"blank":\[1\]'
    stop
    replays_exactly run --follow
}

# bats test_tags=extra
@test "tracking starts anew after a loss, in a replay too" {
    start -p gossip:topology=ring --set optimizer.tracking=true
    kill -KILL "$(pid_of 1)"
    wait_for run/events.jsonl '"generation".*"flowed":\[0,1,2,3\]'
    stop
    replays_exactly run --follow
    sed -i 's/"generation":[0-9]*,//' run/events.jsonl
    expect 1 replay run --follow
}

@test "when all models are lost the samples since the snapshot are done again" {
    start -p gossip -n 2
    local both=("$(pid_of 0)" "$(pid_of 1)")
    kill -STOP "${both[@]}"
    kill -KILL "${both[@]}"
    wait_for run/events.jsonl '"undone"'
    wait_for run/events.jsonl '"event":"ready","rank":.,"life":1'
    stop
    events_true '(map(select(.event == "commit").samples) | add) - (map(.undone // 0) | add) ==
        first(.[] | select(.event == "end")).samples and
        (map(select(.event == "release" and .epoch == 0 and .first == 0)) | length) == 2'
}

@test "a signal ends the run with the newest mean, and it resumes from there" {
    start -p gossip:overlap=1
    expect 0 ctl run checkpoint
    kill -TERM "$train"
    finish "$train"
    events_true 'all(.undone == null) and
        (map(select(.event == "mix")) | last.edges[0][0]) == -1'
    local epochs
    epochs=$(json run/summary.json '.samples / 480 + 2 | floor')
    expect 0 train --resume run -q --epochs "$epochs"
    json_true run/summary.json ".samples == $epochs * 480"
    replays_exactly run
}

# bats test_tags=extra
@test "hosts that cannot reach each other are named before the start" {
    hosts
    run -5 "${prefix[@]}" "$EBSP" train j.json -r run -q -p gossip "${cluster[@]}"
    [[ $output == *10.77.?.2*"cannot reach worker"*10.77.?.2* ]]
    events_true 'all(.event != "start")'
}

# start_and_break ARG...: then workers 0 and 1 no longer reach each other.
start_and_break() {
    local i
    hosts
    requires in_netns c sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
    for i in 0 1 2; do in_netns "$i" ip route add 10.77.0.0/16 via "$netns_listen"; done
    start "${cluster[@]}" "$@"
    in_netns 0 ip route add unreachable "$(netns_address 1)"
    in_netns 1 ip route add unreachable "$(netns_address 0)"
}

has_two_cuts() { (($(grep -c '"cut":\[\[[01],[01]\]\]' run/events.jsonl) >= 2)); }

# bats test_tags=extra
@test "a link that breaks costs its edge, and no worker" {
    start_and_break -p gossip:topology=complete
    within 60 has_two_cuts
    stop
    events_true 'all(.event != "leave")'
    json_true run/summary.json '.cut_edges >= 2'
    grep -q 'mixing goes on without this edge' log
    grep -q 'broken links have taken' log
}

@test "a newcomer that cannot get its model does not train on an old one" {
    start_and_break -p gossip:topology=complete -n 2
    kill -KILL "$(pid_of 0)"
    wait_for run/events.jsonl '"lost".*cannot get its model' 60
    stop
    events_true '.[(map(.event) | index("leave")):] |
        all(.event != "release" or .rank != 0)'
}

# bats test_tags=extra
@test "a newcomer asks another worker when it cannot reach the first" {
    start_and_break -p gossip:topology=complete
    kill -KILL "$(pid_of 0)"
    wait_for run/events.jsonl '"edges":\[\[0,2,1\]\]' 60
    stop
    events_true 'map(select(.event == "lost")) | length == 1'
    grep -q 'worker 0 joins anew: .*: worker 0 .* cannot reach worker 1' log
}

# bats test_tags=extra
@test "a member that cannot get the mean is lost, and the run goes on" {
    start_and_break -p local:via=worker,steps=2 -n 2 --on-worker-loss drop
    wait_for log 'going on with 1 worker' 60
    grep -q 'cannot get its model' log
    stop
}

# bats test_tags=extra
@test "work that a broken link kept from the last mean is done again" {
    # The pace leaves time to arm the faults before the only round ends.
    bg log "$EBSP" chaos --schedule <(printf 'worker:%s mixing sever\n' 0 1) --replay -r run \
        j.json -n 2 -p local:via=worker,steps=24 --pace 100
    finish $! 60
    cat log
    [ "$status" -eq 0 ]
    json_true run/summary.json '.samples == 960 and .cut_edges > 0'
}

@test "what cannot go together is refused by name" {
    expect 3 train j.json -r a -p bsp --set optimizer.tracking=true
    stderr_has "optimizer.tracking needs a policy whose workers exchange"
    expect 3 train j.json -r b -p gossip:overlap=1 --set optimizer.tracking=true
    stderr_has "without overlap"
    expect 3 train j.json -r c -p gossip:topology=ring,packed=0.5
    stderr_has 'set "compress"'
    expect 3 train j.json -r e -p gossip:loss=0.1 --set optimizer.tracking=true
    stderr_has "mixes that keep the mean"
    expect 3 train j.json -r f -p local:via=worker,steps=2 --set optimizer.momentum=0.5 \
        --set optimizer.momentum_of=movement
    stderr_has "which this policy replaces"
    expect 0 train j.json -r g -p gossip --set outer.momentum=0.5
    stderr_has "outer.momentum may diverge"
    expect 0 train j.json -r h -p gossip:topology=ring,packed=0.5 --set compress=fp16 \
        --set outer.momentum=0.1
    stderr_has "may diverge with packed models"
    expect 0 train j.json -r i -p local:via=worker --set outer.momentum=0.5
    [[ $stderr != *diverge* ]]
    blobs_job k.json 'del(.batch) | .global_batch = 40 | .optimizer.clip_norm = 1'
    expect 0 train k.json -r k -p gossip
    stderr_has "clip_norm acts on each worker's own part"
    run ! ebsp run -r d -p adpsgd --servers 2 -- true
    [[ $output == *"lets workers exchange their models"* ]]
}

@test "these refusals come before any process starts" {
    local policy
    blobs_job j.json '.optimizer = {lr: 0.2, tracking: true} | .workers = 5'
    for policy in bsp adpsgd gossip:{overlap=1,late=0.5,steps=2,loss=0.1,packed=1}; do
        expect 3 train j.json -p "$policy" --dry-run
        expect 3 train j.json -p "$policy" -r run
        [ ! -e run ]
    done
    expect 3 check j.json --set policy=adpsgd
    expect 0 train j.json -p gossip:control=1 --dry-run
    expect 7 train j.json -p gossip:share=0.5,degree=2 --dry-run
    for policy in gossip local:via=worker salf; do
        expect 7 run -p "$policy" --servers 2 --dry-run -- true
    done
    expect 7 run -p salf --dry-run -- true
}

@test "a run that diverges says so" {
    run ! ebsp train j.json -r run -q -p gossip --set optimizer.lr=1e6 --set optimizer.weight_decay=1e6
    [[ $output == *diverged* ]]
}

@test "--echo mixes models without computing gradients" {
    expect 0 train j.json -r run -q -p gossip --echo --transport tcp
    events_true 'map(select(.event == "push").loss) | unique == [1]'
    json_true run/summary.json '.bytes_exchanged > 0'
}

@test "simulate shows own models, and consensus warns of a constant rate" {
    local options=(--train j.json --speeds 1 -q -p gossip:consensus=3)
    expect 0 simulate "${options[@]}" --set eval_workers=2
    stdout_has "% (own "
    stderr_has "consensus has had no effect"
    expect 0 simulate "${options[@]}" --set schedule.type=cosine
    [ -z "$stderr" ]
}

# bats test_tags=extra
@test "own models give way when evaluations that may end the run fall behind" {
    blobs_job j.json '.epochs = 1 | .eval_every = 0.1 | .eval_workers = 2 | .target_accuracy = 1 |
        .data.test = 500000 | .optimizer.lr = 1e-9'
    expect 10 train j.json -r run -q -p gossip
    events_true 'map(select(.event == "eval" and .rank == null) | has("own_accuracy")) |
        first and last and (all | not)'
}
