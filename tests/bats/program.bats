#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# ebsp run: what programs learn, what they find, and what they print.
# shellcheck disable=SC2016 # the programs expand their variables
load ebsp
load program

setup() { program_setup; }

@test "bsp: k workers of B samples are one of k*B, with every optimizer" {
    local optimizer k
    for optimizer in 0 1 2 3; do
        k=$((2 + optimizer % 2))
        expect 0 run -r "one$optimizer" -n 1 ./client samples=98 \
            optimizer=$optimizer batch=$((4 * k))
        expect 0 run -r "many$optimizer" -n $k ./client samples=98 \
            optimizer=$optimizer ahead=2 ahead@1=5
        agree "one$optimizer" "many$optimizer"
    done
    run ! agree one1 one3
    # the constant has its bits, the tensor without gradient rank 0's value
    [[ $(result_of many3) == *" -inf 7" ]]
}

@test "bsp: the same with accumulation, and with fewer mini-batches than workers" {
    expect 0 run -r one -n 1 ./client samples=96 batch=24
    expect 0 run -r many -n 2 ./client samples=96 accumulate=3 ahead=1
    agree one many
    expect 0 run -r whole -n 1 ./client samples=7 batch=7
    expect 0 run -r few -n 4 ./client samples=7 ahead=2
    agree whole few
}

@test "weights shift the shares of pushes, and not the size of an update" {
    expect 0 run -r plain -n 2 ./client
    expect 0 run -r equal -n 2 ./client weigh=7
    agree plain equal
    expect 0 run -r unequal -n 2 ./client weigh@1=7
    run ! agree plain unequal
}

# bats test_tags=extra
@test "connections, pieces, TLS and a slow link give the bits of shared memory" {
    local how n=0
    for how in --transport={auto,tcp} --tls=always --net=1:delay=1; do
        expect 0 run -r "run$((++n))" -n 2 "$how" ./client pad=300000 samples=20
        json "run$n/summary.json" .params_hash >>plain
    done
    for how in auto tcp; do
        expect 0 run -r $how -n 2 --transport $how --set compress=int8 \
            ./client pad=300000 samples=20
        json $how/summary.json .params_hash >>packed
    done
    [ "$(uniq plain | wc -l) $(cat plain packed | uniq | wc -l)" = "1 2" ]
    json_true run1/summary.json '.bytes_pulled < 100000'
}

# bats test_tags=extra
@test "programs take compressed parameters, and the final ones exactly" {
    local how
    for how in auto tcp; do
        expect 0 run -r $how -n 2 --transport $how --set compress_back=int4 \
            ./client pad=300000 samples=100
        [[ $(result_of $how) == *" -inf 7" ]]
    done
    [ "$(json auto/summary.json .params_hash)" = "$(json tcp/summary.json .params_hash)" ]
    json_true tcp/summary.json '.bytes_pushed > 4 * .bytes_pulled and .test_loss < 15'
}

@test "a policy chooses the precision of a program's orders" {
    local how
    for how in auto tcp; do
        expect 0 run -r $how -n 1 --transport $how \
            -p "$EBSP_BUILDDIR/tests/tools/precisions.so" ./client pad=30000
    done
    [ "$(json auto/summary.json .params_hash)" = "$(json tcp/summary.json .params_hash)" ]
    json_true tcp/summary.json '[.bytes_pushed, .bytes_pulled][] / .pushes < 65000'
}

# bats test_tags=extra
@test "every policy uses each mini-batch once with a slow worker, and replays" {
    local policy
    for policy in asp ssp dssp backup kasync elasticbsp{,:between=local}; do
        expect 0 run -r "$policy" -n 3 -p "$policy" --pace 1 --slow 0:5 \
            ./client ahead=2 epochs=4
        json_true "$policy/summary.json" '.samples == 400 and .test_loss < 15'
        once "$policy"
        expect 0 replay "$policy"
        stdout_has "all as recorded"
        stdout_has "400 samples"
        stdout_has "their gradients were a program's"
    done
    expect 1 replay asp -p bsp
}

@test "a program computes during the exchange of local steps" {
    expect 0 run -r plain -n 1 -p local:steps=4 ./client optimizer=0
    expect 0 run -r alone -n 1 -p local:steps=4,overlap=2 ./client optimizer=0
    # The weights agree.  The fifth number counts the program's pushes.
    { result_of plain && result_of alone; } | jq -Rne '[inputs | split(" ")[:5] |
        map(tonumber)] | transpose | map(.[1] - .[0]) | .[4] > 0 and all(.[:4][]; fabs < 3e-6)'
    expect 0 run -r run -n 3 -p local:steps=4,overlap=3 --set compress=int4 \
        --set compress_back=int4 --net all:delay=3 --pace 1 ./client ahead=2 epochs=4
    json_true run/summary.json '.samples == 400 and .test_loss < 15'
    json_true run/summary.json '[.per_worker[].seconds.push_hidden] | add > 0'
    once run
    expect 0 replay run
}

@test "a rest that is never pushed counts as done" {
    expect 0 run -r run -n 2 -p asp ./client accumulate=4 ahead=2
    grep -q '"skip".*"no step"' run/events.jsonl
    once run
}

