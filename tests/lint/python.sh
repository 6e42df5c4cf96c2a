#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The Python package and what uses it; pyproject.toml has the settings of mypy.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

# tests/python.lock pins both linters, and the libraries whose types mypy reads.
python=$("$lint_dir/../newest-python")

# shellcheck disable=SC2317,SC2329 # findings calls it
check_style() { "$python" -m flake8 --isolated "$@"; }
# shellcheck disable=SC2317,SC2329
check_types() {
    "$python" -m mypy --cache-dir=/dev/null --no-error-summary --config-file "$1"
}

mapfile -t sources < <(files {python,examples,packaging,experiments}/'*.py' \
    tests/{python,pytest,torch/tools,standin,generator,programs}/'*.py' \
    tests/tools/startup.py setup.py \
    bench/{cards,choice,device,language,layers,own,pages,'pytorch/*','race*'}.py \
    bench/script.py bench/tables experiments/{reproduce,run})
verdict "flake8 finds nothing" "$(findings "$python" 64 check_style "${sources[@]}")"

# Types cross files, so all are checked again if one has changed.
settings=$({ files '*.py' '*.pyi' && scripts python; } | xargs -d '\n' sha256sum)
verdict "mypy --strict finds nothing" \
    "$(findings "$python $settings" 1 check_types pyproject.toml)"
done_linting
