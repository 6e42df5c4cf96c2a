# SPDX-License-Identifier: Apache-2.0
"""However it is started, a loader's process outlives a shutdown, and the
script can end it."""
import os
import subprocess
import sys

from torch.utils.data import DataLoader

from ebsp._data.torch.source import clone_shielded


def list_family(_):
    return os.getpid(), os.getppid()


if __name__ == "__main__":
    loader = clone_shielded(DataLoader(
        range(100), num_workers=1, collate_fn=list_family,
        persistent_workers=True, multiprocessing_context=sys.argv[1]))
    family = set(next(iter(loader))) - {os.getpid()}
    if "shutdown" in sys.argv:
        subprocess.run(["sh", "-c", 'kill "$@"', "sh", *map(str, family)],
                       check=True)
    assert len(list(loader)) == 100
    # At its exit Python sends SIGTERM to that process, and waits for it.
