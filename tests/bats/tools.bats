#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=slow,plain
# Each row of TESTED TOOLS in ebsp-tools(7) gives the model and the logged
# figures of its script alone, or the run says why not.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# The table takes most of an hour, and table.py limits each of its commands.
unset BATS_TEST_TIMEOUT

@test "every row of the table of tools" {
    need_newest_python
    # In the test's own home, PyTorch and the tools would be installed each time.
    XDG_CACHE_HOME=$users_cache \
        /usr/bin/python3 "$EBSP_SRCDIR/tests/torch/tools/table.py" --ebsp "$EBSP"
}
