# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154
# Makes and enters root folders of Debian for tests/distro, which sets $top, $logs,
# $suite, $base and $root.
days=7 # that a root is used without looking for newer packages
trusted=etc/ssl/certs/ca-certificates.crt

# mirror LABEL: the mirror of this archive of Debian in this system's configuration, or
# nothing.
mirror() {
    command -v apt-get >/dev/null || return 0
    # shellcheck disable=SC2016 # apt's own variables
    apt-get indextargets --format '$(ORIGIN) $(LABEL) $(REPO_URI)' \
        'Created-By: Packages' 2>/dev/null |
        awk -v label="$1" '$1 == "Debian" && $2 == label && $3 ~ /^(https?|file):/ &&
            !n++ { print $3 }'
}

# A proxy that only apt knows, for everybody.
use_proxy() {
    local proxy=
    command -v apt-config >/dev/null || return 0
    eval "$(apt-config shell proxy Acquire::http::Proxy)"
    [ -z "$proxy" ] || [ "$proxy" = DIRECT ] || export http_proxy=$proxy
}

# FOLDER.whole is there when nothing is half done in FOLDER; that of $root has
# the time of the last upgrade.

# The system as debootstrap makes it: others begin as its copies.
make_base() {
    local log=$logs/$suite-debootstrap.log main security
    main=$(mirror Debian) security=$(mirror Debian-Security)
    echo "Making $base (a minute or two)"
    rm -rf --one-file-system "$base"
    mkdir -p "$base"
    if ! debootstrap --variant=minbase --include=ca-certificates \
        "$suite" "$base" ${main:+"$main"} >"$log" 2>&1; then
        ! grep -qi 'failed getting release file' "$log" ||
            skip "no mirror of \"$suite\" answers" # another program's text
        tail -n 20 "$log"
        return 1
    fi
    echo 'APT::Keep-Downloaded-Packages "false";' >"$base/etc/apt/apt.conf"
    # Debian 12 has clang 22 only in this archive, which Debian's installer adds.
    [ "$suite" != bookworm ] ||
        echo "deb ${security:-http://deb.debian.org/debian-security} $suite-security main" \
            >>"$base/etc/apt/sources.list"
    touch "$base.whole"
}

# Makes $root anew.
copy_base() {
    rm -rf --one-file-system "$root" "$root.whole"
    cp -a "$base" "$root"
}

enter_root() {
    mount --rbind /dev "$root/dev"
    mount --rbind /sys "$root/sys"
    mount -t proc proc "$root/proc"
    mount -t tmpfs tmpfs "$root/tmp"
    cp -L /etc/resolv.conf /etc/hosts "$root/etc"
    # pip and conda there trust the certificates that this system trusts.
    cp "/$trusted" "$root/etc/outside.crt" 2>/dev/null ||
        cp "$root/$trusted" "$root/etc/outside.crt"
    # The network is this machine's, so no package may start its service.
    printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
    chmod +x "$root/usr/sbin/policy-rc.d"
}

leave_root() {
    umount --lazy "$root/dev" "$root/sys" "$root/proc" "$root/tmp"
}

# in_root COMMAND...: in its copy of the source.
in_root() {
    chroot "$root" env -i HOME=/root LANG=C.UTF-8 CI="${CI:-}" \
        PATH=/usr/lib/ccache:/usr/sbin:/usr/bin:/sbin:/bin \
        CCACHE_DIR=/var/cache/ccache {PIP_CERT,SSL_CERT_FILE}=/etc/outside.crt \
        ${EBSP_TEST_LIMIT:+EBSP_TEST_LIMIT="$EBSP_TEST_LIMIT"} \
        ${EBSP_TEST_PATIENCE:+EBSP_TEST_PATIENCE="$EBSP_TEST_PATIENCE"} \
        ${http_proxy:+http_proxy="$http_proxy"} \
        ${https_proxy:+https_proxy="$https_proxy"} \
        ${no_proxy:+no_proxy="$no_proxy"} \
        ${PIP_INDEX_URL:+PIP_INDEX_URL="$PIP_INDEX_URL"} \
        bash -c 'cd /src && exec "$@"' bash "$@"
}

# changing COMMAND...: changes the packages in the root.  One that is
# interrupted leaves a root that is made anew.
changing() {
    local status=0
    mv "$root.whole" "$root.changing"
    in_root "$@" || status=$?
    [ -n "$(in_root dpkg --audit)" ] || mv "$root.changing" "$root.whole"
    return "$status"
}

# Nothing when no mirror answers: the packages there are good enough.
upgrade() {
    [ -n "$(find "$root.whole" -mtime "+$days")" ] || return 0
    in_root apt-get -q update || return 0
    changing env DEBIAN_FRONTEND=noninteractive apt-get -q -y full-upgrade
    touch "$root.whole"
}

# The files that git knows or would add; of a release all but build folders.
copy_source() {
    local file
    rm -rf "$root/src"
    mkdir "$root/src"
    cd "$top" || return
    if [ -e .git ]; then
        git -c "safe.directory=$top" ls-files -z -co --exclude-standard |
            while IFS= read -r -d '' file; do
                [ ! -e "$file" ] || printf '%s\0' "$file"
            done
    else
        find . -type d -exec test -e '{}/config.status' ';' -prune -o \
            -type f -print0
    fi | tar --null -T - -cf - | tar -C "$root/src" -xf -
}

# in_clean_root COMMAND...: on a system that has nothing but the files of the
# array `given` in the current folder, or the source if that is empty.
in_clean_root() {
    local root=$root-clean status=0
    copy_base
    mkdir "$root/src"
    if ((${#given[@]})); then cp "${given[@]}" "$root/src"; else copy_source; fi
    enter_root
    in_root "$@" || status=$?
    leave_root
    rm -rf --one-file-system "$root"
    return "$status"
}
