#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Large states in lockstep: they travel beside the training, and leave no memory.
load ebsp
load jobs
load python

# starts MB OPTION...: into run/, as process $pid.
starts() {
    bg log ebsp run -r run -p balance:leave_out=0 "${@:2}" -- \
        "$python" "$programs/large_state.py" "$1"
    pid=${pids[-1]}
    awaits '"event":"commit"'
}

ends_with() {
    finish "$pid" 60
    cat log
    [ "$status" -eq "$1" ]
}

awaits() { while_running grep -qs -e "$1" run/events.jsonl log || ! cat log; }
asks_for_checkpoint() { bg answer ebsp ctl run checkpoint && awaits '"event":"snapshot"'; }
steps_on() { [ "$(sed '1,/"snapshot"/d' run/events.jsonl | grep -c '"commit"')" -gt 5 ]; }

list_states() {
    local child
    cat "/proc/$1/maps" <(ls -l "/proc/$1/fd") | grep ebsp-state
    for child in $(pgrep -P "$1"); do list_states "$child"; done
}
holds_no_state() { [ -z "$(list_states "$pid")" ]; }
fails_to_save() { ! ebsp ctl run checkpoint; }

has_most_of_state() {
    grep -q '"event":"checkpoint"' run/events.jsonl ||
        find "/proc/$pid/fd" -lname '*ebsp-state*' -exec stat -Lc %b {} + |
        awk '$1 * 512 > 11e6 { has = 1 } END { exit !has }'
}

@test "a run trains while a checkpoint travels, and keeps it when the script fails" {
    EBSP_TEST_SECOND=200 starts 20 -n 1 --net 0:rate=200kbit --on-worker-loss abort
    asks_for_checkpoint
    awaits 'a checkpoint of .* of work are at risk'
    while_running steps_on
    run ! holds_no_state
    touch fail
    awaits AssertionError
    run ! grep checkpoint- answer
    [ -z "$(find run -name 'checkpoint-*')" ]
    ebsp ctl run net 0:rate=1gbit
    ends_with 1
    grep -aq '"half": *{"dtype": *"F16"' run/checkpoint-*/model.safetensors
    expect 0 inspect run
    mv fail end
    expect 0 run --resume run --net 0:none
    "$python" -c 'import ebsp, numpy
model = {"half": numpy.zeros(3), "full": numpy.zeros(2)}
ebsp.load(model, "run")
assert model["half"][2] == model["full"][1] % 1000 and model["full"][1] > 1'
}

# bats test_tags=sanitized,extra
@test "a checkpoint and a newcomer give their memory back" {
    starts 20 -n 1
    ebsp ctl run checkpoint
    while_running holds_no_state
    ebsp ctl run add-worker local
    awaits '"event":"push".*"rank":1'
    while_running holds_no_state
    touch end
    ends_with 0
    json_true run/summary.json ".bytes_pushed + .bytes_pulled < 1e7 and
        .params_hash == $(jq -s 'last.params_hash' run/checkpoint-*/state.json)"
}

# bats test_tags=extra
@test "the checkpoint of a lost lead is asked of its successor" {
    starts 20 -n 2 --net 0:rate=1gbit --on-worker-loss drop
    ebsp ctl run net 0:rate=200kbit
    asks_for_checkpoint
    kill -KILL "$(ebsp ctl run status --json | jq '.workers[0].pid')"
    wait_for answer checkpoint-
    while_running holds_no_state
    ebsp ctl run stop
    ends_with 0
    expect 0 chaos --check run
}

# bats test_tags=extra
@test "the last state takes the place of a checkpoint that travels" {
    starts 20 -n 1 --net 0:rate=200kbit -v
    asks_for_checkpoint
    touch end
    awaits 'a later state takes its place'
    ebsp ctl run net 0:rate=1gbit
    ends_with 0
    [ "$(grep -c '"event":"checkpoint"' run/events.jsonl)" -eq 1 ]
}

