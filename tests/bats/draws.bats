#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Workers in lockstep draw the same random numbers outside of their passes, and
# compare their data in each epoch.
# shellcheck disable=SC2154 # setup sets $python and $programs; run sets $stderr
load ebsp
load python

restless=$EBSP_BUILDDIR/tests/tools/restless.so

# trains 'ARG...' OPTION...: runs draws.py with two workers.
trains() {
    local words
    read -ra words <<<"$1"
    rm -rf run noise-* end-* model-*
    expect 0 run -r run -n 2 -p "$restless" "${@:2}" -- \
        "$python" "$programs/draws.py" "${words[@]}"
}

# equals_alone ARG...: both workers end as draws.py does alone.
equals_alone() {
    "$python" "$programs/draws.py" "$@"
    cmp end-alone end-0
    cmp end-alone end-1
    paste model-alone model-0 |
        awk 'NF != 2 || ($1 - $2) ^ 2 > 1e-10 { print; exit 1 }'
}

has_equal_data() { ! grep -E "data (differ|have changed)|other data" run/log; }

# stops ARG...: a run of draws.py is stopped in its third epoch.
stops() {
    hold 10
    bg log ebsp run -r run -n 2 -p "$restless" -- "$python" "$programs/draws.py" "$@"
    held 0 1
    expect 0 ctl run stop
    finish "${pids[-1]}"
    release
    rm -f end-* model-*
}

# write_unseeded: each process of a worker adds a line to the file drawn-RANK.
write_unseeded() {
    cat >unseeded.py <<'END'
import os, random, subprocess, sys
import numpy as np
with open("drawn-" + os.environ["EBSP_RANK"], "a") as file:
    print(hash("a"), random.random(), np.random.rand(), file=file)
if sys.argv[1] != "child":
    for _ in range(2):
        subprocess.run([sys.executable, __file__, "child"], check=True)
    import ebsp
    batches = ebsp.join({"w": np.zeros(1)}, 4, 4)
    for _ in range(int(sys.argv[1])):
        for _ in batches:
            ebsp.step()
END
}

# bats test_tags=versions,extra
@test "workers begin with the same seeds, also behind a launcher and after a resume" {
    write_unseeded
    local launcher='import random, subprocess, sys; subprocess.run(sys.argv[1:])'
    expect 0 run -r run -n 2 -p balance -- "$python" unseeded.py 1
    cmp drawn-0 drawn-1
    [ "$(cut -d' ' -f2- drawn-0 | tr ' ' '\n' | sort -u | wc -l)" -eq 6 ]
    mv drawn-0 first
    expect 0 run --resume run -- "$python" -c "$launcher" "$python" unseeded.py 2
    cmp first drawn-0

    rm drawn-*
    PYTHONHASHSEED=5 expect 0 run -r other -n 2 -p balance --no-auto-join -- \
        "$python" unseeded.py 1
    cmp drawn-0 drawn-1
    grep -q "^$(PYTHONHASHSEED=5 "$python" -c 'print(hash("a"))') " drawn-0
    [ "$(cut -d' ' -f2 drawn-0)" != "$(cut -d' ' -f2 first)" ]

    echo '[]' >run/seeds.json
    expect 3 run --resume run
    stderr_has seeds.json
}

# bats test_tags=extra
@test "workers with dealt mini-batches draw numbers of their own" {
    write_unseeded
    expect 0 run -r run -n 2 -p bsp -- "$python" unseeded.py 1
    [ "$(cut -d' ' -f2- drawn-* | tr ' ' '\n' | sort -u | wc -l)" -eq 12 ]
}

# bats test_tags=extra
@test "all shuffle alike between epochs and have their own noise, however the loop ends" {
    for loop in plain break ahead; do
        trains "--loop $loop"
        sort noise-0 noise-1 >noise
        [ -z "$(uniq -d noise)" ]
        has_equal_data
        equals_alone --loop $loop
    done
    trains "" -p "$restless:steps=3,overlap=1"
    cmp end-0 end-1
}

@test "a resumed script shuffles in the epochs that it skips as it has before" {
    stops
    expect 0 run --resume run
    equals_alone
    expect 0 run --resume run -- "$python" "$programs/draws.py" --epochs 7
    equals_alone --epochs 7
    has_equal_data
}

# bats test_tags=extra
@test "a resumed script that cannot draw its data again says so" {
    stops --odd always
    expect 0 run --resume run
    stderr_has "the resumed script has other data in this epoch"
    json_true run/summary.json '.verdict.result == "different"'
}

