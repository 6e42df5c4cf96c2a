#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=slow
# A release has the same bytes for every user, time and folder.
load ebsp

export XZ_OPT=-0 # seconds less for each release

quiet() { unset MAKEFLAGS MFLAGS MAKELEVEL MAKEOVERRIDES SOURCE_DATE_EPOCH; }

# release FOLDER: made in a clone of its own.  What autoreconf writes is the same
# in all clones and takes long.
release() {
    git -c safe.directory='*' clone -q "$EBSP_SRCDIR" "$1"
    if [ "$1" = one ]; then
        autoreconf -fi one
    else
        (cd one && tar -c aclocal.m4 build-aux config.h.in configure \
            Makefile.in) | tar -x -C "$1" -m
    fi
    (cd "$1" && ./configure --quiet --cache-file=../cache)
    make -s -C "$1" dist
}

setup_file() {
    local tool
    for tool in git autoreconf xz; do
        requires command -v "$tool"
    done
    requires test -e "$EBSP_SRCDIR/.git"
    quiet
    cd "$BATS_FILE_TMPDIR" || return
    release one >one.log 2>&1
}

setup() {
    ebsp_setup
    quiet
    cd "$BATS_FILE_TMPDIR" || return
}

@test "two clones give the same release" {
    (umask 077 && TZ=Asia/Tokyo release two) >two.log 2>&1
    cmp one/ebsp-*.tar.xz two/ebsp-*.tar.xz
}

@test "SOURCE_DATE_EPOCH is the date of every file, root its owner" {
    SOURCE_DATE_EPOCH=86400 make -s -C one dist >epoch.log 2>&1
    tar --utc --full-time -tvf one/ebsp-*.tar.xz >list
    [ "$(wc -l <list)" -gt 100 ]
    [ "$(grep -c ' 0/0 .* 1970-01-02 00:00:00 ' list)" -eq "$(wc -l <list)" ]
}
