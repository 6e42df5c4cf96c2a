#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# Programs and client libraries of other versions work with this agent.
load ../bats/ebsp

setup() {
    ebsp_setup
    # Headers in these folders hide those of the source.
    mkdir ebsp client
}

# compile ARG...: examples/linear.c
compile() {
    ${CC:-cc} -I. -I"$EBSP_SRCDIR/include" -o linear \
        "$EBSP_SRCDIR/examples/linear.c" "$@"
}
with_this_library() {
    compile ${EBSP_SANITIZE:+"$EBSP_SANITIZE"} \
        -L"$EBSP_BUILDDIR" -Wl,-rpath,"$EBSP_BUILDDIR" -lebsp
}
with_own_library() {
    compile -D_GNU_SOURCE -I"$EBSP_SRCDIR/src" "$EBSP_SRCDIR"/src/client/*.c
}

# grow NAMES FILE: prints the header with one more field in these structs.
grow() {
    sed -E "/^struct ($1) \{/,/^\};/s/^\};/uint64_t later[3]; };/" "$2"
}

trains() {
    expect 0 run -n 2 -- ./linear
    stdout_has 'y = 3.00 x -1.00'
}

@test "a program built against the header of ABI 1.0 trains" {
    cp "$EBSP_SRCDIR/tests/abi/client-1.0.h" ebsp/client.h
    with_this_library
    trains
}

@test "a program with the longer structs of a later version trains" {
    grow 'ebsp_(tensor|start|memory|done|order|dealt)' \
        "$EBSP_SRCDIR/include/ebsp/client.h" >ebsp/client.h
    [ "$(grep -cF 'later[3]' ebsp/client.h)" -eq 6 ]
    with_this_library
    trains
}

@test "a library with the longer packets of a later version trains" {
    grow 'packet_(open|tensor|memory|push|order|ask|deal)' \
        "$EBSP_SRCDIR/src/client/packet.h" >client/packet.h
    [ "$(grep -cF 'later[3]' client/packet.h)" -eq 7 ]
    sed 's/\(ABI_MINOR\) .*/\1 99/' "$EBSP_SRCDIR/include/ebsp/client.h" \
        >ebsp/client.h
    with_own_library
    trains
}

@test "a library refuses an ebsp that lacks one of its packets" {
    sed 's/PACKET_LAST = .*/PACKET_LAST/' "$EBSP_SRCDIR/src/client/packet.h" >client/packet.h
    with_own_library
    run_ebsp run -n 1 --max-restarts 0 -- ./linear
    [ "$status" -ne 0 ]
    stderr_has 'older than its libebsp: install both from the same release'
}

@test "a library of another major version is refused" {
    sed 's/\(ABI_MAJOR\) .*/\1 2/' "$EBSP_SRCDIR/include/ebsp/client.h" \
        >ebsp/client.h
    with_own_library
    run_ebsp run -n 1 -- ./linear
    [ "$status" -ne 0 ]
    stderr_has 'ABI 2'
}

@test "the header is C99 and C++11, beside that of policies" {
    printf '#include <ebsp/%s.h>\n' client policy >both.c
    local strict=(-I"$EBSP_SRCDIR/include" -Wall -Wextra -pedantic-errors
        -Werror -fsyntax-only both.c)
    ${CC:-cc} -std=c99 "${strict[@]}"
    requires g++ --version
    g++ -x c++ -std=c++11 "${strict[@]}"
}

@test "the library exports the functions that its Debian package lists" {
    requires nm --version
    diff <(sed -n 's/^ \(.*\)@Base .*/\1/p' "$EBSP_SRCDIR/debian/libebsp1.symbols") \
        <(nm -D --defined-only "$EBSP_BUILDDIR/libebsp.so.1" | awk '{ print $3 }')
}
