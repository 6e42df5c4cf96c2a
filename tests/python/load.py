# SPDX-License-Identifier: Apache-2.0
"""ebsp.load on "run", which one worker of arrays.py has left."""
from pathlib import Path

import numpy as np

import ebsp
from common import refused

file = max(Path("run").glob("checkpoint-*/model.safetensors"))
for place in "run", file.parent, file:
    model = {"count": np.zeros(50, np.float16)}
    ebsp.load(model, place)
    assert (model["count"] == 3).all()

with refused(r'"count" has the shape \[50\], but \[5, 10\]'):
    ebsp.load({"count": np.zeros((5, 10))}, "run")
with refused("no checkpoint"):
    ebsp.load(model, ".")
with refused("absent: No such file"):
    ebsp.load(model, "absent")
for length in 0, 20, -4:
    Path("cut").write_bytes(file.read_bytes()[:length])
    with refused("damaged"):
        ebsp.load(model, "cut")
