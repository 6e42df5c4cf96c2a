#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The same thing has the same name and the same forms in every subcommand.
load ebsp
load jobs
use_quick_kernels

# subcommands: all that `ebsp help` lists.
subcommands() { "$EBSP" help | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p'; }

# bats test_tags=extra
@test "every subcommand answers -h, -? and --help alike" {
    local sub
    for sub in $(subcommands) worker 'bench sync'; do
        # shellcheck disable=SC2086 # two words may be one subcommand
        expect 0 $sub --help
        [ -n "$output" ]
        help=$output
        for flag in -h '-?'; do
            # shellcheck disable=SC2086
            expect 0 $sub "$flag"
            [ "$output" = "$help" ] || { echo "$sub $flag" && return 1; }
        done
        # shellcheck disable=SC2086
        expect 0 help $sub
        [ "$output" = "$help" ]
    done
}

@test "bench and simulate take lists of policies, by both names" {
    local option
    for option in -p --policy= --policies=; do
        expect 0 simulate -q --speeds 100 --iterations 20 \
            "${option}bsp,dssp:low=1,high=2,asp"
        stdout_has "dssp:low=1,high=2 "
        [ "$(grep -cE '^(bsp|dssp|asp)' <<<"$output")" -eq 3 ]
    done
    expect 2 simulate -q --speeds 100 -p bsp,,asp
    blobs_job j.json '.epochs = 1'
    expect 0 bench -q --virtual --seeds 1 --policy=bsp,asp j.json
    stdout_has asp
}

@test "a plugin in the current folder needs no ./" {
    blobs_job j.json '.epochs = 1'
    cp "$EBSP_BUILDDIR/plugins/bsp.so" mine.so
    expect 0 train -q -p mine.so -r run j.json
    expect 0 simulate -q --speeds 100 --iterations 20 -p mine.so,asp
    expect 0 bench -q --virtual --seeds 1 -p mine.so,asp j.json
    expect 0 policy show mine.so
    expect 0 policy check --schedules 10 mine.so
    expect 0 replay -p mine.so run
    expect 7 train -q -p absent.so -r other j.json
    stderr_has "absent.so"
}

@test "--trace takes a run or its event stream" {
    blobs_job j.json '.epochs = 1 | .workers = 3'
    expect 0 train -q -r run j.json
    expect 0 simulate -q -p bsp --trace run/events.jsonl --json
    of_file=$output
    expect 0 simulate -q -p bsp --trace run --json
    [ "$output" = "$of_file" ]
    [ "$(jq '.[0].workers' <<<"$output")" -eq 3 ]
    expect 0 advise j.json --trace run
    expect 0 advise j.json --trace run/events.jsonl
}

@test "simulate takes a job as the others do" {
    blobs_job j.json '.epochs = 1'
    expect 0 simulate -q --speeds 100 --json j.json
    as_argument=$output
    expect 0 simulate -q --speeds 100 --json --train j.json
    [ "$output" = "$as_argument" ]
    expect 2 simulate -q --speeds 100 --train j.json j.json
}

@test "options that change a job are the same for all commands that take one" {
    local sub option
    blobs_job j.json '.epochs = 1'
    for sub in train check advise inspect bench simulate; do
        for option in --epochs --threads --servers --lr-scaling --set \
            --data-dir; do
            [[ $sub$option != inspect--data-dir ]] || continue
            "$EBSP" "$sub" --help | grep -q -e " $option=" ||
                { echo "$sub $option" && return 1; }
        done
    done
    expect 0 inspect j.json --set 'layers[0].units=5'
    stdout_has "fc1    dense                  5 "
    # what train takes, check takes
    expect 0 check j.json -n 3 -p ssp:staleness=2 -s 4 --epochs 2 \
        --max-seconds 9 --on-worker-loss drop --max-restarts 3 --pace 10
    expect 2 check j.json -p sspp
    stderr_has 'did you mean "ssp"?'
    expect 0 simulate j.json -q --json --speeds 100 -p bsp --batch 40
    [ "$(jq '.[0].iterations' <<<"$output")" -eq 12 ]
}

@test "--set makes absent objects and lists on the way to the key" {
    blobs_job j.json 'del(.workers) | .epochs = 1'
    expect 0 train j.json -q -r run --set schedule.type=step \
        --set 'schedule.milestones[0]=1' --set 'hosts[0]=local:3' \
        --set layers.fc1.units=5 --set faults.max_restarts=2
    json_true run/job.json '.schedule.type == "step" and .workers == 3 and
        .schedule.milestones == [1] and .layers[0].units == 5 and
        .faults.max_restarts == 2'
    # a layer without a name has the one that inspect prints
    blobs_job j.json 'del(.layers[].name)'
    expect 0 inspect j.json --set layers.relu1.type=tanh
    stdout_has "relu1  tanh"
    expect 3 inspect j.json --set layers.fc9.units=3
    stderr_has 'did you mean "fc1"? (layers: fc1, relu1, fc2, loss1)'
    expect 3 inspect j.json --set shedule.type=cosine
    stderr_has '--set shedule.type=cosine: shedule: unknown key, did you mean'
}

@test "chaos gives train its options" {
    blobs_job j.json
    expect 0 chaos -q --mtbf 9 -r run -n3 j.json --epochs 2 -p asp
    json_true run/job.json \
        '.workers == 3 and .epochs == 2 and .policy == "asp"'
    expect 2 chaos --mtbf 9 --epoks 2 j.json
    stderr_has 'did you mean "--epochs"'
}

@test "inspect --json and the tables have the same contents" {
    blobs_job j.json '.epochs = 1'
    expect 0 inspect --json j.json
    [ "$(jq -c '[.name, .parameters, (.layers | length), .layers[2].output,
        has("tensors")]' <<<"$output")" = '["blobs",195,4,[3],false]' ]
    expect 0 train -q -r run j.json
    expect 0 inspect --json run
    [ "$(jq -c '.tensors[0] | [.name, .kind, .shape, .norm > 0,
        .least < .greatest]' <<<"$output")" = \
        '["fc1.weight","weight",[16,8],true,true]' ]
}

@test "ctl takes the request before or behind the run" {
    blobs_job j.json '.epochs = 100000'
    bg log ebsp train -r run j.json
    wait_for run/events.jsonl '"commit"'
    expect 0 ctl run status
    expect 0 ctl status run
    expect 0 ctl stop run --wait
    finish "$!"
}

@test "paths of options are relative to the current folder" {
    mkdir -p jobs here
    blobs_job jobs/j.json '.epochs = 1'
    cp "$EBSP_BUILDDIR/plugins/bsp.so" here/mine.so
    printf '1 2\n' >here/times
    expect 0 train jobs/j.json -q -r run --set policy=here/mine.so \
        --set 'emulate.slow=all:trace(here/times)'
    json_true run/job.json '.emulate.slow == "all:steps(1,2)"'
    # the run continues from any folder
    pushd here
    expect 0 train -q --resume ../run --epochs 2
    # a job's own are beside it
    popd
    cp here/mine.so jobs/
    blobs_job jobs/j.json '.epochs = 1 | .policy = "mine.so"'
    expect 0 train jobs/j.json -q -r other
}

@test "data that an option names are those of the current folder" {
    mkdir -p jobs set
    head -c 64 /dev/zero >set/x
    printf '\0\1\0\1' >set/y
    jq -n '{x: "x", labels: "y"} | {shape: [16], type: "uint8", classes: 2,
        train: ., test: .}' >set/set.json
    blobs_job jobs/j.json '.epochs = 1 | .batch = 2 |
        .input = [16] | .layers[2].units = 2 |
        .data = {"type": "raw", "path": "absent.json"}'
    expect 0 train jobs/j.json -q -r run --set data.path=set/set.json
    expect 0 eval run
    # A job without a name finds its data again, too.
    jq 'del(.name)' jobs/j.json >jobs/unnamed.json
    expect 0 train jobs/unnamed.json -q -r unnamed --data "$PWD/set/set.json"
    expect 0 eval unnamed
}

