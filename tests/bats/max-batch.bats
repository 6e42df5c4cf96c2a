#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Limits of a worker's share: --max-batch, and max_batch= behind a host.
load ebsp
load python

# The program writes the size of its largest share into a file.
write_program() {
    cat >train.py <<'EOF'
import numpy
import ebsp
batches = ebsp.join({"w": numpy.zeros(3)}, 160, batch=16, epochs=1)
sizes = []
for rows in batches:
    sizes.append(len(rows))
    ebsp.step()
with open(f"largest-{ebsp.rank()}", "w") as file:
    print(max(sizes), file=file)
EOF
}

@test "a worker's share is limited from the first step on" {
    write_program
    expect 0 run -r run -p balance --hosts 'local slots=2 max_batch=3' \
        --max-batch 0:1 --max-batch 0:13 -- "$python" train.py
    [ "$(cat largest-0 largest-1 | xargs)" = '13 3' ]
    [ "$(json run/job.json .max_batch)" = 0:13 ]
    json_true run/summary.json '[.per_worker[].samples] == [130, 30]'
}

# bats test_tags=live,extra
@test "the limit of a host holds for a worker that is added" {
    cat >train.py <<'EOF'
import numpy
import ebsp
batches = ebsp.join({"w": numpy.zeros(3)}, 160, batch=16)
while not ebsp.over():
    for rows in batches:
        with open(f"sizes-{ebsp.rank()}", "a") as file:
            print(len(rows), file=file)
        ebsp.step()
EOF
    bg log ebsp run -r run -p balance --hosts 'local max_batch=3' --pace 5 \
        --max-batch 0:16 --max-workers 2 -- "$python" train.py
    within 90 test -s sizes-0
    expect 0 ctl run add-worker local
    within 90 test -s sizes-1
    expect 0 ctl run stop
    finish "${pids[0]}"
    [ "$(sort -n sizes-1 | tail -n 1)" -eq 3 ]
}

# Worker 0 fails once, and returns when the run has said that it waits.
write_failing_program() {
    cat >train.py <<'EOF'
import os, time, numpy, ebsp
is_first = os.environ["EBSP_RESTARTS"] == "0"
while not (is_first or "waits for another" in open("run/log").read()):
    time.sleep(0.05)
for i, rows in enumerate(ebsp.join({"w": numpy.zeros(3)}, 640, batch=8)):
    if i == 3 and is_first and ebsp.rank() == 0:
        os._exit(1)
    ebsp.step()
EOF
}

# bats test_tags=live,extra
@test "members that cannot hold a mini-batch wait for a worker, or fail" {
    write_failing_program
    expect 0 run -r run -n 2 -p balance --max-batch 1:2 -- "$python" train.py
    stderr_has 'cannot hold a mini-batch of 8 samples'
    json_true run/summary.json '.samples == 640 and
        .verdict.untrained_samples == 0 and .verdict.result == "different"'
    expect 3 run -r lost -n 2 -p balance --max-batch 1:2 \
        --on-worker-loss drop -- "$python" train.py
    stderr_has 'add up to 2'
    [[ $stderr != *'without a new checkpoint'* ]]
    sed -i 's/i == 3/False/' train.py
    expect 0 run --resume lost
    json_true lost/summary.json '.samples == 640'
}

# bats test_tags=live,extra
@test "the members also save their model if the loss itself fails the run" {
    local option
    for option in --on-worker-loss=abort --min-workers=2; do
        rm -rf lost
        write_failing_program
        run ! ebsp run -r lost -n 2 -p balance:leave_out=0 \
            --on-worker-loss drop "$option" -- "$python" train.py
        [[ $output != *'without a new checkpoint'* ]]
        sed -i 's/i == 3/False/' train.py
        expect 0 run --resume lost
        json_true lost/summary.json '.samples == 640'
    done
}

@test "limits that cannot hold are refused by name" {
    write_program
    expect 3 run -n 2 -p balance --max-batch all:7 -- "$python" train.py
    stderr_has 'add up to 14'
    expect 3 run -n 2 -p bsp --max-batch 1:4 -- "$python" train.py
    stderr_has 'policy "bsp" deals whole ones'
    expect 3 run -p bsp --hosts 'local max_batch=4' -- "$python" train.py
    stderr_has 'policy "bsp" deals whole ones'
    expect 3 train lenet5-digits --hosts 'local max_batch=4'
    stderr_has 'max_batch= behind a host'
    expect 3 run --hosts 'local max_batch=0' -- "$python" train.py
    stderr_has 'at least 1 sample'
    expect 2 run -n 2 -p balance --max-batch 2:4 -- "$python" train.py
    stderr_has 'no worker 2 among 2'
    for limit in 4 1:0 1:x x:1 ''; do
        expect 2 run -p balance --max-batch "$limit" -- "$python" train.py
        stderr_has 'expected RANK:N'
    done
}

# bats test_tags=extra
@test "a limit of one sample is refused for batch normalization" {
    needs torch
    expect 3 run -n 1 -p balance --max-batch 0:1 -- "$python" \
        "$programs/proof.py" weighed
    stderr_has 'needs at least 2 samples'
}
