#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The Python package and what uses it; pyproject.toml has the settings of mypy.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

python=${EBSP_TORCH_PYTHON:-/usr/bin/python3}

has_modules() {
    "$python" -c 'import importlib.util, sys
sys.exit(not all(map(importlib.util.find_spec, sys.argv[1:])))' "$@" 2>/dev/null
}

check_style() { "$python" -m flake8 --isolated "$@"; }
# shellcheck disable=SC2317,SC2329 # findings calls it
check_types() {
    "$python" -m mypy --cache-dir=/dev/null --no-error-summary --config-file "$1"
}

rule="flake8 finds nothing"
if has_modules flake8; then
    mapfile -t sources < <(files {python,examples,packaging,experiments}/'*.py' \
        tests/{python,pytest,torch/tools,standin,generator,programs}/'*.py' \
        tests/tools/startup.py setup.py \
        bench/{choice,device,language,layers,own,pages,'pytorch/*','race*',script}.py \
        bench/tables experiments/{reproduce,run})
    verdict "$rule" "$(findings "$(check_style --version)" 64 check_style "${sources[@]}")"
else
    skip "$rule" "flake8 is not installed"
fi

rule="mypy --strict finds nothing"
if has_modules mypy numpy torch; then
    need_version "$rule" 1.0 "$python" -m mypy
    # Types cross files, so all are checked again if one has changed.
    settings=$("$python" -c 'import importlib.metadata, sys
print(sys.version, *map(importlib.metadata.version, sys.argv[1:]))' mypy numpy torch &&
        { files '*.py' '*.pyi' && scripts python; } | xargs -d '\n' sha256sum)
    verdict "$rule" "$(findings "$settings" 1 check_types pyproject.toml)"
else
    skip "$rule" "mypy, NumPy or PyTorch is not installed"
fi
done_linting
