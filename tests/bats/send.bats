#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# --send, --send-ebsp, and a host's own folder and interpreter.
# shellcheck disable=SC2016,SC2154 # scripts; variables of sshd.bash
load ebsp
load jobs
load program
load join
load ../tools/sshd

setup() {
    program_setup
    need_sshd
    requires command -v git
    allow_late_sanitizer
    start_sshd 127.0.0.1
    hosts=(--ssh "$sshd_client" --hosts '127.0.0.1 dir="~/my code"')
    there="$sshd_dir/home/my code"
    mkdir project
    printf 'pwd -P; exec %q epochs=1\n' "$PWD/client" >project/train.sh
}
teardown() { sshd_teardown; }

# send STATUS [ARG...]: runs train.sh of the project on the host.
send() {
    expect "$1" run "${hosts[@]}" --send project "${@:2}" -- sh train.sh ||
        { echo "$stderr" && return 1; }
}
listing() { (cd "$1" && find . ! -type d -printf '%p %y %m %s %l\n' | sort); }

@test "a folder arrives without what git ignores, and then only its changes" {
    mkdir -p project/{data,deep/er,runs/old,__pycache__}
    printf 'data/\n*.log\n!keep.log\n' >project/.gitignore
    (cd project &&
        touch $'new\nline' $'\xff\xfe' ' blank ' ./-rf '~' keep.log deep/er/module.py)
    install -m 751 /dev/null project/tool
    ln -s /nowhere project/link
    listing project >expected
    touch project/{data/set,a.log,runs/old/{job.json,events.jsonl},__pycache__/a.pyc}
    printf 'ebsp-invitation 1 example.org:4711 1 %064d\n' 7 >project/for-a-friend
    send 0
    stdout_has "$there"
    listing "$there" | grep -av '^./.ebsp-sent ' | diff -a expected -
    [ ! -e project/.git ]

    echo result >"$there/model.pt"
    rm -r project/deep
    echo 1 >project/keep.log
    chmod 700 project/tool
    ln -sfn keep.log project/link
    send 0
    stderr_has 'sent 1 file (2 B)'
    [ ! -e "$there/deep" ]
    [ "$(stat -c %a "$there/tool") $(<"$there/link")" = '700 1' ]
    [ -s "$there/model.pt" ]
}

@test "ebsp's own runs and benchmarks stay here, whatever their names, and other runs do not" {
    mkdir -p project/runs/{detect,early}
    touch project/runs/detect/{events.jsonl,log,settings.json}
    listing project >expected
    touch project/runs/early/{events.jsonl,log,coordinator.json}
    send 0 -r project/runs/first
    expect 0 bench "${hosts[@]}" --seeds 2 -o project/compared --send project -- sh train.sh
    listing "$there" | grep -av '^./.ebsp-sent ' | diff -a expected -
}

@test "what an earlier run's program has written to runs/ stays here, unless the command names it" {
    cd project
    mkdir runs
    touch -d '1 hour ago' runs/start.sh
    (($(stat -c %W runs) > 0)) || skip "the file system does not know when a file was made"
    expect 0 run -n 1 -- sh -c 'touch runs/best.pt && exec sh train.sh'
    expect 0 run "${hosts[@]}" --send . -- sh train.sh --out runs/best
    stderr_has "the outputs in runs/ that the command does not name"
    [ "$(ls "$there/runs")" = start.sh ]
    expect 0 run "${hosts[@]}" --send . -- sh train.sh model=runs/best.pt
    [ -e "$there/runs/best.pt" ]
}

@test "in a repository git's own rules hold, and the current folder is kept" {
    hosts=(--ssh "$sshd_client" --hosts 127.0.0.1)
    cd project
    git init -q
    git init -q nested
    echo '*.bin' >.git/info/exclude
    touch tracked.bin other.bin gone nested/inner.py
    git add -f tracked.bin gone
    rm gone
    cd nested
    expect 0 run "${hosts[@]}" -r ../../run --send .. -- sh ../train.sh
    there=$(echo "$sshd_dir"/home/.cache/ebsp/sent/project-*)
    stdout_has "$there/nested"
    [ "$(cd "$there" && echo * nested/*)" = 'nested tracked.bin train.sh nested/inner.py' ]
    [ ! -e "$there/.git" ]
}

