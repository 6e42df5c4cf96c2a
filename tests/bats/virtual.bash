# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Trains j.json in virtual time, at $speeds.

# virtual KEY SPEC [ARG...]: a value of a training in virtual time.
virtual() {
    ebsp simulate --train j.json -q --json --speeds "${speeds:-10}" -p "${@:2}" |
        prints_true quick_jq -r "first(.. | objects | select(has(\"$1\"))).$1" ||
        fail_later "no $1 in virtual time: ${*:2}"
}

# near A B: equal but for the rounding of 100 float32 updates.
# shellcheck disable=SC2016 # variables of jq
near() {
    prints_true quick_jq -n --argjson a "$1" --argjson b "$2" '$a, $b, ($a / $b - 1 | fabs) < 2e-5'
}

# close SPEC SPEC [ARG...]: their test losses are near.
close() {
    near "$(virtual test_loss "$1" "${@:3}")" "$(virtual test_loss "$2" "${@:3}")"
}
