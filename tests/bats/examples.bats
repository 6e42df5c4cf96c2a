#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# Every example in the README and the manual runs.  What would take long gets
# less data and one epoch; the command lines are those that people read.
# shellcheck disable=SC2016 # backquotes of Markdown
load ebsp
load jobs

setup() {
    ebsp_setup
    ln -s "$EBSP_SRCDIR/models" models
    ln -s "$EBSP_SRCDIR/scenarios" scenarios
    [ ! -e "$EBSP_SHARED/data" ] || ln -s "$EBSP_SHARED/data" data
    mkdir bin
    cat >bin/ebsp <<'END'
#!/usr/bin/env bash
# The program, with less to do.  What it would fetch from the network is there.
[ "$1 ${2:-}" != "data fetch" ] || set -- data where "${3##*/}"
less=(--epochs 1 --set data.limit_train=512 --set data.limit_test=128)
case " $* " in
*" gpt-small "*) less+=(--set data.windows=24) ;;
*" --resume "*) less=(--pace 0) ;;
" bench sync "*) less=(--rounds 3) ;;
" train "* | " bench "* | " simulate "*"--train "* | " simulate lenet5-"*) ;;
" policy check "*) less=(--schedules 50) ;;
*) less=() ;;
esac
exec "$EBSP" "$@" "${less[@]}"
END
    chmod +x bin/ebsp
    PATH=$PWD/bin:$PATH
}

# examples PAGE: the verbatim paragraphs below EXAMPLES into NN.sh and, where a
# prompt tells commands from their output, NN.out.
examples() {
    perl -00 -ne '
        $on = /^=head1 EXAMPLES/ if /^=head1/;
        next unless $on && /^ /;
        s/^ {4}//mg;
        $name = sprintf "%02d", ++$n;
        open $sh, ">", "$name.sh" or die;
        if (/^\$ /) {
            open $out, ">", "$name.out" or die;
            /^\$ (.*)/ ? print $sh "$1\n" : print $out "$_\n"
                for grep { length } split /\n/;
        } else {
            print $sh $_;
        }' "$EBSP_SRCDIR/man/$1"
}

# page_runs PAGE: all its examples, one after the other in one folder.
page_runs() {
    local script n=0
    examples "$1"
    for script in [0-9][0-9].sh; do
        n=$((n + 1))
        if grep -q 'data-dir ~' "$script" && [ ! -e data ]; then
            echo "# $1: no data beside the source for: $(cat "$script")" >&3
            continue
        fi
        run --separate-stderr bash -euo pipefail "$script"
        [ "$status" -eq 0 ] || {
            cat "$script"
            echo "exit status $status: $stderr"
            return 1
        }
        [ ! -e "${script%.sh}.out" ] ||
            diff "${script%.sh}.out" <(echo "$output")
    done
    [ "$n" -gt 0 ]
}

