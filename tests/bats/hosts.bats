#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Which hosts a run has: files of schedulers, lists, jobs.  Nothing is started.
load ebsp
load jobs

# plan HOSTS WORKERS ARG...: the dry run says where how many workers run.
plan() {
    local hosts=$1 workers=$2
    shift 2
    expect 0 train wide.json --dry-run -v --hosts "$hosts" "$@"
    stdout_has "hosts       $workers"$'\n'
}

# Parameters of more than 1 MiB: worth a server on each host.
setup() {
    ebsp_setup
    blobs_job wide.json '.layers[0].units = 40000 | del(.workers)'
}

@test "a host on a line for each slot is one host, with one parameter server" {
    printf '127.0.0.%s\n' 2 2 2 2 3 3 3 3 >nodefile
    plan nodefile '127.0.0.2:4, 127.0.0.3:4'
    stdout_has 'servers     2'$'\n'
    plan "$(cat nodefile)" '127.0.0.2:4, 127.0.0.3:4'
    expect 0 train wide.json --dry-run -v \
        --set 'hosts=["127.0.0.2", "127.0.0.2:2", {"host": "127.0.0.2"}]'
    stdout_has 'hosts       127.0.0.2:4'$'\n'
    stdout_has 'servers     1'$'\n'
}

@test "files, lists and jobs have the same forms" {
    local forms=('127.0.0.[2-3]:2' '127.0.0.2:2,127.0.0.3:2'
        $'127.0.0.2 slots=2\r\n127.0.0.3 2\r\n') form
    for form in "${forms[@]}"; do
        printf %s "$form" >file
        plan ./file '127.0.0.2:2, 127.0.0.3:2'
        plan "$form" '127.0.0.2:2, 127.0.0.3:2'
        json_true <(jq --arg form "$form" '.hosts = [$form]' wide.json |
            tee job.json) '.hosts | length == 1'
        expect 0 train job.json --dry-run
        stdout_has 'hosts       127.0.0.2:2, 127.0.0.3:2'
    done
}

@test "-n: as many as there are slots, fewer, or up to max_slots" {
    echo '127.0.0.2 slots=2 max_slots=4' >file
    echo 'local' >>file
    plan file '127.0.0.2:2, local:1'
    plan file '127.0.0.2:1, local:1' -n 2
    plan file '127.0.0.2:4, local:1' -n 5
    expect 3 train wide.json --dry-run --hosts file -n 6
    stderr_has '6 workers, but the hosts have 5 slots: give a host more'
    expect 0 train wide.json --dry-run -n 5 \
        --set 'hosts=[{"host": "127.0.0.2", "slots": 2, "max_slots": 4}, "local"]'
    stdout_has 'hosts       127.0.0.2:4, local:1'
}

@test "a file that is not there is called so" {
    expect 3 train wide.json --dry-run --hosts ./nodes
    stderr_has './nodes: No such file or directory'
    expect 3 train wide.json --dry-run --hosts nodes.invalid
    stderr_has 'the name "nodes.invalid" does not resolve: '
    stderr_has '--hosts nodes.invalid: no such file'
}

@test "of many hosts the first are named" {
    plan '127.0.0.[2-17]' "$(printf '127.0.0.%s:1, ' {2..16})127.0.0.17:1"
    plan '127.0.0.[2-20]' "$(printf '127.0.0.%s:1, ' {2..15})127.0.0.16:1 and 4 more"
}

@test "a dry run plans with hosts that are not known here" {
    plan 'node[1-2].invalid:2' 'node1.invalid:2, node2.invalid:2'
    stdout_has 'servers     2'$'\n'
    stderr_has 'warning: host "node1.invalid": the name'
    expect 3 train wide.json --hosts 'node[1-2].invalid:2'
}
