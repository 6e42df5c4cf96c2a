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

rule="flake8 finds nothing"
if has_modules flake8; then
    verdict "$rule" "$("$python" -m flake8 python examples tests/python \
        tests/pytest tests/torch/tools tests/standin setup.py packaging \
        bench/{choice.py,language.py,layers.py,own.py,pytorch,race*.py} \
        bench/{pages.py,script.py,tables} \
        experiments experiments/{reproduce,run} 2>&1 ||
        echo "exit status $?")"
else
    skip "$rule" "flake8 is not installed"
fi

rule="mypy --strict finds nothing"
if has_modules mypy numpy torch; then
    need_version "$rule" 1.0 "$python" -m mypy
    verdict "$rule" "$("$python" -m mypy --cache-dir=/dev/null \
        --no-error-summary 2>&1 || echo "exit status $?")"
else
    skip "$rule" "mypy, NumPy or PyTorch is not installed"
fi
done_linting