@test "the examples of ebsp(1) run" { page_runs ebsp.1.pod; }
@test "the examples of ebsp-check(1) run" { page_runs ebsp-check.1.pod; }
@test "the examples of ebsp-advise(1) run" { page_runs ebsp-advise.1.pod; }
# bats test_tags=extra
@test "the example of ebsp-bench(1) runs" { page_runs ebsp-bench.1.pod; }
# bats test_tags=extra
@test "the examples of ebsp-report(1) run" { page_runs ebsp-report.1.pod; }
@test "the examples of ebsp-liars(7) run" { page_runs ebsp-liars.7.pod; }
@test "the example of ebsp-trace(1) runs" { page_runs ebsp-trace.1.pod; }
@test "the examples of ebsp-train(1) run" { page_runs ebsp-train.1.pod; }
script_to_run() {
    python_in_path
    requires python3 -c 'import numpy'
    ln -s "$EBSP_SRCDIR/examples" .
    export PYTHONPATH=$EBSP_SRCDIR/python PYTHONDONTWRITEBYTECODE=1 \
        EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1
}
@test "the example of ebsp-run(1) runs" { script_to_run; page_runs ebsp-run.1.pod; }
# A run that lasts until it is stopped, and ends soon when it is resumed.
run_to_ask() {
    blobs_job j.json '.epochs = 500 | .eval_every = 0'
    bg log "$EBSP" train j.json -r run -q --pace 20
    wait_for run/events.jsonl '"event":"push"'
}
# bats test_tags=extra
@test "the examples of ebsp-ctl(1) run" { run_to_ask; page_runs ebsp-ctl.1.pod; }
run_to_join() {
    blobs_job j.json
    bg log "$EBSP" train j.json -r run --invite invitation --listen 127.0.0.1
    wait_for log 'waiting for'
}
@test "the example of ebsp-join(1) runs" { run_to_join; page_runs ebsp-join.1.pod; }
run_to_watch() { blobs_job j.json && "$EBSP" train j.json -q -r run; }
@test "the examples of ebsp-top(1) run" { run_to_watch; page_runs ebsp-top.1.pod; }
job_to_disturb() { blobs_job j.json '.checkpoint_every = 1'; }
# bats test_tags=extra
@test "the examples of ebsp-chaos(1) run" { job_to_disturb; page_runs ebsp-chaos.1.pod; }
@test "the examples of ebsp-eval(1) run" { page_runs ebsp-eval.1.pod; }
photos_to_sort() {
    export XDG_CACHE_HOME=$PWD/cache
    "$EBSP_BUILDDIR/tests/tools/photos" photos 90
    "$EBSP_BUILDDIR/tests/tools/photos" new-photos 9
}
@test "the examples of ebsp-predict(1) run" { photos_to_sort; page_runs ebsp-predict.1.pod; }
text_to_learn() { printf 'ROMEO: Is the day so young?\n%.0s' {1..40} >plays.txt; }
@test "the examples of ebsp-generate(1) run" { text_to_learn; page_runs ebsp-generate.1.pod; }
sets_to_fetch() {
    local sets=$HOME/.cache/ebsp/sets
    shared data/mnist
    mkdir -p "$sets"
    cp -r data/mnist "$sets"
    "$EBSP_BUILDDIR/tests/tools/photos" "$sets/flowers" 90
    "$EBSP_BUILDDIR/tests/tools/photos" photos 9
}
@test "the examples of ebsp-data(1) run" { sets_to_fetch; page_runs ebsp-data.1.pod; }
@test "the example of ebsp-export(1) runs" { page_runs ebsp-export.1.pod; }
@test "the examples of ebsp-inspect(1) run" { page_runs ebsp-inspect.1.pod; }
@test "the examples of ebsp-simulate(1) run" { page_runs ebsp-simulate.1.pod; }
@test "the examples of ebsp-replay(1) run" { page_runs ebsp-replay.1.pod; }
@test "the examples of ebsp-policy(1) run" { page_runs ebsp-policy.1.pod; }
@test "the example of ebsp-worker(1) runs" { page_runs ebsp-worker.1.pod; }
@test "the examples of ebsp-zipline(1) run" { page_runs ebsp-zipline.1.pod; }

@test "every page of a command has examples, and a test here" {
    local page
    for page in "$EBSP_SRCDIR"/man/*.1.pod; do
        grep -q '^=head1 EXAMPLES' "$page"
        grep -q "page_runs ${page##*/};" "$BATS_TEST_FILENAME"
    done
}

# --- the tutorials ---------------------------------------------------------

guide=$EBSP_SRCDIR/man/ebsp-guide.7.pod
on_policies=$EBSP_SRCDIR/man/ebsp-tutorial-policies.7.pod