@test "programs that tell no epochs, or have data of their own, end the run" {
    expect 0 run -r told -n 3 ./client
    expect 0 run -r untold -n 3 ./client tell_epochs=0
    agree told untold
    json_true untold/summary.json '.status == "done" and .epochs == 3'
    expect 0 run -r own -n 2 ./client own_batches=3 own_batches@1=10 epochs=2
    json_true own/summary.json '.status == "done" and .test_loss > 0 and
        [.per_worker[].iterations] == [6, 20]'
}

@test "time, target and --echo end a run with the final parameters" {
    expect 0 run -r time -n 2 --pace 2 --max-seconds 0.2 ./client epochs=1000000
    stdout_has "to go on: ebsp run --resume time --max-seconds"
    stdout_has "test accuracy"
    expect 0 run -r target -n 2 --target-accuracy 0.4 ./client epochs=1000000
    stdout_has "target accuracy reached"
    expect 10 run -r missed -n 2 --target-accuracy 1 ./client
    expect 0 run -r echo -n 2 --echo ./client
    stdout_has "result 0 0 0 0 0 0 -inf 7"
}

@test "a loss that is not told is unknown; other numbers become events" {
    expect 0 run -r run -n 2 --json --tensorboard ./client loss=0
    json_true <(echo "$output") '.train_loss == null and .rejected_pushes == 0'
    stderr_has "result "
    [ "$(grep -c '"tell".*"first weight"' run/events.jsonl)" -eq 3 ]
    grep -q 'program/first weight' run/tensorboard/*
}

@test "--resume with more epochs gives the bits of one run" {
    expect 0 run -r whole -n 2 ./client optimizer=2 epochs=4
    expect 0 run -r parts -n 2 ./client optimizer=2 epochs=2
    expect 3 run --resume parts ./client optimizer=2 pad=2
    stderr_has 'is "pad" (2), but the checkpoint has "pad" (1); resume with the model'
    expect 0 run --resume parts ./client optimizer=2 epochs=4
    [ "$(json parts/summary.json '[.params_hash, .samples]')" = \
        "$(json whole/summary.json '[.params_hash, .samples]')" ]
    once parts
    expect 0 replay parts
    stdout_has "400 samples, 52 updates"
}

@test "a program finds its folder, its variables, its GPU and no input" {
    mkdir there
    RANK=5 TOKEN=hush CUDA_VISIBLE_DEVICES=3,5 \
        expect 0 run -r run -n 3 --chdir there --env TOKEN --env 'A=b c' \
        --threads 7 sh -c '
        echo "$EBSP_WORKERS$RANK $TOKEN $A $OMP_NUM_THREADS" \
            "$CUDA_VISIBLE_DEVICES$(cat)" >$EBSP_RANK; ../client'
    diff <(cat there/{0,1,2}) <(printf '3 hush b c 7 %d\n' 3 5 3)
    stderr_has 'host local has 2 GPUs: worker 0 gets GPU 3, worker 1 gets GPU 5,'
    run ! grep -r hush run
    run ! grep -r "$PWD" run/checkpoint-*
}

@test "rank 0 prints as if alone, the others into the log" {
    expect 0 run -q -r run -n 2 sh -c './client >/dev/null
        printf "\033[1mrank\t$EBSP_RANK\033[0m\n\n50%%\r100%%\r\n\033]0;x\a\n%02000d" 7
        echo grüß $EBSP_RANK >/dev/stderr'
    [ "$output" = "$(printf '\033[1mrank\t0\033[0m\n\n50%%\r100%%\n%s\n%02000d' \
        '\x1b]0;x\x07' 7)" ]
    # shellcheck disable=SC2154 # set by expect
    [ "$stderr" = "grüß 0" ]
    grep -q 'rank=1 rank 1$' run/log
    grep -q 'rank=1 grüß 1$' run/log
}

@test "a run whose first order is refused resumes with another policy" {
    # Only the program knows that these epochs have too many steps for one order.
    expect 7 run -r run -n 2 -p local:epochs=400 --servers 1 ./client samples=400
    stderr_has "leaves work with the workers"
    local refusal=$stderr
    expect 0 run --resume run -p bsp
    [[ $refusal != *"to go on"* ]]
}

@test "what cannot work is refused with the way out" {
    expect 2 run
    stderr_has "ebsp run -n 2 -- python3 train.py"
    expect 2 run --epochs 3 ./client
    stderr_has "the program's business"
    expect 2 run --env NOT_SET ./client
    expect 3 run --set optimizer.lr=1 ./client
    expect 3 run -n 1 client
    stderr_has "did you mean ./client"
    expect 3 run -n 1 --chdir nowhere ./client
    stderr_has "--chdir"
    expect 0 run --dry-run -p balance ./client
    expect 7 run -p elasticbsp:balance=1 ./client
    stderr_has "they are the program's"
    expect 0 run --dry-run -- ./client 'a b' --help
    stdout_has "./client 'a b' --help"
    [ "$(./client)" = alone ]
}