# bats test_tags=extra
@test "the first members take a large model of the lead in pieces" {
    touch end
    expect 0 run -r run -n 2 -p balance:leave_out=0 -- \
        "$python" "$programs/large_state.py" 1 9
}

@test "the join warns once, with both figures, if a machine lacks the memory" {
    local script='import ebsp, numpy, sys
state = {"rows": numpy.broadcast_to(numpy.uint8(0), (int(sys.argv[1]), 10**6))}
loop = ebsp.join({"w": numpy.zeros(10**6, "f4")}, 4, batch=4, epochs=1, keep=[state])
state.clear()
for _ in loop:
    ebsp.step()'
    expect 0 run -r run -n 1 -p balance -- "$python" -c "$script" 50000000
    [ "$(grep -c 'needs about' run/log)" -eq 1 ]
    grep 'needs about 100.0 TB .* which has [0-9.]* [GT]B: .* 50.* TB for a checkpoint' run/log
    expect 0 run -r small -n 1 -p balance -- "$python" -c "$script" 1
    run ! grep 'needs about' small/log
}

# bats test_tags=extra
@test "a run that deals mini-batches warns about memory, too" {
    local script='import ebsp, ebsp._client.needs, numpy
ebsp._client.needs._count_private_bytes = lambda: 10**14
for _ in ebsp.join({"w": numpy.zeros(10**6, "f4")}, 4, batch=4, epochs=1):
    ebsp.step()'
    expect 0 run -r run -n 1 -p bsp -- "$python" -c "$script"
    [ "$(grep -c 'needs about' run/log)" -eq 1 ]
    grep 'needs about 100.0 TB .* 12.0 MB for the all-reduce, 4.0 MB for a check' run/log
}

# bats test_tags=extra
@test "a lead without memory for the state of a newcomer or a stop does not fail" {
    touch full
    EBSP_TEST_SECOND=200 starts 20 -n 1 --on-worker-loss abort
    ebsp ctl run add-worker local
    awaits 'no worker can get the state of the lead worker'
    rm full
    awaits '"event":"push".*"rank":1'
    touch full
    while_running fails_to_save
    ebsp ctl run stop
    ends_with 0
    grep -q 'the run ends without a new checkpoint' log
}

# bats test_tags=extra
@test "the state for a newcomer takes the place of a checkpoint that travels" {
    starts 20 -n 1 --net 0:rate=200kbit -v
    asks_for_checkpoint
    ebsp ctl run add-worker local
    awaits 'the state for a newcomer takes its place'
    ebsp ctl run net 0:rate=1gbit
    awaits '"event":"push".*"rank":1'
    wait_for answer checkpoint-
    touch end
    ends_with 0
}

# bats test_tags=extra
@test "a stop completes a checkpoint that has nearly arrived" {
    starts 20 -n 1 --net 0:rate=30mbit
    asks_for_checkpoint
    while_running has_most_of_state
    ebsp ctl run stop
    awaits '"event":"checkpoint"'
    ends_with 0
    [ "$(grep -c '"event":"checkpoint"' run/events.jsonl)" -eq 2 ]
}

# bats test_tags=extra
@test "ctl checkpoint shows the transfer, and waits for as long as that advances" {
    has_outlasted_limit() { [ "$(grep -c 'sending a checkpoint.* of 20' answer)" -gt 13 ]; }
    starts 20 -n 1 --net 0:rate=2mbit
    EBSP_TEST_SECOND=200 asks_for_checkpoint
    while_running has_outlasted_limit
    ebsp ctl run net 0:rate=1gbit
    wait_for answer checkpoint-
    touch end
    ends_with 0
}

# trains SCRIPT OPTION...: as `starts`, with a script that may call train().
trains() {
    bg log ${in_group:+"$in_group"} "$EBSP" run -r run -p balance:leave_out=0 "${@:2}" -- "$python" -c '
import ebsp, numpy, os, time
def train(width, megabytes, step=lambda: None, keep=()):
    keep = [numpy.ones(megabytes * 10**6, "u1"), *keep]
    loop = ebsp.join({"w": numpy.zeros(width, "f4")}, 4, batch=4, epochs=3, keep=keep)
    for _ in range(3):
        for _ in loop:
            step()
            ebsp.step()
def wait():
    print("has come to the wait", flush=True)
    while not os.path.exists("end"):
        time.sleep(0.02)
'"$1"
    pid=${pids[-1]}
}

