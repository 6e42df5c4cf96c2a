#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Data sets by name and by address, from servers on this machine that serve well
# or badly (tests/tools/fileserver.py).
load ebsp
load ../tools/fileserver

setup() {
    ebsp_setup
    requires command -v python3
    export XDG_CACHE_HOME=$PWD/cache no_proxy='*'
    unset http_proxy https_proxy all_proxy HTTPS_PROXY ALL_PROXY NO_PROXY
    sets=$XDG_CACHE_HOME/ebsp/sets
    head -c 350000 /dev/urandom >data.bin
    sum=$(sha256sum data.bin | cut -d' ' -f1)
    serve
}

# fetch STATUS HOW [OPTION...]: data.bin, whose sum is known.
fetch() {
    expect "$1" data fetch --sha256 "$sum" "$url/$2/data.bin" "${@:3}"
}

# is_whole: data.bin has come, and nothing else is there.
is_whole() {
    cmp data.bin "$sets/data.bin/data.bin"
    [ "$(ls -A "$sets")" = data.bin ]
}

# is_nothing: nothing is there, not even a part.
is_nothing() { [ -z "$(ls -A "$sets")" ]; }

# archive FILE NAME...: with members of these names; "a>b" is a link a to b.
archive() {
    python3 - "$@" <<'END'
import io, sys, tarfile, zipfile
path, *names = sys.argv[1:]
if path.endswith(".zip"):
    with zipfile.ZipFile(path, "w") as z:
        for name in names:
            z.writestr(name, name)
else:
    with tarfile.open(path, "w:gz") as t:
        for name in names:
            name, _, link = name.partition(">")
            member = tarfile.TarInfo(name)
            member.size = 0 if link else len(name.encode())
            member.type = tarfile.SYMTYPE if link else tarfile.REGTYPE
            member.linkname = link
            t.addfile(member, io.BytesIO(name.encode()))
END
}

# fetch_archive STATUS FILE [OPTION...]
fetch_archive() {
    expect "$1" data fetch "$url/ok/$2" "${@:3}" \
        --sha256 "$(sha256sum "$2" | cut -d' ' -f1)"
}

@test "a file by its address, and where it is" {
    fetch 0 ok
    [ "$output" = "$sets/data.bin/data.bin" ]
    is_whole
    expect 0 data where data.bin
    [ "$output" = "$sets/data.bin/data.bin" ]
    expect 0 data where
    [ "$output" = "$sets" ]
    expect 0 data list
    grep -q '^data.bin  *yes' <<<"$output"
    # It is there: nothing is asked for.
    fetch 0 ok
    [ "$(grep -c data.bin requests)" -eq 1 ]
}

@test "codes in an address are characters of the name, but none that leads elsewhere" {
    local name
    mkdir -p a
    for name in 'Käse 1.csv' a/b.csv $'\xe4.csv'; do cp data.bin "$name"; done
    expect 0 data fetch --sha256 "$sum" "$url/ok/K%C3%A4se%201.csv"
    [ "$output" = "$sets/Käse 1.csv/Käse 1.csv" ]
    expect 0 data fetch --sha256 "$sum" "$url/ok/a%2Fb.csv"
    [ "$output" = "$sets/a%2Fb.csv/a%2Fb.csv" ]
    expect 0 data fetch --sha256 "$sum" "$url/ok/%E4.csv"
    [ "$output" = "$sets/%E4.csv/%E4.csv" ]
    expect 2 data fetch --sha256 "$sum" "$url/ok/%2E%2E"
}

