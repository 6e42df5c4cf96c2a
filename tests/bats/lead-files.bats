#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# The files and trackers of a script are the lead's, a failing exit is a
# failure, and a refusal is no crash.
# shellcheck disable=SC2154,SC2016 # variables of the loaded files; backticks
load ebsp
load python
load join
load ../tools/sshd

teardown() { sshd_teardown; }

# script BEFORE STEP EPOCH AFTER: writes train.py with these lines, of which the
# first is line 3.  It learns its rank in a way that ebsp does not see.
script() {
    cat >train.py <<END
import os, sys, tempfile, pathlib, numpy as np, ebsp
me, w = os.getenv("EBSP_" + "RANK", "0"), np.zeros(1)
$1
batches = ebsp.join({"w": w}, 32, batch=8)
for epoch in range(ebsp.epoch(), 3):
    for i in batches:
        $2
        w += 1
        ebsp.step()
    $3
$4
END
}

trains() {
    rm -rf run
    expect "$1" run -r run -n 3 -p balance "${@:2}" -- "$python" train.py
}

count_starts() { grep -c '"event":"spawn"' run/events.jsonl; }

# saved_weight: that of the run's checkpoint, which counts the steps.
saved_weight() {
    "$python" -c 'import ebsp, numpy
w = numpy.zeros(1)
ebsp.load({"w": w}, "run")
print(round(w[0]))'
}

# bats test_tags=versions,extra
@test "the files of a script that imports ebsp are those of the script alone" {
    script 'log = open("out/log", "w"); old = tempfile.TemporaryDirectory(dir="out")' \
        'log.write(me + me * int(me))' \
        'with open("out/epochs", "a") as f: f.write(me); os.fsync(f)' '
with tempfile.TemporaryDirectory() as own:
    pathlib.Path(own, "x").write_text(me)
    assert pathlib.Path(own, "x").read_text() == me
np.save("out/between-trainings.npy", me)
for _ in ebsp.join({"w": w}, 32, batch=8): ebsp.step()
ebsp.sum(0)
os.system("echo child >>out/child")
log.write(me)
with open("out/epochs", "a") as f: f.write(me)
os.makedirs("out/final")
pathlib.Path("out/new").write_text(me)
os.rename("out/new", "out/final/model")'
    mkdir out
    "$python" train.py
    mv out alone
    mkdir out
    trains 0 --on-worker-loss abort
    diff -r alone out
    [[ $stderr != *'same file'* && $stderr != *'has ended this worker'* ]]
}

# bats test_tags=versions,extra
@test "a log that rotates has each line once" {
    script '' '' 'logging.error(f"{epoch} {me}")' ''
    sed -i '1i import logging.handlers\
logging.root.addHandler(logging.handlers.RotatingFileHandler("out/log", "a", 6, 1))' train.py
    mkdir out
    trains 0 --on-worker-loss abort
    [ "$(cat out/log.1 out/log)" = $'1 0\n2 0' ]
}

# bats test_tags=extra
@test "one of the workers in another folder saves a copy there" {
    script 'os.chdir("near" if me == "0" else "far")' '' 'print(me, file=open("log", "a"))' ''
    mkdir near far
    trains 0 --on-worker-loss abort
    [ "$(cat near/log far/log | xargs)" = '0 0 0 1 1 1' ]
}

@test "no other worker deletes or moves what only the lead has saved" {
    script 'import shutil; from os import remove' '' 'shutil.rmtree("out/best", ignore_errors=True)
    os.makedirs("out/best/part")
    if os.path.exists("out/last"): os.replace("out/last", "out/older")
    if os.path.exists("out/note"): remove(path="out/note")
    if epoch: pathlib.Path("out/link").unlink()
    os.symlink(me, "out/link")
    pathlib.Path("out/new-" + me).write_text(me)
    os.replace(dst="out/model", src="out/new-" + me)
    for name in ("out/best/part/model", "out/last", "out/note") * ebsp.evaluates():
        pathlib.Path(name).write_text(str(epoch))' '
for _ in ebsp.join({"w": w}, 32, batch=8): ebsp.step()'
    "$python" train.py
    mv out alone
    trains 0 --on-worker-loss abort
    diff -r --no-dereference alone out
}

