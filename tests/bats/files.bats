#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# What a program saves on other machines reaches the user, or the run says where
# it is.
# shellcheck disable=SC2016,SC2034,SC2154 # scripts; variables of the helpers
load ebsp
load jobs
load program
load join
load python
load ../tools/stand-in-ssh

lead_rests=$EBSP_BUILDDIR/tests/tools/restless.so:rest=4,who=0
shares=$EBSP_BUILDDIR/tests/tools/shares

# project COMMANDS: its train.sh trains, and then does that.
project() {
    requires command -v git
    [ -e ssh ] || make_ssh
    mkdir -p project
    printf '%q 3 && %s\n' "$shares" "$1" >project/train.sh
    hosts=(--ssh "$PWD/ssh" --hosts '127.0.0.1 dir=copy')
    there=$PWD/home/copy
    rm -rf run
}

# send STATUS [OPTION...]
send() {
    expect "$1" run -r run -p balance "${hosts[@]}" --send project "${@:2}" \
        -- sh train.sh
}

@test "new and changed files come home as plain ones, within the limit" {
    project 'mkdir -p "a b/c" .git __pycache__; echo 1 >"a b/c/model"
        head -c 700000 /dev/urandom >long; cp /bin/sh tool; : >empty
        touch same .git/config __pycache__/x; echo 2 >>log.txt; mkfifo pipe
        ln -s /etc/passwd link; ln -s /etc folder; truncate -s 1100G huge'
    touch project/same project/log.txt
    send 0
    cd run/files/127.0.0.1
    [ "$(find . ! -type d | sort | xargs)" = './a b/c/model ./empty ./log.txt ./long ./tool' ]
    [ -z "$(find . ! -type d \( ! -type f -o -perm /111 \))" ]
    cmp long "$there/long"
    stderr_has "the program's files are in run/files/127.0.0.1: "
    stderr_has 'these files are only there, in ~/copy: huge (at most 1.0 TB'
    [ ! -s ../../../project/log.txt ]
}

@test "the files of a host that has never led come with a note" {
    project 'echo 1 >made'
    cd project
    expect 0 run -r ../run -p balance --ssh ../ssh --hosts local,127.0.0.1 --send . -- sh train.sh
    [ -s ../run/files/127.0.0.1/made ]
    stderr_has '127.0.0.1 was never the lead'
}

@test "what stays on a host is named with its cause, and a command gets it" {
    project 'head -c 3000 /dev/urandom >./-large; ln -s ./-large last
        touch -d "1 hour ago" old; echo 1 >new'
    send 2 --fetch-limit much
    stderr_has '--fetch-limit: expected a size'
    send 0 --fetch-limit 2kB:1 --hosts '127.0.0.1 dir="~/my copy"'
    stderr_has ': -large, old (at most 2.0 kB in 1 files are fetched; see --fetch-limit)'
    stderr_has ': last (symbolic links are not fetched)'
    [ "$(ls run/files/127.0.0.1)" = new ]
    eval "$(sed -n 's/.*to get them: //p' <<<"$stderr")"
    cmp run/files/127.0.0.1/last 'home/my copy/-large'
    [ -e run/files/127.0.0.1/old ]
    # The list stays if a later session does not reach the host.
    run -1 "$EBSP" worker --fetch run/files/127.0.0.1 there 0 1GB tar false
    [ -s run/files/127.0.0.1.left ]
}

