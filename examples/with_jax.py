# SPDX-License-Identifier: Apache-2.0
"""JAX and optax fit a curve.

    python3 with_jax.py
    ebsp run -n 2 -p balance -- python3 with_jax.py

Both commands print the same losses. ebsp reads and writes NumPy arrays in
place, so parameters and the optimizer's state are kept in such arrays between
steps. That also gives them to newcomers and checkpoints.
"""
import jax
import jax.numpy as jnp
import numpy as np
import optax

import ebsp

rng = np.random.default_rng(0)  # all workers make the same data
x = rng.normal(size=(64, 4)).astype(np.float32)
y = np.sin(x[:, 0]) + x[:, 1] * x[:, 2]


def to_numpy(tree):
    return jax.tree.map(np.array, tree)


@jax.jit
def compute_loss(params, x, y):
    guess = jnp.tanh(x @ params["hidden"]) @ params["output"]
    return jnp.mean((guess - y) ** 2)


params = {"hidden": rng.normal(0, 0.5, (4, 32)).astype(np.float32),
          "output": rng.normal(0, 0.2, 32).astype(np.float32)}
optimizer = optax.adam(0.02)
state = to_numpy(optimizer.init(params))
compute_gradients = jax.jit(jax.grad(compute_loss))
before, losses = jax.tree.leaves(to_numpy(params)), []

batches = ebsp.join(params, len(x), batch=8, keep=jax.tree.leaves(state))
for epoch in range(5):
    for i in batches:
        gradients = to_numpy(compute_gradients(params, x[i], y[i]))
        ebsp.combine(gradients)
        updates, new_state = optimizer.update(gradients, state, params)
        new = to_numpy((optax.apply_updates(params, updates), new_state))
        jax.tree.map(np.copyto, (params, state), new)
        ebsp.step()
    losses.append(float(compute_loss(params, x, y)))

after = jax.tree.leaves(params)
if ebsp.evaluates():
    print("losses", *(f"{loss:.4f}" for loss in losses))
