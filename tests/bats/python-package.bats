#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# The Python package installs without an index, and agrees with the header.
load ebsp
load python
real_times
load program
load join
load ../tools/sshd

teardown() { sshd_teardown; }

# A virtual environment sees the packages of the system's Python only.
export EBSP_TORCH_PYTHON=/usr/bin/python3

# copy_source [FILE...]: the files of the package and these go into source/, because
# pip builds where they are.  If files are named, they must include packaging/compiler.
copy_source() {
    mkdir source
    (cd "$EBSP_SRCDIR" && cp -r --parents --no-preserve=mode pyproject.toml \
        setup.py MANIFEST.in configure.ac LICENSE python include src/client \
        "${@:-packaging/compiler}" "$OLDPWD/source")
}

# make_environment: makes the virtual environment env/, whose pip needs no index.
make_environment() {
    local module
    for module in venv pip setuptools wheel; do
        needs "$module"
    done
    unset PYTHONPATH EBSP_LIBRARY
    "$python" -m venv --system-site-packages --without-pip env
}

# installs WHAT PATTERN: into a virtual environment, where it then trains.  The
# pattern is the reason why it has no command.
installs() {
    local version
    make_environment
    run -0 env/bin/python -m pip install --no-build-isolation --no-index "$1"
    [[ $output == *"without the command"$2 ]]
    version=$("$EBSP" --version | awk 'NR == 1 { print $2 }')
    grep '^Tag: py3-none-linux' env/lib/*/*/"ebsp-$version.dist-info/WHEEL"
    ls env/lib/*/*/ebsp/{py.typed,libebsp.so.1,torch/__init__.py}
    python=$PWD/env/bin/python passes 1 arrays.py
}

# bats test_tags=plain,extra
@test "pip installs from a folder, names what is missing, and leaves build/ alone" {
    copy_source quickstart packaging
    echo '#error absent' >dnnl.h
    CPPFLAGS=-I$PWD installs ./source '*dnnl.h*libdnnl-dev*'
    [ ! -e source/build ]
}

# bats test_tags=plain,extra
@test "pip installs from a git repository, also if the command fails to build" {
    requires git --version
    copy_source quickstart packaging
    echo 'echo too old; exit 1' >source/packaging/add-command
    git -C source init -q
    git -C source add .
    git -C source -c user.name=test -c user.email=test@ebsp.example \
        commit -q -m all
    installs "git+file://$PWD/source" '*has failed*too old*'
}

# bats test_tags=plain
@test "pip names the remedy if there is no compiler that is recent enough" {
    copy_source
    shell_script source/packaging/compiler 'exit 1'
    make_environment
    CC='' run -1 env/bin/python -m pip install --no-build-isolation --no-index ./source
    [[ $output == *"ebsp needs GCC 16"*"packaging/compiler --download"* ]]
}

# bats test_tags=slow
@test "pip installs with build isolation, and says that the command is missing" {
    needs venv
    copy_source
    "$python" -m venv env
    requires env/bin/pip download --quiet --dest index setuptools wheel
    run -0 env/bin/pip install ./source
    [[ $output == *"without the command"* ]]
    [ ! -e env/bin/ebsp ]
    ls env/lib/*/*/ebsp/libebsp.so.1
}

# bats test_tags=slow
@test "pip builds the command from a git repository of the whole source" {
    needs venv
    requires test -e "$EBSP_SRCDIR/.git"
    unset MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES PYTHONPATH EBSP_LIBRARY
    "$python" -m venv --system-site-packages env
    requires env/bin/pip download --quiet --dest index setuptools wheel
    CFLAGS=-O0 env/bin/pip install "git+file://$(realpath "$EBSP_SRCDIR")"
    EBSP=$PWD/env/bin/ebsp
    expect 0 train lenet5-digits -r job --epochs 1 --set data.train=256
    python=$PWD/env/bin/python passes 2 arrays.py
}