# interrupt COMMAND OUTPUT: presses Ctrl-C during the training.
interrupt() {
    local pid folder=${1#* -r }
    bg "$2" env --default-signal=INT bash -c "exec $1"
    pid=$!
    wait_for "${folder%% *}/events.jsonl" '"event":"push"' 60
    kill -INT "$pid"
    finish "$pid"
    [ "$status" -eq 130 ]
}

# tutorial_runs PAGE LEAST: its commands, at least so many, one after the other.
# The output of each goes into said-N.  One whose output shows ^C is interrupted.
tutorial_runs() {
    local command n=0
    perl -0777 -ne 'print index($2, "^C") < 0 ? "" : "^C", "$1\n"
        while /^    \$ (.*)\n((?:    [^\$].*\n)*)/mg' "$1" >commands
    while IFS= read -r command; do
        n=$((n + 1))
        if [[ $command == ^C* ]]; then
            interrupt "${command#^C}" "said-$n"
        else
            bash -euo pipefail -c "$command" >"said-$n" 2>&1
        fi </dev/null || { echo "$command" && cat "said-$n" && return 1; }
    done <commands
    [ "$n" -ge "$2" ]
}

# bats test_tags=extra
@test "the commands of ebsp-guide(7) run, and train what the script trains alone" {
    script_to_run
    requires python3 -c 'import importlib.util as u; assert u.find_spec("torch")'
    cp examples/unchanged.py train.py
    tutorial_runs "$guide" 7
    [ "$(wc -l <said-1)" -eq 3 ]
    diff said-1 <(grep '^epoch . *: loss' said-2)
    grep -x 'result: as the script alone' said-2
    grep 'as fast as worker . alone' said-3
    grep -x model.pt said-4
    grep -F 'ebsp run --resume long' said-5
    grep -xF "$(tail -n 1 said-1)" said-6
    grep '^96 steps were pushed' said-7
}

# shows_loop PAGE SECTION EXAMPLE: the first code in that section is from the example.
shows_loop() {
    sed -n "/^=head1 $2/,/opt.step/s/^  *//p" "$EBSP_SRCDIR/man/$1" | sed 's/ *# new$//' |
        grep -v '^\.' >shown
    [ "$(wc -l <shown)" -ge 5 ]
    run grep -vxFf <(sed 's/^ *//' "$EBSP_SRCDIR/examples/$3") shown
    [ -z "$output" ]
}

@test "the loops that the manual shows are those of the examples" {
    shows_loop ebsp-guide.7.pod 'QUICK START' unchanged.py
    shows_loop ebsp-python.7.pod JOINING plain.py
}

# bats test_tags=extra
@test "the commands of ebsp-tutorial-policies(7) run, one after the other" {
    tutorial_runs "$on_policies" 20
}

@test "the policy that ebsp-tutorial-policies(7) explains is the one that is written" {
    ebsp policy new my-policy
    # The page has functions of it, with comments of its own.
    sed -n '/^    static int32_t$/,/^    }$/s/^    //p' "$on_policies" |
        sed 's| */\*.*\*/||' >explained
    sed 's| */\*.*\*/||' my-policy.c >written
    [ "$(wc -l <explained)" -ge 30 ]
    run grep -vxFf written explained
    [ -z "$output" ]
}

# --- README ----------------------------------------------------------------

readme=$EBSP_SRCDIR/README.md

# The leg "readme" of check-all types all its commands as they are printed.  The
# benchmark needs its whole data here, because ssp gains in its first steps.
@test "the job of the README trains, and its benchmark and its simulation run" {
    sed -n '/^```json/,/^```$/{/^```/!p}' "$readme" >job.json
    grep -E '^ebsp (train|bench|report|simulate) ' "$readme" |
        sed "s/,gpu-box/:2/; s/^ebsp bench/\"\$EBSP\" bench --seeds 1 --epochs 2/" >commands
    [ "$(wc -l <commands)" -ge 4 ]
    bash -euo pipefail commands
    json_true runs/*/summary.json '.policy == "elasticbsp" and .status == "done"'
    json_true bench-digits/bench.json '.cells | map(.seconds) | 2 * .[2] < (.[:2] | min)'
    grep -q 'Test accuracy against time' bench-digits/report.html
}

@test "the README has at most 150 lines" {
    [ "$(wc -l <"$readme")" -le 150 ]
}

@test "NEWS has at most 40 lines" {
    [ "$(wc -l <"$EBSP_SRCDIR/NEWS")" -le 40 ]
}

@test "the figures of the README are those of the recorded race" {
    local race=$EBSP_SRCDIR/bench/results/race.json scene row
    for scene in lora trainer-1 texts; do
        mapfile -t row < <(jq --arg scene "$scene" '.scenes[] | select(.scene == $scene) |
            .bound, (INDEX(.rows[]; .contender) | .ddp, (."by-hand" // .grouped), .ebsp |
            .of_alone)' "$race")
        grep -F "$(printf '| %.1f | %.2f | %.2f | %.2f |' "${row[@]}")" "$readme"
    done
    jq_true '.scenes[] | select(.calculated | not) | .rows[] |
        select(.contender == "ebsp" and .of_ddp and (.of_alone | not)) |
        .of_ddp > 0.9 and .of_ddp < 1.1' "$race"
    grep -F 'is as fast as under DDP' "$readme"
}

@test "the picture of the README is what make timeline draws" {
    grep -F '](docs/figures/timeline.svg)' "$readme"
    EBSP_POLICY_PATH=$EBSP_BUILDDIR/plugins "$EBSP_BUILDDIR/experiments/timeline" >drawn
    diff "$EBSP_SRCDIR/docs/figures/timeline.svg" drawn
}

@test "the subcommands and options that the README uses exist" {
    local command sub option n=0
    while IFS= read -r command; do
        read -r _ sub _ <<<"$command"
        expect 0 "$sub" --help
        while IFS= read -r option; do
            n=$((n + 1))
            grep -q -e "$option\b" <<<"$output" || {
                echo "$sub has no $option" && return 1
            }
        done < <(grep -oE -- '--[a-z][a-z-]*' <<<"$command" || true)
    done < <(grep -oP '(^|^\$ |`)\Kebsp [a-z][^`]*' "$readme")
    [ "$n" -ge 5 ]
}

@test "the policies of the README are there, with these options" {
    local spec n=0
    for spec in $(sed -n '/^| your problem/,/^$/s/^|[^|]*|//p' "$readme" |
        grep -oE '`[a-z][^`]*`' | tr -d '`'); do
        expect 0 policy show "$spec"
        n=$((n + 1))
    done
    [ "$n" -ge 7 ]
}

@test "docs/install.md installs what quickstart installs" {
    sed -n '/^sudo apt-get install gcc/,/[^\\]$/p' \
        "$EBSP_SRCDIR/docs/install.md" | tr '\134' ' ' |
        tr ' ' '\n' | grep -E '^[a-z].*' |
        grep -vxE 'sudo|apt-get|install' | sort >told
    sed -n "/^to_build='/,/^'/p" "$EBSP_SRCDIR/quickstart" |
        awk 'NF > 1 { print $1 }' | sort | diff told -
    for word in train check; do
        "$EBSP_SRCDIR/quickstart" help | grep -q "quickstart $word"
    done
}

# links FILE: the files that a Markdown page links to, without anchors.
links() { grep -oP '\]\(\K[^):#]+(?=[)#])' "$1" | sort -u; }

@test "the README links every page of docs/, and one of these the whole manual" {
    cd "$EBSP_SRCDIR"
    diff <(links README.md | grep '^docs/.*\.md$') <(printf '%s\n' docs/*.md | sort)
    diff <(links docs/manual.md | grep '\.pod$') <(printf '../%s\n' man/*.pod | sort)
}

@test "the index of examples/ links every program" {
    diff <(links "$EBSP_SRCDIR/examples/README.md") \
        <(find "$EBSP_SRCDIR/examples" -type f ! -name README.md \
            ! -name local.mk ! -name '*.pyc' -printf '%P\n' | sort)
}

@test "the links of the Markdown pages lead to files that exist" {
    local page target
    for page in "$EBSP_SRCDIR"/{.,bench,docs,examples,experiments{,/results},models,plugins,python{,/ebsp},src/*,tests/standin}/*.md; do
        while IFS= read -r target; do
            [ -e "${page%/*}/$target" ] || {
                echo "$page: no $target" && return 1
            }
        done < <(links "$page")
    done
}

@test "files that HACKING.md and the READMEs name exist" {
    local word n=0
    while IFS= read -r word; do
        n=$((n + 1))
        # a source, or what is built
        compgen -G "$EBSP_SRCDIR/$word" || compgen -G "$EBSP_SRCDIR/src/$word" ||
            compgen -G "$EBSP_SRCDIR/src/*/$word" || compgen -G "$EBSP_SRCDIR/$word.c" ||
            compgen -G "$EBSP_BUILDDIR/$word" || {
            echo "no $word" && return 1
        }
    done < <(cat "$EBSP_SRCDIR"/{HACKING.md,{src/*,plugins,python/ebsp}/README.md} "$readme" |
        grep -oE '\b[a-z][a-z-]*/[A-Za-z0-9_./-]+(\[ch\])?' | grep -v '[A-Z]' |
        grep -E "^(src|$(cd "$EBSP_SRCDIR/src" && printf '%s\n' */ {data,net,core,hosts,study,apply,live}/*/ |
            awk -F / '{ printf "%s|", $(NF - 1) }')\
plugins|include|models|tests|man)/" | sed 's/[.]$//' | sort -u)
    [ "$n" -gt 20 ]
}
