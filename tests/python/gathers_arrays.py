# SPDX-License-Identifier: Apache-2.0
"""ebsp.gather and groups of three samples, on NumPy arrays."""
import numpy as np
from common import passed

import ebsp
from ebsp._sync import calls

calls._MOST_BYTES = 200  # so that a value takes several calls
w = np.zeros(1)
batches = [np.arange(i, i + 12) for i in range(0, 120, 12)]
for i, whole in zip(ebsp.join({"w": w}, batches, unit=3), batches):
    assert len(i) % 3 == 0 and i[0] % 3 == 0
    found = ebsp.gather({"rows": i, "names": list(map(str, i))})
    assert (found["rows"] == whole).all()
    assert found["names"] == list(map(str, whole))
    w += 1
    ebsp.step()
passed()
