# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# A coordinator behind NAT, and hosts that it reaches only by ssh.
#
#   load ../tools/nat         after sshd and netns
#   make_nat 2                sets $nat_hosts, and $at_home: the words that run
#                             a command on the coordinator's machine
#
# The namespace "c" of netns.bash is the router.  Host 0 has no route to the
# coordinator.  The others have one, but the router drops their packets, and
# their sshd forbids forwarding.
# shellcheck disable=SC2034,SC2154 # variables of the other files

make_nat() {
    local i
    need_netns
    need_sshd
    requires command -v nft
    make_netns "$1"
    netns_hold
    nat_home=${netns_holders[-1]}
    unset 'netns_holders[-1]' # the last one is the router's
    at_home=(nsenter --net="/proc/$nat_home/ns/net" --)
    in_netns c ip link add inside type veth peer name cable netns "$nat_home"
    in_netns c sh -c 'ip address add 192.168.9.1/24 dev inside &&
        ip link set inside up && sysctl -qw net.ipv4.ip_forward=1'
    "${at_home[@]}" sh -c 'ip address add 192.168.9.2/24 dev cable &&
        ip link set cable up && ip route add default via 192.168.9.1'
    in_netns c nft -f - <<END
table ip nat {
    chain out {
        type nat hook postrouting priority 100;
        iifname "inside" masquerade
    }
    chain through {
        type filter hook forward priority 0;
        iifname != "inside" ct state new drop
    }
}
END
    nat_hosts=
    for ((i = 0; i < $1; i++)); do
        if ((i > 0)); then
            in_netns "$i" ip route add default via "$netns_listen"
            local sshd_extra='DisableForwarding yes'
        fi
        start_sshd --netns "$(netns_pid "$i")" "$(netns_address "$i")"
        nat_hosts+=${nat_hosts:+,}$(netns_address "$i")
    done
}

# nat_processes [home|I]...: the ids of what runs on these machines, or on all,
# but for the sshds that listen and the holders of the namespaces.
nat_processes() {
    local machine holder
    (($#)) || set -- home $(seq 0 $((${#netns_holders[@]} - 2)))
    for machine; do
        holder=$nat_home
        [ "$machine" = home ] || holder=$(netns_pid "$machine")
        pgrep --ns "$holder" --nslist net --runstates D,R,S,T |
            grep -vxFf <(printf '%s\n' "$holder" "${sshd_pids[@]}") || true
    done
}
nat_is_empty() { [ -z "$(nat_processes)" ]; }
