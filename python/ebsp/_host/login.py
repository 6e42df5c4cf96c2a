# SPDX-License-Identifier: Apache-2.0
"""The environment that a user has after logging in. A command of ssh lacks it,
because most start-up files return early in a shell that is not interactive."""
from __future__ import annotations

import contextlib
import os
import subprocess
import tempfile
from typing import Iterator

_SECONDS = 10


def list_environments() -> Iterator[dict[str, str]]:
    """A login shell of bash reads .bashrc only if .profile says so. The output
    goes to a file, because a start-up file may leave an agent with the pipe.
    """
    for options in ["-l", "-i"], ["-i"]:
        with tempfile.TemporaryFile() as file:
            with contextlib.suppress(OSError, subprocess.TimeoutExpired):
                subprocess.run(
                    [os.getenv("SHELL", "sh"), *options, "-c", "env -0"],
                    stdin=subprocess.DEVNULL, stdout=file,
                    stderr=subprocess.DEVNULL, start_new_session=True,
                    timeout=_SECONDS, check=False)
            file.seek(0)
            words = os.fsdecode(file.read()).split("\0")
        # What a start-up file prints stands before the first name.
        yield {name.rpartition("\n")[2]: value
               for name, _, value in (x.partition("=") for x in words) if name}
