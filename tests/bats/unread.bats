#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A run goes on while nobody reads its output.
# shellcheck disable=SC2016,SC2154 # scripts; variables of the loaded files
load ebsp
load jobs
load program
load join

setup() {
    program_setup
    mkfifo pipe
    exec 5<>pipe
    # It prints 3 MB, which is more than a pipe and the memory hold.
    printf '%s\n' 'seq -f %0999g 3000 >&"$1"' 'exec ./client epochs=1' >loud.sh
}

# unread REDIRECTION ARG...: ebsp in the background, with the process id $unread.
unread() {
    bg other sh -c 'exec "$@" 5>&- '"$1" - "$EBSP" "${@:2}"
    unread=$!
}

# read_all: reads the pipe into "got" once the run has ended.
read_all() {
    within 30 test -s run/summary.json
    exec 6<pipe 5>&-
    cat <&6 >got
    finish "$unread"
    [ "$status" -eq 0 ]
}
has_all_lines() { grep '^000' got | cmp - <(seq -f %0999g 3000); }

@test "the training ends while nobody reads stdout, which then has every line" {
    unread '>pipe' run -r run -n 1 -- sh loud.sh 1
    wait_for other 'training: 1 worker'
    read_all
    has_all_lines
}

# bats test_tags=extra
@test "the same holds for stderr, also beside stdout in one pipe" {
    unread '>pipe 2>&1' run -r run -n 1 -- sh loud.sh 2
    read_all
    has_all_lines
}

# bats test_tags=extra
@test "output that finds no room is counted" {
    TMPDIR=$PWD/absent unread '>pipe' run -r run -n 1 -- sh loud.sh 1
    read_all
    grep -q '^ebsp: warning: [12].[0-9] MB of output are left out here' got
    grep -q 'rank=0 0*3000$' run/log
}

# bats test_tags=extra
@test "a joiner works while nobody reads its output" {
    invite run -n 1 -- sh loud.sh 1
    unread '>pipe' join invitation -- sh loud.sh 1
    read_all
    has_all_lines
}

# bats test_tags=extra
@test "a job trains in a terminal that Ctrl-S has stopped" {
    requires command -v python3
    blobs_job job.json
    run -0 env TERM=xterm python3 -c '
import os, pty, subprocess, sys, termios, time
master, slave = pty.openpty()
termios.tcflow(slave, termios.TCOOFF)
run = subprocess.Popen(sys.argv[1:], stdout=slave, stderr=slave)
end = time.time() + 60
while not os.path.exists("run/summary.json") and time.time() < end:
    time.sleep(0.05)
print("has ended:", os.path.exists("run/summary.json"))
termios.tcflow(slave, termios.TCOON)
os.close(slave)
try:
    while text := os.read(master, 4096):
        sys.stdout.write(text.decode())
except OSError:
    sys.exit(run.wait())' "$EBSP" train job.json -r run --pace 5
    stdout_has 'has ended: True'
    stdout_has $'\r\033[K'
    stdout_has 'training: '
}

# bats test_tags=extra
@test "a reader that has gone is an error only at the end" {
    run -5 bash -o pipefail -c '"$0" run -r run -n 1 -- sh loud.sh 1 | true' "$EBSP"
    stdout_has 'standard output: Broken pipe'
    [ -s run/summary.json ]
}
