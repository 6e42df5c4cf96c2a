#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy,live
# --send-env, with made-up packages.  The host's index is a folder of wheels.
# shellcheck disable=SC2016,SC2154 # scripts; variables of sshd.bash
load ebsp
load program
load ../tools/sshd

setup() {
    program_setup
    need_sshd
    requires /usr/bin/python3 -c 'import ensurepip'
    start_sshd 127.0.0.1
    home=$sshd_dir/home
    mkdir -p index private "$home/.config/pip"
    printf '[global]\nno-index = true\nfind-links = %s\n' "$PWD/index" \
        >"$home/.config/pip/pip.conf"
    /usr/bin/python3 -m venv --without-pip venv
}
teardown() { sshd_teardown; }

wheel() { /usr/bin/python3 "$EBSP_SRCDIR/tests/python/make_wheel.py" "$@"; }
# pip_in FOLDER WORD...: changes that environment.
pip_in() {
    PIP_NO_INDEX=1 PIP_FIND_LINKS="index private" \
        /usr/bin/python3 -m pip -q --python "$1/bin/python3" "${@:2}"
}
# on_host STATUS COMMANDS [OPTION...]: runs them there, and then trains.
on_host() {
    PATH=$PWD/venv/bin:$PATH expect "$1" run --ssh "$sshd_client" --hosts 127.0.0.1 \
        --send-env "${@:3}" -- sh -ec "$2; exec ./client epochs=1" ||
        { echo "$stderr" && return 1; }
}
# has_card DRIVER CAPABILITY BUILD: only that build of PyTorch works on it.
has_card() {
    printf '#!/bin/sh\necho "%s, %s"\n' "$1" "$2" >"$sshd_dir/bin/nvidia-smi"
    chmod +x "$sshd_dir/bin/nvidia-smi"
    echo "$3" >"$home/card"
}

# bats test_tags=extra
@test "a PyTorch that is too old is not installed" {
    wheel index torch 2.5.1
    pip_in venv install torch
    on_host 3 true
    stderr_has 'ebsp needs PyTorch 2.6 or later, but '
    [ ! -e "$home/.cache/ebsp/env" ]
}

@test "a host gets the user's versions, and later only what has changed" {
    wheel index alpha 1.0 && wheel index alpha 2.0 && wheel index beta 1.0
    wheel private secret 3.0
    pip_in venv install alpha==1.0 beta secret
    mkdir -p project/draft project/draft.egg-info
    echo 'print("draft 1")' >project/draft/__init__.py
    printf 'Name: draft\nVersion: 0.1\n' >project/draft.egg-info/PKG-INFO
    echo "$PWD/project" >"$(echo venv/lib/*/site-packages)/easy-install.pth"
    on_host 0 'alpha; beta; secret; command -v alpha
        python3 -c "import draft; print(draft.__file__)"'
    stdout_has $'alpha 1.0\nbeta 1.0\nsecret 3.0\n'"$home/.cache/ebsp/env/venv-"
    [[ $output == *$'draft 1\n'"$home"/*/editable/draft/*/project/draft/__init__.py* ]]
    stderr_has 'sent the packages that its index does not give: draft, secret'

    ln -s "$PWD/client" project
    on_host 0 'python3 -c "import draft; print(draft.__file__)"' --send project
    [[ $output == *"$home"/.cache/ebsp/sent/project-*/draft/__init__.py* ]]
    [[ $stderr != *installing* ]]

    pip_in venv install alpha==2.0
    pip_in venv uninstall -y beta
    echo 'print("draft 22")' >project/draft/__init__.py
    on_host 0 'alpha; [ ! -e "$(dirname "$(command -v alpha)")/beta" ]; python3 -c "import draft"'
    stdout_has $'alpha 2.0\ndraft 22'
    [[ $stderr == *'does not give: draft'* && $stderr != *secret* ]]
}

@test "what git ignores of an editable package stays here, unless its build has made it" {
    mkdir -p project/src/draft project/src/draft.egg-info
    touch project/setup.py project/src/local_settings.py project/src/draft/{__init__.py,_version.py,fast.so,secrets.yaml}
    printf '%s\n' local_settings.py _version.py '*.so' secrets.yaml >project/.gitignore
    printf 'Name: draft\nVersion: 0.1\n' >project/src/draft.egg-info/PKG-INFO
    echo local_settings >project/src/draft.egg-info/top_level.txt
    echo "$PWD/project/src" >"$(echo venv/lib/*/site-packages)/easy-install.pth"
    on_host 0 'python3 -c "import draft._version"'
    [ "$(find "$home" -name fast.so -o -name secrets.yaml -o -name local_settings.py | wc -l)" -eq 1 ]
    stderr_has 'as its build has made them: _version.py, fast.so'
    stderr_has 'which stay here: local_settings.py, secrets.yaml'
}

