# SPDX-License-Identifier: Apache-2.0
"""usage: lacks.py [CODE]: runs the code, and then trains a little."""
import os
import sys

import numpy

import ebsp

exec(compile("".join(sys.argv[1:]), __file__, "exec"), {"os": os})
for _ in ebsp.join({"w": numpy.zeros(3)}, 8, batch=2, epochs=1):
    ebsp.step()
