#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# build.sh PYTHON [FOLDER]: builds the stand-in for the PyTorch of PYTHON, unless
# that is done for these sources and this PyTorch.  With FOLDER in PYTHONPATH a
# script can then import it.  The default is the folder of this script.
set -euo pipefail

if (($# < 1 || $# > 2)); then
    echo "usage: build.sh PYTHON [FOLDER]" >&2
    exit 2
fi
sources=$(dirname "$0")
folder=${2:-$sources}
torch=$("$1" -c 'import importlib.util, os, sys
spec = importlib.util.find_spec("torch") or sys.exit("PyTorch is not installed")
print(os.path.dirname(spec.origin))')

# Tests that run side by side wait for one build.
mkdir -p "$folder"
exec 9<"$folder"
flock 9

cmp -s "$sources/standin.py" "$folder/standin.py" ||
    install -m 644 "$sources/standin.py" "$folder"
library=$folder/libstandin.so
digest=$(cat "$0" "$sources"/*.[ch]pp "$torch/version.py" - <<<"$torch" | sha256sum)
if [ -e "$library" ] && grep -qsxF "$digest" "$library.digest"; then
    exit 0
fi

# Optimizing would take longer than it saves: PyTorch's kernels do the work.
rm -f "$library.digest"
"${CXX:-g++}" -std=c++20 -O0 -Wall -Wextra -shared -fPIC -o "$library" \
    -isystem "$torch/include" "$sources/standin.cpp" \
    -L"$torch/lib" -Wl,-rpath,"$torch/lib" -lc10 -ltorch_cpu
echo "$digest" >"$library.digest"