# install_wheel: builds it, and installs it into the virtual environment env/.
install_wheel() {
    make_environment
    unset MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES
    make -s -C "$EBSP_BUILDDIR" wheel BUNDLE_DIR="$PWD" PYTHON="$python"
    run -0 env/bin/python -m pip install --no-index ebsp-*-manylinux_*.whl
    [[ $output != *"without the command"* ]]
}

# bats test_tags=slow
@test "the wheel brings the command, which trains jobs and scripts" {
    install_wheel
    EBSP=$PWD/env/bin/ebsp
    expect 0 train lenet5-digits -r job --epochs 1 --set data.train=256
    python=$PWD/env/bin/python passes 2 arrays.py
    ls env/share/man/man1/ebsp.1
    env/bin/python -m ebsp.selftest --help

    # A host without ebsp gets that of the wheel, and a joiner has the wheel.
    need_sshd
    start_sshd 127.0.0.1
    rm -r run "$sshd_dir/bin/ebsp"
    mkdir project
    cp "$EBSP_SRCDIR/examples/softmax.py" project
    invite run -n 2 --ssh "$sshd_client" --hosts 127.0.0.1 --send-ebsp \
        --send project -- "$python" softmax.py
    expect 0 join invitation -- env/bin/python project/softmax.py
    completes
    grep -q 'sending ebsp (' log
}

# The check of the gain depends on speeds, and is left out.
# bats test_tags=live,slow
@test "the self-test runs from the wheel, whose command need not be in PATH" {
    local newest
    newest=$(newest_python) ||
        skip "needs: the newest PyTorch, which tests/newest-python installs"
    install_wheel
    "$newest" -c 'import site; print(site.getsitepackages()[0])' \
        >"$(echo env/lib/*/site-packages)/pytorch.pth"
    PATH=/usr/bin:/bin CUDA_VISIBLE_DEVICES='' TMPDIR=$PWD \
        env/bin/python -m ebsp.selftest cut whole resume kill | tee report
    grep -qx '4 ok' report
}

@test "a PyTorch that is too old ends a training with one sentence, and spares a tool" {
    local option upgrade='ebsp needs PyTorch 2.6 or later, but .* has 2.5.1+cpu: run .pip install'
    cat >torch.py <<'END'
import types
__version__ = "2.5.1+cpu"
autograd, distributed = types.SimpleNamespace(), types.SimpleNamespace()
def manual_seed(seed): pass
END
    export PYTHONPATH=$PWD:$PYTHONPATH
    # A failed run also quotes its log, behind a bar.
    says_once() { [ "$(grep -c "^[^|]*$upgrade" <<<"$stderr")" -eq 1 ] && [[ $stderr != *Traceback* ]]; }

    for option in --on-worker-loss=replace --ddp; do
        expect 1 run -n 1 -p balance "$option" -- "$python" -c 'import torch; open("began", "w")'
        says_once
        [ ! -e began ]
    done
    # shellcheck disable=SC2016 # sh expands it
    expect 1 run -n 1 -p balance -- sh -c '"$0" -c "import torch; print(7 * 11)" &&
        "$0" -c "import torch; torch.autograd.backward(1)"' "$python"
    stdout_has 77
    says_once
    run -1 --separate-stderr "$python" -c 'import ebsp.transformers'
    says_once
    PATH=${python%/*}:$PATH expect 3 train lenet5-digits -n 1 --device cpu
    says_once
    mkdir torch-2.5.1.dist-info
    printf 'Name: torch\nVersion: 2.5.1+cpu\n' >torch-2.5.1.dist-info/METADATA
    echo 'import torch' >train.py
    expect 3 check -n 1 -- "$python" train.py
    says_once
}

@test "a package without a library takes the system's" {
    unset EBSP_LIBRARY
    LD_LIBRARY_PATH=$EBSP_BUILDDIR passes 1 arrays.py
}

@test "structures and constants are those of the header" {
    "$python" "$programs/layout.py" >layout.c
    grep -q 'struct ebsp_order, limit_ns' layout.c
    ${CC:-cc} -I"$EBSP_SRCDIR/include" -fsyntax-only layout.c
}
