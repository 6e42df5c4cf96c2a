# SPDX-License-Identifier: Apache-2.0
"""The versions that the package calls tested are those of the lock."""
import re
from pathlib import Path

import pytest

from ebsp._patch.names import TESTED

LOCK = (Path(__file__).parents[1] / "python.lock").read_text()


@pytest.mark.parametrize("library", TESTED)
def test_the_newest_tested_version_is_locked(library):
    locked = re.findall(rf"^{library}==(\d+\.\d+)", LOCK, re.MULTILINE)
    assert TESTED[library][1].split()[-1] == locked[-1]


def test_each_package_has_one_version():
    for line in LOCK.splitlines():
        assert re.fullmatch(r"#.*|[\w.-]+==[\w.]+( ; .*)?", line)
