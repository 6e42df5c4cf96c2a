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
# has_smi STATUS LINE...
has_smi() {
    printf '%s\n' "${@:2}" >"$home/smi"
    printf '#!/bin/sh\ncat ~/smi\nexit %s\n' "$1" >"$sshd_dir/bin/nvidia-smi"
    chmod +x "$sshd_dir/bin/nvidia-smi"
}
# has_cards CUDA BUILDS...: its driver runs that, and each card only these builds of PyTorch.
has_cards() {
    local builds=("${@:2}")
    has_smi 0 "CUDA Version : $1" "${builds[@]/#/    Product Name : }"
    printf '%s\n' "${builds[@]}" >"$home/card"
}
errors_say() { [[ $(tr -s ' |\n' ' ' <<<"$stderr") == *"$1"* ]] || ! echo "$stderr"; }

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
    has_cards 12.4 'cu130 cu124'
    on_host 0 'torch; nvidia-blas; alpha'
    stdout_has $'torch 9.0+cu124\nnvidia-blas 124\nalpha 1.0'
    stderr_has 'PyTorch 9.0 (cu124) comes from an index'
}

# bats test_tags=extra
@test "a card without a build gets a remedy that exists, before any other package" {
    wheel index torch 9.0+cu132 && wheel index torch 9.0+cu134 && wheel index alpha 1.0
    pip_in venv install alpha torch==9.0+cu132
    has_smi 18 'Failed to initialize NVML: Driver/library version mismatch'
    on_host 3 true
    errors_say 'version mismatch nvidia-smi cannot tell its cards: restart the host'
    has_cards 12.8 cu126
    on_host 3 true
    errors_say 'update its driver, which is too old for cu132, cu134, or install an older PyTorch'
    has_cards 13.0 cu132 cu126
    on_host 3 true
    errors_say 'card 1: no kernel image is available'
    errors_say 'name its other cards with gpu_groups='
    [ -z "$(find "$home" -name 'alpha*')" ]
    on_host 0 'torch; alpha' --env CUDA_VISIBLE_DEVICES=0,1 --hosts '127.0.0.1 gpu_groups=0'
    stdout_has $'torch 9.0+cu132\nalpha 1.0'
}

# bats test_tags=extra
@test "the cards of AMD and Intel get their builds, with the libraries of these" {
    wheel index torch 9.0 && wheel index torch 9.0+xpu
    wheel index torch 9.0+rocm7.2 && wheel index torch 9.0+rocm10.1 'rocm[libraries]'
    mkdir rocm-10.1 && wheel rocm-10.1 rocm 10.1
    printf '[build-system]\nrequires = []\nbuild-backend = "own"\nbackend-path = ["."]\n' \
        >rocm-10.1/pyproject.toml
    printf 'import shutil\ndef build_wheel(to, *_):\n    shutil.copy(name := "%s", to)\n    return name\n' \
        rocm-10.1-py3-none-any.whl >rocm-10.1/own.py
    tar czf index/rocm-10.1.tar.gz rocm-10.1
    pip_in venv install 'torch===9.0'
    echo rocm7.2 rocm10.1 xpu >"$home/card"
    on_host 0 'torch; rocm' --env HIP_VISIBLE_DEVICES=0
    stdout_has $'torch 9.0+rocm10.1\nrocm 10.1'
    on_host 0 torch --env ZE_AFFINITY_MASK=0
    stdout_has 'torch 9.0+xpu'
}

# bats test_tags=extra
@test "neither a dead index nor the host's constraints keep it from its packages" {
    wheel index alpha 1.0 && wheel index pip 1.0 && wheel index zeta 1.0 && wheel private secret 1.0
    pip_in venv install alpha secret zeta
    mkdir "$home/simple"
    echo 'alpha==2.0' >"$home/constraints"
    printf '[global]\nindex-url = file://%s\nextra-index-url = %s\nfind-links = %s\nconstraint = %s\n' \
        "$home/simple" "https://127.0.0.1:$sshd_port" "$PWD/index" "$home/constraints" \
        >"$home/.config/pip/pip.conf"
    on_host 0 'alpha; secret; zeta'
    stderr_has $'does not give: secret\n'
}

# bats test_tags=extra
@test "what another environment of the host has is not sent" {
    wheel private alpha 1.0 && wheel private beta 1.0 && wheel private beta 2.0
    pip_in venv install alpha beta==2.0
    /usr/bin/python3 -m venv --without-pip "$home/ml"
    pip_in "$home/ml" install alpha beta==1.0
    on_host 0 'alpha; beta'
    stdout_has $'alpha 1.0\nbeta 2.0'
    stderr_has $'does not give: beta\n'
}

# bats test_tags=extra
@test "a PyTorch of the host is used if it fits, and its environment stays as it is" {
    wheel private torch 9.0 && wheel private torch 9.0+cu126 nvidia-blas
    wheel private nvidia-blas 126 && wheel private other 1.0
    pip_in venv install 'torch===9.0'
    /usr/bin/python3 -m venv --without-pip "$home/ml"
    pip_in "$home/ml" install torch==9.0+cu126 other
    find "$home/ml" -type f -printf '%p %s %T@\n' | sort >before
    has_cards 12.4 cu126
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
    wheel private alpha 1.0 && wheel private torch 9.0 alpha && wheel index torch 9.0 alpha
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
