# SPDX-License-Identifier: Apache-2.0
"""Takes means over the workers.  With "rounds" every one must be exact."""
import math
import sys
import warnings

import numpy as np

import ebsp
from common import passed

SAMPLES, EPOCHS = 50, 4
has_rounds = "rounds" in sys.argv

batches = ebsp.join({"w": np.zeros(1)}, SAMPLES, 4, EPOCHS)
for epoch in range(EPOCHS):
    seen = []
    for i in batches:
        seen += list(i)
        ebsp.step()
        assert ebsp.mean(epoch) == epoch
    own = np.mean(seen) if seen else math.nan
    found = ebsp.mean({"number": own, "long": [np.full(2000, own)]})
    # All samples together have this mean, and a worker's own have another.
    if has_rounds or epoch == EPOCHS - 1:
        assert math.isclose(found["number"], (SAMPLES - 1) / 2), found
        assert np.allclose(found["long"][0], found["number"])
    if has_rounds and epoch == 1 and ebsp.evaluates():
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            assert ebsp.mean(7) == 7
        assert "has only this worker's value" in str(caught[0].message)
passed()
