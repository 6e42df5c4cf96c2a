#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The README's line for yolo, on one machine and on two.  This file makes the second
# one, and tests/programs/measure.py runs and judges the program.
# bats file_tags=slow,programs,plain
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load ../tools/netns
load ../tools/sshd

# An installation may take long, and measure.py limits each command that trains.
unset BATS_TEST_TIMEOUT

measure=("$EBSP_SRCDIR/tests/programs/measure.py" --folder "$EBSP_BUILDDIR/programs")

setup() {
    ebsp_setup
    requires newest_python
    [ "$(uname -m)" = x86_64 ] || skip "the older releases are chosen for x86-64"
    # In the test's own home, PyTorch and yolo would be installed each time.
    export XDG_CACHE_HOME=$users_cache
}
teardown() { sshd_teardown; }

# furnish_box PYTHON FONT: in new namespaces, changes to a root that has only the system,
# the files of the sshd, and the home of the user "second".  That user has PyTorch in ~/ml,
# and the packages over it in ~/.local, where `pip install --user` puts them.
furnish_box() {
    local layer=${1%/bin/*} home=box/home/second base site name
    base=$("$1" -c 'import sys; print(sys.base_prefix)')
    site=$(cd "$layer" && echo lib/python*/site-packages)
    mount -t tmpfs -o mode=755 none box
    mkdir -p box/{run/sshd,old} $home/{.local/bin,.config/Ultralytics}
    mkdir -m 1777 box/tmp
    sed '1c#!/home/second/ml/bin/python' "$layer/bin/yolo" >$home/.local/bin/yolo
    chmod +x $home/.local/bin/yolo
    cp "$2" $home/.config/Ultralytics
    chown -R 1502:1502 $home

    lend() { mount -o rbind,ro,X-mount.mkdir "$1" "$2"; }
    for name in /bin /etc /lib* /sbin /sys /usr "$sshd_dir"; do lend "$name" "box$name"; done
    for name in /dev /proc; do mount -o rbind,X-mount.mkdir $name box$name; done
    mount -t tmpfs none box/dev/shm
    lend "$base" $home/ml
    lend "$layer/$site" "$home/.local/$site"
    { grep -E '^(root|sshd):' /etc/passwd && echo 'second:*:1502:1502::/home/second:/bin/sh'; } >passwd
    mount --bind passwd box/etc/passwd
    hostname gpu-box
    cd box || return
    pivot_root . old
    umount --lazy /old
}

# make_box PYTHON FONT: from here on `ssh gpu-box` leads there from the namespace c.
make_box() {
    local box address
    address=$(netns_address 0)
    make_netns 1
    sshd_init
    mkdir box bin
    sshd_dir=$sshd_dir bg box.log setpriv --pdeathsig KILL \
        nsenter --net="/proc/$(netns_pid 0)/ns/net" unshare --mount --uts bash -ec \
        "$(declare -f furnish_box)"'; furnish_box "$@"; echo ready; exec sleep infinity' - "$@"
    box=$!
    wait_for box.log ready
    sshd_extra='Match User second
SetEnv PATH=/home/second/.local/bin:/home/second/ml/bin:/usr/bin:/bin LANG=C.UTF-8'
    sshd_extra+=' YOLO_OFFLINE=true YOLO_AUTOINSTALL=false OMP_NUM_THREADS=1 CUDA_VISIBLE_DEVICES='
    start_sshd --inside "$box" "$address"
    sed -i "s/^Host .*/Host gpu-box\n    HostName $address/; s/ User .*/ User second/" \
        "$sshd_dir/ssh_config"
    printf '#!/bin/sh\nexec %s -F "%s" "$@"\n' "$(command -v ssh)" "$sshd_dir/ssh_config" >bin/ssh
    chmod +x bin/ssh
    PATH=$PWD/bin:$PATH
}

@test "yolo shares its work to the end between two workers" {
    "${measure[@]}" --ebsp "$EBSP" yolo-readme
}

@test "so it does with a host of another user and other disks" {
    local python
    need_netns
    need_sshd
    requires unshare --mount --uts mount -t tmpfs none .
    "${measure[@]}" yolo-readme
    python=$("${measure[@]}" --python yolo-readme)
    make_box "$python" "$EBSP_BUILDDIR"/programs/yolo-readme/inputs/home/.config/Ultralytics/*.ttf
    in_netns c ssh gpu-box "[ \$(id -un) = second ] && [ ! -e '$EBSP_BUILDDIR/programs' ] &&
        ! command -v ebsp"
    in_netns c "${measure[@]}" --ebsp "$EBSP" --hosts yolo-readme
}
