# SPDX-License-Identifier: Apache-2.0
"""Trains twice on data without a seed, beside a model that trains alone. It
saves with no regard for other workers."""
import os
import random
import shutil

import numpy as np

import ebsp

os.makedirs("out", exist_ok=True)
for size in 3, 5:
    rows = np.random.rand(32, size) + random.random() + hash("text") % 7
    w = np.random.rand(size)
    alone = w.copy()
    whole = np.split(rows, 4)
    batches = ebsp.join({"w": w}, whole)
    for epoch in range(3):
        for x in batches:
            w += 0.1 * (x - w).mean(0)
            np.random.rand(len(x))
            ebsp.step()
        for x in whole:
            alone += 0.1 * (x - alone).mean(0)
        assert np.allclose(w, alone)
        os.makedirs(new := f"out/new-{os.getpid()}")
        np.save(f"{new}/model.npy", w + np.random.rand())
        shutil.rmtree("out/last", ignore_errors=True)
        os.rename(new, "out/last")
    n_workers = ebsp.sum(1)
    with open("out/log", "a") as log:
        print(n_workers, "workers", file=log)
os.system("echo end >>out/log")
