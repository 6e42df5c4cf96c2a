# SPDX-License-Identifier: Apache-2.0
"""Softmax regression with NumPy, on ten generated clouds of points.

    python3 softmax.py
    ebsp run -n 4 -p ssp -- python3 softmax.py
"""
import numpy as np

import ebsp

EPOCHS, FEATURES, CLASSES = 5, 32, 10

rng = np.random.default_rng(0)  # all workers make the same data
centres = rng.normal(size=(CLASSES, FEATURES))
y, test_y = rng.integers(CLASSES, size=4000), rng.integers(CLASSES, size=1000)
x, test_x = rng.normal(centres[y]), rng.normal(centres[test_y])

w = np.zeros((FEATURES, CLASSES), np.float32)
b = np.zeros(CLASSES, np.float32)
batches = ebsp.join({"w": w, "b": b}, len(x), batch=64, epochs=EPOCHS)
for epoch in range(EPOCHS):
    for i in batches:
        p = np.exp(x[i] @ w + b)
        error = p / p.sum(1, keepdims=True) - np.eye(CLASSES)[y[i]]
        w -= 0.1 * x[i].T @ error / len(i)
        b -= 0.1 * error.mean(0)
        ebsp.step()
    if ebsp.evaluates():
        accuracy = np.mean((test_x @ w + b).argmax(1) == test_y)
        print(f"epoch {epoch}: accuracy {accuracy:.4f}")
        ebsp.tell(test_accuracy=accuracy)