@test "a leading ~/ that no shell has replaced is the home folder" {
    blobs_job j.json '.epochs = 1'
    export HOME=$PWD/home
    mkdir -p home/data bin
    # shellcheck disable=SC2088 # the point of it
    {
        expect 0 train j.json -q --run-dir=~/runs/1 --data-dir='~/data'
        expect 0 train j.json -qr '~/runs/2' --data-dir '~'
        expect 0 eval --data-dir=~/data '~/runs/1'
        expect 0 report '~/runs/1' --output=~/page.html --csv='~/csv'
        expect 0 trace '-o~/trace.json' '~/runs/1'
        expect 0 bench j.json -q --virtual --seeds 1 --out='~/bench'
        expect 0 simulate -q --trace='~/runs/1' -p bsp
        expect 5 policy new --output='~/bin' first
        mkdir home/bin
        expect 0 policy new --output='~/bin' first
        echo 1 2 >home/times
        expect 0 simulate -q --speeds='trace(~/times)' -p bsp
        cp "$EBSP_BUILDDIR/plugins/bsp.so" home/mine.so
        expect 0 simulate -q --speeds=1 --policies='asp,~/mine.so'
        # in a job, too
        blobs_job j.json '.epochs = 1 | .policy = "~/mine.so" |
            .data_dir = "~/data" | .emulate.slow = "all:trace(~/times)"'
        expect 0 train j.json -q --run-dir=~/runs/3
        mkdir home/plugins
        cp home/mine.so home/plugins/bsp.so
        EBSP_POLICY_PATH='~/plugins' expect 0 policy show bsp
        stdout_has "$PWD/home/plugins/bsp.so"
    }
    [ ! -e '~' ]
    [ "$(cd home && echo ./*)" = "./bench ./bin ./csv ./data ./mine.so \
./page.html ./plugins ./runs ./times ./trace.json" ]
    # the folder of that name, and a name that only begins so
    expect 0 train j.json -q -r './~/run'
    # shellcheck disable=SC2088 # that is what is tried
    expect 0 train j.json -q -r '~run'
    # shellcheck disable=SC2088
    [ -d '~/run' ]
    [ -d '~run' ]
}

