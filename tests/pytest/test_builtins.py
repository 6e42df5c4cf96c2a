# SPDX-License-Identifier: Apache-2.0
"""The functions that change files behave with a wrapper as they do without."""
import os
import subprocess
import sys
from pathlib import Path

import pytest

SCRIPT = """\
import builtins, copy, multiprocessing, os, pickle, sys

def list_functions():
    return [builtins.open, os.remove, os.rename, os.mkdir]

def use(functions, name):
    class Holder:
        opener, remove, rename, mkdir = functions

    holder = Holder()
    holder.opener(name, "w").close()
    holder.rename(name, name + ".new")
    holder.remove(name + ".new")
    holder.mkdir(name)

if __name__ == "__main__":
    from ebsp._output.results.view import View
    old = list_functions()
    View().wrap()
    new = list_functions()
    assert not any(x is y for x, y in zip(old, new))
    assert os.mkdir in os.supports_dir_fd and repr(old) == repr(new)
    assert pickle.loads(pickle.dumps([len, [1].count]))[1](1) == 1
    with multiprocessing.get_context(sys.argv[1]).Pool(1) as pool:
        for name, functions in ("old", old), ("new", new):
            assert b"ebsp" not in pickle.dumps(functions)
            use(copy.deepcopy(functions), name)
            pool.apply(use, (functions, name + "-child"))
"""


@pytest.mark.parametrize("start", ["fork", "spawn"])
def test_they_can_be_pickled_and_do_not_become_methods(start, tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT)
    package = str(Path(__file__).parents[2] / "python")
    subprocess.run([sys.executable, "script.py", start], cwd=tmp_path,
                   env={**os.environ, "PYTHONPATH": package}, check=True)
    assert {x.name for x in tmp_path.iterdir() if x.is_dir()} == {
        "old", "new", "old-child", "new-child"}