@test "too much is refused before any host is contacted, with the largest files" {
    hosts=(--ssh false --hosts 127.0.0.1)
    truncate -s 900G project/huge
    truncate -s 5M project/large
    send 3
    stderr_has 'at most 2.0 GB are sent; the largest files are huge ('
    stderr_has ', large (5.2 MB)'
    rm project/huge
    send 3 --chdir /
    stderr_has 'does not lie in it'
    mkdir project/photos
    (cd project/photos && seq 201 | xargs touch)
    send 3 --send-limit 1GB:200
    stderr_has 'more than 200 files, many of them in photos'
    [ ! -e runs ]
}

@test "nothing is written through a link of the host, nor taken from the original" {
    mkdir -p "$there" project/lib outside
    touch project/lib/a.py
    ln -s "$PWD/outside" "$there/lib"
    send 3
    stderr_has 'lib/a.py: this host has a file or a link in the place of its folder'
    [ ! -e outside/a.py ]
    hosts=(--ssh "$sshd_client" --hosts "127.0.0.1 dir=$PWD/project")
    send 0
    [ ! -e project/.ebsp-sent ]
}

@test "a host has its own folder and interpreter, also in ebsp check" {
    mkdir -p "$there" "$sshd_dir/home/venv"
    cp project/train.sh "$there"
    ln -s /bin/sh "$sshd_dir/home/venv/python"
    echo '127.0.0.1 dir="my code" python=~/venv/python' >hosts
    expect 0 run --ssh "$sshd_client" --hosts hosts -- python9 train.sh
    stdout_has "$there"
    rm "$sshd_dir/home/venv/python"
    expect 3 check --ssh "$sshd_client" --hosts hosts -- python9 train.sh
    stdout_has 'python= of this host'
}

@test "a host that has this ebsp keeps it, and one without is told how to get it" {
    send 0 --send-ebsp
    [ ! -e "$sshd_dir/home/.cache/ebsp/bundle" ]
    rm "$sshd_dir/bin/ebsp"
    send 3
    stderr_has '--send-ebsp copies this one there'
}

# copy_ebsp: gives the host an installation of its own, in ./own.
copy_ebsp() {
    mkdir -p own/plugins
    cp "$EBSP" "$EBSP_BUILDDIR/libebsp.so.1" own
    cp "$EBSP_BUILDDIR"/plugins/*.so own/plugins
    cp -r "$EBSP_SRCDIR/python" own
    ln -sf "$PWD/own/ebsp" "$sshd_dir/bin/ebsp"
}

# is_sent ARG...: the host would get the bundle.  Its tar saves the transfer.
is_sent() {
    host_has tar false
    expect 3 "$@"
    stderr_has 'sending ebsp ('
}

# bats test_tags=extra
@test "other files of the same version are replaced with --send-ebsp, and else noted" {
    copy_ebsp
    blobs_job j.json 'del(.workers)'
    send 0
    [[ $stderr != *'another one'* ]]
    send 0 --send-ebsp
    echo '# older' >>own/python/ebsp/_error.py
    send 0
    stderr_has 'the Python package of ebsp on this host is another one'
    is_sent run "${hosts[@]}" --send-ebsp -- true
    expect 0 train j.json "${hosts[@]}" --send-ebsp
    echo >>own/ebsp
    is_sent train j.json "${hosts[@]}" --send-ebsp
    host_has uname 'echo Linux vax'
    send 0 --send-ebsp
    stderr_has 'it keeps its own ebsp, which is not the same as this one: the host is Linux vax'
}

# host_has NAME SCRIPT: a program of the host.
host_has() { shell_script "$sshd_dir/bin/$1" "$2"; }

# bats test_tags=extra
@test "a host that cannot run this ebsp gets nothing, and the way out is named" {
    local needed
    needed=$({ ldd "$EBSP" | awk '$3 ~ /^\// && $1 !~ /^lib[cm]\.so/ { print $3 }' &&
        ls "$EBSP" "$EBSP_BUILDDIR"/{plugins/*.so,libebsp.so.1}; } | xargs objdump -p |
        sed -n 's/.* GLIBC_2\.\([0-9]*\).*/\1/p' | sort -n | tail -n 1)
    rm "$sshd_dir/bin/ebsp"
    host_has getconf "echo glibc 2.$((needed - 1))"
    send 3 --send-ebsp
    stderr_has "has glibc 2.$((needed - 1)), but this ebsp needs glibc 2.$needed or later"
    ((needed <= 28)) ||
        stderr_has './quickstart wheel && pip install --force-reinstall --no-deps build/ebsp-*.whl'
    host_has getconf 'echo glibc 2.9'
    send 3 --send-ebsp
    stderr_has --remote-path
    host_has getconf false
    host_has ldd 'echo musl libc >&2'
    send 3 --send-ebsp
    stderr_has 'the host has musl'
    host_has uname 'echo Linux vax'
    send 3 --send-ebsp
    stderr_has "the host is Linux vax, but this ebsp is for $(uname -sm)"
    stderr_has --remote-path
    [ ! -e "$sshd_dir/home/.cache/ebsp/bundle" ]

    # The very release is enough.  This tar saves the time of the transfer.
    rm "$sshd_dir/bin/uname"
    host_has getconf "echo glibc 2.$needed"
    host_has tar false
    send 3 --send-ebsp
    stderr_has 'sending ebsp ('
}

