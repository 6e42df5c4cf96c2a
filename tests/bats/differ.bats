#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Workers that differ from the run: WORKERS THAT DIFFER of ebsp-run(1).
# shellcheck disable=SC2154 # the variables of the files that are loaded
load ebsp
load program
load join
load python

# scripts: line.py with its module and its labels, here and in far/.  A worker
# joins when the file "wait" of its folder is gone.
scripts() {
    cat >line.py <<'END'
import os, time
import numpy as np
import ebsp
from sizes import BATCH
x = np.random.default_rng(0).normal(size=(40, 2))
y, w = np.loadtxt("labels") * x[:, 0], np.zeros(2, "f")
while os.path.exists("wait"):
    time.sleep(0.02)
for i in ebsp.join({"w": w}, len(x), BATCH, 1):
    if os.path.exists("edit") and ebsp.steps() == 2:
        print("# edited", file=open(open("edit").read().strip(), "a"), flush=True)
        os.remove("edit")
        os.kill(os.getpid(), 9)
    w -= 0.1 * x[i].T @ (x[i] @ w - y[i]) / len(i)
    ebsp.step()
END
    echo 'BATCH = 4' >sizes.py
    echo 1 >labels
    mkdir far
    cp line.py sizes.py labels far
}

# from_far STATUS ARG...: a joiner in far/ runs Python with these arguments.
from_far() {
    run "-$1" env -C far "$EBSP" join ../invitation -- "$python" "${@:2}"
}

# bats test_tags=extra
@test "a joiner with other labels, arguments and modules draws a warning for each" {
    scripts
    echo -1 >far/labels
    echo '# more' >>far/sizes.py
    for policy in balance bsp; do
        rm -rf run invitation
        invite run -n 2 --hosts local -p $policy -- "$python" line.py --rate private
        from_far 0 line.py --rate 2
        [[ $output != *private* ]]
        ends_with 0
        grep -q 'worker 1 (joiner1.*its samples differ from those of worker 0' log
        grep -q 'has .--rate 2. where the run has .--rate private.' log
        grep -q "a module in the script's folder, differs from that of worker 0" log
        grep '^result: ' log >"$policy"
    done
    grep 'result: different.* a worker has had other samples' bsp
    # In lockstep it has got no samples, and so has changed nothing.
    run -1 grep different balance
}

@test "where a joiner has its Python and its data is no difference" {
    scripts
    sed -i '1i #!/usr/bin/python3' line.py
    sed -i '1i #!/opt/python3' far/line.py
    invite run -n 2 --hosts local -p balance -- "$python" line.py --data=sets /runs/a
    from_far 0 line.py --data=/mnt/sets ../b
    ends_with 0
    run ! grep differ log
}

@test "a worker with another module that computes makes the result differ" {
    scripts
    echo '# more' >>far/sizes.py
    invite run -n 2 --hosts local -p balance -- "$python" line.py
    from_far 0 line.py
    ends_with 0
    grep '^result: different.* a worker has run another script or module' log
}

@test "a joiner that does not fit is sent away although it is first, and one that fits draws no warning" {
    scripts
    touch wait
    invite run -n 2 --hosts local -p balance -- "$python" line.py
    echo '# another' | cat line.py - >far/other.py
    from_far 3 other.py
    stdout_has "its script other.py is another one than the coordinator's"
    [[ $output != *line.py* ]]
    cp -r far fits
    mv fits/line.py fits/renamed.py
    # This one tells its model, and only then lets the run's own worker go on.
    echo 'import os, threading; BATCH = 8' >far/sizes.py
    echo 'threading.Thread(daemon=True, target=os.system, args=[
        "until ls -l /proc/%d/fd | grep -q socket; do sleep 0.02; done; rm ../wait"
        % os.getpid()]).start()' >>far/sizes.py
    from_far 3 line.py
    stdout_has "it has 8 samples in a mini-batch, but worker 0 has 4"
    run -0 env -C fits "$EBSP" join ../invitation -- "$python" -u renamed.py
    ends_with 0
    run ! grep differ log
}

# bats test_tags=extra
@test "a script that is edited draws a warning when a replacement reads it, and when the run is resumed" {
    scripts
    echo line.py >edit
    expect 0 run -r run -n 1 -p balance -- "$python" line.py
    stderr_has "line.py has changed since the run began"
    [[ $stderr != *"a module"* ]]
    json_true run/summary.json '.verdict.result == "different" and
        .verdict.reasons == ["a worker has run another script or module"]'
    sed -i 's/BATCH, 1)/BATCH, 2)/' line.py
    expect 0 run --resume run
    stderr_has "differs from that of the checkpoint; edited here since the run began: line.py"
}

# bats test_tags=extra
@test "a module that is edited is named" {
    scripts
    mkdir -p code/parts
    mv line.py sizes.py code
    touch code/parts/{__init__,inner}.py
    echo 'import parts.inner' >>code/sizes.py
    echo code/parts/inner.py >edit
    expect 0 run -r run -n 1 -p balance -- "$python" code/line.py
    grep -q 'edited here since the run began: code/parts/inner.py$' run/log
}

# bats test_tags=extra
@test "a joiner may start the run's script through a wrapper of its own" {
    scripts
    echo "exec '$python' line.py" >far/start.sh
    invite run -n 2 --hosts local -p balance -- "$python" line.py
    run -0 env -C far "$EBSP" join ../invitation -- sh start.sh
    ends_with 0
    run ! grep -e module -e samples.differ log
}

# bats test_tags=extra
@test "a module that only some workers import is compared among these" {
    scripts
    touch late.py
    sed -i 's/^import ebsp$/&\nif os.getenv("LATE"): import late/' line.py far/line.py
    expect 0 run -r run -n 1 -p balance --env LATE=1 -- "$python" line.py
    sed -i 's/"LATE=1"/"LATE="/' run/job.json
    expect 0 run --resume run
    [[ $stderr != *differs* ]]
    sed -i 's/"LATE="/"LATE=1"/' run/job.json
    echo '# edited' >late.py
    expect 0 run --resume run
    stderr_has "differs from that of the checkpoint"
}

places_of_warnings() { grep -ho '[a-z_]*\.py:[0-9]*: [A-Za-z]*Warning' "$@" | sort -u; }

@test "a module that only fills a cache is no difference, and warnings keep their places" {
    need_newest_python
    cp "$programs/imports_only_for_cache.py" train.py
    echo 'import torch; make = lambda: torch.arange(512.).sin().view(64, 8)' >make_features.py
    "$python" train.py 2 2>alone
    rm features.pt
    expect 0 run -r run -n 2 -- "$python" train.py 2
    [[ $stderr != *differs* && $output != *"another script"* ]]
    [ "$(places_of_warnings alone | wc -l)" -ge 4 ]
    diff <(places_of_warnings alone) <(places_of_warnings run/log)
}
