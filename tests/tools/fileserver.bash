# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Starts fileserver.py for a test.

# The first python3 of PATH may be a script of pyenv, which is slow to start.
[ ! -x /usr/bin/python3 ] || hash -p /usr/bin/python3 python3

# serve [CERTIFICATE]: starts a server of this folder; sets port, and url, the
# address in front of the ways to serve.
# shellcheck disable=SC2034 # they are the caller's
serve() {
    local log=requests$1
    bg server.log python3 "$EBSP_SRCDIR/tests/tools/fileserver.py" "$log" "$@"
    wait_for "$log" .
    port=$(head -n 1 "$log")
    url=${1:+https}
    url=${url:-http}://127.0.0.1:$port
}

# certify: makes a certificate for this server, which ebsp trusts.
certify() {
    requires command -v openssl
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -keyout key -out trusted -days 2 -subj /CN=127.0.0.1 \
        -addext subjectAltName=IP:127.0.0.1,DNS:localhost 2>/dev/null
    cat key trusted >own
    export SSL_CERT_FILE=$PWD/trusted
}
