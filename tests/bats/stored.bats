#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What earlier versions stored opens whole: tests/stored/make wrote it, once for
# each format version.
# shellcheck disable=SC2016 # variables of jq
load ebsp

setup_file() {
    command -v xz >/dev/null || return 0
    export stored=$BATS_FILE_TMPDIR/1
    mkdir "$stored"
    tar -C "$stored" -xf "$BATS_TEST_DIRNAME/../stored/version-1.tar.xz"
}

setup() {
    ebsp_setup
    requires command -v xz
    requires command -v jq
    cp -r "$stored"/* .
}

# recorded RUN: how many actions of the policy events.jsonl holds.
recorded() {
    grep -cE '"event":"(add|commit|drop|release|idle)"' "$1/events.jsonl"
}

# The bits of the parameters are those of the build and processor of then:
# another one ends with status 1 when only they differ, or, in a run that was
# killed and has no last parameters, the losses of its pushes.
@test "runs of every policy replay with every action as recorded" {
    local run
    for run in runs/*; do
        run_ebsp replay "$run" --json --data-dir data
        [ "$status" -eq 0 ] ||
            [[ $status -eq 1 && $stderr == *"(other data, processor, "* ]] ||
            { echo "$run: $status $stderr" && return 1; }
        jq_true --argjson n "$(recorded "$run")" \
            '.alone == null and .actions == $n' <<<"$output" ||
            { echo "$run: of $(recorded "$run") actions: $output" && return 1; }
    done
}

@test "runs of version 1.0 of the balancing plugins replay, too" {
    local run
    tar -xf "$BATS_TEST_DIRNAME/../stored/balance-1.0.tar.xz"
    for run in balance-1.0/*; do
        run_ebsp replay "$run" --json
        jq_true -n --argjson n "$(recorded "$run")" \
            'input | .alone == null and .actions == $n' <<<"$output"
        run_ebsp replay "$run" --policy "$(json "$run/job.json" .policy)"
        [ "$status" -ne 0 ]
    done
}

@test "runs in whole mini-batches of balance 1.3 and auto 1.1 replay, too" {
    local policy
    tar -xf "$BATS_TEST_DIRNAME/../stored/balance-1.3.tar.xz"
    for policy in balance auto; do
        expect 0 replay "balance-1.3/$policy" --json
        jq_true --argjson n "$(recorded "balance-1.3/$policy")" \
            '.alone == null and .actions == $n' <<<"$output"
        expect 1 replay "balance-1.3/$policy" --policy "$policy:version=1.8"
    done
}

@test "a run of version 1.0 of gossip keeps its rate and its givers in a replay" {
    tar -xf "$BATS_TEST_DIRNAME/../stored/gossip-1.0.tar.xz"
    run_ebsp replay gossip-1.0 --json
    [ "$status" -eq 0 ] || stderr_has "(other data, processor, "
    jq_true -n 'input | .alone == null' <<<"$output"
    run_ebsp replay gossip-1.0 --policy gossip
    stderr_has edges
}

@test "a run of version 1.0 of salf replays, too" {
    tar -xf "$BATS_TEST_DIRNAME/../stored/salf-1.0.tar.xz"
    run_ebsp replay salf-1.0 --json
    jq_true -n --argjson n "$(recorded salf-1.0)" \
        'input | .alone == null and .actions == $n' <<<"$output"
    run_ebsp replay salf-1.0 --policy salf
    [ "$status" -ne 0 ]
}

# Two epochs of backup:shared=0.3 under global_batch, whose rates have cancelled
# the sums of its weights.  Today all its updates of two pushes have one rate.
@test "a run whose rates have cancelled its weights replays and resumes so" {
    local epochs rates='[.[] | select(.event == "commit" and .pushes == 2).lr * 1e6 |
        round][-6:] | unique | length'
    # shellcheck disable=SC2016 # a variable of jq
    local products='[foreach .[] as $e ({sum: 0};
        if $e.event == "add" then {sum: (.sum + $e.weight)}
        elif $e.event == "commit" then {sum: 0, pushes: $e.pushes, product: (.sum * $e.lr)}
        else {sum} end; select(.pushes == 2).product * 1e6 | round)] | unique | length'
    tar -xf "$BATS_TEST_DIRNAME/../stored/cancelled-weights.tar.xz"
    expect 0 train cancelled-weights/job.json -r new
    jq_true -s "$rates == 1" <new/events.jsonl
    for epochs in 4 6; do
        expect 0 train --resume cancelled-weights --epochs "$epochs"
        stderr_has "goes on cancelling the policy's weights"
        jq_true -s "$products == 1" <cancelled-weights/events.jsonl
        run_ebsp replay cancelled-weights --json
        jq_true --argjson n "$(recorded cancelled-weights)" \
            '.alone == null and .actions == $n' <<<"$output"
    done
    expect 0 train --resume new --epochs 4
    jq_true -s "$rates == 1" <new/events.jsonl
}

# Its script has a line "#!" and a frozen layer, and its samples hold paths.
@test "a run whose hashes include where files lie resumes without a difference" {
    local run
    use_python
    requires "$python" -c 'import importlib.util as u; assert u.find_spec("torch")'
    python_in_path
    tar -xf "$BATS_TEST_DIRNAME/../stored/paths.tar.xz"
    for run in balance elasticbsp; do
        EPOCHS=2 expect 0 run --resume "$run" --chdir "$PWD"
        [[ $stderr != *differ* ]]
        json_true "$run/summary.json" '.samples == 16 and .verdict.result != "different"'
    done
}

@test "events that were packed in the first format are read, also behind later ones" {
    tar -xf "$BATS_TEST_DIRNAME/../stored/pack-1.tar.xz"
    ebsp trace --events pack-1/run | cmp - pack-1/events
    EBSP_TEST_PACK=2000 expect 0 train --resume pack-1/run --epochs 12 --pace 2
    ebsp trace --events pack-1/run >all
    cmp -n "$(stat -c %s pack-1/events)" all pack-1/events
    expect 0 chaos --check pack-1/run
}

@test "runs are resumed, whichever way they ended" {
    local run before epochs
    for run in runs/*; do
        # The runs that came to their end have at most two epochs.
        [[ $run == */@(stopped|killed) ]] && epochs=20 || epochs=3
        before=$(basename "$(find "$run" -name 'checkpoint-*' | sort | tail -1)")
        before=$((10#${before#checkpoint-}))
        expect 0 train --resume "$run" --epochs "$epochs" --set checkpoint_every=0 -q \
            --data-dir data --hosts local:2
        json_true "$run/summary.json" \
            ".status == \"done\" and .resumed and .updates > $before"
    done
}

@test "models and checkpoints are read, and score as they did" {
    local run
    for run in runs/*; do
        expect 0 inspect "$run"
        expect 0 eval "$run" --json --data-dir data
        [ -e "$run/summary.json" ] || continue
        jq_true --argjson old "$(json "$run/summary.json" .test_accuracy)" \
            '$old == null or (.test_accuracy - $old | fabs) < 0.02' <<<"$output"
    done
}

# bats test_tags=extra
@test "runs are reported, traced and looked at" {
    requires command -v gnuplot
    expect 0 report runs/* -o page.html
    expect 0 report runs/* --csv csv
    local run
    for run in runs/*; do
        expect 0 trace "$run" -o trace.json
        json_true trace.json '.traceEvents | length > 20'
        expect 0 top --once "$run"
        expect 0 advise runs/bsp/job.json --trace "$run" --data-dir data
    done
}

@test "benchmarks are reported and continue where they were" {
    local kind
    for kind in virtual live; do
        expect 0 report "bench/$kind" -o page.html
        jq '{name, input, layers, data, batch, epochs, workers, optimizer}' \
            runs/bsp/job.json >job.json
        cp -r "bench/$kind/cells" before
        if [ $kind = virtual ]; then set -- --virtual --seeds 2; else set -- --seeds 1; fi
        expect 0 bench job.json -p bsp,asp "$@" -o "bench/$kind"
        diff -r before "bench/$kind/cells"
        rm -r before
    done
}

@test "a data set that was pushed to a host is found in its cache" {
    export XDG_CACHE_HOME=$PWD/cache
    local set=(cache/ebsp/data/*)
    touch -d @1 "${set[0]}"
    cat >ssh <<'END'
#!/bin/sh
while [ "$1" != -- ]; do shift; done
shift 2
exec sh -c "$*"
END
    chmod +x ssh
    jq 'del(.hosts, .data_dir)' runs/pushed/job.json >job.json
    expect 0 train job.json -q -r run --data-dir data --push-data --ssh "$PWD/ssh" \
        --remote-path "$EBSP" --hosts 127.0.0.1:2
    [ "$(stat -c %Y "${set[0]}")" -eq 1 ]
    [ "$(find cache/ebsp/data -type f ! -name '*.lock' | wc -l)" -eq 1 ]
}

# The measurement is of one processor and build: its name is today's.
@test "measured algorithms of convolutions are found in the cache" {
    export XDG_CACHE_HOME=$PWD/now
    jq 'del(.ways, .data_dir)' runs/convolutions/job.json >job.json
    expect 0 train job.json --dry-run -v --tune full
    local then=(cache/ebsp/ways-*) now=(now/ebsp/ways-*)
    jq --slurpfile now "${now[0]}" '.key = $now[0].key | .ways = "blocked ddd ddd"' \
        "${then[0]}" >new
    mv new "${now[0]}"
    expect 0 train job.json --dry-run -v --tune full
    stdout_has "measured before"
    json_true "${now[0]}" '.ways == "blocked ddd ddd"'
}