# way_out STATUS TEXT ARG...: an error that names the nearest word and all.
way_out() {
    local status=$1 text=$2
    shift 2
    expect "$status" "$@"
    stderr_has "$text"
}

@test "eval --data-dir evaluates the data of that folder or none" {
    local path
    mkdir data other
    head -c $((480 * 8)) /dev/zero >data/x
    head -c 480 /dev/zero >data/labels
    echo '{"type": "uint8", "shape": [8], "classes": 3, "train": {"x": "x",
        "labels": "labels"}, "test": {"x": "x", "labels": "labels"}}' >data/set
    blobs_job j.json '.epochs = 1'
    for path in data/set "$PWD/data/set"; do
        expect 0 train j.json -q -r run --set "data={\"type\": \"raw\", \"path\": \"$path\"}"
        expect 0 eval run
        expect 3 eval run --data-dir other
        stderr_has '" in "other" (see --data, --data-dir)'
        expect 3 eval run --data-dir absent
        stderr_has "data folder absent: No such file or directory"
        rm -r run
    done
}

@test "eval --data finds data that were moved and have another name" {
    local before
    own_data table
    expect 0 train table "${data[@]}" --epochs 1 --set global_batch=4 -q -r run
    expect 0 eval run
    before=$output
    mkdir kept
    mv five.csv kept/six.csv
    expect 3 eval run
    expect 0 eval run --data kept/six.csv
    [ "$output" = "$before" ]
    expect 3 eval run --data kept/five.csv
    stderr_has 'no data at "kept/five.csv"'
}

@test "the error for an unknown word names the nearest one and all valid ones" {
    blobs_job j.json
    way_out 2 'did you mean "train"? (subcommands: train, run,' trian
    way_out 2 '(subcommands: train, run,' frobnicate
    way_out 2 'did you mean "--workers"? (options: --' train --wrokers 3 j.json
    way_out 2 'unknown option "-Z" (options: --' train -Z j.json
    way_out 2 'did you mean "--epochs"?' train -epochs 3 j.json
    way_out 2 'did you mean "stop"? (requests: status,' ctl run stpo
    way_out 2 'did you mean "show"? (actions: list, show,' policy shwo bsp
    way_out 2 'did you mean "ssp"? (policies: adpsgd, asp,' train j.json -p sspp
    way_out 2 'did you mean "staleness"? (options: staleness)' \
        train j.json -p ssp:stalenes=3
    way_out 3 'did you mean "topk"? (codecs: none, fp16,' \
        train j.json --set compress=topkk:0.1
    way_out 3 'did you mean "one-3x-slow"? (installed scenarios:' \
        bench j.json --scenario one-3x-slo
    way_out 3 'expected one of idx, cifar10, cifar100, digits, raw, csv, npy, '\
'images, blobs, text, got "cifra10", did you mean "cifar10"?' inspect j.json --set data.type=cifra10
    way_out 3 'did you mean "relu"? (layers: conv2d, dense,' \
        inspect j.json --set layers.relu1.type=rleu
    way_out 3 'did you mean "fc1"? (earlier layers: relu1, fc1, input)' \
        inspect j.json --set layers.fc2.input=fc0
}

