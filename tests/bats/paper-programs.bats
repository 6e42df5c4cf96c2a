#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=heavy
# The programs of examples/papers; tests/python/papers.py has the assertions.
load ebsp
load python

# holds NAME POLICY: alone, and with two workers.
holds() {
    "$python" "$programs/papers.py" "$1"
    passes 2 "papers.py $1" -p "$2"
}

# bats test_tags=extra
@test "cocoa.py keeps solution and prediction together" { holds cocoa bsp; }
# bats test_tags=extra
@test "own_rates.py with one rate is gradient descent" { holds own_rates bsp; }
@test "codistill.py learns only from other workers' outputs" { holds codistill bsp; }
# bats test_tags=slow
@test "reinforce.py begins each round at the ratio 1" { holds reinforce bsp; }
# bats test_tags=slow
@test "dynamics.py fits when its model has become wrong" { holds dynamics asp; }
