#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# Loaders that keep their own place, and streams that depend on earlier epochs.
# How a worker finds its place in a stream is in tests/pytest/test_streams.py.
# shellcheck disable=SC2154 # setup sets $python and $programs; bg sets $pids
load ebsp
load python

# keeps_place 'WAY...' OPTION...
keeps_place() {
    local ways
    read -ra ways <<<"$1"
    need_newest_python
    "$python" "$programs/stateful.py" "${ways[@]}"
    passes 2 "stateful.py $1" -p balance "${@:2}"
}

@test "the state_dict of a joined loader is that of the script alone, and can be loaded" {
    keeps_place 'stream shuffled processes windows'
}

@test "a subclass that looks at a stream's mini-batches gets them collated" {
    keeps_place 'centering forwarding'
}

# bats test_tags=extra
@test "the state_dict is that of the script alone under accelerate and Lightning" {
    keeps_place 'accelerate lightning'
    rm -r alone joined
    keeps_place 'accelerate lightning' --mini-batches whole
}

@test "a newcomer whose stream differs after the epochs that it has missed is kept out" {
    cat >ranks.py <<'END'
import os, time, numpy, ebsp
class Stream:
    def __iter__(self):
        return iter(numpy.full((int(os.environ["LENGTH"]), 4), 1 + int(os.environ["EBSP_RANK"])))
w = numpy.zeros(1)
batches = ebsp.join({"w": w}, Stream())
while not (os.path.exists("end") or ebsp.over()):
    for x in batches:
        time.sleep(0.02)
        w += x.mean()
        ebsp.step()
assert w[0] == ebsp.steps()
END
    for length in 2 100; do # it comes at the start of an epoch, or into one
        rm -rf run end
        hold $((length + 1))
        LENGTH=$length bg log ebsp run -r run -n 1 -p balance -- "$python" ranks.py
        held 0
        expect 0 ctl run add-worker local
        release
        while_running grep -q "worker 1 .* its stream is not the lead's" log
        touch end
        finish "${pids[-1]}"
        [ "$status" -eq 0 ]
        json_true run/summary.json '.verdict.result != "different"'
    done
}