# limit_memory MIB: for `trains`.
limit_memory() {
    local group file=memory.limit_in_bytes
    group=/sys/fs/cgroup/memory$(sed -n 's/^.*:memory://p' /proc/self/cgroup)
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup) file=memory.max
    fi
    group=${group%/}/ebsp-test-$$ in_group=./in-group
    [ "$(wc -l </proc/swaps)" -le 1 ] || skip "this machine has swap"
    requires mkdir "$group"
    echo "${1}M" >"$group/$file" || { rmdir "$group" && skip "memory cannot be limited"; }
    cat >in-group <<END
#!/bin/bash
trap 'rmdir "$group"' EXIT
(echo 0 >"$group/cgroup.procs" && exec "\$@")
END
    chmod +x in-group
}

# bats test_tags=extra,plain
@test "the training waits for a checkpoint that fits only between two steps" {
    limit_memory 260
    trains 'train(2, 80, lambda: numpy.ones(110 * 10**6, "u1"))' -n 1 --checkpoint-every 1 --on-worker-loss abort
    ends_with 0
    [ "$(grep -c 'the training waits until the checkpoint is written' log)" -eq 1 ]
    [ "$(grep -c '"event":"checkpoint"' run/events.jsonl)" -ge 2 ]
}

# bats test_tags=extra,plain
@test "a kill for lack of memory is named" {
    limit_memory 100
    trains 'train(2, 200)' -n 1 --on-worker-loss abort
    ends_with 8
    grep -q 'the kernel has ended it for lack of main memory' log
}

# bats test_tags=extra,plain
@test "a script that ends well without room for its state has lost nothing" {
    limit_memory 150
    trains 'train(2, 80)' -n 1
    ends_with 0
    grep -q 'only in the files that the script has saved' log
}

# bats test_tags=extra,plain
@test "neither a resume nor a checkpoint fills a state that does not fit" {
    local figures='the state needs 60.0 MB of main memory, but only .* are free'
    trains 'train(2, 60)' -n 1
    ends_with 0
    limit_memory 120
    run "$in_group" "$EBSP" run --resume run
    [[ $status -gt 0 && $status -lt 128 && $output =~ $figures ]]
    limit_memory 190
    "$in_group" "$EBSP" run --resume run
    rm -r run
    limit_memory 120
    trains 'train(2, 60)' -n 1 --checkpoint-every 1 --on-worker-loss abort
    ends_with 0
    grep "$figures" log
}

# bats test_tags=extra
@test "a run that fails in all scripts ends with the checkpoint that travelled" {
    starts 20 -n 2 --net 0:rate=1gbit --on-worker-loss abort
    ebsp ctl run net 0:rate=200kbit
    asks_for_checkpoint
    while_running steps_on
    touch fail
    awaits '"event":"failure"'
    ebsp ctl run net 0:rate=1gbit || is_gone "$pid"
    ends_with 1
    ls -d run/checkpoint-*
}

# bats test_tags=extra
@test "the only member is not removed if its state cannot be saved" {
    touch full
    starts 20 -n 1
    ebsp ctl run add-worker local
    ebsp ctl run remove-worker 0
    awaits 'worker 0 .* is not removed: its state could not be saved'
    touch end
    ends_with 0
}

# bats test_tags=extra
@test "the checkpoint of a training travels beside the next, and keeps its tensors" {
    trains 'train(2, 20); train(5, 0); wait()' -n 1 --net 0:rate=200kbit
    awaits 'has come to the wait'
    [ -z "$(find run -name 'checkpoint-*')" ]
    ebsp ctl run net 0:rate=1gbit
    awaits '"event":"checkpoint"'
    touch end
    ends_with 0
    "$python" -c 'import ebsp, glob, numpy
first, second = sorted(glob.glob("run/checkpoint-*"))
ebsp.load({"w": numpy.zeros(2)}, first)
ebsp.load({"w": numpy.zeros(5)}, second)'
    expect 0 chaos --check run
    expect 0 replay run
}

