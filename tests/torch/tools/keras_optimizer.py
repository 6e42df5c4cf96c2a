# SPDX-License-Identifier: Apache-2.0
"""Joins the optimizer of Keras, which a run refuses with the way that works.
"""
import atexit
import gc
import os

import torch

import ebsp.torch as ebsp
import tiny

os.environ["KERAS_BACKEND"] = "torch"
import keras  # noqa: E402 (it reads the variable)

atexit.unregister(gc.freeze)  # or a list of leaks would follow the error
keras.utils.set_random_seed(0)
model = keras.Sequential([keras.Input((4,)), keras.layers.Dense(1)])
model.compile(keras.optimizers.SGD(0.1), "mse")
before = tiny.values(model)
loader = torch.utils.data.DataLoader([(x, x[:1]) for x in torch.randn(32, 4)],
                                     8)
model.fit(ebsp.join(model, model.optimizer, loader), shuffle=False, verbose=0)
tiny.result("movement", tiny.values(model) - before)
