# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# A decentralized run of three mini-batches, made up so that everything happens:
#   mix 1  gives a newcomer a model; then both models are lost
#   mix 2  writes worker 1 while it computes
#   mix 3  overwrites the work of worker 2, and only reads worker 1
#   mix 4  loses its connection, while the idle worker 0 carries work
#   mix 5  loses a member
#   mix 6  is the last snapshot

# made_up_run [JQ-FILTER]: into run/, each event changed by the filter.
made_up_run() {
    mkdir -p run
    blobs_job run/job.json '.data.train = 60 | .epochs = 1 | .workers = 3'
    echo '{"status": "done"}' >run/summary.json
    jq -c '{t: input_line_number, event} + {
        release: {count: 20, contribution: 3},
        add: {local: 1},
        mix: {took: 0.5, bytes: 100, distance: 1}}[.event] + . | '"${1:-.}" \
        "$EBSP_SRCDIR/tests/bats/peers-events.jsonl" >run/events.jsonl
}
