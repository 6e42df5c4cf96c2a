# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs $program in lockstep on the machines of tools/netns.bash.  The coordinator is
# on machine 0.
# shellcheck disable=SC2154,SC2034 # variables of the other files

# machines WORKERS...: makes one for each number.  Those with 0 are not in --hosts.
machines() {
    local i=0 n
    make_routed_hosts $#
    n_machines=$# n_workers=0 names=
    for n; do
        ((n == 0)) || names+=,$(netns_address $i):$n
        n_workers=$((n_workers + n)) i=$((i + 1))
    done
    names=${names#,}
    names=${names/#"$(netns_address 0)"/local}
}

launch() {
    bg log nsenter --net="$(netns_address 0)" "$EBSP" run --listen "$(netns_address 0)" \
        --ssh "$PWD/ssh" --remote-path "$EBSP" "$@"
    run=$!
}

# start OPTION...: a run that is held in its second step.
start() {
    hold 2
    launch -r run -p balance:leave_out=0 --hosts "$names" "$@" -- "${program[@]}"
}