@test "a worker lets the lead go first before it renames what it has written" {
    script '' 'pathlib.Path("new-" + me).write_text(me)' \
        'if epoch == 2: os.replace("new-" + me, "model")' ''
    trains 0 --on-worker-loss abort
    [ "$(<model) $(echo new-*)" = '0 new-*' ]
}

# bats test_tags=extra
@test "a worker that rests leaves the lead's files as they are" {
    script '' '' '' 'os.system(f"echo {me} >>model")
with open("model", "a") as f: f.write(me)'
    trains 0 -p "$EBSP_BUILDDIR/tests/tools/restless.so:rest=4,who=1"
    stderr_has 'it rests'
    [ "$(xargs <model)" = '0 0' ]
}

@test "the successor of a lost lead goes on with its log, and saves" {
    script 'log = open("log.txt", "w", 1)' '' 'print(me, file=log)' '
if me == "0": os._exit(1)
with open("model", "a") as f: f.write(me)
print("end", me, file=log)'
    trains 0 --on-worker-loss drop
    [ "$(<model)" = 1 ]
    [ "$(xargs <log.txt)" = '0 0 0 end 1' ]
}

# bats test_tags=extra
@test "a replacement runs the lines in which the lead was lost" {
    script '' '' 'if epoch == 2 and ebsp.evaluates():
        if os.environ["EBSP_RESTARTS"] == "0": os._exit(1)
        pathlib.Path("model").write_text(str(round(w[0])))' \
        'pathlib.Path("notes").write_text(me)'
    sed -i 's/range(ebsp.epoch(), 3)/range(3)/' train.py
    trains 0
    [ "$(<model)" = 12 ]
}

# bats test_tags=extra
@test "rows that only the lead keeps of the loop get a warning" {
    script '' 'if me == "0" or epoch: open("rows", "a").write(me)
        if me != "0" and epoch: os.remove("rows")' '' ''
    trains 0
    stderr_has "train.py:7: what the loop appends to this file covers only the lead's"
    [ "$(<rows)" = 000000000000 ]
    script '' 'open(f"rows-{ebsp.rank()}", "a").write(me)' '' ''
    trains 0
    [[ $stderr != *'what the loop appends'* ]]
    [ "$(cat rows-2)" = 222222222222 ]
}

# bats test_tags=extra
@test "a worker that lacks a file of the lead after the training is not lost" {
    script '' '' 'if ebsp.evaluates(): open("best-0", "w").close()
    if epoch == 2: open("best-" + me)' ''
    trains 0 --on-worker-loss abort
    stderr_has 'FileNotFoundError at train.py:11 has ended this worker'
    json_true run/summary.json '.workers_lost == 0'
}

# bats test_tags=extra
@test "a clash names its line, and the remedy works" {
    script 'os.makedirs("out")' '' '' ''
    trains 1
    stderr_has 'FileExistsError at train.py:3: all workers run this line'
    stderr_has "File exists: 'out'"
    stderr_has 'exist_ok=True'
    script 'os.makedirs("out", exist_ok=True)' '' 'if epoch == 0: os.remove("old")' ''
    touch old
    trains 0 --on-worker-loss abort
    [ ! -e old ]
    script 'ebsp.rank()' '' 'if epoch == 0: os.remove("old")' ''
    touch old
    trains 0 --on-worker-loss drop
    stderr_has 'FileNotFoundError at train.py:10: all workers run this line'
    stderr_has '`if ebsp.evaluates():`'
}

# bats test_tags=versions
@test "an exit with a status inside an epoch leaves out no step" {
    script 'def fail():
    if hasattr(sys, "monitoring"): raise SystemExit(1)
    sys.exit(1)' 'if ebsp.steps() == 6 and os.path.exists("fail"): fail()' \
        '' 'print("weight", round(w[0]))'
    touch fail
    trains 8 --max-restarts 0 --set checkpoint_every=1
    rm fail
    expect 0 run --resume run
    stdout_has 'weight 12'
}

# bats test_tags=extra
@test "a status that only the agent sees fails the run, too" {
    script 'import atexit; os.path.exists("fail") and atexit.register(os._exit, 1)' \
        'if ebsp.steps() == 6 and os.path.exists("fail"): sys.exit()' '' ''
    touch fail
    trains 1
    [ "$(saved_weight)" = 6 ]
    rm fail
    expect 0 run --resume run
    stdout_has 'because the extended run has left out the rest of an unfinished epoch'
}

