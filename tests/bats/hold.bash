# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Takes the clock out of a test of a live run, for built-in networks and programs
# alike.  jobs.bash, join.bash and python.bash load this file.
#
# A hold keeps a run from outrunning the test:
#
#   hold 4                      before the start: no worker pushes its step 4
#   bg log ebsp train ...
#   held 0 1                    waits until these workers have come there
#   kill -KILL "$(pid_of 1)"
#   hold 9                      lets them go on to step 9
#   release                     lets them go on to the end
#
# `hold STEP RANK...` gives these ranks a hold of their own in place of the common
# one, and `release RANK...` takes it back.  A step is the "iteration" of the
# events, which counts a rank's orders in this session from 1.  In lockstep it is
# the step of the optimizer.  So under bsp and in lockstep, `hold N` holds the run
# before its update N.  A hold also applies to the later runs of the case.
#
# A held worker has computed its step.  It sends heartbeats, obeys a stop, and is
# not taken for stalled.  After a cut it comes back only when it is released.  A stop
# that needs their steps, as that of programs does, ends all holds.  Workers behind a
# real sshd lack the variable EBSP_TEST_HOLD, and are never held.  In lockstep a
# newcomer gets its state, and its event "ready", only while the members make steps.
#
# Scripted times make shares and rests the same on every machine:
#
#   script_times 0+1 20+3       a step of worker 0 takes 1 ms for each sample, and
#                               one of any later rank 20 ms and 3 ms for each
#   script_lockstep_times ...   the same only for programs in lockstep
#   script_calls 0.001          a call of a module takes so many seconds when the lead
#                               decides whether to split it
#   script_loading costly       a worker has no time to load what it skips, or with
#                               `free` it has
#   real_times                  ends all these, also those that python.bash sets
#
# No process waits for these times.  The policy, the choice of buckets, the estimate
# of the gain and the events get them, multiplied by the factor of --slow, and the run
# replays.  Transfers, timers and what else a script measures keep the clock.
# In a planned window each pass counts as such a step, and the planner hears of the
# passes in the order of these times.  So no worker takes over from one that really
# stalls, unless the case has real_times.
#
# A healthy worker on a busy machine would exceed a short limit of silence.  So the
# limits stay long, and only the time of a victim counts 100 times:
#
#   allow_lapses                before the start; `hold` does that, too
#   freeze PID...               stops these workers, which are soon taken for silent
#   thaw PID...                 lets them go on
#
# tests/tools/rogue.c declares by itself when it falls silent or gets stuck.
#
# The policy tests/tools/restless.so draws its shares, or takes scripted ones:
#
#   script_shares 1:3 5:3       the first round is cut 1 to 3, and all others 5 to 3

allow_lapses() {
    export EBSP_TEST_HOLD=$BATS_TEST_TMPDIR.hold
    [ -d "$EBSP_TEST_HOLD" ] || mkdir "$EBSP_TEST_HOLD"
}

freeze() { kill -STOP "$@" && touch "${@/#/${EBSP_TEST_HOLD:?}/silent.}"; }
thaw() { rm "${@/#/$EBSP_TEST_HOLD/silent.}" && kill -CONT "$@"; }

hold() {
    local rank ranks=("${@:2}")
    allow_lapses
    for rank in "${ranks[@]:-all}"; do
        ln -s "$1" "$EBSP_TEST_HOLD/new"
        mv -T "$EBSP_TEST_HOLD/new" "$EBSP_TEST_HOLD/from.$rank"
    done
    : >"$EBSP_TEST_HOLD/on"
}

held() {
    local rank
    : "${1:?held needs the ranks to wait for}"
    for rank; do
        # A process that has ended may have left this mark.  A held one renews it.
        rm -f "$EBSP_TEST_HOLD/held.$rank"
        while_running is_held "$rank" && continue
        echo "worker $rank has not come to its hold"
        cat log
        return 1
    done
}

# while_running CMD...: waits until CMD succeeds.  It gives up after a minute, or as
# soon as all that `bg` has started has ended.
while_running() {
    local has_succeeded=
    within 60 succeeds_or_is_over "$@" && [ "$has_succeeded" ]
}

# shellcheck disable=SC2154 # bg fills pids
succeeds_or_is_over() {
    local each n_gone=0
    for each in "${pids[@]}"; do ! is_gone "$each" || ((++n_gone)); done
    "$@" && has_succeeded=yes && return
    ((n_gone > 0 && n_gone == ${#pids[@]}))
}

# release_after CMD...: releases the next run, which may be in the foreground, as soon
# as CMD succeeds.
release_after() { bg "$BATS_TEST_TMPDIR.release" wait_and_release "$@"; }
wait_and_release() {
    within 60 "$@" || fail_later "the run was held in vain for: $*" || true
    release
}

is_held() {
    local step
    [ -L "$EBSP_TEST_HOLD/held.$1" ] || return
    step=$(readlink "$EBSP_TEST_HOLD/held.$1") || return
    [ "$step" -ge "$(hold_of "$1")" ]
}

# hold_of RANK: prints the step from which it is held.
hold_of() { readlink "$EBSP_TEST_HOLD/from.$1" || readlink "$EBSP_TEST_HOLD/from.all"; }

# shellcheck disable=SC2120 # other files pass ranks
release() {
    local rank
    for rank; do rm -f "$EBSP_TEST_HOLD/from.$rank"; done
    (($#)) || rm -f "$BATS_TEST_TMPDIR.hold"/{on,from.*}
}

are_times() { [[ "$* " =~ ^([0-9.]+\+[0-9.]+\ )+$ ]]; }
script_times() { are_times "$@" && export EBSP_TEST_TIMES=$*; }
script_lockstep_times() { are_times "$@" && export EBSP_TEST_LOCKSTEP_TIMES=$*; }
script_calls() { export EBSP_TEST_CALL_SECONDS=$1; }
script_loading() { export EBSP_TEST_LOADING=$1; }
real_times() { unset EBSP_TEST_{{,LOCKSTEP_}TIMES,CALL_SECONDS,LOADING}; }
script_shares() { export EBSP_TEST_SHARES=$*; }
