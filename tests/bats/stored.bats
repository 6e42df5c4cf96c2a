#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What earlier releases have stored opens whole.  tests/stored/make has written the
# archives version-N, and each of the others has runs with one special feature.
# shellcheck disable=SC2016,SC2154 # variables of jq, and of the loaded files
load ebsp
use_quick_kernels

setup() {
    ebsp_setup
    requires command -v xz
    requires command -v jq
}

# unpack ARCHIVE...: into the current folder.
unpack() {
    local name
    for name; do tar -xf "$BATS_TEST_DIRNAME/../stored/$name.tar.xz"; done
}

# Unpacks version-N into the folder N.  All have the same data/.
unpack_versions() {
    local n
    for n in 1 2; do
        mkdir $n
        (cd $n && unpack version-$n)
    done
    mv 1/data .
}

# recorded RUN: how many actions of the policy events.jsonl holds.
recorded() {
    grep -cE '"event":"(add|commit|drop|release|idle)"' "$1/events.jsonl"
}

# is_followed RUN: its replay succeeds without the policy, and says so.
is_followed() {
    expect 0 replay "$1" --json
    jq_true --argjson n "$(grep -c '"event":"commit"' "$1/events.jsonl")" \
        '.actions == 0 and .updates == $n and (.alone | test("was not asked"))' <<<"$output"
}

# If this fails after a change of a policy, raise the version of that policy, add
# its runs to those that are followed, and store new ones with tests/stored/make.
@test "runs of every policy replay with every action as recorded" {
    local run
    unpack_versions
    unpack balance-1.15
    for run in ?/runs/* 2/loops/*/ {runs,loops,trials}/*; do
        echo "$run"
        if [[ $run == @(1/runs/@(elasticbsp|stopped)|2/runs/@(auto|balance|version)|2/loops/@(accumulated|split)/) ]]; then
            is_followed "$run"
            continue
        fi
        expect 0 replay "$run" --json --data-dir data
        jq_true '.alone == null and .actions > 0' <<<"$output"
        # One mix stands for several events.
        grep -q '"event":"mix"' "$run/events.jsonl" ||
            jq_true --argjson n "$(recorded "$run")" '.actions == $n' <<<"$output"
    done
}

@test "a run whose policy has changed since is followed as recorded, and resumes" {
    local run
    unpack balance-1.0 balance-1.3 gossip-1.0 salf-1.0
    for run in balance-1.?/* gossip-1.0 salf-1.0; do
        echo "$run"
        is_followed "$run"
        expect 1 replay "$run" --policy "$(json "$run/job.json" .policy)"
        expect 0 report "$run" --csv csv
    done
    expect 0 replay salf-1.0
    stdout_has '"salf" was not asked, because the run had its version 1.0 and this is'
    for run in balance-1.0/* salf-1.0; do expect 0 train --resume "$run" --epochs 9 -q; done
}

@test "a run that names a version of its policy goes on with the rules of today" {
    unpack version-2
    expect 0 train --resume runs/version --epochs 3
    stderr_has 'warning: the option "version" is ignored'
    expect 0 replay runs/version
    stdout_has 'no policy took part in some sessions: "balance" was not asked'
    stdout_has 'actions of the policy, all as recorded'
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
    unpack cancelled-weights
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
    unpack paths
    for run in balance elasticbsp; do
        EPOCHS=2 expect 0 run --resume "$run" --chdir "$PWD"
        [[ $stderr != *differ* ]]
        json_true "$run/summary.json" '.samples == 16 and .verdict.result != "different"'
    done
}

# ends_as_alone LOOP: two workers resume it, and train the weights of the script alone.
ends_as_alone() {
    use_python
    requires "$python" -c 'import importlib.util as u; assert u.find_spec("torch")'
    python_in_path
    unpack version-2
    cd loops || return
    EBSP_TEST_CALL_SECONDS=0.001 EBSP_TEST_LOCKSTEP_TIMES='0+0.01 0+0.015' \
        expect 0 run --resume "$1" --chdir "$PWD"
    json_true "$1/summary.json" '.resumed and .updates == 16 and .verdict.result != "different"'
    paste "$1.alone" "$1.weights" | awk 'NF != 2 || !(($1 - $2) ^ 2 < 1e-10) { exit 1 }'
}

@test "an unchanged loop whose calls were split resumes within its epoch" {
    ends_as_alone split
    stdout_has "split calls had about"
}

# bats test_tags=extra
@test "an unchanged loop that accumulates resumes within its epoch" {
    ends_as_alone accumulated
}

@test "events that were packed in the first format are read, also behind later ones" {
    unpack pack-1
    ebsp trace --events pack-1/run | cmp - pack-1/events
    EBSP_TEST_PACK=2000 expect 0 train --resume pack-1/run --epochs 12 --pace 2
    ebsp trace --events pack-1/run >all
    cmp -n "$(stat -c %s pack-1/events)" all pack-1/events
    expect 0 chaos --check pack-1/run
}

@test "runs are resumed, whichever way they ended" {
    local run before epochs
    unpack_versions
    for run in ?/runs/*; do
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
    unpack_versions
    for run in ?/runs/*; do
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
    local run
    unpack_versions
    expect 0 report ./?/runs/* 2/loops/*/ -o page.html
    expect 0 report ./?/runs/* 2/loops/*/ --csv csv
    for run in ?/runs/*; do
        expect 0 trace "$run" -o trace.json
        json_true trace.json '.traceEvents | length > 20'
        expect 0 top --once "$run"
        expect 0 advise 1/runs/bsp/job.json --trace "$run" --data-dir data
    done
}

@test "benchmarks are reported and continue where they were" {
    local bench
    unpack_versions
    for bench in ?/bench/*; do
        expect 0 report "$bench" -o page.html
        jq '{name, input, layers, data, batch, epochs, workers, optimizer}' \
            1/runs/bsp/job.json >job.json
        cp -r "$bench/cells" before
        if [[ $bench == */virtual ]]; then set -- --virtual --seeds 2; else set -- --seeds 1; fi
        expect 0 bench job.json -p bsp,asp "$@" -o "$bench"
        diff -r before "$bench/cells"
        rm -r before
    done
}

@test "a data set that was pushed to a host is found in its cache" {
    unpack version-1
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
    unpack version-1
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
