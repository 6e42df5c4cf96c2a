#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=plain
# What debian/ repeats of other files, and `make deb` without its tools.
# tests/distro builds, installs and uses the packages.
load ebsp

@test "the packages have the version of the release" {
    local version
    version=$("$EBSP" --version | awk 'NR == 1 { print $2 }')
    [[ $(head -n 1 "$EBSP_SRCDIR/debian/changelog") == "ebsp ($version-"*") "* ]]
}

@test "the packages are built with the libraries that quickstart installs" {
    sed -n "/^to_build='/,/^'/s/^\(lib[^ ]*-dev\) .*/\1/p" \
        "$EBSP_SRCDIR/quickstart" | grep -vx libc6-dev | sort >installed
    [ -s installed ]
    sed -n '/^Build-Depends:/,/^[A-Z]/s/^ \(lib[^, ]*-dev\).*/\1/p' \
        "$EBSP_SRCDIR/debian/control" | sort | diff installed -
}

@test "make deb names the command that installs its tools, and builds nothing" {
    mkdir bin
    printf '#!/bin/sh\necho "debhelper is missing" >&2\nexit 1\n' \
        >bin/dpkg-checkbuilddeps
    printf '#!/bin/sh\ntouch %q\n' "$PWD/ran" >bin/dpkg-buildpackage
    chmod +x bin/*
    unset MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES
    PATH=$PWD/bin:$PATH run make -C "$EBSP_BUILDDIR" deb
    [ "$status" -eq 2 ]
    [[ $output == *"debhelper is missing"*"'./quickstart deps deb'"* ]]
    [ ! -e ran ]
}