@test "a connection that breaks is continued" {
    fetch 0 cut
    is_whole
    [ "$(sed 1d requests)" = "/cut/data.bin
/cut/data.bin bytes=100000-
/cut/data.bin bytes=200000-
/cut/data.bin bytes=300000-" ]
}

@test "a server without ranges sends all again" {
    fetch 0 old
    is_whole
    grep -q '/old/data.bin bytes=100000-' requests
}

@test "a server that stops sending is given up, and continued" {
    fetch 0 stall --timeout 1
    is_whole
}

@test "a terminal shows how much of a slow file has come" {
    requires command -v script
    run script -qec "'$EBSP' data fetch --sha256 $sum --timeout 1 \
        $url/stall/data.bin" /dev/null
    [[ $output == *"data.bin: "*" kB of 350"*" kB, "*" left"* ]]
    is_whole
}

@test "a process that was killed leaves a part, which the next one continues" {
    bg first ebsp data fetch --sha256 "$sum" "$url/stall/data.bin"
    within 20 test -s "$sets/.data.bin.part/data.bin.part"
    within 20 has_size 100000 "$sets/.data.bin.part/data.bin.part"
    kill "$!"
    finish "$!"
    [ "$status" -ne 0 ]
    expect 3 data where data.bin
    fetch 0 ok
    grep -q '/ok/data.bin bytes=100000-' requests
    is_whole
}
has_size() { [ "$(stat -c %s "$2")" -eq "$1" ]; }

@test "a file that changes on the server is not put together from two" {
    certify
    serve own
    # Its sum is unknown: only the server can tell that it is another one.
    expect 5 data fetch "$url/new/data.bin"
    has_size 100000 "$sets/.data.bin.part/data.bin.part"
    tr '\000-\377' '\001-\377\000' <data.bin >other
    mv other data.bin
    expect 0 data fetch "$url/new/../ok/data.bin"
    is_whole
}

@test "another file than expected is refused and removed" {
    sum=${sum//[0-7]/8}
    fetch 5 ok
    stderr_has "this is another file: its SHA-256 is "
    stderr_has "expected $sum"
    is_nothing
}

@test "a part of another file does not spoil the next one" {
    fetch 0 ok
    mkdir "$sets/.data.bin.part"
    tr '\000-\377' '\001-\377\000' <data.bin | head -c 5000 \
        >"$sets/.data.bin.part/data.bin.part"
    rm -r "$sets/data.bin"
    fetch 0 ok
    is_whole
}

@test "a file that is too large, or has no end, is given up" {
    fetch 5 ok --max-size 349999
    stderr_has "the file is larger than the 349999 bytes allowed"
    is_nothing
    fetch 5 more --max-size 1M
    stderr_has "the file is larger than the 1000000 bytes allowed"
    is_nothing
    fetch 0 ok --max-size 350k
}

@test "a web page in place of the file is called one" {
    fetch 5 page
    stderr_has "the address answered with a web page, not a file"
    is_nothing
}

@test "a file with the right sum is taken, whatever type the server names" {
    fetch 0 typed
    is_whole
}

@test "a busy server is asked again, unless it wants too long a pause" {
    fetch 5 closed
    stderr_has 'the server answered "429'
    [ "$(grep -c /closed/ requests)" = 1 ]
    fetch 0 busy
    stderr_has 'trying again in 1 s'
    is_whole
    rm -r "$sets"
    fetch 0 failing
    is_whole
}

@test "fetch says what it does not unpack, and which options it does not use" {
    cp data.bin data.tar.xz
    fetch_archive 0 data.tar.xz -o here
    stderr_has 'ebsp unpacks .zip, .tar and .tar.gz, but not .xz'
    stderr_has 'only "show" uses -o and --set'
    fetch 2 ok --data-dir here
    [[ $stderr != *'did you mean "--set'* ]]
    expect 2 data show data.bin --data-dir here
    stderr_has 'did you mean "--set data_dir=VALUE"?'
}

@test "an address without https needs a sum" {
    expect 2 data fetch "$url/ok/data.bin"
    stderr_has "an address without https needs --sha256"
    expect 2 data fetch "file://$PWD/data.bin"
    stderr_has "expected https:// or http://"
    expect 2 data fetch --sha256 abc "$url/ok/data.bin"
    expect 2 data fetch --sha256 "$sum" "$url" "$url/?a=/b"
    expect 2 data fetch --sha256 "$sum" "$url/?a=/b"
    stderr_has "expected an address with the name of a file"
    [ "$(wc -l <requests)" -eq 1 ]
}

@test "https needs no sum but a certificate, and never becomes http" {
    local plain=$port
    certify
    serve own
    expect 5 data fetch "$url/to/$plain/data.bin"
    stderr_has "the server redirects to an address without https"
    fetch 5 "to/$plain"
    [ "$(wc -l <requests)" -eq 1 ]
    SSL_CERT_FILE=/dev/null expect 5 data fetch "$url/ok/data.bin"
    stderr_has certificate
    is_nothing
    expect 0 data fetch "$url/ok/data.bin"
    is_whole
}

# bats test_tags=extra
@test "two processes that fetch the same set share one download" {
    bg first ebsp data fetch --sha256 "$sum" --timeout 3 "$url/stall/data.bin"
    within 20 test -s "$sets/.data.bin.part/data.bin.part"
    bg second ebsp data fetch --sha256 "$sum" "$url/stall/data.bin"
    wait_for second "another process fetches it"
    finish "${pids[-2]}"
    [ "$status" -eq 0 ]
    finish "${pids[-1]}"
    [ "$status" -eq 0 ]
    grep -qx "$sets/data.bin/data.bin" second
    is_whole
    [ "$(grep -cx /stall/data.bin requests)" -eq 1 ]
}

@test "without locks two processes fetch for themselves" {
    local library=$EBSP_BUILDDIR/tests/tools/nolocks.so
    [ -e "$library" ] || skip "needs: make tests/tools/nolocks.so"
    bg first env LD_PRELOAD="$(sanitizer_runtime) $library" "$EBSP" data fetch --sha256 "$sum" \
        "$url/cut/data.bin"
    bg second env LD_PRELOAD="$(sanitizer_runtime) $library" "$EBSP" data fetch --sha256 "$sum" \
        "$url/cut/data.bin"
    finish "${pids[-2]}"
    [ "$status" -eq 0 ]
    finish "${pids[-1]}"
    [ "$status" -eq 0 ]
    is_whole
}

# bats test_tags=extra
@test "without locks the slower process leaves the set of the faster in place" {
    local library=$EBSP_BUILDDIR/tests/tools/nolocks.so
    local fetching=(env LD_PRELOAD="$(sanitizer_runtime) $library" "$EBSP" data fetch
        --sha256 "$sum" --timeout 1 "$url/stall/data.bin")
    [ -e "$library" ] || skip "needs: make tests/tools/nolocks.so"
    bg slower "${fetching[@]}"
    within 20 grep -q stall requests
    kill -STOP "${pids[-1]}"
    "${fetching[@]}"
    ln "$sets/data.bin/data.bin" in-use
    kill -CONT "${pids[-1]}"
    finish "${pids[-1]}"
    [ "$status" -eq 0 ]
    [ in-use -ef "$sets/data.bin/data.bin" ]
    is_whole
}

@test "archives are unpacked, without the folder around all" {
    archive flowers.zip flowers/rose/1.jpg "flowers/Gänseblümchen/2 b.jpg" \
        __MACOSX/flowers/._rose
    fetch_archive 0 flowers.zip
    [ "$output" = "$sets/flowers" ]
    [ "$("$EBSP" data where flowers.zip)" = "$sets/flowers" ]
    [ "$(cat "$sets/flowers/Gänseblümchen/2 b.jpg")" = \
        "flowers/Gänseblümchen/2 b.jpg" ]
    [ "$(ls "$sets/flowers")" = "Gänseblümchen
rose" ]
    archive mac.tgz ._mac .DS_Store mac/._oak mac/oak/1.jpg mac/oak/._1.jpg
    fetch_archive 0 mac.tgz
    [ "$(ls -A "$sets/mac/oak")" = 1.jpg ]
    archive trees.tar.gz oak/1.jpg 'é/2.jpg'
    fetch_archive 0 trees.tar.gz
    [ "$(cd "$sets/trees" && echo */*)" = 'oak/1.jpg é/2.jpg' ]
    (cd "$sets/flowers" && sha256sum --quiet -c .sha256sums)
}

@test "no member of an archive gets out of its folder" {
    local name
    for name in ../out a/../../out /tmp/out ..; do
        archive bad.tar.gz good "$name"
        fetch_archive 3 bad.tar.gz
        stderr_has "would lie outside its folder"
        is_nothing
    done
    mkdir target
    archive link.tar.gz "a>$PWD/target" a/out b
    fetch_archive 0 link.tar.gz
    [ -z "$(ls target)" ]
    [ -z "$(find "$sets" -type l)" ]
    [ "$(cat "$sets/link/a/out")" = a/out ]
}

@test "an archive that unpacks to too much leaves nothing" {
    python3 -c 'import zipfile
with zipfile.ZipFile("bomb.zip", "w", zipfile.ZIP_DEFLATED) as z:
    for i in range(5):
        z.writestr(f"{i}", bytes(1_000_000))'
    fetch_archive 3 bomb.zip --max-size 4M
    stderr_has "4000000 bytes allowed"
    is_nothing
    python3 -m zipfile -e bomb.zip bomb
    tar czf bomb.tgz bomb
    fetch_archive 3 bomb.tgz --max-size 4M
    stderr_has "unpacks to 5000000 bytes, more than the 4000000 bytes allowed"
    is_nothing
    echo 'no archive' >bad.zip
    fetch_archive 3 bad.zip
    is_nothing
    fetch_archive 0 bomb.tgz --max-size 5M
}

@test "something else with the same name stays" {
    fetch 0 ok
    expect 3 data fetch --sha256 "$sum" "$url/old/data.bin"
    stderr_has "is there, but from $url/ok/data.bin: remove it first"
    mkdir "$sets/flowers"
    archive flowers.zip a/b c/d
    fetch_archive 3 flowers.zip
    rmdir "$sets/flowers"
}

@test "verify finds what is damaged, and fetch repairs it" {
    fetch 0 ok
    expect 0 data verify
    [ "$output" = "data.bin: 1 file, unchanged" ]
    expect 3 data verify mnist data.bin
    stdout_has "mnist: not here"
    echo >>"$sets/data.bin/data.bin"
    expect 3 data verify
    stdout_has "data.bin/data.bin: damaged"
    expect 2 data fetch data.bin
    stderr_has '"data.bin" was fetched by its address: give that'
    fetch 0 ok
    is_whole
    expect 0 data verify data.bin
}

# fetch_set STATUS ADDRESS,... NAME FOLDER FILE...: a set of the files in FOLDER.
fetch_set() {
    local program=$EBSP_BUILDDIR/tests/tools/fetch-set
    [ -x "$program" ] || skip "needs: make tests/tools/fetch-set"
    run "$program" "${@:2}"
    [ "$status" -eq "$1" ] || { echo "fetch-set: status $status" && return 1; }
}

@test "a set of several files appears whole or not at all" {
    mkdir mine three
    cp data.bin mine/a
    echo b >mine/b
    echo c >mine/c
    cp mine/[ab] three
    fetch_set 5 "$url/cut/three/" three mine a b c
    [[ $output == *"three/c: the server answered \"404"* ]]
    [ ! -e "$sets/three" ]
    cp mine/c three
    fetch_set 0 "$url/cut/three/" three mine a b c
    diff -r -x .sha256sums mine "$sets/three"
    [ "$(grep -cx /cut/three/a requests)" -eq 1 ]
}

# refuse: sets refused, an address at which no process listens: the port is taken
# as long as the test runs.
refuse() {
    bg taken python3 -uc 'import signal, socket
s = socket.socket()
s.bind(("127.0.0.1", 0))
print(s.getsockname()[1])
signal.pause()'
    wait_for taken .
    refused=http://127.0.0.1:$(<taken)
}

@test "an address that does not work is named, then comes the next" {
    refuse
    mkdir one
    cp data.bin one
    fetch_set 0 "$refused/,$url/ok/none/,$url/page/,$url/cut/" one one data.bin
    [ "$(wc -l <<<"$output")" -eq 3 ]
    [[ ${lines[0]} == "$refused/data.bin: "*onnect* ]]
    [[ ${lines[1]} == "$url/ok/none/data.bin: "*404* ]]
    [[ ${lines[2]} == "$url/page/data.bin: "*"web page"* ]]
    cmp data.bin "$sets/one/data.bin"
}

@test "the archive of emnist becomes folders with the names of MNIST" {
    mkdir emnist
    archive emnist/gzip.zip gzip/emnist-letters-train-images-idx3-ubyte.gz \
        gzip/emnist-letters-test-labels-idx1-ubyte.gz \
        gzip/emnist-digits-mapping.txt gzip/other
    fetch_set 0 "$url/ok/emnist/" emnist emnist gzip.zip
    [ "$(cd "$sets/emnist" && echo */*)" = "digits/mapping.txt \
letters/t10k-labels-idx1-ubyte.gz letters/train-images-idx3-ubyte.gz" ]
}

@test "sets of the catalogue come from the mirror, with their sums" {
    expect 5 data fetch mnist --mirror "$url/ok"
    stderr_has "$url/ok/mnist/train-images-idx3-ubyte.gz: the server answered \"404"
    mkdir tiny-shakespeare
    head -c 1115394 /dev/zero >tiny-shakespeare/input.txt
    EBSP_DATA_MIRROR=$url/ok expect 5 data fetch tiny-shakespeare
    stderr_has "expected 86c4e6aa9db7c042ec79f339dcb96d42b0075e16b8fc2e86bf0ca57e2dc565ed"
    expect 2 data fetch mnits
    stderr_has 'did you mean "mnist"?'
    is_nothing
}

# bats test_tags=extra
@test "jobs find a set, and name the command that fetches it" {
    expect 3 train lenet5-mnist -q -r run
    stderr_has 'no "mnist/train-images-idx3-ubyte"'
    stderr_has '"ebsp data fetch mnist" gets it'
    expect 3 train resnet20-cifar10 -q -r run
    stderr_has '"ebsp data fetch cifar10" gets it'
    expect 3 train mlp-mnist -q -r run --set data.path=fashion-mnist
    stderr_has '"ebsp data fetch fashion-mnist" gets it'
    expect 3 train mlp-mnist -q -r run --set data.path=mine
    [[ $stderr != *"data fetch"* ]]
    shared data/mnist
    mkdir -p "$sets"
    cp -r "$EBSP_SHARED/data/mnist" "$sets"
    expect 0 train mlp-mnist -q -r run --epochs 1 --set data.limit_train=512
    shared data/cifar-10-binary.tar.gz
    mkdir "$sets/cifar10"
    ln -s "$(realpath "$EBSP_SHARED/data")"/cifar-10-binary.tar.gz "$sets/cifar10"
    expect 0 train alexnet-cifar10 --dry-run
    [[ $stderr != *"data fetch"* ]]
}

# asked ANSWER: what a terminal shows when a job without data starts.
asked() {
    export EBSP_DATA_MIRROR=$url/ok
    echo "$1" | script -qec "'$EBSP' train mlp-mnist -r run" /dev/null
}

@test "a terminal is asked whether to fetch the data of a job" {
    requires command -v script
    run asked n
    [[ $output == *'mnist: 11.6 MB, licence: CC BY-SA 3.0; fetch now? [Y/n]'* ]]
    [ "$(wc -l <requests)" -eq 1 ]
    run asked ''
    grep -q /ok/mnist/train-images requests
    [[ $output == *'404 Not Found'* ]]
}
