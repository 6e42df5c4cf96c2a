# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# shellcheck disable=SC2154 # use_python sets $python
# For tests of the Python package; their programs are in tests/python.
# Importing PyTorch takes seconds, so one program checks many things.
load hold

# The workers get unequal shares, and the steps are too short to be worth a rest.
script_lockstep_times 0+0.01 0+0.015
# Calls are split within one machine, however busy that is.
script_calls 0.001
# A worker loads only what it needs, however fast that is.
script_loading costly

# The reason in the verdict of a loop whose mini-batches were cut.
# shellcheck disable=SC2034 # for the files that load this one
UNTESTED="a run cannot test the cut mini-batches of this loop"

# is_only_untested: the verdict of the last run has no other reason than that.
is_only_untested() { grep -x "result: not checked, because $UNTESTED" <<<"$output"; }

setup() {
    ebsp_setup
    use_python
    programs=$EBSP_SRCDIR/tests/python
    export PYTHONPATH=$EBSP_SRCDIR/python PYTHONDONTWRITEBYTECODE=1 \
        EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1 OMP_NUM_THREADS=1
    requires command -v jq
    needs numpy
}

# needs MODULE: skips without it, and does not import it.
needs() {
    "$python" -c "import importlib.util as u; assert u.find_spec('$1')" \
        2>/dev/null || skip "needs: $1 for $python"
}

# need_newest_python: the case needs the newest PyTorch, or transformers, PEFT,
# accelerate, Lightning or timm.  Skips if they are not installed.
need_newest_python() {
    local newest
    newest=$(newest_python) ||
        skip "needs: the newest PyTorch, which tests/newest-python installs"
    use_python "$newest"
    export HF_HUB_OFFLINE=1
}

# need_standin: from here on $python can import it, and there are two devices.
need_standin() {
    local built
    need_newest_python
    built=$(newest_python | cat - "$EBSP_SRCDIR"/tests/standin/*.{?pp,py,sh} | sha256sum)
    built=$users_cache/ebsp/standin/${built:0:16}
    requires command -v "${CXX:-g++}"
    "$EBSP_SRCDIR/tests/standin/build.sh" "$python" "$built"
    export PYTHONPATH=$PYTHONPATH:$built CUDA_VISIBLE_DEVICES=0,1
}

# passes WORKERS 'PROGRAM ARG...' OPTION...: runs it into run/, and every worker
# comes to its end.
passes() {
    local program
    read -ra program <<<"$2"
    rm -rf run passed-* trained
    expect 0 run -r run -n "$1" --on-worker-loss abort "${@:3}" -- \
        "$python" "$programs/${program[0]}" "${program[@]:1}"
    have_passed "$1"
}

have_passed() {
    [ "$(find . -name 'passed-*' | wc -l)" -eq "$1" ] || ! cat run/log
}

# each_batch_once EPOCHS BATCHES: by the events of run/.
# shellcheck disable=SC2016 # variables of jq
each_batch_once() {
    diff <(quick_jq -nc "range($1) as \$e | range($2) | [\$e, .]") <(quick_jq -nc '
        reduce inputs as $e ({done: []};
            if $e.event == "push" then .pushed[$e.rank] = $e.batches
            elif $e.event == "add" then .done += .pushed[$e.rank]
            elif $e.event == "skip" then .done += $e.batches
            else . end) | .done | sort[]' run/events.jsonl)
}

# each_sample TIMES: the programs have recorded each of 50 samples so often.
each_sample() {
    diff <(seq -f "$1 %g" 0 49) <(sort -n trained | uniq -c | sed 's/^ *//')
}

# have_same_weight FILE FILE: each has one number, and they differ by rounding.
have_same_weight() {
    paste "$1" "$2" |
        awk 'NF == 2 && ($1 - $2) ^ 2 <= 1e-12 { n++ } END { exit n != 1 }'
}
