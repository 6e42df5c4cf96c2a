#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What ebsp-run(5) and the pages of commands say about output for programs.
# shellcheck disable=SC2016 # jq has variables of its own
load ebsp
load jobs
load ../tools/stand-in-ssh
use_quick_kernels

setup() {
    ebsp_setup
    man=$EBSP_SRCDIR/man
}

# told PAGE SECTION: "ITEM KEY" for every C<key> below an =item.
told() {
    perl -l -00 -ne '
        $on = /^=head1 '"$2"'$/ if /^=head1/;
        next unless $on;
        if (/^=item (.*\S)/) {
            @items = split /, /, $1;
        } elsif (!/^=/) {
            for my $item (@items) {
                print "$item $1" while /C<(\w+)>/g;
            }
        }' "$man/$1"
}

@test "the page has the events and keys that the source writes" {
    find "$EBSP_SRCDIR/src" -name '*.c' -exec cat {} + | perl -0777 -ne '
        # A function "..._begin_NAME_event" leaves its event open for the caller.
        s/\n\K(\w+?_begin_\w+_event)\((.*?)^}/$opens{$1} = $2; ""/gems;
        s/\b(\w+_begin_\w+_event)\(/$opens{$1}/g;
        print "release $_\n" for map /\{"(\w+)"/g, /struct field \{.*?fields\[\] =(.*?);/s;
        print "push $_\n" for map /\{"(\w+)"/g, /event_share_flags\[\] =(.*?);/s;
        print "gain $_\n" for map /\{"(\w+)"/g, /losses\[GAIN_LOSSES\] =(.*?);/s;
        # All entries "describe_..." of engines and placements add their keys.
        $helper{$1} .= $2 while /^\w*?(put_outcome|events_task|describe_\w+)\((.*?)^}/gms;
        while (/events_begin\([^;]*?,\s*"(\w+)"\)(.*?)events_end/gs) {
            ($event, $body) = ($1, $2);
            for my $depth (1, 2) {
                $body .= $helper{$_} for $body =~ /(?:\w+_(?=describe_))?(\w+)[(,]/g;
            }
            print "$event\n";
            print "$event $1\n"
                while $body =~ /(?:events_\w+|put_list)\([^;]*?"(\w+)"/g;
            print "$event $_\n" for map /(\w+)/g, $body =~ /keys\[\] = (.*?);/s;
        }' | sort -u >written
    [ "$(wc -l <written)" -gt 40 ]
    {
        told ebsp-run.5.pod EVENTS | grep -vE ' (t|event)$'
        perl -ne '$on = /EVENTS/ if /^=head1/;
            print "$1\n" if $on && /^=item (\w+)$/' "$man/ebsp-run.5.pod"
    } | sort -u | diff written -
}

@test "a run writes only events and keys that are on the page" {
    blobs_job j.json '.checkpoint_every = 1 | .workers = 3'
    blobs_job iid.json '.assignment = {"type": "iid"}'
    blobs_job bad.json '.layers[3] = {"type": "mse"} | .optimizer.lr = 1e6'
    blobs_job held.json '.data.validation = 0.1'
    blobs_job norm.json '.layers = [{type: "batchnorm"}] + .layers | .recalibrate = 20'
    line_job line.json
    make_ssh
    echo 'j.json
        line.json --set data.validation=0.1 --hosts 127.0.0.1 --ssh ./ssh
        held.json --set robust.type=kl
        j.json -p asp --servers 1
        j.json -p backup --slow 0:3 --pace 5
        j.json -p elasticbsp:between=local
        j.json -p local:cycle=0.5,state=fresh
        j.json -p local:limit=1
        j.json -p auto --transport tcp --set compress=int8
        j.json -p balance:bits=4,steps=2
        j.json -p local:steps=3,overlap=1
        j.json -p blend:steps=1,correct=1 --set shared.samples=30 --pace 1 -n 4
        j.json -p backup:shared=0.5 --set shared.samples=30
        j.json -p fedbuff
        j.json -p subnet:fit=1,steps=2
        j.json -p subnet:keep=0.5,rank=change
        norm.json -p local:threshold=1,subset=1
        j.json -p swarm --set pipeline.stages=2 --slow 0:2
        j.json -p salf:deadline=1 --pace 2
        j.json -p salf:divide=expected
        j.json -p gossip:late=0.5 --set eval_workers=1
        j.json -p gossip:packed=0.5 --set compress=topk:0.5
        bad.json
        j.json --set aggregate.type=clip --set faults.verify=1 --set emulate.lie=0:labels
        j.json --max-seconds 0.5 --epochs 1000000
        iid.json' >runs
    while read -r -a args; do
        run "$EBSP" train -q -r "run-$((++n))" "${args[@]}"
    done <runs
    ebsp run -q -r run-program -- "$EBSP_BUILDDIR/tests/tools/client" accumulate=4
    ebsp run -q -r run-lockstep -n 2 -p auto --transport tcp -- \
        "$EBSP_BUILDDIR/tests/tools/shares"
    script_times 0+1
    ebsp train -q -r run-scripted j.json -p swarm --set pipeline.stages=2
    ebsp train -q -r run-scripted-bsp j.json
    # a note carries what its policy wants
    jq -r 'select(.event != "note") | .event as $e | keys[] |
        select(. != "t" and . != "event") | "\($e) \(.)"' run-*/events.jsonl |
        sort -u >seen
    [ "$(wc -l <seen)" -gt 35 ]
    told ebsp-run.5.pod EVENTS | sort -u >page
    [ -z "$(comm -13 page seen)" ] || { comm -13 page seen && return 1; }
    # and all but these have happened here
    comm -23 page seen | grep -vxE -e 'note name|checkpoint_failed .*' \
        -e 'mix (blank|cut|generation|replaced)|end undone|ready other_build' \
        -e 'push (most|may_lead|stays|trial|unsettled|waited|whole|planned|work)' \
        -e 'start (name|devices)|push (spread|wants_solos)|(commit|push|release) task' \
        -e '(lost|leave|retry|emulate|recover|joiner|plan) .*' \
        -e 'release (keep|lr_factor|batch|of|rest|rests|pause|recalls|trial)' | diff - /dev/null
}

@test "summary.json has the keys on the page" {
    blobs_job j.json
    expect 0 train j.json -q -r run --set aggregate.type=median --set faults.verify=0.1
    blobs_job bad.json '.layers[3] = {"type": "mse"} | .optimizer.lr = 1e6'
    expect 9 train bad.json -q -r bad
    expect 0 train j.json -q -r short --max-seconds 0.001 --epochs 1000000
    expect 0 train j.json -q -r held --set data.validation=0.1 --set robust.type=kl
    expect 0 train j.json -q -r own -p gossip --set eval_workers=1
    expect 0 run -q -r lockstep -n 2 -p balance -- "$EBSP_BUILDDIR/tests/tools/shares"
    line_job line.json
    expect 0 train line.json -q -r worse -n 1 --set batch=320 --set optimizer.lr=1.2
    # gain.bats has a run with split_part, and one with an obstacle.
    jq -s -r '[.[] | keys[]] + ["split_part", "obstacle"] | unique[]' \
        {run,bad,short,held,own,lockstep,worse}/summary.json >written
    perl -ne '$on = /SUMMARY/ if /^=head1/;
        if ($on && /^=item (.*)/) { print "$_\n" for split /, /, $1 }' \
        "$man/ebsp-run.5.pod" | sort | diff written -
    # lockstep-rest.bats has a run with left_out and remedy.
    told ebsp-run.5.pod SUMMARY | sed -n 's/^per_worker //p' | sort -u |
        diff <(jq -r '.per_worker[0] | (keys + ["left_out", "remedy"] + (.seconds | keys))[]' \
            run/summary.json | sort) -
}

@test "a run directory has the files on the page" {
    blobs_job j.json '.optimizer = {"type": "adam", "lr": 0.01} |
        .data.validation = 0.1'
    make_ssh
    expect 0 train j.json -q -r first --epochs 1
    expect 0 train j.json -q -r run --tensorboard --init-from first \
        --set distill.teacher=first \
        -n 1 --hosts 127.0.0.1 --ssh ./ssh --invite invitation --listen 127.0.0.1
    expect 0 train --resume run -q --epochs 5 --ssh ./ssh
    touch run/{events.pack,stats.json} # of a long run, as in packed.bats
    expect 0 run -q -r lockstep -n 1 -p balance -- "$EBSP_BUILDDIR/tests/tools/shares"
    cp lockstep/seeds.json run
    touch run/journal # as in journal-store.bats
    mkdir run/ebsp-{found,spare} # of an unchanged program, as in own-resume.bats and results.bats
    diff <(cd run && printf '%s\n' * |
        sed 's/-[0-9]\{12\}$/-VERSION/; s/-[0-9a-f]\{16\}[.]/-CHECKSUM./' | uniq) \
        <(perl -ne 'print "$1\n" if /^=item F<(.*?)\/?>/' \
            "$man/ebsp-run.5.pod" | sort)
    cd "$(find run -name 'checkpoint-*' | head -1)"
    [ "$(printf '%s ' *)" = "manifest.json model.safetensors optim-first_moment.safetensors optim-second_moment.safetensors state.json " ]
}

# keys_told PAGE < JSON: every key is on the page in C<>.
keys_told() {
    local key
    jq -r '.. | objects | keys[]' | sort -u >keys
    [ -s keys ]
    while read -r key; do
        grep -q "C<$key>" "$man/$1" || { echo "no $key in $1" && return 1; }
    done <keys
}

@test "the JSON output of commands is documented on their pages" {
    requires command -v jq
    blobs_job j.json '.name = "a\"b"'
    expect 0 train j.json -q -r run
    expect 0 eval run --json
    keys_told ebsp-eval.1.pod <<<"$output"
    [ "$(jq -r .model <<<"$output")" = 'a"b' ]
    expect 0 replay run --json
    keys_told ebsp-replay.1.pod <<<"$output"
    expect 0 simulate -q --train j.json --speeds 10 --json
    keys_told ebsp-simulate.1.pod <<<"$output"
    expect 0 simulate -q -p elasticbsp --speeds 10 --iterations 50 --json
    keys_told ebsp-simulate.1.pod <<<"$output"
}

@test "ebsp(1) lists the exit statuses" {
    diff <(sed -n 's/^ *ERR_[A-Z]* = \([0-9]*\),*.*/\1/p' \
        "$EBSP_SRCDIR/src/base/err.h") \
        <(perl -ne '$on = /EXIT STATUS/ if /^=head1/;
            print "$1\n" if $on && /^=item B<(\d+)>$/' "$man/ebsp.1.pod")
}

# bats test_tags=extra
@test "every subcommand knows the options of ebsp(1)" {
    local sub
    for sub in $("$EBSP" help | sed -n 's/^  \([a-z]*\) .*/\1/p'); do
        [ "$sub" != help ] || continue
        for option in -? --help --usage; do
            expect 0 "$sub" "$option"
            stdout_has "ebsp $sub"
        done
        for option in -V --version; do
            expect 0 "$sub" "$option"
            [[ $output =~ ^ebsp\ [0-9]+\.[0-9]+ ]]
        done
    done
}

@test "options may be shortened" {
    blobs_job j.json
    expect 0 train j.json --work 1 --dry
    stdout_has "1 local"
    expect 2 train j.json --s 1
}
