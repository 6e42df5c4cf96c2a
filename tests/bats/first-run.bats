#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=plain
# `quickstart run` and `quickstart wheel`, with stand-ins for make, pip and ebsp.
# The legs readme and wheel use the real ones.
# shellcheck disable=SC2016 # the stand-ins expand their variables
load ebsp

setup() {
    ebsp_setup
    requires /usr/bin/python3 -c 'import venv'
    unset VIRTUAL_ENV CONDA_PREFIX
    mkdir -p bin tree/packaging modules code
    cp "$EBSP_SRCDIR/quickstart" tree
    cp "$EBSP_SRCDIR/packaging/lacking.py" tree/packaging
    ln -s "$EBSP_SRCDIR/python" tree
    export PATH=$PWD/bin:$PATH PYTHONPATH=$PWD/modules HERE=$PWD
    for name in bin/{apt-get,autoreconf,cc,dpkg-query} tree/{configure,packaging/compiler}; do
        shell_script "$name" true
    done
    shell_script bin/id 'echo 0'
    shell_script bin/python3 'exec /usr/bin/python3 "$@" --without-pip'
    shell_script bin/make 'echo "$*" >>"$HERE/made"'
    shell_script command \
        'echo "$PWD $(command -v python3) $*" >"$HERE/ran"; exit ${STATUS:-0}'
    cat >modules/pip.py <<'END'
import os, shutil, sys
here, words = os.environ["HERE"], sys.argv[2:]
for word in words:
    if word.endswith(".whl"):
        shutil.copy(f"{here}/command", f"{sys.prefix}/bin/ebsp")
    for name in open(word).read().split() if word.endswith(".txt") else [word]:
        if name.isidentifier():
            open(f"{here}/modules/{name}.py", "w")
            print(name, file=open(f"{here}/installed", "a"))
END
    echo 'import torch' >code/train.py
}

@test "run makes an environment, runs in this folder, and sets up nothing twice" {
    run -0 tree/quickstart run code/train.py --lr 1
    [[ ${lines[-1]} == *'type: . tree/build/venv/bin/activate' ]]
    diff ran - <<<"$PWD $PWD/tree/build/venv/bin/python3 run -n 2 -p balance -- python3 code/train.py --lr 1"
    [ "$(xargs <installed)" = "numpy torch" ]
    rm made installed
    STATUS=4 run -4 tree/quickstart run --hosts a,b -- python3 code/train.py
    [[ ${lines[-1]} == *'has failed with status 4' ]]
    grep ' run -p balance --hosts a,b -- python3 code/train.py$' ran
    [[ ! -e made && ! -e installed ]]
}

@test "run adds requirements and imported trainers to the active environment" {
    python3 -m venv mine
    touch modules/numpy.py
    echo torch >code/requirements.txt
    printf '%s\n' '# import lightning' 'def f():' \
        '    from transformers.trainer import Trainer' >code/train.py
    CONDA_PREFIX=$PWD/mine tree/quickstart run code/train.py
    [ "$(xargs <installed)" = "torch accelerate transformers" ]
    rm code/requirements.txt
    echo timm >requirements.txt
    CONDA_PREFIX=/other VIRTUAL_ENV=$PWD/mine tree/quickstart run code/train.py
    grep -F "$PWD/mine/bin/python3" ran
    grep -x timm installed
    [ ! -e tree/build/venv ]
}

@test "run refuses a wrong command line before it sets up anything" {
    run -1 tree/quickstart run
    [[ $output == *'which script?'* ]]
    run -1 tree/quickstart run -n 4 code/train.py
    [[ $output == *'options end with --'* ]]
    run -1 tree/quickstart run train.py
    [[ $output == *'train.py: no such script' ]]
    [ ! -e tree/build ]
}

@test "wheel takes the libraries of the system only if it must, and says so" {
    shell_script tree/packaging/manylinux true
    tree/quickstart wheel
    [ ! -e made ]
    shell_script tree/packaging/manylinux false
    run -0 tree/quickstart wheel
    [[ $output == *'not the portable wheel'* ]]
    grep ' wheel$' made
}

type_readme() { bash <(awk -f "$EBSP_SRCDIR/tests/roots/readme.awk" README.md) 2>typed; }

@test "the leg readme types in one shell, and ends at a failure or without commands" {
    printf '%s\n' '```sh' 'a=1 # why' '```' text '```json' '"$a"' '```' '```python' \
        'print()' '```' '```sh' "cat \\" ' job.json' 'false && true' 'echo $a' '```' >README.md
    run -1 type_readme
    [ "$output" = '"$a"' ]
    WITHOUT=^false run -0 type_readme
    [ "${lines[*]}" = '"$a" 1' ]
    WITHOUT=. run -1 type_readme
}
