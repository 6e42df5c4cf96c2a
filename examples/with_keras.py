# SPDX-License-Identifier: Apache-2.0
"""Keras 3 fits a curve with model.fit, on its backend for PyTorch.

    python3 with_keras.py
    ebsp run -n 2 -p balance -- python3 with_keras.py

Both commands print the same losses. The optimizer of Keras is not one of
PyTorch, so the script names its state in `keep` and reports its steps.
"""
import os

import torch
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

os.environ["KERAS_BACKEND"] = "torch"
import keras  # noqa: E402 (it reads the variable)

keras.utils.set_random_seed(0)  # all workers make the same data
x = torch.randn(64, 4)
data = TensorDataset(x, x[:, :1].sin() + x[:, 1:2] * x[:, 2:3])

model = keras.Sequential([keras.Input((4,)), keras.layers.Dense(32, "tanh"),
                          keras.layers.Dense(1)])
model.compile(keras.optimizers.SGD(0.02, momentum=0.9), "mse")
before = model.get_weights()

model.optimizer.build(model.trainable_variables)
loader = ebsp.join(model, None, DataLoader(data, 8, shuffle=True),
                   keep=[x.value for x in model.optimizer.variables])
report = keras.callbacks.LambdaCallback(
    on_train_batch_end=lambda batch, logs: ebsp.step(),
    on_epoch_end=lambda epoch, logs: logs.update(ebsp.mean(logs)))

history = model.fit(loader, epochs=5, shuffle=False, verbose=0,
                    callbacks=[report])
losses, after = history.history["loss"], model.get_weights()
if ebsp.evaluates():
    print("losses", *(f"{loss:.4f}" for loss in losses))