# bats test_tags=extra
@test "files and folders that cannot be read are named" {
    local as_user=(env)
    ((EUID > 0)) || as_user=(setpriv '--bounding-set=-all' '--inh-caps=-all')
    requires "${as_user[@]}" true
    mkdir -p there/{closed,listed}
    touch -d 2020-01-01 there/{model,secret,{closed,listed}{/x,}}
    chmod 0 there/{secret,closed}
    chmod 400 there/listed
    run timeout 60 "$EBSP" worker --fetch here "$PWD/there" 1000000 1GB tar \
        "${as_user[@]}" "$EBSP" worker --give
    chmod 700 there/*
    [[ $output == *': closed, listed, secret (they cannot be read there)'* ]]
    [ "$(ls -A here)" = model ]
}

@test "a host with a full disk refuses the folder" {
    project true
    mkdir home/copy
    requires unshare -m mount -t tmpfs none home/copy
    mv ssh plain-ssh
    cat >ssh <<END
#!/bin/sh
exec unshare -m sh -ec 'mount -t tmpfs -o size=1m none "$there"
    exec "$PWD/plain-ssh" "\$@"' sh "\$@"
END
    chmod +x ssh
    head -c 2000000 /dev/urandom >project/base
    send 3
    stderr_has '2.0 MB are to come, but the disk has room for'
}

# bats test_tags=extra
@test "a file that changes, or that the disk cannot hold, does not stop the others" {
    mkdir there
    echo 1 | tee there/model >there/growing
    requires truncate -s "$(($(stat -f -c '%b * %S' .)))" there/huge
    # It changes a file when the offer is made.
    local meddle='$| = 1; print scalar <STDIN> for 1, 2; read STDIN, $_, 1;
        system "echo 2 >>there/growing"; do { print } while read STDIN, $_, 1'
    run -0 timeout 60 "$EBSP" worker --fetch here "$PWD/there" 1000000 1e18 tar \
        sh -c '"$0" worker --give | perl -e "$1"' "$EBSP" "$meddle"
    [[ $output == *': growing (they have changed while'* ]]
    [[ $output == *': huge (the disk of the run has no room'* ]]
    [ "$(ls -A here)" = model ]
}

# bats test_tags=extra
@test "a long file is sent once, in blocks, and does not come back" {
    project true
    head -c 700000 /dev/urandom >project/base
    truncate -s 2M project/base
    send 3 --send-limit 2MB
    stderr_has 'or raise --send-limit'
    send 0 --send-limit 3MB
    cmp {project,"$there"}/base
    [ ! -e run/files ]
    rm -r run
    send 0
    [[ $stderr != *@(: sent |does not replace)* ]]
}

# bats test_tags=slow
@test "files above 4 GB go to a host and come back" {
    project 'truncate -s 4G model; tail -c 4 base >>model'
    requires test "$(($(stat -f -c '%a * %S' .)))" -gt 6000000000
    truncate -s 4G project/base
    echo end >>project/base
    send 0 --send-limit 5GB
    [ "$(tail -c +$(((4 << 30) + 1)) run/files/127.0.0.1/model)" = end ]
}

@test "a gateway that runs no command is told apart from a host without ebsp" {
    project true
    sed -i "/^shift 2/a echo \"Error: Your SSH client doesn't support PTY\"; exit" ssh
    send 3
    stderr_has 'direct ssh port'
    [[ $stderr != *'--send-ebsp copies'* ]]
    sed -i 's/^echo "Error.*/echo Please login as ubuntu; exit 142/' ssh
    send 3 --send-ebsp
    stderr_has 'exit status 142 before ebsp ran'
    [[ $stderr != *'--send-ebsp copies'* ]]
}

# bats test_tags=extra
@test "files come after a failure; if they cannot, host and folder are named" {
    project 'echo 1 >model; exit 1'
    send 1
    [ -s run/files/127.0.0.1/model ]
    stderr_has 'outside of ~/copy, that is still on 127.0.0.1'
    project 'echo 1 >../model'
    rm -r "$there"
    send 0
    stderr_has 'no file has come from ~/copy on 127.0.0.1'
    project "touch '$PWD/down'"
    send 0 -q
    stderr_has 'saved on 127.0.0.1 is there, in ~/copy; it was not fetched'
    rm -r down run
    cd project
    expect 0 run -r ../run -p balance "${hosts[@]}" -- sh train.sh
    stderr_has 'saved on 127.0.0.1 is there, in ~/copy'
    rm -r ../down ../run
    expect 0 run -r ../run -p balance --ssh ../ssh --hosts 127.0.0.1 -- "$shares" 3
    [[ $stderr$output != *@(saved on|shared-folder)* ]]
}

