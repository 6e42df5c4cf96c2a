#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# The Python package installs without an index, and agrees with the header.
load ebsp
load python

# The files of the package in source/, because pip builds where they are.
copy_source() {
    mkdir source
    (cd "$EBSP_SRCDIR" && cp -r --parents --no-preserve=mode pyproject.toml \
        setup.py MANIFEST.in configure.ac LICENSE python include src/client \
        "$OLDPWD/source")
}

# installs WHAT: into a virtual environment, where it then trains.
installs() {
    local module version
    for module in venv pip setuptools wheel; do
        needs "$module"
    done
    unset PYTHONPATH EBSP_LIBRARY
    "$python" -m venv --system-site-packages --without-pip env
    env/bin/python -m pip install --no-build-isolation --no-index "$1"
    version=$("$EBSP" --version | awk 'NR == 1 { print $2 }')
    grep '^Tag: py3-none-linux' env/lib/*/*/"ebsp-$version.dist-info/WHEEL"
    ls env/lib/*/*/ebsp/{py.typed,libebsp.so.1,torch/__init__.py}
    python=$PWD/env/bin/python passes 1 arrays.py
}

@test "pip installs from a folder, and leaves build/ to autotools" {
    copy_source
    installs ./source
    [ ! -e source/build ]
}

@test "pip installs from a git repository" {
    requires git --version
    copy_source
    git -C source init -q
    git -C source add .
    git -C source -c user.name=test -c user.email=test@ebsp.example \
        commit -q -m all
    installs "git+file://$PWD/source"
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
