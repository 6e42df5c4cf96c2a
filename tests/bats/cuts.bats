#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# Training through a bad network: its faults may cost time, but no sample, and
# they never end the run.  Offsets are random, from a seed that is printed.
load ebsp
load jobs
load ../tools/relay
use_quick_kernels

setup() {
    ebsp_setup
    requires command -v setpriv
    requires command -v jq
    RANDOM=${EBSP_TEST_SEED:-3}
    echo "EBSP_TEST_SEED=${EBSP_TEST_SEED:-3}"
    epochs=4
    blobs_job j.json
}

# Some faults show only as silence.  These limits may cut off a healthy worker, too,
# so a case that uses them has to allow for further cuts.
hasty=(--set faults.min_silence=1 --set faults.max_silence=3)

# between A B: a random number.
between() { echo $(($1 + (RANDOM * 32768 + RANDOM) % ($2 - $1))); }

# survives "RULE"... [-- ARG...]: a run through a relay with these rules ends
# well, having trained on each sample of each epoch once.  In TLS, unless ARG
# is --insecure.
survives() {
    local rules=()
    while (($#)) && [ "$1" != -- ]; do rules+=("$1") && shift; done
    (($# == 0)) || shift
    [ -z "$relay_dir" ] || stop_relay
    rm -rf run
    start_relay "a b" "${rules[@]}"
    bg log ebsp train j.json -r run "${relay_hosts[@]}" --epochs "$epochs" "$@"
    finish $!
    cat log
    if [ "$status" -ne 0 ]; then
        printf 'rule: %s\n' "${rules[@]}"
        grep -h -v '^port' relay/ports run/log
        return 1
    fi
    json_true run/summary.json ".status == \"done\" and
        .samples == $((epochs * 480))"
    expect 0 chaos --check run
    replays_exactly run
}

# comes_back "RULE"... [-- ARG...]: the same, and a worker leaves and joins again.  The
# run waits for that in the step $late, before which the first fault has to come.
comes_back() {
    rm -rf run
    hold "${late:-30}"
    release_after has_come_back
    survives "$@"
    has_come_back
}

has_come_back() { has_events 1 '"event":"leave"' && has_events 3 '"event":"ready"'; }

unharmed() { # the same bits as on one machine
    [ -e quiet ] || expect 0 train j.json -r quiet
    [ "$(hash_of run)" = "$(hash_of quiet)" ]
}

# bats test_tags=extra
@test "delays, jitter and lost packets change no bit" {
    survives "all delay 3 5" "all loss 0.02 100"
    unharmed
    survives "a delay 10 5" "all loss 0.02 100" -- --insecure
    unharmed
}

@test "a slow line changes no bit" {
    survives "a up rate 60000" "a down rate 120000"
    unharmed
}

@test "a worker whose connection is cut comes back" {
    for how in reset close half; do
        comes_back "a.0 up $how at $(between 2000 20000)" \
            "b.0 down $how at $(between 2000 20000)"
    done
}

# bats test_tags=extra
@test "a cut during the handshake, or before the first order" {
    survives "a.0 up reset at $(between 0 150)"
    survives "b.0 down reset at $(between 0 150)" -- --insecure
    survives "a.0 up half at $(between 400 600)"
    survives "a.0 reset after $(between 10 90)" "b.0 reset after $(between 10 90)" \
        -- --pace 2
}

# damaged WHAT [--insecure]: somewhere, in one direction of one worker.
damaged() {
    local at=(a.0 b.0) way=(up down)
    comes_back "${at[RANDOM % 2]} ${way[RANDOM % 2]} $1 at $(between 2000 20000)" \
        -- "${hasty[@]}" "${@:2}"
}

@test "wrong, missing and repeated bytes are noticed, by TLS" {
    damaged "corrupt $(between 0 7)"
    damaged "replay $(between 1 900)"
}

# bats test_tags=extra
@test "wrong, missing and repeated bytes are noticed, by sums" {
    damaged "corrupt $(between 0 7)" --insecure
    damaged "skip $(between 1 60)" --insecure
    damaged "replay $(between 1 900)" --insecure
}

@test "a black hole: dropped after its silence, back by another way" {
    comes_back "a.0 stall at $(between 2000 20000)" -- "${hasty[@]}"
    # Either side may notice first.
    jq_true -s 'map(select(.event == "leave"))[0].why |
        test("no sign of life|it connected again")' run/events.jsonl
}

@test "a short stall is none" {
    survives "a.0 stall 500 at $(between 2000 20000)"
    unharmed
}

# bats test_tags=extra
@test "both are cut again and again" {
    comes_back "a up reset at 15000" "b up reset at 22000"
}

# A vector of 1.3 MB, so that parameters and gradients travel in pieces.
wide() {
    jq '.layers[0].units = 4096 | .layers[2].units = 64 |
        .layers[3:3] = [{"type": "relu", "name": "relu2"},
            {"type": "dense", "name": "fc3", "units": 3}] | .epochs = 1 |
        .optimizer.lr = 0.01' \
        j.json >wide.json
    mv wide.json j.json
    epochs=1
}

# bats test_tags=extra
@test "pieces: over TCP, in TLS and in shared memory the bits are the same" {
    local how
    wide
    expect 0 train j.json -r quiet
    for how in '' --tls=always; do
        # shellcheck disable=SC2086 # no word or one
        expect 0 train j.json -r "tcp$how" --transport=tcp $how
        [ "$(hash_of "tcp$how")" = "$(hash_of quiet)" ]
        json_true "tcp$how/summary.json" '.bytes_pulled > 25e6'
    done
}

@test "cut in the middle of pieces, in both directions: nothing is lost" {
    wide
    # 12 iterations of each worker, 1.1 MB each way
    late=8 comes_back "a.0 up reset at $(between 2000000 3000000)" \
        "b.0 down reset at $(between 2000000 3000000)" \
        "b.1 up corrupt at $(between 300000 1000000)" -- \
        --insecure --servers 0
}