# bats test_tags=extra
@test "a host that sends its files in a trickle is given up" {
    mkdir there
    head -c 100000 /dev/zero >there/model
    # Behind greeting and offer it sends blocks of one byte, ten in a second.
    local trickle='$| = 1; print scalar <STDIN> for 1, 2;
        read STDIN, $n, 4; read STDIN, $offer, unpack "V", $n; print $n, $offer;
        select undef, undef, undef, 0.1 while print pack "VC", 1, 0'
    EBSP_TEST_SECOND=50 run timeout 60 "$EBSP" worker --fetch here "$PWD/there" \
        1000000 1GB tar sh -c '"$0" worker --give | perl -e "$1"' "$EBSP" "$trickle"
    [ "$status" -ne 0 ]
    [[ $output == *'the host sends too slowly'* ]]
    [ -d here ]
    [ ! -e here/model ]
}

@test "--send replaces nothing that was made or changed on the host" {
    project 'echo trained | tee model >made'
    echo trial >project/model
    send 0
    echo other | tee project/model >project/made
    project true
    expect 0 check "${hosts[@]}" --send project -- sh train.sh
    stderr_has 'does not replace what was made or changed there: made, model;'
    [ "$(cat "$there"/{model,made} | xargs)" = 'trained trained' ]
    cmp {project,"$there"}/train.sh
    rm "$there/model"
    echo '# edited' >>"$there/train.sh"
    send 3 -q
    stderr_has 'changed there: made, train.sh;'
    stderr_has 'so remove it there'
    cmp {project,"$there"}/model
}

@test "--send names what a program may miss, and leaves out an environment" {
    project 'true'
    echo 'cat data/set' >project/train.sh
    mkdir project/{data,.venv}
    touch project/{data/set,.venv/{pyvenv.cfg,module.py}} outside
    ln -s ../outside project/link
    ln -s train.sh project/inner
    echo data/ >project/.gitignore
    send 1
    stderr_has 'outside the folder: the target of the link link, data/;'
    stderr_has '--send has left out the target of the link link, data/'
    [ ! -e "$there/.venv" ]
}

@test "a host that is sent to uses its own Python, and a failure names that" {
    project true
    mkdir mine
    ln -s "$python" home/bin/python3
    ln -s /bin/false mine/python3
    printf '"""Trains."""\nimport os, absent_module\n' >project/train.py
    PATH=$PWD/mine:$PATH expect 1 run "${hosts[@]}" --send project --send-ebsp \
        -- python3 train.py
    stderr_has "exit status 1 under $PWD/home/bin/python3 (python= behind"
    PATH=/usr/bin:$PATH expect 3 check "${hosts[@]}" --send project -- python3 train.py
    stderr_has "home/bin/python3 cannot run train.py: No module named 'absent_module'"
    PATH=$PWD/mine:/usr/bin:$PATH expect 1 run "${hosts[@]}" --send project \
        -- python3 train.py
    stderr_has "under $PWD/mine/python3"
}

# bats test_tags=extra
@test "a failure on this machine names its Python, too" {
    python_in_path
    expect 1 run -n 1 -- python3 -c 'import absent_module'
    stderr_has "exit status 1 under $python"
    [[ $stderr != *python=* ]]
}

# send_softmax: with --send-ebsp, for a Python that knows nothing of ebsp.
send_softmax() {
    cp "$EBSP_SRCDIR/examples/softmax.py" project
    unset PYTHONPATH EBSP_LIBRARY LD_LIBRARY_PATH
    expect 0 run "${hosts[@]}" --send project --send-ebsp -- "$python" softmax.py
}

# bats test_tags=extra
@test "with --send-ebsp a script imports the package of the ebsp that its host has" {
    project true
    send_softmax
    [[ $stderr != *'sending ebsp'* ]]
}

# bats test_tags=slow
@test "a host with the bare command gets ebsp for a script, but not for a job" {
    project true
    cp --remove-destination "$EBSP" home/bin/ebsp
    ln -s "$EBSP_BUILDDIR/plugins" home/bin # which are compared, too
    blobs_job j.json 'del(.workers)'
    expect 0 train j.json "${hosts[@]}" --send-ebsp
    [[ $stderr != *'sending ebsp'* ]]
    send_softmax
    stderr_has 'sending ebsp ('
}