@test "an exit with a status after the training keeps the model" {
    script '' '' '' 'sys.exit("not good enough")'
    trains 1
    [ "$(count_starts) $(saved_weight)" = '3 12' ]
}

# bats test_tags=extra
@test "only the lead runs the last lines when a finished run is resumed" {
    script '' '' '' 'os.system("echo sent >>uploads")'
    sed -i 's/range(ebsp.epoch(), 3)/range(3)/' train.py
    trains 0
    expect 0 run --resume run
    [ "$(xargs <uploads)" = 'sent sent' ]
}

# bats test_tags=extra
@test "an error in the lead's last lines keeps the model" {
    script '' '' '' 'if ebsp.evaluates(): 1 / 0'
    trains 1
    stderr_has ZeroDivisionError
    [ "$(saved_weight)" = 12 ]
}

# bats test_tags=extra
@test "a host and a joiner draw, train twice and save as the lead does" {
    need_sshd
    start_sshd 127.0.0.1 127.0.0.2
    local folder command=("$python" "$programs/twice.py") top=$PWD
    mkdir host joiner
    for folder in . host; do
        rm -rf run out log invitation
        printf 'local\n127.0.0.2 dir=%s\n' "$top/$folder" >hosts
        invite run -n 3 -p balance:leave_out=0 --on-worker-loss abort --hosts hosts \
            --env EBSP_LIBRARY --env PYTHONPATH --ssh "$sshd_client" -- "${command[@]}"
        cd "${folder/host/joiner}"
        joiner "$top/a" "$top/invitation" -- "${command[@]}"
        cd "$top"
        finish "$run"
        [ "$status" -eq 0 ] || { cat log && return 1; }
        joiner_ends "$top/a" 0
        [ "$(xargs <out/log)" = '3 workers 3 workers end' ]
        [ "$(echo out/*)" = 'out/last out/log' ]
        run -1 grep -E 'differ|same file' log
    done
    diff -r out host/out
    diff -r out joiner/out
}

@test "a refusal starts no worker again, and keeps what was trained" {
    local who
    for who in 0 1 012; do
        script '' "if ebsp.steps() == 6 and me in '$who': ebsp.weigh(-1)" '' \
            'while not ebsp.over(): [ebsp.step() for _ in batches]'
        trains 1
        stderr_has 'ebsp.weigh(-1.0)'
        [ "$(count_starts)" -eq 3 ]
        [ "$(saved_weight)" -ge 6 ]
    done
    script '' '' '' ''
    expect 0 run --resume run -- "$python" train.py
    stdout_has 'because the checkpoint was taken when ebsp refused the script'
}

# bats test_tags=extra
@test "the run goes on without a newcomer that is refused" {
    script '' 'if me == "1" and ebsp.steps() == 2: os._exit(1)' '' '
while not ebsp.sum(int(b"going on with" in open("run/log", "rb").read())):
    [ebsp.step() for _ in batches]'
    sed -i '4a if os.environ["EBSP_RESTARTS"] != "0": ebsp.weigh(-1)' train.py
    trains 0 --pace 5
    [ "$(count_starts)" -eq 4 ]
}

@test "only the lead opens trackers, and so does its successor" {
    need_newest_python
    expect 0 run -r run -n 2 -p balance --on-worker-loss drop -- \
        "$python" "$programs/trackers.py"
    local tracker
    for tracker in accelerate fabric; do
        [ "$(uniq "$tracker" | xargs)" = 'opens 0 logs 0 opens 1 logs 1' ]
    done
    stderr_has 'put this line under `if accelerator.is_main_process:`'
}

# bats test_tags=extra
@test "a training in a child of multiprocessing gives its result in all workers" {
    cat >train.py <<'END'
import concurrent.futures, numpy, ebsp
def train():
    batches = ebsp.join({"w": numpy.zeros(3)}, 32, batch=8)
    for epoch in range(2):
        for rows in batches:
            ebsp.step()
    return "trained"
if __name__ == "__main__":
    with concurrent.futures.ProcessPoolExecutor(1) as pool:
        result = pool.submit(train).result()
    print(result, file=open("results", "a"))
END
    trains 0 --on-worker-loss abort
    [ "$(xargs <results)" = 'trained trained trained' ]
}