# bats test_tags=extra
@test "PyTorch is the first build that fits the card and works on it" {
    local build
    for build in 130 126 124; do
        wheel index torch 9.0+cu$build nvidia-blas==$build alpha
        wheel index nvidia-blas $build
    done
    wheel index alpha 1.0 && wheel index alpha 2.0
    pip_in venv install alpha==1.0 torch==9.0+cu130
    has_card 580.65.06 6.1 'cu130 cu124'
    on_host 0 'torch; nvidia-blas; alpha'
    stdout_has $'torch 9.0+cu124\nnvidia-blas 124\nalpha 1.0'
    stderr_has 'PyTorch 9.0 (cu124) comes from its index'
}

# bats test_tags=extra
@test "a PyTorch of the host is used if it fits, and its environment stays as it is" {
    wheel private torch 9.0 && wheel private torch 9.0+cu126 nvidia-blas
    wheel private nvidia-blas 126 && wheel private other 1.0
    pip_in venv install 'torch===9.0'
    /usr/bin/python3 -m venv --without-pip "$home/ml"
    pip_in "$home/ml" install torch==9.0+cu126 other
    find "$home/ml" -type f -printf '%p %s %T@\n' | sort >before
    has_card 550.1 8.6 cu126
    on_host 0 'torch; nvidia-blas; [ ! -e "$(dirname "$(command -v torch)")/other" ]'
    stdout_has $'torch 9.0+cu126\nnvidia-blas 126'
    stderr_has 'comes from ~/ml/lib/'
    find "$home/ml" -type f -printf '%p %s %T@\n' | sort | diff before -
}

# bats test_tags=extra
@test "a failure names the host and quotes the installer, and the next run goes on" {
    wheel index alpha 1.0
    pip_in venv install alpha
    mv index/alpha* private
    on_host 3 alpha --send-limit 1B
    stderr_has '127.0.0.1: --send-env has failed'
    stderr_has 'No matching distribution found for alpha==1.0'
    stderr_has 'exceed --send-limit'
    stderr_has ' 3GB; see'
    echo broken >index/alpha-1.0-py3-none-any.whl
    on_host 3 alpha
    stderr_has "Wheel 'alpha' located at"
    mv private/alpha* index
    on_host 0 alpha
}

# bats test_tags=extra
@test "a host without ensurepip gets pip, and a package that cannot be sent is named" {
    local site
    printf '#!/bin/sh\ncase $* in *"venv /"*) exit 1; esac\nexec /usr/bin/python3 "$@"\n' >wrapper
    wheel index alpha 1.0
    pip_in venv install alpha
    site=$(echo venv/lib/*/site-packages)
    /usr/bin/python3 -m venv --without-pip "$home/base"
    install wrapper "$home/base/bin/$(basename "${site%/*}")"
    mkdir "$site/apt-1.0.dist-info"
    printf 'Name: apt\nVersion: 1.0\n' >"$site/apt-1.0.dist-info/METADATA"
    mkdir "$site/old-1.0.egg-info"
    printf 'Name: old\nVersion: 1.0\n' >"$site/old-1.0.egg-info/PKG-INFO"
    printf '../old.py\nPKG-INFO\n' >"$site/old-1.0.egg-info/installed-files.txt"
    touch "$site/old.py"
    on_host 0 'alpha; python3 -c "import old"; cat "$(dirname "$(command -v alpha)")"/../lib/*/site-packages/pip-*/WHEEL
        [ ! -e "$(dirname "$(command -v alpha)")/pip" ]' --hosts '127.0.0.1 python=~/base/bin/python3'
    stderr_has 'they cannot be sent: apt (its files are not listed)'
    on_host 0 true
    stderr_has 'they cannot be sent: apt'
}

# bats test_tags=extra
@test "a host's uv installs from its own index" {
    local python
    python=$(newest_python) || skip "needs: the newest PyTorch, which tests/newest-python installs"
    ln -s "${python%/*}/uv" "$sshd_dir/bin"
    mkdir "$home/.config/uv"
    printf 'no-index = true\nfind-links = ["%s"]\n' "$PWD/index" >"$home/.config/uv/uv.toml"
    wheel index alpha 1.0 && wheel private secret 1.0 && wheel index zeta 1.0
    pip_in venv install alpha secret zeta
    on_host 0 'alpha; secret; zeta'
    stderr_has 'does not give: secret'
    [ "$(cat "$home"/.cache/ebsp/env/*/lib/*/site-packages/alpha-*/INSTALLER)" = uv ]
}

# bats test_tags=extra
@test "after a failure the finished packages stay, and a half installed one is replaced" {
    local site
    wheel private alpha 1.0 && wheel private torch 9.0 && wheel index torch 9.0
    wheel private beta 1.0 torch
    pip_in venv install alpha beta
    echo broken >index/beta-1.0-py3-none-any.whl
    on_host 3 true
    stderr_has 'does not give: alpha'
    site=$(echo "$home"/.cache/ebsp/env/*/lib/*/site-packages)
    mkdir "$site/beta-1.0.dist-info"
    printf 'Name: beta\nVersion: 1.0\n' >"$site/beta-1.0.dist-info/METADATA"
    cp private/beta* index
    on_host 0 'alpha; beta'
    stdout_has $'alpha 1.0\nbeta 1.0'
    [[ $stderr != *@(does not give|PyTorch)* ]]
}