# bats test_tags=extra
@test "a resumed stream is compared with the checkpoint, also by a single worker" {
    cat >shards.py <<'END'
import random, sys, torch, ebsp.torch as ebsp
class Shards(torch.utils.data.IterableDataset):
    order, epoch = None, 0
    def __iter__(self):
        if sys.argv[1] == "copy" or not self.order:
            self.order = list(range(16))
        random.Random(self.epoch).shuffle(self.order)
        return iter(torch.tensor(self.order)[:, None] / 16)
torch.manual_seed(0)
model, shards = torch.nn.Linear(1, 1), Shards()
opt = torch.optim.SGD(model.parameters(), 0.1)
loader = ebsp.join(model, opt, torch.utils.data.DataLoader(shards, 4))
for epoch in range(ebsp.epoch(), int(sys.argv[2])):
    if sys.argv[1] != "one-seed":
        shards.epoch = epoch
    for x in loader:
        opt.zero_grad()
        model(x).square().mean().backward()
        opt.step()
print(model.weight.item(), file=open("weight", "w"))
END
    resumes() {
        rm -rf run
        expect 0 run -r run -n "$1" -p balance --checkpoint-every 2 -- "$python" shards.py "$2" 3
        rm -r run/checkpoint-000000000012
        mv weight unbroken
        expect 0 run --resume run
    }
    resumes 1 copy
    stdout_has "because the lead worker has missed epochs of its stream"
    have_same_weight weight unbroken
    for n in 1 2; do
        resumes $n one-seed
        have_same_weight weight unbroken
        resumes $n in-place
        json_true run/summary.json '.verdict.reasons ==
            ["the resumed script has other data in this epoch than it had before"]'
    done
    rm -r run
    expect 0 run -r run -n 1 -p balance -- "$python" shards.py in-place 2
    expect 0 run --resume run -- "$python" shards.py in-place 3
    stdout_has "because the script changes its data between epochs"
}

# bats test_tags=extra
@test "a worker that rests shuffles like the others" {
    for who in 0 1; do
        trains "" -p "$restless:rest=2,who=$who"
        stderr_has "it rests"
        equals_alone
    done
}

# bats test_tags=extra
@test "an exception in one loop fails no other worker, and the replacement has their data" {
    for fault in "1 raise" "0 raise" "0 kill"; do
        rm -rf run end-*
        hold 14
        # shellcheck disable=SC2086 # two words
        bg log ebsp run -r run -n 2 -p "$restless" -- \
            "$python" "$programs/draws.py" --fail $fault
        wait_for run/log "waits to enter"
        release
        finish "${pids[-1]}"
        json_true run/summary.json '.status == "done" and .workers_lost == 1'
        has_equal_data
        cmp end-0 end-1
    done
}

@test "a worker gets no samples while its data differ, so the model stays right" {
    script_shares 1:1
    trains "--odd between"
    stderr_has "worker 1 gets no samples while its data differ"
    json_true run/summary.json '.verdict.result != "different"'
    equals_alone
    [ "$(jq -j 'select(.event == "push" and .rank == 1) | .samples' \
        run/events.jsonl)" = 66660000000066666666 ]
}

# bats test_tags=extra
@test "a run that trains on data that differ says so" {
    trains "--odd during"
    stderr_has "the workers' data have changed differently during an epoch"
    trains "--odd between" --max-batch 0:8
    stderr_has "a worker has trained on other data than the lead worker's"
    trains "--odd between --fail 0 kill" --on-worker-loss drop
    stderr_has "a worker has trained on other data than the lead worker's"
    trains "--odd by-rank"
    stderr_has "a worker has trained on other data than the lead worker's"
    [ "$(awk 'END { print $NF }' end-0)" != "$(awk 'END { print $NF }' end-1)" ]
}

# trains_each_sample LOOP: in each epoch of draws_torch.py, and with new masks.
trains_each_sample() {
    rm -rf run trained-*
    script_shares 5:3
    expect 0 run -r run -n 2 -p "$restless" --mini-batches cut \
        --on-worker-loss abort -- "$python" "$programs/draws_torch.py" "$1"
    [[ $stderr != *"samples differ"* ]]
    has_equal_data
    [ "$(cut -d' ' -f1 trained-* | sort -u | wc -l)" -eq 24 ]
    [ "$(cut -d' ' -f2- trained-* | tr ' ' '\n' | sort | uniq -c | grep -c ' 3 ')" -eq 32 ]
}

# bats test_tags=extra
@test "PyTorch: an unseeded script with dropout and augmentation may shuffle its data" {
    needs torch
    trains_each_sample own_loop
}

# bats test_tags=extra
@test "the hooks of a trainer may shuffle its data at the end of an epoch" {
    need_newest_python
    trains_each_sample hugging_face
    trains_each_sample lightning
}
