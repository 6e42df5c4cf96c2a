#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Files as people save them: every text file that ebsp reads, in the encodings
# and with the line ends that editors write, means the same.
load ebsp
load jobs

# saved HOW FILE: FILE as an editor saves it.
saved() {
    local text
    text=$(cat "$2" && echo .)
    text=${text%.}
    case $1 in
    mark) printf '\xef\xbb\xbf%s' "$text" ;;
    utf16) printf '\xff\xfe' && printf %s "$text" | iconv -t UTF-16LE ;;
    unmarked) printf %s "$text" | iconv -t UTF-16BE ;;
    windows) printf %s "$text" | sed 's/$/\r/' ;;
    mac) printf %s "$text" | tr '\n' '\r' ;;
    esac >"$2.$1"
}

# all_alike FILE CMD...: CMD prints the same for FILE, whatever {} was saved as.
all_alike() {
    local file=$1 how
    shift
    "${@//"{}"/$file}" >plain
    [ -s plain ]
    for how in mark utf16 unmarked windows mac; do
        saved "$how" "$file"
        echo "$file.$how"
        "${@//"{}"/$file.$how}" | sed "s/$file\.$how/$file/g" >other
        diff plain other
    done
}

@test "a job" {
    blobs_job job.json
    all_alike job.json ebsp inspect {}
}

@test "a host file" {
    blobs_job job.json
    printf 'local slots=3\n# more\n' >hosts
    all_alike hosts ebsp train --dry-run --hosts ./{} job.json
}

@test "times of iterations" {
    printf '100\n250\n' >times.txt
    all_alike times.txt ebsp simulate -n 1 --iterations 4 -p bsp --json \
        --speeds 'all:trace({})'
}

@test "tables of times" {
    printf '"worker","time (s)"\n"1","0,1"\n"0","0,25"\n' >times.csv
    all_alike times.csv ebsp simulate -n 1 --iterations 4 -p bsp --json \
        --speeds 'all:trace({})'
    printf '100\n250\n' >times.txt
    ebsp simulate -n 1 --iterations 4 -p bsp --json \
        --speeds 'all:trace(times.txt)' >other
    diff <(sed s/times.csv/times.txt/ plain) other
}

@test "pushes" {
    printf 'worker,previous_push,last_push\n0,90,100\n1,87,99\n' >pushes.csv
    all_alike pushes.csv ebsp zipline {}
    ebsp zipline - <pushes.csv.utf16 >other
    diff plain other
}

# The times are virtual: the same each time.
bench() {
    rm -rf out
    ebsp bench -q --virtual --seeds 1 --epochs 1 --pace 10 --json -o out \
        -p bsp --scenario "./$1" job.json | jq_true '.cells[].seconds'
}

@test "a scenario" {
    blobs_job job.json
    echo '{"name": "slow", "description": "One is slow", "workers": 3,
        "slow": "0:2"}' >slow.json
    all_alike slow.json bench {}
}

@test "a file that is no text names the place, and is never cut off" {
    printf '100\n20\0000\n' >times.txt
    expect 3 simulate -n 1 --iterations 4 -p bsp --speeds 'all:trace(times.txt)'
    stderr_has 'times.txt:2:3: a zero byte'
    printf '{\n  "name": "Büro"\n}\n' | iconv -t LATIN1 >latin1.json
    expect 3 inspect latin1.json
    stderr_has 'latin1.json:2:13: the byte 0xfc is not UTF-8'
}

@test "options take numbers as people write them" {
    blobs_job job.json
    expect 0 train -q -r one job.json --target-accuracy .1 --max-seconds .5e3 \
        --set optimizer.lr=,05 --set batch=2_0 --epochs 1e1 --seed 007
    json_true one/job.json '.target_accuracy == 0.1 and .max_seconds == 500 and
        .optimizer.lr == 0.05 and .batch == 20 and .epochs == 10 and .seed == 7'
    expect 0 train -q -r two job.json --target-accuracy 10% \
        --max-seconds 1.5h --set name=5 --set compress=topk:1% \
        -p ssp:staleness=+3
    json_true two/job.json '.target_accuracy == 0.1 and .max_seconds == 5400 and
        .name == "5" and .policy == "ssp:staleness=+3"'
    expect 3 train --dry-run job.json --epochs 1,000
    stderr_has 'got "1,000": ambiguous comma'
    expect 2 zipline --lookahead 1,000 -
    stderr_has '--lookahead: expected 1 to 1000000, got "1,000": ambiguous'
    expect 2 simulate -n 1 -p bsp --speeds 'all:1,000'
    stderr_has 'ambiguous comma'
}

@test "data that differ from the expected ones are reported" {
    blobs_job job.json
    : >schedule
    expect 3 chaos --schedule schedule job.json
    stderr_has 'schedule: no fault in this schedule'

    # NumPy's default types are float64 and int64.
    perl -e 'print pack "d*", map { $_ % 17 } 1 .. 8 * 60' >x
    perl -e 'print pack "q*", map { $_ % 3 } 1 .. 60' >y
    jq -n '{x: "x", labels: "y"} | {shape: [8], classes: 3, train: ., test: .}' >set.json
    blobs_job job.json '.data = {type: "raw", path: "set.json"}'
    expect 3 train -q -r run job.json
    stderr_has 'these are float64 numbers'
    perl -e 'print "\x93NUMPY\1\0v\0", " " x 117, "\n", "\1" x 480' >x
    expect 3 train -q -r run job.json
    stderr_has 'has the header of a NumPy file (.npy)'
}

# image_job TYPE SHAPE: writes job.json for a data set in this folder.
image_job() {
    jq -n --arg type "$1" --argjson shape "$2" '{input: $shape, data: {$type},
        layers: [{type: "dense", units: 10}, {type: "softmax_cross_entropy"}],
        batch: 10, epochs: 1, optimizer: {lr: 0.01}, workers: 1}' >job.json
}

@test "a missing batch of CIFAR-10 is reported" {
    local name
    mkdir cifar-10-batches-bin
    for name in data_batch_{1,2,4,5} test_batch; do
        perl -e 'print chr($_ % 10), chr($_) x 3072 for 1 .. 20' \
            >"cifar-10-batches-bin/$name.bin"
    done
    image_job cifar10 '[3, 32, 32]'
    expect 0 train --dry-run job.json
    stderr_has '80 training samples only: no data_batch_3.bin'
}

@test "MNIST is found under names with a dot" {
    local part
    mkdir mnist
    for part in train:60 t10k:20; do
        perl -e 'print pack("N4", 0x803, $ARGV[0], 28, 28),
            map { chr($_) x 784 } 1 .. $ARGV[0]' "${part#*:}" \
            >"mnist/${part%:*}-images.idx3-ubyte"
        perl -e 'print pack("N2", 0x801, $ARGV[0]), map { chr $_ % 10 } 1 .. $ARGV[0]' \
            "${part#*:}" >"mnist/${part%:*}-labels.idx1-ubyte"
    done
    image_job idx '[1, 28, 28]'
    expect 0 train --dry-run job.json
    stdout_has '60 training and 20 test samples'
}