# bats test_tags=extra
@test "only the kept objects that differ travel at the start" {
    trains 'own = numpy.full(3, os.getpid())
def compare():
    assert numpy.ptp(ebsp.gather([int(own[0])])) == 0
train(2, 20, compare, [own])' -n 2 --net 1:rate=1gbit
    ends_with 0
    json_true run/summary.json '.bytes_pulled < 1e7'
}

# bats test_tags=extra
@test "a last checkpoint that cannot be written lets the scripts end" {
    trains 'import atexit
atexit.register(lambda: (wait(), os.mkdir("ended")))
train(2, 0)
os.rename("run", "moved")' -n 1
    wait_for moved/events.jsonl checkpoint_failed
    mv moved run
    touch end
    ends_with 5
    [ -d ended ]
}

# bats test_tags=extra
@test "a lead that falls silent during the last state gets no more time than usual" {
    EBSP_TEST_SECOND=300 trains 'train(2, 20); wait()' -n 2 --net 0:rate=1gbit
    awaits 'has come to the wait'
    ebsp ctl run net 0:rate=200kbit
    touch end
    awaits 'sending the state from worker 0'
    kill -STOP "$(ebsp ctl run status --json | jq '.workers[0].pid')"
    awaits 'so the run waits for it'
    grep 'only its script evaluates and saves, .* up to 4.5s' log
    ebsp ctl run net 0:rate=1gbit
    ends_with 0
}

# bats test_tags=extra
@test "a worker that has left for good leaves no gradient in memory" {
    has_pushes() { [ "$(grep -c ebsp-push "/proc/$pid/maps")" -eq "$1" ]; }
    starts 1 -n 2
    has_pushes 2
    ebsp ctl run remove-worker 1
    within 5 has_pushes 1
    touch end
    ends_with 0
}

# bats test_tags=extra
@test "the epochs of a stream count for checkpoints" {
    cat >stream.py <<'END'
import torch, ebsp.torch as ebsp
class Stream(torch.utils.data.IterableDataset):
    def __iter__(self):
        return iter(torch.ones(32, 3))
model = torch.nn.Linear(3, 1)
opt = torch.optim.SGD(model.parameters(), 0.1)
loader = ebsp.join(model, opt, torch.utils.data.DataLoader(Stream(), 4))
for epoch in range(3):
    for x in loader:
        opt.zero_grad()
        model(x).mean().backward()
        opt.step()
END
    expect 0 run -r run -n 1 -p balance --checkpoint-every 2 -- "$python" stream.py
    [ "$(echo run/checkpoint-*)" = "run/checkpoint-000000000017 run/checkpoint-000000000024" ]
    rm -r run/checkpoint-000000000024
    expect 0 run --resume run
    [ "$(echo run/checkpoint-*)" = "run/checkpoint-000000000017 run/checkpoint-000000000024" ]
    expect 0 run -r dealt -n 1 -p bsp --checkpoint-every 2 -- "$python" stream.py
    stderr_has 'checkpoint-every takes no checkpoint'
}

# bats test_tags=extra
@test "a loop of NumPy without ebsp.combine holds one copy of its model" {
    cat >moves.py <<'END'
import tracemalloc, numpy, ebsp
model = {str(i): numpy.zeros(250_000, "f") for i in range(20)}
tracemalloc.start()
for _ in ebsp.join(model, 80, batch=8, epochs=1):
    for x in model.values():
        x += 1
    ebsp.step()
assert all(numpy.allclose(x, 10) for x in model.values())
assert tracemalloc.get_traced_memory()[1] < 1.5 * 20e6
END
    for n in 1 2; do
        expect 0 run -n "$n" -p balance -- "$python" moves.py
    done
}
