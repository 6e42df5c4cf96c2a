# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Four hosts at one switch: network namespaces, each with $rate both ways.
# If the array `rates` is set, there is a host for each of its rates instead.
# The array `delays` may give cables a delay each way, in milliseconds.
#
#   source bench/switch.bash    after script.bash; changes into a new folder
#   start_sshds                 on all hosts but the first; replaces `within`
#   write_job PARAMS STEPS      job.json, for so many steps of 8 workers
#   train insecure|tls ARG...   into run/; the coordinator is on the first host
# shellcheck disable=SC2154 # rate is the caller's
for tool in ip tc nsenter unshare setpriv jq; do
    command -v "$tool" >/dev/null || skip "needs: $tool"
done
[ "$(id -u)" -eq 0 ] || skip "network namespaces need root"
unshare -n true 2>/dev/null || skip "network namespaces are not permitted"
bench=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[ -v rates ] || rates=("$rate" "$rate" "$rate" "$rate")
cd "$(mktemp -d)" || exit
holders=()
trap 'kill "${holders[@]}" 2>/dev/null || true; rm -rf "$PWD"' EXIT

# ---- hosts ----

# A namespace lives as long as the process that holds it.
hold() {
    setpriv --pdeathsig KILL unshare -n sleep infinity &
    holders+=($!)
    until [ "$(readlink "/proc/$!/ns/net")" != "$(readlink /proc/self/ns/net)" ]; do
        sleep 0.01
    done
    within $! ip link set lo up
}
within() { nsenter --net="/proc/$1/ns/net" -- "${@:2}"; }
slow() { # PID DEVICE [RATE]
    within "$1" tc qdisc replace dev "$2" root tbf rate "${3:-$rate}" \
        burst "${burst:-256kb}" latency 50ms
}
lay_cable() { # PORT PID DELAY
    if [ -z "$3" ]; then
        within "$switch" ip link add "$1" type veth peer name cable netns "$2"
        return
    fi
    setpriv --pdeathsig KILL nsenter --net="/proc/$switch/ns/net" -- \
        python3 "$bench/race_delay.py" "$3" "$1" cable &
    until within "$switch" ip link set cable netns "$2" 2>/dev/null; do
        [ -e "/proc/$!" ] || skip "a delay needs TAP devices"
        sleep 0.05
    done
}

hold # the switch
switch=${holders[0]}
within "$switch" ip link add hub type bridge
within "$switch" ip link set hub up
for ((i = 1; i <= ${#rates[@]}; i++)); do
    hold
    host=${holders[$i]}
    lay_cable "port$i" "$host" "${delays[i - 1]:-}"
    within "$switch" ip link set "port$i" master hub
    within "$switch" ip link set "port$i" up
    within "$host" ip address add "10.79.0.$i/24" dev cable
    within "$host" ip link set cable up
    slow "$switch" "port$i" "${rates[i - 1]}"
    slow "$host" cable "${rates[i - 1]}"
done

# Instead of ssh: ssh OPTIONS -- ADDRESS COMMAND...
cat >ssh <<END
#!/usr/bin/env bash
case " \$* " in *" -G "*) echo "hostname \${*: -1}" && exit ;; esac
while [ "\$1" != -- ]; do shift; done
holders=(${holders[*]})
exec nsenter --net="/proc/\${holders[\${2##*.}]}/ns/net" -- bash -c "\${*:3}"
END
chmod +x ssh

# sshd.bash expects the `within` of the tests, which waits for a condition.
start_sshds() {
    local i
    # shellcheck source=/dev/null
    source "$bench/../tests/tools/sshd.bash"
    # shellcheck disable=SC2317 # sshd.bash calls these
    within() { until "${@:2}"; do sleep 0.01; done; }
    # shellcheck disable=SC2317
    is_gone() { [ ! -e "/proc/$1" ]; }
    need_sshd
    for ((i = 2; i <= ${#rates[@]}; i++)); do
        start_sshd --netns "${holders[$i]}" "10.79.0.$i"
    done
}

# ---- runs ----

write_job() {
    jq -n --argjson n "$1" --argjson r "$2" '{
        name: "servers", input: [1000], layers: [
            {type: "dense", name: "parameters", units: ($n / 1000 | floor), bias: false},
            {type: "dense", name: "out", units: 2}, {type: "softmax_cross_entropy"}],
        data: {type: "blobs", classes: 2, features: 1000, train: ($r * 8), test: 1},
        batch: 1, epochs: 1, eval_every: 0, optimizer: {type: "sgd", lr: 0.01},
        policy: "bsp", workers: 8}' >job.json
}

train() {
    local how=()
    [ "$1" = tls ] || how=(--insecure)
    rm -rf run
    within "${holders[1]}" "$EBSP" train job.json -r run -q \
        --hosts local:2,10.79.0.2:2,10.79.0.3:2,10.79.0.4:2 \
        --ssh "$PWD/ssh" --remote-path "$EBSP" --listen 10.79.0.1 \
        "${how[@]}" "${@:2}" 2>log || { cat log >&2 && exit 1; }
}
