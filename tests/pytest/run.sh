#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the unit tests of the Python package, and prints one TAP result for each.
# Arguments go to pytest.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
python=$("$here/../newest-python" --default)

if ! "$python" -c 'import numpy, pytest' 2>/dev/null; then
    echo "1..0 # SKIP needs: pytest and NumPy for $python"
    exit 0
fi
export PYTHONDONTWRITEBYTECODE=1 PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 \
    OMP_NUM_THREADS=1 HF_HUB_OFFLINE=1
exec "$python" -m pytest -p no:terminal -p no:cacheprovider "$here" "$@"