@test "names that other programs have are answered with ours" {
    local word
    blobs_job j.json
    way_out 2 '"--learning-rate", did you mean "--set optimizer.lr=VALUE"?' \
        train j.json --learning-rate 0.1
    way_out 2 'did you mean "--set batch=VALUE"?' train j.json --batch-size=8
    expect 2 simulate j.json --hosts local:2
    [[ $stderr == *'unknown option "--hosts"'* && $stderr != *'--set hosts'* ]]
    way_out 2 'did you mean "--set optimizer.type=VALUE"?' \
        bench j.json --optimizer adam
    way_out 3 '--lr is short for --lr-scaling=none|linear|sqrt, did you mean '\
'"--set optimizer.lr=0.1"?' train j.json --lr 0.1
    expect 0 train j.json --lr sqrt --dry-run
    for word in learning_rate=optimizer.lr lr=optimizer.lr batch_size=batch \
        momentum=optimizer.momentum Epochs=epochs \
        layers.fc1.out_features=units; do
        way_out 3 "did you mean \"${word##*=}\"?" \
            inspect j.json --set "${word%=*}=1"
    done
    for word in Linear=dense Dense=dense Conv2d=conv2d LeakyReLU=leaky_relu \
        MaxPool2d=maxpool AdaptiveAvgPool2d=global_avgpool \
        BatchNormalization=batchnorm; do
        way_out 3 "did you mean \"${word#*=}\"?" \
            inspect j.json --set "layers.relu1.type=${word%=*}"
    done
    way_out 3 'did you mean "sgd"?' inspect j.json --set optimizer.type=SGD
    way_out 3 'expected an object such as {"type": "adam"}, got "adam"' \
        inspect j.json --set optimizer=adam
    way_out 2 'did you mean "ssp"?' train j.json -p SSP
    way_out 2 'did you mean "staleness=3"?' train j.json -p ssp:3
    way_out 7 'did you mean "bsp"?' train j.json -p bsp.so
    way_out 2 'did you mean "eval"?' evaluate run
}

@test "errors in settings of an installed job are reported" {
    expect 3 inspect lenet5-digits --set epochs=0
    stderr_has "--set epochs=0: epochs: expected an integer from 1"
}

# Those that stand for a key are the job's to refuse.
@test "an invalid value ends with the exit status of the module that reads it" {
    local option
    blobs_job j.json
    for option in workers epochs threads seed max-seconds target-accuracy \
        min-workers max-restarts on-worker-loss lr-scaling; do
        way_out 3 "--$option=x: " train j.json "--$option" x
    done
    way_out 3 'no unit that is known here' train j.json --max-seconds 5x
    for option in pace fanout metrics-port max-coordinator-restarts tune; do
        way_out 2 "--$option: expected" train j.json "--$option" x
    done
}

@test "the error for an unknown key has its line and column" {
    blobs_job j.json '.["learning.rate"] = 1'
    expect 3 inspect j.json
    stderr_has "j.json:$(grep -n learning j.json | cut -d: -f1):3: learning.rate"
    stderr_has "learning.rate: unknown key"
}

# --- text of users ---

@test "a terminal shows names and does nothing else" {
    local file=$PWD/j.json esc=$'\e'
    blobs_job j.json '.epochs = 1 | .description = "d\u001b[2J" |
        .name = "t\u001b[31mred\u001b[2J\n%s%n \u009b2J \u202e数字 é"'
    shown='t\x1b[31mred\x1b[2J\x0a%s%n \xc2\x9b2J \xe2\x80\xae数字 é'
    expect 0 train -q -r run j.json
    for command in "inspect $file" "train --dry-run $file" \
        "advise $file --trace run" "report run --text" "top --once run" \
        "bench -q --virtual --seeds 1 $file" "eval run" "chaos --check run"; do
        # shellcheck disable=SC2086 # words of a command
        run_ebsp $command
        [[ $output$stderr != *"$esc"* && $output$stderr != *$'\xc2\x9b'* ]] ||
            { echo "$command" && return 1; }
        [[ $command != *j.json* ]] || stdout_has "$shown"
    done
    # errors, too
    jq '.["a\u001b[2J"] = 1' j.json >bad.json
    expect 3 inspect bad.json
    stderr_has 'a\x1b[2J: unknown key'
    expect 2 train -p $'x\e[2J' j.json
    stderr_has 'no policy "x\x1b[2J"'
    expect 2 bench j.json --seeds $'\e[2J'
    stderr_has '--seeds: expected 1 to 10000, got "\x1b[2J"'$'\n'"Try "
}

