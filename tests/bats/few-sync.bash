# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Jobs and live runs for the tests of policies with few synchronizations.

# It learns slowly, so that the test loss shows every difference.
job() { blobs_job j.json ".workers = 4 | .optimizer.lr = 0.002 | ${1:-.}"; }

# live SPEC [ARG...]: a whole run.
live() {
    echo "live $*"
    rm -rf run
    ebsp train j.json -q -r run -p "$@"
    json_true run/summary.json '.samples == 1920'
    replays
}

# survives SPEC [ARG...]: two workers are killed, and each sample is used once.
survives() {
    printf '%s\n' 'worker:0 computing 3 kill' 'worker:1 computing 6 kill' >schedule
    disturb j.json --epochs 20 -p "$@"
    stdout_has "ok      samples"
    json_true run/summary.json '.status == "done"'
    replays
}

# For `job`: images, and a network with batch normalization.
# shellcheck disable=SC2034 # the tests read it
images='.input = [1, 6, 6] | .data |= (del(.features) | .shape = [1, 6, 6]) |
    .layers = [{type: "conv2d", filters: 6, kernel: 3}, {type: "batchnorm"},
    {type: "tanh"}] + .layers'
