# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash

# make_ssh: ./ssh runs the remote command here, with the home folder ./home and
# with ./home/bin first in PATH.  While the file "down" exists it fails as ssh
# does, with the text of that file if it has one, and adds a line to "tries".
make_ssh() {
    mkdir -p home/bin
    ln -s "$EBSP" home/bin/ebsp
    cat >ssh <<END
#!/bin/sh
case " \$* " in *" -G "*) echo "hostname 127.0.0.1" && exit ;; esac
if [ -e "$PWD/down" ]; then
    echo try >>"$PWD/tries"
    grep . "$PWD/down" >&2 ||
        echo "ssh: connect to host 127.0.0.1 port 22: No route to host" >&2
    exit 255
fi
while [ "\$1" != -- ]; do shift; done
shift 2
cd "$PWD/home" && HOME=\$PWD PATH=\$PWD/bin:/usr/bin:/bin exec sh -c "\$*"
END
    chmod +x ssh
}
