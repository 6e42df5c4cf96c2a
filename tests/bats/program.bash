# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# For tests of `ebsp run` with tests/tools/client.c.

program_setup() {
    ebsp_setup
    ln -s "$EBSP_BUILDDIR/tests/tools/client" client
}

# result_of RUN: the parameters that the lead has printed last.
result_of() { sed -n 's/.* rank=[0-9]* result //p' "$1/log" | tail -n 1; }

# agree RUN RUN: their results are equal but for the rounding of float32.
agree() {
    { result_of "$1" && result_of "$2"; } | perl -e '
        my ($x, $y) = map { print; [split] } <STDIN>;
        exit 1 unless @$x == 8 && @$y == 8;
        exit grep { $x->[$_] ne $y->[$_] && !(abs($x->[$_] - $y->[$_]) < 3e-6) } 0 .. 7'
}

# once RUN: each mini-batch of each epoch was used exactly once.
once() {
    expect 0 chaos --check "$1"
    stdout_has "exactly once"
}

# program_of RANK [orphan]: of the newest program of "run", or of what it has left.
program_of() {
    wait_for run/log "rank=$1 ${2:-pid} " >&2 &&
        sed -n "s/.* rank=$1 ${2:-pid} //p" run/log | tail -n 1
}

# agent_of RANK
agent_of() { ebsp ctl run status --json | jq ".workers[$1].pid"; }

# cut_off RANK: closes its connection, with the request of ebsp chaos.
cut_off() {
    perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new("run/ctl") or die;
        print $s qq({"do": "cut", "rank": $ARGV[0]}\n); exit(<$s> !~ /true/)' "$1"
}

# start_held ARG...: a run in the background, with the process id $run, until one
# of its programs waits for the file "go".
start_held() {
    bg log ebsp run -r run "$@"
    run=$!
    wait_for run/log 'waiting for go'
}

# ends_with STATUS: that run.
ends_with() {
    finish "$run"
    # shellcheck disable=SC2154 # set by finish
    [ "$status" -eq "$1" ] || { cat log && return 1; }
}

# is_dead PID: also if no process collects it.
is_dead() { ! grep -qs '^State:[[:space:]]*[^Z[:space:]]' "/proc/$1/status"; }
