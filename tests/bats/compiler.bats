#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=plain
# Which compiler builds ebsp.  The legs readme and trixie download the real one.
# shellcheck disable=SC2016 # the stand-ins expand their variables
load ebsp

setup() {
    ebsp_setup
    mkdir bin packaging
    cp "$EBSP_SRCDIR/packaging/compiler" packaging
    export PATH=$PWD/bin:$PATH XDG_CACHE_HOME=$PWD/cache
    shell_script bin/gcc 'echo 12'
    shell_script bin/gcc-16 'exit 127'
}

@test "the first compiler that is recent enough is chosen" {
    run -1 packaging/compiler
    [ -z "$output" ]
    shell_script bin/gcc-16 'echo 16'
    [ "$(packaging/compiler)" = gcc-16 ]
    shell_script bin/gcc 'echo 17'
    [ "$(packaging/compiler --download)" = gcc ]
    [ ! -e cache ]
}

@test "a failed download leaves no compiler, and a complete one is found again" {
    shell_script packaging/conda-install 'exit 1'
    run -1 packaging/compiler --download
    run -1 packaging/compiler
    shell_script downloaded 'echo 16'
    shell_script packaging/conda-install \
        'install -D downloaded "$1/bin/$(uname -m)-conda-linux-gnu-gcc"'
    [ "$(packaging/compiler --download)" = "$PWD/cache/ebsp/gcc/gcc-16" ]
    [ "$(packaging/compiler)" = "$PWD/cache/ebsp/gcc/gcc-16" ]
}

@test "configure refuses an older compiler, and names the remedy" {
    PATH=${PATH#*:}
    run -1 "$EBSP_SRCDIR/configure" --quiet \
        CC="${CC:-cc} -w -U__GNUC__ -D__GNUC__=15 -U__clang_major__"
    [[ $output == *"is too old: ebsp needs GCC 16"*"./quickstart deps"* ]]
}
