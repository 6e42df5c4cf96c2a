# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# A real Slurm on this machine: munged, slurmctld and two slurmds, which call
# themselves n1 and n2, on the loopback, in a temporary folder.
#
#   load ../tools/slurm       after `load ebsp`
#   start_slurm               in setup_file(); skips, with the reason, where
#                             Slurm is not installed
#   stop_slurm                in teardown_file()
#   sbatch, salloc, srun ...  find it by $SLURM_CONF
#
# $slurm_dir has the configuration and the logs.
slurm_dir=${BATS_FILE_TMPDIR:-}/slurm

need_slurm() {
    local tool
    PATH=$PATH:/usr/sbin:/sbin
    for tool in munged slurmctld slurmd sbatch setpriv; do
        command -v "$tool" >/dev/null ||
            skip "needs: $tool (packages slurm-wlm and munge)"
    done
}

# slurm_start NAME COMMAND...: a daemon in the foreground, which dies with the
# test, even when that is killed.
slurm_start() {
    local name=$1
    shift
    setpriv --pdeathsig KILL "$@" </dev/null >"$slurm_dir/$name.out" 2>&1 \
        3>&- 4>&- &
    slurm_pids+=($!)
}

slurm_munged() {
    local dir=$slurm_dir/munge
    mkdir -m 0711 "$dir"
    (umask 077 && head -c 1024 /dev/urandom >"$dir/key")
    # It does not like folders above that others cannot enter.
    slurm_start munged munged --foreground --force --key-file="$dir/key" \
        --socket="$dir/socket" --pid-file="$dir/pid" --log-file="$dir/log" \
        --seed-file="$dir/seed"
    within 20 test -S "$dir/socket"
}

# slurm_configure PORT: this port and the two behind it.
slurm_configure() {
    sed -e "s|@DIR@|$slurm_dir|; s|@USER@|$(id -un)|; s|@PORT@|$1|" \
        -e "s|@PORT1@|$(($1 + 1))|; s|@PORT2@|$(($1 + 2))|" \
        -e "s|@HOST@|$(hostname -s)|" \
        "$EBSP_SRCDIR/tests/tools/slurm.conf.in" >"$SLURM_CONF"
}

# Slurm hands out any device file as a GPU.  Those of n2 are of two types.
slurm_make_gpus() {
    ln -s /dev/null "$slurm_dir/gpu0"
    ln -s /dev/zero "$slurm_dir/gpu1"
    cat >"$slurm_dir/gres.conf" <<EOF
NodeName=n1 Name=gpu Type=a File=$slurm_dir/gpu[0-1]
NodeName=n2 Name=gpu Type=a File=$slurm_dir/gpu0
NodeName=n2 Name=gpu Type=b File=$slurm_dir/gpu1
EOF
}

slurm_is_up() {
    [ "$(sinfo -h -N -t idle -o %N 2>/dev/null | sort | xargs)" = "n1 n2" ]
}
slurm_is_decided() {
    slurm_is_up || grep -qs 'Address already in use' "$slurm_dir"/*.log
}

start_slurm() {
    need_slurm
    slurm_pids=()
    export SLURM_CONF=$slurm_dir/slurm.conf
    mkdir -p "$slurm_dir/state"
    slurm_munged
    slurm_make_gpus
    # The daemons cannot take port 0, so ports are tried.
    for _ in {1..20}; do
        slurm_configure $((20000 + (SRANDOM % 12000)))
        slurm_start slurmctld slurmctld -D -c -f "$SLURM_CONF"
        slurm_start n1 slurmd -D -N n1 -f "$SLURM_CONF"
        slurm_start n2 slurmd -D -N n2 -f "$SLURM_CONF"
        within 30 slurm_is_decided || true
        ! slurm_is_up || return 0
        slurm_end "${slurm_pids[@]:1}"
        slurm_pids=("${slurm_pids[0]}")
        grep -qs 'Address already in use' "$slurm_dir"/*.log || break
        rm -f "$slurm_dir"/*.log
    done
    tail -n 20 "$slurm_dir"/*.log "$slurm_dir"/*.out
    stop_slurm
    return 1
}

# slurm_end PID...: children of this shell, for good.
slurm_end() {
    kill -KILL "$@" 2>/dev/null || true
    { wait "$@" || true; } 2>/dev/null
}

# slurm_left: ids of processes with an open file in our folder: daemons, and the
# slurmstepds of jobs, which are not our children.
slurm_left() {
    find /proc/[0-9]*/fd -lname "$slurm_dir/*" 2>/dev/null |
        cut -d/ -f3 | sort -u
}
slurm_has_ended() { [ -z "$(slurm_left)" ]; }
slurm_has_no_jobs() { [ -z "$(squeue -h 2>/dev/null)" ]; }

stop_slurm() {
    local left=()
    [ -d "$slurm_dir" ] || return 0
    scancel --quiet --user="$(id -un)" 2>/dev/null || true
    within 20 slurm_has_no_jobs || true
    slurm_end "${slurm_pids[@]}"
    mapfile -t left < <(slurm_left)
    ((${#left[@]} == 0)) || kill -KILL "${left[@]}" 2>/dev/null || true
    within 10 slurm_has_ended
}

# job_is ID STATES: in one of these, COMPLETED|FAILED for example.
job_is() { scontrol -o show job "$1" | grep -Eq " JobState=($2) "; }
# job_ended ID: for good, and its processes have.
job_ended() { job_is "$1" 'COMPLETED|FAILED|CANCELLED|TIMEOUT'; }