# bats test_tags=slow
@test "a host with another ebsp gets this one once, with the Python package" {
    requires /usr/bin/python3 -c 'import numpy'
    unset PYTHONPATH EBSP_LIBRARY LD_LIBRARY_PATH
    rm "$sshd_dir/bin/ebsp"
    printf '#!/bin/sh\necho ebsp-worker 1 0.0.1; cat\n' >"$sshd_dir/bin/ebsp"
    chmod +x "$sshd_dir/bin/ebsp"
    send 6
    stderr_has '--send-ebsp copies this one there'
    cp "$EBSP_SRCDIR/examples/softmax.py" project
    echo 'cat /proc/[0-9]*/maps 2>/dev/null | grep -m 1 "$HOME.*/lib/libdnnl"
        echo "libraries $LD_LIBRARY_PATH."
        exec /usr/bin/python3 softmax.py' >project/train.sh
    send 0 --send-ebsp --tunnel always
    stderr_has 'sending ebsp ('
    stdout_has /lib/libdnnl
    [[ $output =~ libraries\ [^:]*/tree\. ]]
    blobs_job j.json 'del(.workers)'
    expect 0 train j.json "${hosts[@]}" --send-ebsp
    [[ $stderr != *'sending ebsp'* ]]
}

# bats test_tags=slow
@test "a host that is added to a run gets the folder" {
    start_held --ssh "$sshd_client" -n 1 --max-workers 2 -p asp --send project \
        -- "$PWD/client" hold@0=2
    expect 0 ctl run add-worker 127.0.0.1
    wait_for run/events.jsonl '"event":"hello".*"rank":1'
    touch project/go
    ends_with 0
    grep -q '127.0.0.1: sent 1 file' log
}

# bats test_tags=slow
@test "a host with a tunnel and a sent folder works with a joiner, also after --resume" {
    local options=(--ssh "$sshd_client" --tunnel always --send project)
    printf 'exec %q\n' "$EBSP_BUILDDIR/tests/tools/shares" >project/train.sh
    invite run "${options[@]}" --hosts 127.0.0.1 -n 2 -p auto --pace 400 \
        -- sh train.sh
    joiner a invitation -- sh project/train.sh
    works joiner1
    kill "$run"
    ends_with 143
    rm -r "$sshd_dir/home/.cache"
    bg log ebsp run --resume run "${options[@]}"
    run=$!
    wait_for log 'joiner1@.* has joined' 90 # its pauses have grown
    works joiner1
    ebsp ctl run pace 0
    ends_with 0
    joiner_ends a 0
    expect 0 chaos --check run
    grep -q '127.0.0.1: sent 1 file' log
}
