#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=plain
# What `make install` puts where, and that it works there.
load ebsp

setup() {
    ebsp_setup
    root=$PWD/root
    # This build's make, not a part of the one that runs the tests.
    unset MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES
}

build() { make -s --no-print-directory -C "$EBSP_BUILDDIR" DESTDIR="$root" "$@"; }
installed() { find "$root" "$@" ! -type d -printf '%f\n' | sort; }
prefix() { cd "$root$(build print-prefix)" && pwd; }

@test "program, header, policies, jobs, manual and pkg-config file" {
    build install >log 2>&1
    local prefix
    prefix=$(prefix)
    [ -x "$prefix/bin/ebsp" ]
    cmp "$prefix/include/ebsp/policy.h" "$EBSP_SRCDIR/include/ebsp/policy.h"
    diff <(installed -name '*.so' ! -name libebsp.so) \
        <(cd "$EBSP_BUILDDIR/plugins" && printf '%s\n' *.so | sort)
    diff <(installed -path '*/models/*.json') \
        <(cd "$EBSP_SRCDIR/models" && printf '%s\n' *.json | sort)
    diff <(installed -path '*/scenarios/*.json') \
        <(cd "$EBSP_SRCDIR/scenarios" && printf '%s\n' *.json | sort)
    diff <(installed -path '*/man/*') \
        <(cd "$EBSP_SRCDIR/man" && printf '%s\n' *.pod | sed 's/\.pod$//' | sort)
    [ -f "$prefix/lib/pkgconfig/ebsp.pc" ]
    [ -f "$prefix/lib/pkgconfig/ebsp-client.pc" ]
    [ "$prefix/lib/libebsp.so" -ef "$prefix/lib/libebsp.so.1" ]
    # where each shell looks
    [ -f "$prefix/share/bash-completion/completions/ebsp" ]
    [ -f "$prefix/share/zsh/site-functions/_ebsp" ]
    [ -f "$prefix/share/fish/vendor_completions.d/ebsp.fish" ]
}

# bats test_tags=extra
@test "a moved installation works" {
    build install >log 2>&1
    mv "$(prefix)" moved
    EBSP=$PWD/moved/bin/ebsp
    expect 0 policy list
    local file
    for file in "$EBSP_BUILDDIR"/plugins/*.so; do
        file=${file##*/}
        file=${file%.so}
        expect 0 policy show "$file" --json
        stdout_has "\"$PWD/moved/lib"
    done
    expect 0 inspect lenet5-digits
    stdout_has "($PWD/moved/share/ebsp/models/lenet5-digits.json)"
    expect 0 bench lenet5-digits --virtual --seeds 1 --epochs 1 \
        --set data.train=640 --set data.test=128 --scenario equal
}

# bats test_tags=extra
@test "a plugin builds with pkg-config" {
    build install >log 2>&1
    local prefix flags
    prefix=$(prefix)
    flags=$(PKG_CONFIG_PATH=$prefix/lib/pkgconfig \
        pkg-config --define-variable=prefix="$prefix" --cflags ebsp)
    export EBSP=$prefix/bin/ebsp
    expect 0 policy new mine
    # shellcheck disable=SC2086 # several words
    ${CC:-cc} $flags -shared -fPIC -o mine.so mine.c
    expect 0 policy show ./mine.so
}

# bats test_tags=extra
@test "a plugin builds by the commands of ebsp policy new, in a private prefix without pkg-config" {
    build install >log 2>&1
    mkdir -p .local/share
    cp -r "$(prefix)"/* .local
    mv "$root" elsewhere
    export PATH=$HOME/.local/bin:$PATH
    (unset -f ebsp && ebsp policy new mine) | sed -n 's/^    //p' >commands
    grep -q -e "-I$HOME/.local/include" commands
    run -0 env -i PATH="$PATH" sh -eu commands
    [[ $output == *"no violation in "* ]]
    # and is found by its name where its README installs it
    run -0 env -i PATH="$PATH" sh -eu <(sed -n 's/^    \(install .*\)/\1/p' mine.README)
    EBSP=$HOME/.local/bin/ebsp expect 0 policy show mine
}

# bats test_tags=extra
@test "uninstall takes everything away" {
    build install >log 2>&1
    build uninstall >log 2>&1
    [ -z "$(installed)" ]
}