# bats test_tags=extra
@test "a slow lead hands over to a host only if its files reach the user" {
    project true
    cp "$programs"/{resting,common}.py project
    cp -r project home/copy
    hands_over() {
        rm -rf ../run model-*
        expect 0 run -r ../run --ssh ../ssh -p "$lead_rests" "$@" \
            -- "$python" resting.py --lead prints
        grep -c 'the lead has moved from this machine to 127.0.0.1' <<<"$stderr" \
            >>../moves || true
    }
    cd project
    printf 'local\n127.0.0.1 dir=copy\n' >../hosts
    hands_over --hosts ../hosts
    hands_over --hosts 'local,127.0.0.1'
    hands_over --hosts 'local,127.0.0.1' --send .
    [ "$(xargs <../moves)" = '0 1 1' ]
    [ -s ../run/files/127.0.0.1/model-1 ]
}

@test "the run says when a joiner becomes the lead, and where its files are" {
    # The lead is lost in its first step.
    hold 1 0
    invite run -n 2 --hosts local -p balance --on-worker-loss drop --pace 20 \
        -- "$shares" 100000
    joiner a invitation -- "$shares" 100000
    wait_for run/events.jsonl '"event":"push","rank":1'
    kill -KILL "$(agent_of 0)"
    wait_for log 'the lead has moved from this machine to joiner1@'
    expect 0 ctl run stop
    ends_with 0
    tail -n 1 log | grep 'joiner1@.* was the lead at the end'
    joiner_ends a 0
}

# bats test_tags=extra
@test "a replacement takes the lead back from a joiner" {
    local script=("$python" "$programs/resting.py" --steps 1000000)
    invite run -n 2 --hosts local -p balance --pace 20 -- "${script[@]}"
    joiner a invitation -- "${script[@]}"
    works joiner1
    kill -KILL "$(agent_of 0)"
    wait_for log 'worker 0 .* takes over the lead from worker 1' 30
    expect 0 ctl run stop
    ends_with 0
    run -1 grep 'was the lead at the end' log
    joiner_ends a 0
}

# bats test_tags=extra
@test "a replacement replaces a file that no other worker writes" {
    cat >save.py <<'END'
import os, sys
from unittest.mock import Mock
from ebsp._output.files import Files

def save(files, text, may_replace, is_current):
    files.write_whole("model", may_replace, is_current,
                      lambda path: print(text, file=open(path, "w"), flush=True))
    print(open("model").read().strip())

if os.fork() == 0:
    save(Files(Mock()), "lost", True, True)
    sys.exit()
os.wait()
newcomer = Files(Mock())
save(newcomer, "skipping", False, False)
save(newcomer, "replacement", False, True)
save(Files(Mock()), "second", False, True)
END
    [ "$("$python" -u save.py | xargs)" = 'lost lost replacement replacement' ]
}

@test "the successor of a lost lead knows the best result, or keeps the best model" {
    cat >best.py <<'END'
import math, os, pickle, sys, numpy as np, ebsp
best, w = {"loss": math.inf}, np.zeros(1)
batches = ebsp.join({"w": w}, 8, batch=4, keep=[best] if sys.argv[1] == "keep" else [])
for epoch, loss in enumerate([3, 1, 4, 2]):
    for i in batches:
        w += 1
        ebsp.step()
    if ebsp.evaluates():
        if epoch == 2 and os.environ["EBSP_RANK"] == "0":
            os._exit(1)
        if loss < best["loss"]:
            best["loss"] = loss
            with open("model", "wb") as file:
                pickle.dump(f"loss {loss}", file, 2)
END
    local run=(run -n 2 -p balance --on-worker-loss drop -- "$python" best.py)
    expect 0 "${run[@]}" keep
    grep -q 'loss 1' model
    run -1 compgen -G 'model.earlier*'
    rm model
    expect 0 "${run[@]}" forget
    stderr_has 'which is kept as'
    grep -q 'loss 2' model
    grep -q 'loss 1' model.earlier-*
}

