#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# Subclasses of DataLoader, and the script's other loaders, in lockstep.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# runs CASE: with other shares in every round.
runs() {
    needs torch
    passes 2 "loaders.py $1" -p "$EBSP_BUILDDIR/tests/tools/restless.so"
}

# bats test_tags=slow
@test "a loader that keeps its processes through all epochs" {
    runs endless
}

# bats test_tags=slow
@test "a loader that has begun its only iteration before it is joined" {
    runs early
}

# bats test_tags=slow
@test "a subclass that begins with its first mini-batch, and is persistent" {
    runs persistent
}

# bats test_tags=slow
@test "a subclass that loads in a thread" {
    runs threaded
}

# bats test_tags=extra
@test "each way to start a loader's process outlives a shutdown, and ends" {
    local limit=$((100 * ${EBSP_TEST_PATIENCE:-1}))
    needs torch
    for method in fork spawn forkserver; do
        timeout -s KILL "$limit" "$python" "$programs/shielded.py" "$method" shutdown
    done
    timeout -s KILL "$limit" "$python" "$programs/shielded.py" forkserver
}

# bats test_tags=extra
@test "loaders that are made from the joined one, and an unread iteration" {
    runs derived
    run ! grep "makes a backward pass" run/log
}

# bats test_tags=slow
@test "a loader that never asks its sampler is named" {
    needs torch
    passes 1 "loaders.py deaf" -p balance
}

# bats test_tags=slow
@test "a backward pass on a loader that is not joined is named" {
    local said="makes a backward pass on a loader that is not joined"
    runs unjoined_later
    stderr_has "$said"
    run ! ebsp run -r stopped -n 2 -p balance --max-restarts 0 -- \
        "$python" "$programs/loaders.py" unjoined
    [[ $output == *"the loop at loaders.py:"*"$said"* ]]
}

# bats test_tags=extra
@test "an unread iteration of persistent processes draws as it does alone" {
    runs unread
}

# collates CASE: with other shares in every round.
collates() {
    needs torch
    passes 2 "collators.py $1" -p "$EBSP_BUILDDIR/tests/tools/restless.so"
}

@test "padding and mixup in a collator give the model of the script alone" {
    collates mixed
}

# bats test_tags=extra
@test "so they do in a loader's processes, and in streams" {
    collates processes
    collates stream
    collates stream_process
}

# bats test_tags=extra
@test "a resumed run goes on with the collator's random numbers" {
    local name
    needs torch
    for name in mixed stream; do
        rm -rf run passed-*
        hold 5
        bg log ebsp run -r run -n 2 -p balance:leave_out=0 -- \
            "$python" "$programs/collators.py" "$name"
        held 0 1
        ebsp ctl run stop
        finish $!
        release
        rm -f passed-*
        json_true run/summary.json '.updates < 12'
        expect 0 run --resume run
        have_passed 2
    done
}

# fails_on_share CASE: the script fails on shares of 7 and 1, and then gets whole
# mini-batches.
fails_on_share() {
    script_shares 4:4 7:1
    collates "$1"
    stderr_has "at collators.py:"
    stderr_has "may be because this worker had"
    stderr_has "from now on one worker computes each mini-batch"
    json_true run/summary.json '.workers_lost == 0'
}

# bats test_tags=extra
@test "a script that fails on one sample gets whole mini-batches, and the model is right" {
    fails_on_share squeezed
    stderr_has "failed on its share, so all start again: the run goes back by"
}

# bats test_tags=extra
@test "so does a script that needs a row without padding" {
    fails_on_share packed
}

# bats test_tags=extra
@test "skip_first_batches skips a joined stream" {
    need_newest_python
    collates skipped
    run ! grep "makes a backward pass" run/log
}

# bats test_tags=extra
@test "a script that skips all shares as too short is told to drop its test" {
    needs torch
    cat >short.py <<'END'
import torch, ebsp.torch as ebsp
model = torch.nn.Linear(3, 1)
opt = torch.optim.SGD(model.parameters(), 0.1)
for x in ebsp.join(model, opt, torch.utils.data.DataLoader(torch.randn(36, 3), 8)):
    if len(x) == 8:
        model(x).mean().backward()
        opt.step()
END
    expect 1 run -r run -n 2 -p balance -- "$python" short.py
    grep -q "drop_last=True in place of that test" run/log
}
