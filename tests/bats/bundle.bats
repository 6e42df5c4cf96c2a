#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=slow
# The archive of `make bundle` runs wherever it is unpacked, whatever is
# installed there.
load ebsp
load ../tools/sshd

# bundle FOLDER: made there from what the build tree has.
bundle() {
    mkdir -p "$1"
    XZ_OPT=-0 make -s --no-print-directory -C "$EBSP_BUILDDIR" bundle \
        BUNDLE_DIR="$1" >"$1/log" 2>&1 || { cat "$1/log" && return 1; }
}

setup_file() {
    local tool
    for tool in cc make ldd objdump tar xz; do
        requires command -v "$tool"
    done
    # This build's make, not a part of the one that runs the tests.
    unset MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES
    cd "$BATS_FILE_TMPDIR" || return
    bundle "$PWD/one"
    mkdir 'first place' 'a place' decoys
    tar -C 'first place' -xf one/ebsp-*.tar.xz
    mv 'first place'/ebsp-* 'a place/ebsp'
    # Any search for libraries or programs here fails.
    local file
    for file in 'a place/ebsp/lib'/*.so.* ebsp; do
        : >"decoys/${file##*/}"
    done
    chmod +x decoys/*
}

setup() {
    ebsp_setup
    unset MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES
    decoys=$BATS_FILE_TMPDIR/decoys
    ln -s "$BATS_FILE_TMPDIR/a place/ebsp" unpacked
    EBSP=$PWD/unpacked/bin/ebsp
}
teardown() { sshd_teardown; }

# bare COMMAND...: without the user's environment.
bare() { env -i BATS_TEST_TMPDIR="$BATS_TEST_TMPDIR" "$@"; }
# misled COMMAND...: with paths that lead elsewhere.
misled() { bare PATH="$decoys:$PATH" LD_LIBRARY_PATH="$decoys" "$@"; }

# of_system: what ldd has found outside of the bundle, without folders.
of_system() {
    sed -nE "\|=> $(readlink -f unpacked)/|d; s/^\t(\S*\/)?(\S+) .*/\2/p" |
        sort
}

@test "only glibc comes from the system" {
    local glibc='^(linux-vdso|linux-gate|ld-linux.*|ld64|lib(c|m|mvec|dl|pthread|rt|resolv))\.so'
    bare ldd "$(readlink -f "$EBSP")" >libraries
    grep libdnnl libraries
    grep libcurl libraries
    run -1 grep -vE "$glibc" <(of_system <libraries)
    # ldd is a script: only the program gets the misleading path
    misled LD_TRACE_LOADED_OBJECTS=1 "$(readlink -f "$EBSP")" >traced
    diff <(of_system <libraries) <(of_system <traced)
}

@test "it trains from any folder, with any PATH and LD_LIBRARY_PATH" {
    local tiny=(lenet5-digits -n 2 --epochs 1
        --set data.train=256 --set data.test=64)
    bare "$EBSP" train "${tiny[@]}" -r bare >log 2>&1
    misled "$EBSP" train "${tiny[@]}" -r misled >log 2>&1
    json_true misled/summary.json '.samples == 256'
}

@test "a policy builds by the command that it prints" {
    misled "$EBSP" policy new mine | sed -n 's/^    //p' >commands
    grep -q "a place/ebsp/include" commands
    run -0 bare PATH="$PATH" sh -eu commands
    [[ $output == *"no violation in "* ]]
}

@test "programs in C and Python train with its client library" {
    requires command -v pkg-config
    local flags examples=unpacked/share/doc/ebsp/examples
    flags=$(PKG_CONFIG_PATH=$PWD/unpacked/lib/pkgconfig \
        pkg-config --cflags --libs ebsp-client)
    eval "cc -o linear $examples/linear.c $flags -Wl,-rpath,unpacked/lib"
    bare "$EBSP" run -n 1 -r c -- ./linear
    requires /usr/bin/python3 -c 'import numpy'
    bare PYTHONPATH=unpacked/lib/python "$EBSP" run -n 1 -r python -- \
        /usr/bin/python3 -B "$examples/softmax.py"
}

@test "pkg-config finds the header" {
    requires command -v pkg-config
    local flags
    flags=$(PKG_CONFIG_PATH=$PWD/unpacked/lib/pkgconfig pkg-config --cflags ebsp)
    echo '#include <ebsp/policy.h>' >header.c
    eval "cc $flags -fsyntax-only header.c"
}

@test "workers on other hosts run it by --remote-path" {
    need_sshd
    start_sshd 127.0.0.1
    expect 0 train lenet5-digits -r run --epochs 1 --set data.train=256 \
        --set data.test=64 --ssh "$sshd_client" --hosts 127.0.0.1:2 \
        --remote-path "$EBSP"
    json_true run/summary.json '.samples == 256'
}

@test "README and log name the glibc it needs, and every library has a licence" {
    local needed here package
    needed=$(sed -n 's/.* glibc \([0-9.]*\) or later.*/\1/p' unpacked/README)
    grep -qx "needs glibc $needed or later" "$BATS_FILE_TMPDIR/one/log"
    here=$(getconf GNU_LIBC_VERSION)
    printf '%s\n' "$needed" "${here#glibc }" | sort -VC
    sed -n 's/^\(lib[^:]*\): .*/\1/p' unpacked/README >told
    diff told <(cd unpacked/lib && printf '%s\n' *.so.* | LC_ALL=C sort)
    sed -n 's/^lib[^:]*: \([^,]*\), source .*/\1/p' unpacked/README >packages
    while IFS= read -r package; do
        [ -s "unpacked/share/doc/ebsp/licences/$package" ]
    done <packages
}

@test "the same tree gives the same bytes" {
    (umask 077 && TZ=Asia/Tokyo bundle "$PWD/two")
    cmp "$BATS_FILE_TMPDIR"/one/ebsp-*.tar.xz two/ebsp-*.tar.xz
}