# bats test_tags=slow
@test "a resumed script without keep= does not lose its best model" {
    needs torch
    cat >best.py <<'END'
import os, torch, ebsp.torch as ebsp
model = torch.nn.Linear(1, 1)
opt = torch.optim.SGD(model.parameters(), 0.1)
loader = ebsp.join(model, opt, torch.utils.data.DataLoader(torch.ones(8, 1), 4))
is_resumed = ebsp.epoch() > 0
for epoch in range(ebsp.epoch(), ebsp.epoch() + 2 if is_resumed else 10**9):
    for x in loader:
        opt.zero_grad()
        model(x).mean().backward()
        opt.step()
    torch.save("worse" if is_resumed else "best", "model.pt")
    if ebsp.over():
        break
    if epoch == 1 and not is_resumed and ebsp.evaluates():
        os.system(f"{os.environ['EBSP']} ctl run stop >/dev/null &")
END
    export EBSP
    expect 0 run -r run -n 2 -p balance -- "$python" best.py
    run -1 compgen -G 'model.pt.earlier*'
    expect 0 run --resume run
    stderr_has 'which is kept as'
    grep -q best model.pt.earlier-*
    grep -q worse model.pt
}

# bats test_tags=extra
@test "an extended run logs only the last of the finished epochs again" {
    cat >logs.py <<'END'
import sys, numpy as np, ebsp
log = open("open.csv", "a")
batches = ebsp.join({"w": np.zeros(1)}, 8, batch=4)
for epoch in range(ebsp.epoch() if sys.argv[2:] else 0, int(sys.argv[1])):
    for i in batches:
        ebsp.step()
    print(epoch, file=log)
    with open("closed.csv", "a") as closed:
        print(epoch, file=closed)
END
    expect 0 run -r run -n 1 -p balance -- "$python" logs.py 2
    expect 0 run --resume run -- "$python" logs.py 3
    expect 0 run --resume run -- "$python" logs.py 4 asks
    [ "$(xargs <open.csv)" = '0 1 1 2 3' ]
    cmp open.csv closed.csv
}

@test "a resumed script keeps a copy of each log that it replaces, and of no other file" {
    cat >logs.py <<'END'
import pathlib, sys, numpy as np, ebsp
pathlib.Path("settings").write_text("the same each time")
early = open("early", "w")
batches = ebsp.join({"w": np.zeros(1)}, 8, batch=4)
late = open("late", "w")
for epoch in range(ebsp.epoch(), int(sys.argv[1])):
    for i in batches:
        ebsp.step()
    print(epoch, file=early)
    print(epoch, file=late)
END
    expect 0 run -r run -n 1 -p balance -- "$python" logs.py 2
    expect 0 run --resume run -- "$python" logs.py 4
    stderr_has 'replaces a log from before a restart, which is kept as "early.earlier-'
    [ "$(cat early.earlier-* early | xargs)" = '0 1 2 3' ]
    [ "$(cat late.earlier-* late | xargs)" = '0 1 2 3' ]
    run -1 compgen -G 'settings.*'
}

# Ends best.py, which has `batches` and `save`, with a loop, and runs it twice.
dealt_resume_keeps_best() {
    cat >>best.py <<'END'
for epoch in range(ebsp.epoch(), int(sys.argv[1])):
    for batch in batches:
        ebsp.step()
    if ebsp.evaluates():
        save("worse" if epoch > 1 else "best")
END
    expect 0 run -r run -n 1 -p bsp -- "$python" best.py 2
    run -1 compgen -G 'model.earlier*'
    expect 0 run --resume run -- "$python" best.py 4
    stderr_has 'which is kept as'
    grep -q best model.earlier-*
    grep -q worse model
}

# bats test_tags=extra
@test "a resumed script that is dealt mini-batches does not lose its best model" {
    cat >best.py <<'END'
import pickle, sys, numpy as np, ebsp
batches = ebsp.join({"w": np.zeros(1, "f")}, 8, batch=4)
def save(text):
    with open("model", "wb") as file:
        pickle.dump(text, file, 2)
END
    dealt_resume_keeps_best
}

# bats test_tags=slow
@test "a resumed script that is dealt mini-batches keeps the best model of torch.save" {
    needs torch
    cat >best.py <<'END'
import sys, torch, ebsp.torch as ebsp
loader = torch.utils.data.DataLoader(range(8), batch_size=4)
batches = ebsp.join(torch.nn.Linear(1, 1), None, loader)
def save(text):
    torch.save(text, "model")
END
    dealt_resume_keeps_best
}
