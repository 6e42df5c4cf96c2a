#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the unit tests of the Python package, and prints one TAP result for each.
# Arguments go to pytest.  The Python is EBSP_TORCH_PYTHON, else the newest one
# if it is installed, else Debian's.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
python=${EBSP_TORCH_PYTHON:-$("$here/../newest-python" --installed ||
    echo /usr/bin/python3)}

if ! "$python" -c 'import numpy, pytest' 2>/dev/null; then
    echo "1..0 # SKIP needs: pytest and NumPy for $python"
    exit 0
fi
export PYTHONDONTWRITEBYTECODE=1 PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 \
    OMP_NUM_THREADS=1 HF_HUB_OFFLINE=1
exec "$python" -m pytest -p no:terminal -p no:cacheprovider "$here" "$@"
