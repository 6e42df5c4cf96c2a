#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# What a host lacks is named, with the option that brings it.  The host shares this
# machine's disks, but has another home folder, and works in a copy.
# shellcheck disable=SC2016,SC2088,SC2154 # scripts; their ~; variables of sshd.bash
load ebsp
load ../tools/sshd

setup() {
    ebsp_setup
    need_sshd
    requires command -v git
    requires /usr/bin/python3 -c 'import numpy'
    allow_late_sanitizer
    start_sshd 127.0.0.1
    there=$sshd_dir/home
    export HOME=$PWD/home EBSP_LIBRARY=$EBSP_BUILDDIR/libebsp.so.1
    mkdir -p home/project
    cd home/project || return
    cp "$EBSP_SRCDIR/tests/python/lacks.py" .
    hosts=127.0.0.1
}
teardown() { sshd_teardown; }

# on_host STATUS OPTION... -- COMMAND...
on_host() {
    rm -rf run
    PATH=/usr/bin:$PATH expect "$1" run -r run -p balance --ssh "$sshd_client" \
        --hosts "$hosts" --send-ebsp --send . "${@:2}" || { echo "$stderr" && return 1; }
}
# runs STATUS CODE [OPTION...]
runs() { on_host "$1" "${@:3}" -- python3 lacks.py "$2"; }
# has_environment: ~/ml of the host, which only an interactive shell activates.
has_environment() {
    /usr/bin/python3 -m venv --without-pip --system-site-packages "$there/ml"
    site=$(echo "$there"/ml/lib/*/site-packages)
    printf 'case $- in *i*) ;; *) return; esac\necho Welcome\n. ~/ml/bin/activate\n' >"$there/.bashrc"
}
# has_package FOLDER VERSION
has_package() { mkdir -p "$1/alpha-$2.dist-info" && touch "$1/alpha.py"; }

# bats test_tags=extra
@test "a missing command or module names the host and the option" {
    on_host 3 -- absent-tool
    stderr_has '127.0.0.1: "absent-tool": no such program on this host; --send-env'
    runs 1 'import absent_module'
    stderr_has '127.0.0.1 cannot import absent_module; --send-env installs'
}

# bats test_tags=extra
@test "a login shell's command is used, its Python is named, and other versions are listed" {
    [ "$(getent passwd "$(id -u)" | cut -d: -f7)" = /bin/bash ] || skip "needs: bash as the login shell"
    has_environment
    has_package "$site" 1.0
    printf '#!/bin/sh\nexec python3 lacks.py "import alpha"\n' >"$there/ml/bin/tool"
    chmod +x "$there/ml/bin/tool"
    on_host 0 -- tool
    stderr_has "the run uses $there/ml/bin/tool, which only a login shell finds"
    runs 1 'import alpha'
    stderr_has "write '127.0.0.1 python=$there/ml/bin/python3' in --hosts"

    has_package "$(/usr/bin/python3 -m site --user-site)" 2.0
    hosts="local,127.0.0.1 python=$there/ml/bin/python3"
    PYTHONPATH=$EBSP_SRCDIR/python runs 0 'import alpha'
    [[ $stderr == *'other versions (--send-env gives them yours): alpha ('*' on 127.0.0.1'* ]]
    [[ $stderr != *numpy* ]]
}

@test "a variable that only this shell has is named, and its value stays here" {
    export RATE=top-secret UNREAD=1
    runs 0 'print("rate", os.getenv("RATE"), os.getenv("ABSENT"))'
    stdout_has 'rate None'
    stderr_has 'lacks.py:1 reads RATE, which is set here and not on 127.0.0.1'
    stdout_has 'result: not checked, because the program reads RATE'
    [[ $stderr != *UNREAD* && $stderr != *ABSENT* ]]
    run ! grep -rl top-secret run "$there"
    runs 0 'assert os.environ["RATE"]' --env RATE
    [[ $stderr$output != *'reads RATE'* ]]

    echo 'rate=${RATE:-1}' >common.sh
    printf '# $UNREAD\n. "$(dirname "$0")/common.sh"\npython3 lacks.py >log 2>&1\n' >train.sh
    on_host 0 -- sh train.sh
    stderr_has 'common.sh reads RATE'
    [[ $stderr != *UNREAD* ]]
}

@test "a file that the host lacks is named with the option that sends it" {
    mkdir -p data/deep ../sets/a ../real
    touch data/deep/x ../sets/a/y ../weights ../real/z
    printf 'data/\n' >.gitignore
    printf '*\n' >data/.gitignore
    ln -s "$HOME/real" linked
    runs 1 'open("data/deep/x")'
    stderr_has '127.0.0.1 lacks data/deep/x, which this machine has: add --send data'
    [[ $stderr != *clash* ]]
    runs 1 'open(os.path.expanduser("~/sets/a/y"))'
    stderr_has 'add --send ~/sets/a'
    on_host 1 -- ls ../sets/a
    stderr_has 'add --send ../sets'
    runs 1 'open("nowhere")'
    [[ $stderr != *' lacks '* ]]

    runs 0 'for x in "data/deep/x ../sets/a/y ~/sets/a/y ~/weights".split():
        open(os.path.expanduser(x))
assert os.listdir("linked") == ["z"] and not os.path.islink("linked")
open("model", "w")' --send data/ --send ../sets --send ~/weights --send linked --send data
    [ -e run/files/127.0.0.1/project/model ]
    ln -s "$HOME/real/z" ../sets/outer
    runs 0 'assert os.readlink("../sets/outer") == "../real/z"' --send ../sets --send ../real
    ln -s ../real/z ../sets/relative
    runs 1 'open("../sets/relative")' --send ../sets
    stderr_has "add --send for a folder that holds $HOME/real/z"
    on_host 3 --send absent -- true
    stderr_has '--send absent: no such file or folder'
}

# bats test_tags=extra
@test "a model that the host cannot download is named, and is found once it is sent" {
    local python model=.cache/huggingface/hub/models--ada--net
    python=$(newest_python) || skip "needs: the newest PyTorch, which tests/newest-python installs"
    hosts="127.0.0.1 python=$python"
    unset HF_HOME HF_HUB_CACHE
    mkdir -p "$HOME/$model"/{refs,blobs,snapshots/1,../blobs/ab}
    printf 1 >"$HOME/$model/refs/main"
    touch "$HOME/$model"/../blobs/{.huggingface-shared-blobs,ab/abc}
    ln -s ../../blobs/ab/abc "$HOME/$model/blobs/f"
    ln -s ../../blobs/f "$HOME/$model/snapshots/1/config.json"
    code='import huggingface_hub as hub; open(hub.hf_hub_download("ada/net", "config.json"))'
    runs 1 "$code" --env HF_HUB_OFFLINE=1
    stderr_has "127.0.0.1 cannot download ada/net from the hub"
    stderr_has "add: --send ~/$model"$'\n'
    runs 0 "$code" --send "$HOME/$model" --env HF_HUB_OFFLINE=1
    [[ $stderr != *'target of the link'* && -z $(find -L "$there/.cache" -type l) ]]
    runs 1 "${code/config/other}" --send "$HOME/$model" --env HF_HUB_OFFLINE=1
    stderr_has 'from the hub. Download all of it on this machine first'
    [ -L "$there/$model" ]
    cp -r "$HOME/$model"{,2}
    runs 0 pass --send "$HOME/${model}2"
    [ ! -L "$there/$model" ]
}