# bats test_tags=extra
@test "a cell of a CSV file is no formula, and can be read back" {
    local name
    blobs_job j.json '.epochs = 1'
    for name in '=1+2' '+1' '-1+1' '@SUM(A1)' "'quoted" $'\t=1' 'a,"b"' plain; do
        rm -rf run csv
        expect 0 train -q -r run j.json \
            --set "name=$(jq -n --arg name "$name" '$name')"
        expect 0 report run --text --csv csv
        # shellcheck disable=SC2016 # perl's
        perl -e '
            my ($want, @lines) = (shift, <>);
            my @cell;
            push @cell, defined $1 ? $1 =~ s/""/"/gr : $2
                while $lines[1] =~ /\G(?:"((?:[^"]|"")*)"|([^,\n]*))(?:,|\n)/g;
            my $cell = $cell[2];
            die "a formula: $cell\n" if $cell =~ /^[=+\-@\t\r]/;
            $cell =~ s/^\x27//;
            die "$cell is not $want\n" if $cell ne $want;' -- "$name" csv/runs.csv
    done
    rm -rf run csv
    blobs_job j.json '.name = "=1+2"'
    expect 0 train -q -r run j.json --epochs 1
    expect 0 report run --text --csv csv
    grep -q "^[^,]*,run,'=1+2," csv/runs.csv
}

@test "a run directory keeps the letters of its job's name" {
    local name
    for name in 'Обучение' '数字' 'a b/c'; do
        blobs_job j.json ".epochs = 1 | .name = \"$name\""
        expect 0 train -q j.json
    done
    compgen -G 'runs/Обучение-*'
    compgen -G 'runs/数字-*'
    compgen -G 'runs/a_b_c-*'
}

@test "a run directory with spaces and letters of any script does everywhere" {
    local run='my runs/é 1'
    blobs_job j.json '.epochs = 1'
    expect 0 train j.json -r "$run" --tensorboard
    stdout_has "run directory $run"
    expect 0 eval "$run"
    stdout_has "$run"
    expect 0 inspect "$run"
    expect 0 report "$run" --csv "$run/csv"
    stdout_has "$run/report.html"
    expect 0 trace "$run"
    expect 0 replay "$run"
    expect 0 top --once "$run"
    stdout_has "$run"
    expect 0 simulate -q -p bsp --trace "$run"
    expect 0 chaos --check "$run"
    expect 5 ctl "$run" status
    stderr_has "$run"
    expect 0 train -q --resume "$run" --epochs 2
}

@test "files for other machines do not contain local folders" {
    mkdir -p here/sets
    head -c 64 /dev/zero >here/sets/x
    printf '\0\1\0\1' >here/sets/y
    jq -n '{x: "x", labels: "y"} | {shape: [16], type: "uint8", classes: 2,
        train: ., test: .}' >here/sets/set.json
    cp "$EBSP_BUILDDIR/plugins/bsp.so" here/mine.so
    blobs_job j.json ".epochs = 1 | .input = [16] | .layers[2].units = 2 |
        .batch = 2 | .policy = \"$PWD/here/mine.so\" |
        .data = {type: \"raw\", path: \"$PWD/here/sets/set.json\"}"
    expect 0 train j.json -q -r "$PWD/run" --data-dir "$PWD/here" --tensorboard
    expect 0 report "$PWD/run"
    expect 0 trace "$PWD/run"
    run ! grep -rl -F "$PWD" run/checkpoint-*/model.safetensors \
        run/report.html run/trace.json run/tensorboard
    # the run still finds its data; the error for a copied model names the
    # folder
    expect 0 eval run
    expect 0 eval run/checkpoint-*
    cp run/checkpoint-*/model.safetensors given.safetensors
    expect 3 eval given.safetensors
    expect 0 eval given.safetensors --data-dir here/sets
}

@test "a comment or a trailing comma in JSON is named" {
    local text
    for text in '// a\n{}' '{"a": 1 /* b */}' '{"é": [ # b\n]}' '{} // a'; do
        printf '%b' "$text" >j.json
        expect 3 train j.json
        stderr_has 'JSON allows no comments'
    done
    for text in '{"a": 1,\n}' '{"a": [1,\n]}'; do
        printf '%b' "$text" >j.json
        expect 3 bench lenet5-digits --scenario j.json
        stderr_has 'j.json:2:1: JSON allows no trailing comma'
    done
    for text in '{"a": "\\#"}' '{"a": 1/2}' '{"a": }' '{"a": ",}'; do
        printf '%b' "$text" >j.json
        expect 3 train j.json
        stderr_has " near '"
    done
    printf '%s\n' '{"text": "a"}' '{"text": "b",}' >t.jsonl
    expect 3 train gpt-small --data t.jsonl
    stderr_has 'JSON allows no trailing comma'
}
