# SPDX-License-Identifier: Apache-2.0
"""overtime.py lingers|writes|moves: what a worker that does not lead does
after the training. The script must not ask for its rank."""
import os
import signal
import sys
import tempfile
import threading
from unittest import mock

import numpy as np

import ebsp

os.chdir(tempfile.mkdtemp(dir="."))  # as on another host
os.mkdir(".cache")
with mock.patch("threading.Timer") as timer:
    for _ in ebsp.join({"w": np.zeros(1, np.float32)}, 160, batch=8):
        ebsp.step()
if timer.called:
    end_of_time = threading.Thread(target=timer.call_args[0][1])
    if sys.argv[1] == "lingers":
        end_of_time.start()
        signal.pause()
    if sys.argv[1] == "moves":
        np.save(".cache/first", 1)
        os.rename(".cache/first.npy", "first.npy")
    else:
        np.save("first", 1)
    end_of_time.start()
    end_of_time.join()
    np.save("second", 2)
    sys.exit(3)
